"""Gives Django models their IDs from the servers in the `LSEQ` setting.

>>> @lseq_id
... class Invoice(models.Model):
...     tenant = models.ForeignKey(Tenant, on_delete=models.PROTECT)
...     number = NumberField(per="tenant")

Importing this package registers its deployment check, and wraps Django's inserts, schema changes
and sequence resets. As an entry of `INSTALLED_APPS`, it also declares the apps in `LSEQ["APPS"]`.
"""

from django.core import checks as _registry
from django.db.models import signals as _signals

from . import _checks, _historical, _inserts, _local, _new_tables, _resets, _schema
from ._declarations import NumberField, lseq_id

__all__ = ["NumberField", "lseq_id"]

_registry.register(_checks.check_deployment, "lseq", deploy=True)
_signals.pre_migrate.connect(_local.mark_if_empty)
_signals.pre_migrate.connect(_new_tables.note_candidates)
_signals.post_migrate.connect(_new_tables.hand_over)
_historical.install()
_inserts.install()
_resets.install()
_schema.install()
