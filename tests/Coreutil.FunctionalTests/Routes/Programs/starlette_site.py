import asyncio
import os

from starlette.applications import Starlette
from starlette.responses import PlainTextResponse, StreamingResponse
from starlette.routing import Route


async def work(request):
    body = await request.body()
    await asyncio.sleep(int(request.query_params["seconds"]))
    return PlainTextResponse(f"{os.environ['VERSION']} {request.method} {request.url.scheme} {body.decode()}")


async def ticks():
    while True:
        yield "data: tick\n\n"
        await asyncio.sleep(1)


application = Starlette(routes=[
    Route("/up", lambda request: PlainTextResponse("ok")),
    Route("/form", lambda request: PlainTextResponse("item=1")),
    Route("/work", work, methods=["GET", "POST"]),
    Route("/events", lambda request: StreamingResponse(ticks(), media_type="text/event-stream")),
])
