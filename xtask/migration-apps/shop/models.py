"""The tables, whose keys are Django's default."""

from django.db import models


class Customer(models.Model):
    """A row of `shop_customer`."""


class Purchase(models.Model):
    """A row of `shop_purchase`."""

    customer: "models.ForeignKey[Customer, Customer]" = models.ForeignKey(Customer, models.CASCADE)
