import json
import os

from django.core.mail import send_mail
from django.http import HttpRequest, JsonResponse
from django.urls import path


def contact(request: HttpRequest) -> JsonResponse:
    try:
        form = json.loads(request.body)
        subject, text = form["subject"].strip(), form["text"].strip()
    except (ValueError, KeyError, TypeError, AttributeError):
        return JsonResponse({}, status=400)
    if os.environ.get("FIXED"):
        subject = " ".join(subject.split())
    send_mail(subject, text, "site@example.com", ["help@example.com"])
    return JsonResponse({"queued": True}, status=201)


urlpatterns = [path("", lambda request: JsonResponse({})), path("contact", contact)]
