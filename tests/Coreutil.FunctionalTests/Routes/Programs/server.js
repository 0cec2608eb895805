const http = require("node:http");
const { text } = require("node:stream/consumers");
const { setTimeout: sleep } = require("node:timers/promises");

async function answer(request, response) {
  const url = new URL(request.url, "http://localhost");
  if (url.pathname === "/work") {
    const body = await text(request);
    await sleep(1000 * url.searchParams.get("seconds"));
    response.end(`${process.env.VERSION} ${request.method} ${request.headers["x-forwarded-proto"]} ${body}`);
  } else if (url.pathname === "/events") {
    response.setHeader("Content-Type", "text/event-stream");
    while (!response.destroyed) {
      response.write("data: tick\n\n");
      await sleep(1000);
    }
  } else {
    response.end(url.pathname === "/form" ? "item=1" : "ok");
  }
}

http.createServer(answer).listen(process.env.PORT);
