# mypy: disable-error-code="import-not-found"
"""A shop whose orders are paid at PayU. django-payments' own view takes the notifications."""

import json
from decimal import Decimal

from django.http import HttpRequest, JsonResponse
from django.shortcuts import get_object_or_404
from django.urls import include, path
from django.views.decorators.http import require_POST
from shop.models import Payment

from payments import RedirectNeeded


@require_POST
def buy(request: HttpRequest) -> JsonResponse:
    body = json.loads(request.body)
    payment = Payment.objects.create(
        variant="payu",
        description=body["item"],
        total=Decimal(body["total"]),
        currency="EUR",
        billing_email=body["email"],
    )
    try:
        payment.get_form()
    except RedirectNeeded as page:
        return JsonResponse({"id": payment.pk, "pay_at": str(page)}, status=201)
    return JsonResponse({}, status=502)


def order(request: HttpRequest, number: int) -> JsonResponse:
    payment = get_object_or_404(Payment, pk=number)
    return JsonResponse({"item": payment.description, "status": payment.status, "paid": payment.captured_amount})


urlpatterns = [path("orders", buy), path("orders/<int:number>", order), path("payments/", include("payments.urls"))]
