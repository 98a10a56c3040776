# mypy: disable-error-code="import-not-found"
"""Invitations by mail, which wait in django-mailer's queue."""

import json

from django.core.mail import send_mail
from django.http import HttpRequest, JsonResponse
from django.urls import path
from django.views.decorators.http import require_POST
from mailer.models import Message, MessageLog


@require_POST
def invite(request: HttpRequest) -> JsonResponse:
    address = json.loads(request.body)["email"]
    send_mail("Join our tea club", "We meet on Fridays.", "club@example.com", [address])
    return JsonResponse({"email": address}, status=201)


def outbox(request: HttpRequest) -> JsonResponse:
    return JsonResponse({"waiting": Message.objects.count(), "attempts": MessageLog.objects.count()})


urlpatterns = [path("invitations", invite), path("outbox", outbox)]
