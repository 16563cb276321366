from django.conf import settings

from .models import Order


def create_orders(items):
    orders = settings.IDS.sequence("orders", buffered=True)
    return Order.objects.bulk_create(Order(id=orders.next_id(), item=item) for item in items)
