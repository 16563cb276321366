"""The guide's `Order` is appended."""

from django.db import models

from lamport_seq.django import NumberField, lseq_id

from .invoices import Invoice  # noqa: F401 - Django finds a model when it is imported.


class Tenant(models.Model):
    pass


@lseq_id("orders", buffered=False)
class Product(models.Model):
    code = models.CharField(max_length=10, unique=True)
    stock = models.IntegerField(default=0)


class Book(Product):
    pass


class Offer(Product):
    class Meta:
        proxy = True


@lseq_id("orders")
class Legacy(models.Model):
    """A key that the database does not generate."""

    id = models.BigIntegerField(primary_key=True, editable=False)


class Daily(models.Model):
    day = models.DateField(null=True)
    number = NumberField(per="day", sequence="invoices")

    class Meta:
        abstract = True


class Ticket(Daily):
    pass


class Receipt(Daily):
    class Meta:
        unique_together = (("day", "number"),)
