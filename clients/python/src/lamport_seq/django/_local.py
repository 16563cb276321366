"""Recognizes the databases of tests and developers, which generate their own IDs."""

import os
import sys

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import connections
from django.db.backends.base.creation import TEST_DATABASE_PREFIX
from django.db.models import Model

from .._client import Client
from ._catalog import Counter, own_table
from ._settings import MANUAL, is_development

# A setting can reach production by mistake, so a development database must also have this table.
MARKER = "lseq_development"


def is_serverless(alias: str) -> bool:
    """Returns whether a database is local, and no test has supplied its own client."""
    return not isinstance(getattr(settings, "LSEQ", None), Client) and is_local(alias)


def uses_own_counter(model: type[Model], alias: str) -> bool:
    """Returns whether the database generates a declared model's keys."""
    if not is_serverless(alias):
        return False
    if is_test(alias):
        return True
    # A developer's copy of a production database has no working counters.
    table = own_table(connections[alias], model._meta.pk)
    return table is None or table.counter not in (Counter.NONE, Counter.CLOSED)


def is_local(alias: str) -> bool:
    """Returns whether a database belongs to a test run or a developer.

    Raises ImproperlyConfigured if only the setting says so.
    """
    if is_test(alias):
        return True
    if not is_development():
        return False
    if settings.DEBUG and is_marked(alias):
        return True
    reason = f"{alias!r} is not a development database" if settings.DEBUG else "DEBUG is off"
    raise ImproperlyConfigured(
        f'LSEQ["DEVELOPMENT"] is set, but {reason}; no ID was issued; remove the setting, or '
        f"follow {MANUAL}/python.md#local-development"
    )


def is_marked(alias: str) -> bool:
    """Returns whether a database is marked as a developer's."""
    return MARKER in connections[alias].introspection.table_names()


def mark_if_empty(using: str, **_: object) -> None:
    """Marks a developer's database before its first migration."""
    connection = connections[using]
    if is_development() and settings.DEBUG and not connection.introspection.table_names():
        with connection.cursor() as cursor:
            cursor.execute(f"CREATE TABLE {MARKER} (unused integer)")


def is_test(alias: str) -> bool:
    """Returns whether a database belongs to a test run.

    The test environment alone is not enough, because a shell can set it up on a real database.
    """
    state = getattr(sys.modules.get("django.test.utils"), "_TestState", None)
    if not hasattr(state, "saved_data"):
        return False
    connection = connections[alias]
    if connection.vendor == "sqlite" and connection.is_in_memory_db():  # type: ignore[attr-defined]
        return True
    # Parallel workers add a suffix to the name, before its extension.
    configured = connection.settings_dict["TEST"]["NAME"]
    prefix = os.path.splitext(configured)[0] if configured else TEST_DATABASE_PREFIX
    return str(connection.settings_dict["NAME"]).startswith(prefix)
