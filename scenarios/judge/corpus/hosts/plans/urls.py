# mypy: disable-error-code="import-not-found"
"""django-plans' own pages, with the two things that it leaves to a site: accounts and payments."""

from django.contrib.auth import login
from django.contrib.auth.models import User
from django.http import HttpRequest, JsonResponse
from django.shortcuts import get_object_or_404
from django.urls import include, path
from django.views.decorators.http import require_POST
from plans.models import Order
from plans.signals import activate_user_plan


@require_POST
def sign_up(request: HttpRequest) -> JsonResponse:
    user = User.objects.create_user(request.POST["name"], request.POST["email"], request.POST["password"])
    activate_user_plan.send(sender=None, user=user)
    login(request, user)
    return JsonResponse({"id": user.pk}, status=201)


def me(request: HttpRequest) -> JsonResponse:
    plan = request.user.userplan
    return JsonResponse({"plan": plan.plan.name, "active": plan.active, "days_left": plan.days_left()})


@require_POST
def paid(request: HttpRequest, number: int) -> JsonResponse:
    """The payment provider calls this."""
    get_object_or_404(Order, pk=number).complete_order()
    return JsonResponse({"received": True})


urlpatterns = [
    path("sign-up/", sign_up),
    path("me/", me),
    path("payments/<int:number>/paid/", paid),
    path("plan/", include("plans.urls")),
]
