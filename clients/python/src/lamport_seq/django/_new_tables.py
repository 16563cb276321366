"""Hands the tables that `migrate` has created over to their sequences.

A new table keeps its counter until all migrations have run, because their SQL may use it.
"""

import logging
from functools import cache, partial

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

# The declared keys that had no working counter when `migrate` started, by database.
_candidates: dict[str, list[Column]] = {}


def note_candidates(sender: AppConfig, using: str, **_: object) -> None:
    """Records the declared keys that have no working counter, even under an earlier name."""
    # Django sends the signal once for each app that has models.
    if sender is not next(each for each in apps.get_app_configs() if each.models_module):
        return
    connection = connections[using]
    if connection.vendor not in VENDORS or is_test(using) or is_development():
        return
    earlier = cache(partial(as_migrated, using))

    def is_candidate(column: Column) -> bool:
        if table := own_table(connection, column.field):
            # A new table may take this one's name.
            return table.counter in (Counter.NONE, Counter.CLOSED)
        return column.field not in earlier()

    _candidates[using] = [
        each
        for each in all_columns()
        if each.per is None
        and each.model._meta.managed
        and router.allow_migrate_model(using, each.model)
        and is_candidate(each)
    ]


def hand_over(using: str, **_: object) -> None:
    """Removes the counters of the new tables, and moves their sequences past their rows."""
    if not (candidates := _candidates.pop(using, None)):
        return
    connection = connections[using]
    code, handed_over = stored_code(connection), []
    for column in candidates:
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
        state = client().sequence(column.sequence)._state()
    except (IdError, ImproperlyConfigured) as error:
        return f"its sequence cannot be read ({error})"
    return "its sequence was dropped" if state.dropped else None
