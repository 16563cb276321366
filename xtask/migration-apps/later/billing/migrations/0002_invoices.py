"""Gives the oldest orders an invoice with the same key."""

from django.apps.registry import Apps
from django.core.management.color import no_style
from django.db import migrations
from django.db.backends.base.schema import BaseDatabaseSchemaEditor


def copy(apps: Apps, editor: BaseDatabaseSchemaEditor) -> None:
    """Copies the keys, and resets the sequence."""
    invoice = apps.get_model("billing.Invoice")
    editor.execute("INSERT INTO billing_invoice SELECT id FROM shop_order WHERE id <= 20")
    for statement in editor.connection.ops.sequence_reset_sql(no_style(), [invoice]):
        editor.execute(statement)
    invoice.objects.create()


class Migration(migrations.Migration):
    """MySQL's schema editor refuses to run SQL in a transaction."""

    atomic = False
    dependencies = (("billing", "0001_initial"), ("shop", "0001_initial"))
    operations = (migrations.RunPython(copy),)
