# mypy: disable-error-code="import-not-found"
"""A JSON front for an Oscar shop, which places and processes orders with Oscar's classes."""

import json
from decimal import Decimal
from typing import Any

from django.http import HttpRequest, JsonResponse
from django.shortcuts import get_object_or_404
from django.urls import path
from django.views.decorators.http import require_POST
from oscar.apps.basket.models import Basket
from oscar.apps.catalogue.models import Product, ProductClass
from oscar.apps.checkout.calculators import OrderTotalCalculator
from oscar.apps.order.models import Order
from oscar.apps.order.processing import EventHandler
from oscar.apps.order.utils import OrderCreator
from oscar.apps.partner.models import Partner, StockRecord
from oscar.apps.partner.strategy import Selector
from oscar.apps.shipping.methods import Free


def shown_product(record: Any) -> dict[str, Any]:
    stock = {"in_stock": record.num_in_stock, "allocated": record.num_allocated or 0}
    return {"id": record.product_id, "title": record.product.title, **stock}


def shown_order(order: Any) -> dict[str, Any]:
    return {"id": order.pk, "status": order.status, "total": order.total_incl_tax, "items": order.num_items}


def products(request: HttpRequest) -> JsonResponse:
    if request.method != "POST":
        return JsonResponse({"products": [shown_product(record) for record in StockRecord.objects.order_by("pk")]})
    body = json.loads(request.body)
    record = StockRecord.objects.create(
        product=Product.objects.create(title=body["title"], product_class=ProductClass.objects.get()),
        partner=Partner.objects.get(),
        partner_sku=body["sku"],
        price=Decimal(body["price"]),
        num_in_stock=body["in_stock"],
    )
    return JsonResponse(shown_product(record), status=201)


def orders(request: HttpRequest) -> JsonResponse:
    if request.method != "POST":
        return JsonResponse({"orders": [shown_order(order) for order in Order.objects.order_by("pk")]})
    body = json.loads(request.body)
    strategy = Selector().strategy()
    lines = [(get_object_or_404(Product, pk=line["product"]), line["quantity"]) for line in body["lines"]]
    for product, quantity in lines:
        permitted, reason = strategy.fetch_for_product(product).availability.is_purchase_permitted(quantity)
        if not permitted:
            return JsonResponse({"error": str(reason)}, status=409)
    basket = Basket.objects.create()
    basket.strategy = strategy
    for product, quantity in lines:
        basket.add_product(product, quantity)
    charge = Free().calculate(basket)
    total = OrderTotalCalculator().calculate(basket, charge)
    order = OrderCreator().place_order(basket, total, Free(), charge, guest_email=body["email"])
    basket.submit()
    return JsonResponse(shown_order(order), status=201)


@require_POST
def process(request: HttpRequest, key: int, status: str) -> JsonResponse:
    order = get_object_or_404(Order.objects.select_for_update(), pk=key)
    if status not in order.available_statuses():
        return JsonResponse({"error": f"the order is {order.status}"}, status=409)
    handler = EventHandler()
    handler.handle_order_status_change(order, status)
    change_stock = handler.consume_stock_allocations if status == "Shipped" else handler.cancel_stock_allocations
    change_stock(order)
    return JsonResponse(shown_order(order))


urlpatterns = [
    path("products", products),
    path("orders", orders),
    path("orders/<int:key>/ship", process, {"status": "Shipped"}),
    path("orders/<int:key>/cancel", process, {"status": "Cancelled"}),
]
