"""The application's own test, which must pass with no server."""

from django.apps import apps
from django.test import TestCase


class OrderTests(TestCase):
    """Tests of the manual's model."""

    def test_an_order_is_stored(self) -> None:
        orders = apps.get_model("shop.Order").objects
        with self.assertNumQueries(1):
            order = orders.create(item="lamp")
        self.assertEqual(orders.get(item="lamp"), order)
