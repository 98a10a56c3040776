# mypy: disable-error-code="import-not-found"
import json
from typing import Any

from catalog.models import Category
from django.http import HttpRequest, JsonResponse
from django.shortcuts import get_object_or_404
from django.urls import path
from django.views.decorators.http import require_POST


def shown(node: Any) -> dict[str, Any]:
    return {"id": node.pk, "name": node.name, "children": [shown(child) for child in node.get_children()]}


def categories(request: HttpRequest) -> JsonResponse:
    if request.method != "POST":
        return JsonResponse({"categories": [shown(root) for root in Category.get_root_nodes()]})
    body = json.loads(request.body)
    if "parent" in body:
        node = get_object_or_404(Category, pk=body["parent"]).add_child(name=body["name"])
    else:
        node = Category.add_root(name=body["name"])
    return JsonResponse(shown(node), status=201)


def category(request: HttpRequest, key: int) -> JsonResponse:
    node = get_object_or_404(Category, pk=key)
    if request.method == "DELETE":
        node.delete()
        return JsonResponse({})
    if request.method == "PATCH":
        node.name = json.loads(request.body)["name"]
        node.save(update_fields=["name"])
    return JsonResponse({**shown(node), "count": node.get_children_count()})


@require_POST
def move(request: HttpRequest, key: int) -> JsonResponse:
    parent = get_object_or_404(Category, pk=json.loads(request.body)["parent"])
    get_object_or_404(Category, pk=key).move(parent, "last-child")
    return JsonResponse({})


urlpatterns = [
    path("categories", categories),
    path("categories/<int:key>", category),
    path("categories/<int:key>/move", move),
]
