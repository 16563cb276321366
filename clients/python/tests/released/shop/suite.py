"""The application's own tests, which run with no ID server."""

from django.conf import settings
from django.core.cache import cache
from django.db import IntegrityError
from django.forms import modelform_factory
from django.test import TestCase

from lamport_seq import Unavailable

from .models import Invoice, Order, Tenant


class ShopTests(TestCase):
    def test_a_request_stores_orders(self) -> None:
        ids = self.client.post("/orders/3").json()["ids"]
        assert list(Order.objects.order_by("id").values_list("id", flat=True)) == ids
        assert cache.get("orders") == ids[-1]

    def test_invoices_are_numbered(self) -> None:
        assert Invoice.objects.create(tenant=Tenant.objects.create()).number == 1

    def test_a_form_takes_an_id_only_when_it_is_saved(self) -> None:
        form = modelform_factory(Order, fields="__all__")
        settings.IDS.fail_with(Unavailable())
        assert 'name="item"' in form().as_p()
        filled = form({"item": "lamp"})
        assert filled.is_valid()
        settings.IDS.fail_with(None)
        assert Order.objects.get(id=filled.save().id).item == "lamp"

    def test_bulk_create_fails_without_ids(self) -> None:
        with self.assertRaises(IntegrityError):  # noqa: PT027 - Django runs this, not pytest.
            Order.objects.bulk_create([Order(item="lamp")])
