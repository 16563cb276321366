"""Compares the sequences with their tables, for `manage.py check --deploy`."""

from collections.abc import Iterator, Sequence
from shlex import quote
from typing import Any

from django.apps import AppConfig
from django.core import checks
from django.core.exceptions import FieldError, ImproperlyConfigured
from django.db import DatabaseError, connections, router
from django.db.models import Max, Min, Model, QuerySet

from .._errors import IdError, NotFound, Unavailable
from .._protocol import State
from ._declarations import COLUMNS, Column
from ._renames import as_migrated
from ._settings import client

_MANUAL = "https://github.com/lamport-seq/lamport-seq/blob/main/docs/guides"


def check_sequences(
    app_configs: Sequence[AppConfig] | None, databases: Sequence[str] | None = None, **_: Any
) -> list[checks.CheckMessage]:
    """Returns an error for each column whose sequence is unusable or could not be checked."""
    try:
        client()
    except ImproperlyConfigured as error:
        return [checks.Error(str(error), id="lseq.E001")]
    errors: list[checks.CheckMessage] = []
    for column in (column for table in COLUMNS.values() for column in table.values()):
        model = column.model
        if app_configs is not None and model._meta.app_config not in app_configs:
            continue
        for alias in databases or [router.db_for_write(model)]:
            try:
                errors += _check_column(column, alias)
            except (DatabaseError, FieldError, IdError, TypeError) as error:
                message = f"cannot check the sequence {column.sequence!r}: {error}"
                errors.append(checks.Error(message, obj=model, id="lseq.E004"))
    return errors


def _check_column(column: Column, alias: str) -> Iterator[checks.Error]:
    name, model = column.sequence, column.model
    try:
        state = client().sequence(name)._state()
    except NotFound:
        state = None
    stored = _find(column, alias)
    if stored and stored.sequence != name:
        old = stored.sequence
        keep = f'sequence="{old}"' if column.per else f'@lseq_id("{old}")'
        yield checks.Error(
            f"a rename changes the sequence of {stored.model._meta.db_table} "
            f"from {old!r} to {name!r}, which would issue its values again",
            hint=f"Keep the old sequence with `{keep}`.",
            obj=model,
            id="lseq.E005",
        )
    elif state is None or state.dropped:
        yield checks.Error(
            f"the sequence {name!r} {'was dropped' if state else 'does not exist'}",
            hint=_how_to_create(column, is_dropped=state is not None),
            obj=model,
            id="lseq.E002",
        )
    elif state.per_key != (column.per is not None):
        yield checks.Error(
            f"the sequence {name!r} {'is' if state.per_key else 'is not'} per-key",
            hint="A NumberField needs a per-key sequence, and `@lseq_id` an ordinary one.",
            obj=model,
            id="lseq.E002",
        )
    elif stored:
        rows: QuerySet[Model] = QuerySet(stored.model, using=alias).order_by()
        if evidence := (_key_behind if column.per else _behind)(stored, state, rows):
            page = "import" if column.per else "migration"
            yield checks.Error(
                f"the sequence {name!r} is behind {stored.model._meta.db_table}: {evidence}",
                hint=f"Do not deploy. If the store has lost data, follow {_MANUAL}/recovery.md. "
                "Otherwise move the sequence beyond every value ever issued, including those of "
                f"deleted rows: {_MANUAL}/{page}.md",
                obj=model,
                id="lseq.E003",
            )


def _how_to_create(column: Column, is_dropped: bool) -> str:
    hint = f"For a table that has ever had rows, follow {_MANUAL}/"
    hint += "import.md" if column.per else "migration.md#django"
    if is_dropped:
        return hint
    command = f"lseq create {quote(column.sequence)}{' --per-key' if column.per else ''}"
    if column.per:
        return f"Run `{command}`. {hint} before you deploy."
    return f"{hint}. Only for a new table, run `{command}`."


def _find(column: Column, alias: str) -> Column | None:
    """Returns the column under the names that it has in the database, or None if it is new."""
    if _exists(column, alias):
        return column
    migrated = as_migrated(column, alias)
    return migrated if migrated and _exists(migrated, alias) else None


def _exists(column: Column, alias: str) -> bool:
    """Returns False if the column has not been created yet, as before `migrate`."""
    connection, meta = connections[alias], column.model._meta
    table = meta.db_table
    # Introspection does not find a name with quotes, so assume that such a table exists.
    if '"' in table or "`" in table:
        return True
    with connection.cursor() as cursor:
        if table not in connection.introspection.table_names(cursor, include_views=True):
            return False
        names = [
            each.name for each in connection.introspection.get_table_description(cursor, table)
        ]
    field: Any = meta.get_field(column.name)
    return field.column in names


def _behind(column: Column, state: State, rows: "QuerySet[Model]") -> str | None:
    furthest = rows.aggregate(value=_furthest(column, state))["value"]
    if furthest is None:
        return None
    # Read the sequence after the rows, because the application may be inserting.
    sequence = client().sequence(column.sequence)
    unreserved = sequence._state(stored=furthest).last_reserved + state.increment
    if (furthest - unreserved) * state.increment >= 0:
        return f"it continues at {unreserved}, but the table has {furthest}"
    # A server may hold a block of IDs that are in the table. Only taking one can show that.
    if (
        not state.strict
        and unreserved != state.start
        and rows.filter(pk=(taken := sequence.next_id()))
    ):
        return f"it issued {taken}, which is in the table"
    return None


def _key_behind(column: Column, state: State, rows: "QuerySet[Model]") -> str | None:
    sequence = client().sequence(column.sequence)
    for key, furthest in rows.values_list(column.per or "").annotate(_furthest(column, state)):
        if key is None or furthest is None:
            continue
        try:
            unreserved = sequence._state(key, stored=furthest).last_reserved + state.increment
        except NotFound:
            if state.stale:
                raise Unavailable(
                    f"the key {str(key)!r} cannot be read while a database is down; try again"
                ) from None
            unreserved = state.start
        if (furthest - unreserved) * state.increment >= 0:
            return f"the key {str(key)!r} continues at {unreserved}, but the table has {furthest}"
    return None


def _furthest(column: Column, state: State) -> Max | Min:
    return Max(column.name) if state.increment > 0 else Min(column.name)
