"""Gives Django models their IDs from the servers in the `LSEQ` setting.

>>> @lseq_id
... class Invoice(models.Model):
...     tenant = models.ForeignKey(Tenant, on_delete=models.PROTECT)
...     number = NumberField(per="tenant")

Importing this package registers its deployment check and wraps Django's inserts. It is not an
entry of `INSTALLED_APPS`, and it has no effect on tables without one of these declarations.
"""

from django.core import checks as _registry

from . import _checks, _inserts
from ._declarations import NumberField, lseq_id

__all__ = ["NumberField", "lseq_id"]

_registry.register(_checks.check_sequences, "lseq", deploy=True)
_inserts.install()
