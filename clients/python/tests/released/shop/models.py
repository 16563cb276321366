from django.conf import settings
from django.db import models


class Order(models.Model):
    id = models.BigIntegerField(primary_key=True, editable=False)
    item = models.CharField(max_length=100)

    def save(self, **options):
        if self.id is None:
            self.id = settings.IDS.sequence("orders", buffered=True).next_id()
            options["force_insert"] = True  # Otherwise Django tries an UPDATE first.
        super().save(**options)


class Tenant(models.Model):
    name = models.CharField(max_length=100)


class Invoice(models.Model):
    tenant = models.ForeignKey(Tenant, on_delete=models.PROTECT)
    number = models.BigIntegerField(editable=False)

    class Meta:
        constraints = [models.UniqueConstraint("tenant", "number", name="unique_invoice_number")]

    def save(self, **options):
        if self.number is None:
            self.number = settings.IDS.sequence("invoices").next_id(key=self.tenant.pk)
        super().save(**options)
