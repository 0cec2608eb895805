import os
import time

from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse, StreamingHttpResponse
from django.middleware.csrf import get_token
from django.urls import path


def work(request):
    time.sleep(int(request.GET["seconds"]))
    return HttpResponse(f"{os.environ['VERSION']} {request.method} {request.scheme} {request.POST.urlencode()}")


def ticks():
    for _ in range(3):
        yield "data: tick\n\n"
        time.sleep(1)


urlpatterns = [
    path("up", lambda request: HttpResponse("ok")),
    path("form", lambda request: HttpResponse(f"csrfmiddlewaretoken={get_token(request)}")),
    path("work", work),
    path("events", lambda request: StreamingHttpResponse(ticks(), content_type="text/event-stream")),
]

os.environ.setdefault("DJANGO_SETTINGS_MODULE", "django_settings")
application = get_wsgi_application()
