"""Finds declarations that contradict each other or have no effect, without a database."""

from collections.abc import Iterator

from django.apps import apps
from django.core import checks
from django.core.checks import CheckMessage, Error
from django.db import connections, router
from django.db.models import NOT_PROVIDED

from .._declarations import DECLARED, all_columns, concrete_models
from .._settings import APP, KEEP_COUNTER, is_installed, names

# On PostgreSQL, Wagtail fills its search index with raw SQL, and only logs a failure.
_RAW_SQL = ("wagtailsearch_indexentry", "modelsearch_indexentry")


def check_code() -> Iterator[CheckMessage]:
    """Checks the setting and the declarations."""
    yield from _check_setting()
    for column in all_columns():
        model, table = column.model, column.model._meta.db_table
        same = [
            each for each in DECLARED.get(table, ()) if each.field.column == column.field.column
        ]
        if len(sequences := sorted({each.sequence for each in same})) > 1:
            yield Error(
                f"{table}.{column.field.column} has the sequences "
                f"{' and '.join(map(repr, sequences))}, which can issue the same values",
                hint="Declare it only once, with the sequence that has issued its values.",
                obj=model,
                id="lseq.E005",
            )
        if model._meta.swapped:
            yield _no_effect(
                f"{model._meta.label} is declared, but {model._meta.swapped} replaces it",
                "Declare that model instead.",
            )
        elif column.field.db_default is not NOT_PROVIDED:
            yield _ignored(
                f"{column.field} is declared, but gets its values from `db_default`",
                "Remove `db_default`.",
            )
        elif table in _RAW_SQL and connections[router.db_for_write(model)].vendor == "postgresql":
            yield Error(
                f"{table} is declared, but its app inserts rows with raw SQL, which gets no IDs",
                hint=KEEP_COUNTER,
                id="lseq.E008",
            )


def _check_setting() -> Iterator[CheckMessage]:
    if names("APPS") and not is_installed():
        yield _ignored('LSEQ["APPS"] has no effect', f'Add "{APP}" to INSTALLED_APPS.')
    for label in names("APPS"):
        if label != "*" and label not in apps.app_configs:
            yield _no_effect(
                f'LSEQ["APPS"] has {label!r}, which is not the label of an installed app',
                f"The labels are {', '.join(sorted(apps.app_configs))}.",
            )
    tables = {each._meta.db_table for each in concrete_models()}
    for table in names("EXCLUDED_TABLES"):
        if table not in tables:
            yield _no_effect(
                f'LSEQ["EXCLUDED_TABLES"] has {table!r}, which is not the table of a model',
                "Correct or remove it.",
            )


def _ignored(message: str, hint: str) -> Error:
    """Reports a declared field that is certain to get its values from the database instead."""
    return Error(message, hint=hint, id="lseq.E009")


def _no_effect(message: str, hint: str) -> checks.Warning:
    """Reports a declaration that may be meant for another deployment of the same code."""
    return checks.Warning(message, hint=hint, id="lseq.W007")
