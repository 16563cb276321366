"""A Django process that runs the deployment check, inserts a row and prints its ID.

Usage: application.py ORDER INVOICE URL..., where the numbers are the largest in its tables.
"""

import sys

import django
from django.conf import settings
from django.core.management import call_command
from django.db import connection, models
from lamport_seq.django import NumberField, lseq_id

order, invoice, *urls = sys.argv[1:]
settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    DEFAULT_AUTO_FIELD="django.db.models.BigAutoField",
    LSEQ={"URLS": urls},
)
django.setup()


@lseq_id("busy")
class Order(models.Model):
    class Meta:
        app_label = "shop"


class Invoice(models.Model):
    tenant: models.TextField[str, str] = models.TextField()
    number = NumberField(per="tenant", sequence="keys")

    class Meta:
        app_label = "shop"


with connection.schema_editor() as editor:
    editor.create_model(Order)
    editor.create_model(Invoice)
Order(pk=int(order)).save()
Invoice(tenant="acme", number=int(invoice)).save()
call_command("check", "--deploy", "--tag=lseq", stdout=sys.stderr)
row = Order()
row.save()
print(row.pk)
