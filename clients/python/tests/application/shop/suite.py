"""The application's own tests, which run with no ID server."""

from django.test import TestCase, override_settings

from lamport_seq import Unavailable
from lamport_seq.testing import FakeClient

from .models import Invoice, Legacy, Order, Tenant


class OrderTests(TestCase):
    def test_new_rows_get_keys(self) -> None:
        for model in (Order, Legacy):
            model.objects.create(id=1000)
            model.objects.create()
            model.objects.bulk_create([model(), model()])
            assert model.objects.count() == 4

    def test_an_outage(self) -> None:
        fake = FakeClient()
        fake.fail_with(Unavailable())
        with override_settings(LSEQ=fake), self.assertRaises(Unavailable):  # noqa: PT027
            Order.objects.create()


class InvoiceTests(TestCase):
    def test_numbers_start_at_one(self) -> None:
        acme, globex = Tenant.objects.create(), Tenant.objects.create()
        numbers = [Invoice.objects.create(tenant=each).number for each in (acme, globex, acme)]
        assert numbers == [1, 1, 2]
