from django.core.cache import cache
from django.http import HttpRequest, JsonResponse
from django.urls import path

from .bulk import create_orders
from .models import Order


def place_orders(request: HttpRequest, count: int) -> JsonResponse:
    """Stores one order with `save()` and the others with `bulk_create`."""
    orders = [Order.objects.create(item="lamp"), *create_orders(["desk"] * (count - 1))]
    cache.set("orders", orders[-1].id)
    return JsonResponse({"ids": [order.id for order in orders]})


urlpatterns = [path("orders/<int:count>", place_orders)]
