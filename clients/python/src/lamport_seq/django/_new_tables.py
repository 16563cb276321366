"""Hands the tables that `migrate` has created over to their sequences.

A new table keeps its counter until all migrations have run, because their SQL may use it.
"""

import logging

from django.apps import AppConfig, apps
from django.core.exceptions import ImproperlyConfigured
from django.db import connections, router

from .._errors import IdError
from ._catalog import VENDORS, Counter, own_table, query, remove_counter_sql
from ._declarations import Column, all_columns
from ._local import is_test
from ._renames import as_migrated
from ._settings import APP, client, is_development
from ._stored_code import Code, stored_code
from ._stored_keys import skip_stored_keys

# The declared keys that had no table when `migrate` started, by database.
_missing: dict[str, list[Column]] = {}


def note_missing(sender: AppConfig, using: str, **_: object) -> None:
    """Records the declared tables that exist neither under today's name nor an earlier one."""
    # Django sends the signal once for each app that has models.
    if sender is not next(each for each in apps.get_app_configs() if each.models_module):
        return
    connection = connections[using]
    if connection.vendor not in VENDORS or is_test(using) or is_development():
        return
    missing = [
        each
        for each in all_columns()
        if each.per is None
        and each.model._meta.managed
        and router.allow_migrate_model(using, each.model)
        and not own_table(connection, each.field)
    ]
    earlier = as_migrated(using) if missing else {}
    _missing[using] = [each for each in missing if each.field not in earlier]


def hand_over(using: str, **_: object) -> None:
    """Removes the counters of the new tables, and moves their sequences past their rows."""
    if not (missing := _missing.pop(using, None)):
        return
    connection = connections[using]
    code, handed_over = stored_code(connection), []
    for column in missing:
        table = own_table(connection, column.field)
        if table is None or table.counter not in (Counter.OPEN, Counter.UNSEEN):
            continue
        if reason := _reason_to_keep_counter(column, table.name, code):
            logging.getLogger(APP).warning(
                "%s keeps its own counter, because %s; run `manage.py check --deploy --tag lseq`",
                table,
                reason,
            )
            continue
        # MySQL otherwise refuses to alter a column that a foreign key refers to.
        with connection.constraint_checks_disabled():
            query(connection, remove_counter_sql(connection, table, column.field))
        handed_over.append(column)
    skip_stored_keys(connection, handed_over)


def _reason_to_keep_counter(column: Column, table: str, code: list[Code]) -> str | None:
    for each in code:
        if each.may_insert_into(table):
            return f"{each} may insert rows into it"
    try:
        client().sequence(column.sequence)._state()
    except (IdError, ImproperlyConfigured) as error:
        return f"its sequence cannot be read ({error})"
    return None
