"""Stores orders and invoices through the recipes' models."""

import django
from django.core.management import call_command
from django.test import Client


def main() -> None:
    from shop.models import Invoice, Order, Tenant

    call_command("migrate", run_syncdb=True, verbosity=0)
    assert Client(SERVER_NAME="127.0.0.1").post("/orders/3").status_code == 200
    order = Order.objects.get(item="lamp")
    order.item = "chair"
    order.save()

    acme, globex = Tenant.objects.create(name="acme"), Tenant.objects.create(name="globex")
    for tenant in (acme, globex, acme):
        Invoice.objects.create(tenant=tenant).save()


django.setup()
main()
