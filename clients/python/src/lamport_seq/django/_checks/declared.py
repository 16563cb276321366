"""Compares a declared column with its sequence and its tables."""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from shlex import quote
from typing import Any

from django.apps import apps
from django.core import checks
from django.db import models, router

from ..._errors import NotFound
from ..._protocol import State
from .._catalog import BIGINT, INT, SMALLINT, Counter, Table, query, remove_counter_sql
from .._declarations import Column, all_columns
from .._settings import DOCS, KEEP_COUNTER, MANUAL, client
from .behind import ids_behind, is_fenced, numbers_behind
from .database import Database, is_read_only

# django-reversion takes the row with the largest key for the newest version of an object.
_VERSIONS = "reversion.Version"


def check_declared(column: Column, database: Database) -> Iterator[checks.CheckMessage]:
    """Checks a column that a sequence fills."""
    name, model = column.sequence, column.model
    try:
        state = client().sequence(name)._state()
    except NotFound:
        state = None
    stored = _as_stored(column, database)
    tables = database.tables(stored.field)
    if tables and stored.sequence != name:
        yield checks.Error(
            f"a rename changes the sequence of {stored.model._meta.db_table} "
            f"from {stored.sequence!r} to {name!r}, which would issue its values again",
            hint=f"Keep the old sequence with `{_how_to_name(column, stored.sequence)}`.",
            obj=model,
            id="lseq.E005",
        )
    elif state is None or state.dropped:
        yield checks.Error(
            f"the sequence {name!r} {'was dropped' if state else 'does not exist'}",
            hint=_how_to_create(column, tables, database, is_dropped=state is not None),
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
    else:
        check = partial(_check_table, stored, state, database)
        for message in database.check_tables(stored.field, check):
            message.obj = model
            yield message
        yield from _check_width(column, state, database)
    yield from _check_order(column, state)


def _as_stored(column: Column, database: Database) -> Column:
    """Returns the column under the names that it has in the database."""
    field = database.stored(column.field)
    if field is column.field:
        return column
    per: Any = column.per and column.model._meta.get_field(column.per)
    per = per and database.migrated.get(per, per).name
    return replace(column, model=field.model, name=field.name, per=per)


def _check_table(
    column: Column, state: State, database: Database, table: Table
) -> checks.CheckMessage | None:
    name = column.sequence
    tenants = "" if table.is_default else f"Read {MANUAL}/python.md#schemas first. "
    if column.per is None and (error := _check_triggers(column, table, state, database)):
        return error
    if evidence := (numbers_behind if column.per else ids_behind)(column, table, state, database):
        page = "import" if column.per else "migration"
        return checks.Error(
            f"the sequence {name!r} is behind {table}: {evidence}",
            hint=f"Do not deploy. {tenants}If the store has lost data, follow "
            f"{MANUAL}/recovery.md. Otherwise move the sequence beyond every value ever issued, "
            "including those of deleted rows, and restart the servers and the application to "
            f"discard their blocks: {MANUAL}/{page}.md",
            id="lseq.E003",
        )
    if column.per or is_read_only(table):
        return None
    if table.has_lost_fence:
        return checks.Error(
            f"{table} has lost its fence, so its counter can issue the IDs of {name!r}",
            hint="Run `lseq migrate fence` with its plan.",
            id="lseq.E007",
        )
    if table.counter is Counter.OPEN and not is_fenced(table, state):
        return checks.Warning(
            f"{table} has its own counter, which can issue the same IDs as the sequence {name!r}",
            hint=_how_to_close(column, table, database),
            id="lseq.W004",
        )
    if table.has_table_fence and database.alias == router.db_for_write(column.model):
        return checks.Error(
            f"{table} has a table fence, which rejects the IDs of the sequence {name!r}",
            hint="If its rows move to another database, do not declare it. Otherwise follow "
            f"{MANUAL}/migration.md#the-rows-stay",
            id="lseq.E008",
        )
    if table in database.used_tables(column.field):
        database.passed.setdefault(name, {})[table] = state
    return None


def _check_triggers(
    column: Column, table: Table, state: State, database: Database
) -> checks.Error | None:
    key = str(column.field.column)
    trigger = next((each for each in database.triggers if each.inserts_without(table, key)), None)
    if trigger is None:
        return None
    inserts = f"{trigger} inserts rows without an ID into {table}"
    if table.counter in (Counter.NONE, Counter.CLOSED):
        message = f"{inserts}, which has no open counter, so the trigger fails"
        return checks.Error(message, hint=KEEP_COUNTER, id="lseq.E008")
    # An auto-increment column follows the rows into the sequence's range.
    upcoming = table.low if table.position is None else table.position + table.increment
    overlaps = table.counter_name is None or not state.is_beyond(state.start, upcoming)
    if table.counter is Counter.OPEN and overlaps and not is_fenced(table, state):
        message = f"{inserts}, whose counter issues the same IDs as {column.sequence!r}"
        return checks.Error(message, hint=KEEP_COUNTER, id="lseq.E007")
    return None


def _check_order(column: Column, state: State | None) -> Iterator[checks.CheckMessage]:
    if column.model._meta.label == _VERSIONS and state and not state.dropped:
        if not state.strict or state.increment < 0:
            yield checks.Error(
                "django-reversion would return an old version as the newest one, because the "
                f"sequence {column.sequence!r} is not both strict and ascending",
                hint=f"Replace that sequence: {DOCS}/reference/deployment-check.md#revisions",
                obj=column.model,
                id="lseq.E010",
            )
        return
    if column.per or (state and state.strict) or not (model := _sorted_by_key(column)):
        return
    remedy = "use a strict sequence"
    if state is None:
        table = quote(column.model._meta.db_table)
        remedy = f"pass `--strict {table}` to `lseq migrate discover`"
    yield checks.Warning(
        "the model is sorted by its key, but a newer row can have a smaller ID unless the "
        f"sequence {column.sequence!r} is strict",
        hint=f"Sort by a timestamp, or {remedy}: {MANUAL}/python.md#order",
        obj=model,
        id="lseq.W001",
    )


def _check_width(column: Column, state: State, database: Database) -> Iterator[checks.Warning]:
    name = column.sequence
    if column.per is None and state.increment > 0 and state.maximum in (SMALLINT, INT):
        sharing = [each for each in all_columns() if each.sequence == name]
        stored = [table.limit for each in sharing for table in database.tables(each.field)]
        if stored and (limit := min(*stored, *map(_limit, sharing))) > state.maximum:
            yield checks.Warning(
                f"the sequence {name!r} ends at {state.maximum}, but its column is wider",
                hint="When every column that stores these IDs is as wide, run "
                f"`lseq alter {quote(name)} --type {'int' if limit == INT else 'bigint'}`.",
                obj=column.model,
                id="lseq.W002",
            )


def _sorted_by_key(column: Column) -> type[models.Model] | None:
    """Returns the column's model, or a proxy or child of it, if it sorts by the key first."""
    for model in apps.get_models():
        if issubclass(model, column.field.model):
            for order in filter(None, (model._meta.ordering, model._meta.get_latest_by)):
                first = order if isinstance(order, str) else order[0]
                first = getattr(first, "expression", first)
                if str(getattr(first, "name", first)).lstrip("-") in ("pk", column.name):
                    return model
    return None


def _limit(column: Column) -> int:
    if isinstance(column.field, models.SmallIntegerField):
        return SMALLINT
    return BIGINT if isinstance(column.field, models.BigIntegerField) else INT


def _how_to_name(column: Column, sequence: str) -> str:
    if owner := column.model._meta.auto_created:
        model = getattr(owner, "__name__", "")
        relation = column.model.__name__.removeprefix(f"{model}_")
        return f'lseq_id("{sequence}")({model}.{relation}.through)'
    return f'sequence="{sequence}"' if column.per else f'@lseq_id("{sequence}")'


def _how_to_create(
    column: Column, tables: list[Table], database: Database, is_dropped: bool
) -> str:
    hint = f"For a table that has ever had rows, follow {MANUAL}/"
    hint += "import.md" if column.per else "migration.md#django"
    command = f"lseq create {quote(column.sequence)}"
    if is_dropped:
        return hint
    if column.per:
        return f"Run `{command} --per-key`. {hint} before you deploy."
    if any(_was_used(each, database) for each in tables):
        name = _how_to_name(column, "NAME")
        return f"{hint}. If it already has a sequence with another name, write `{name}`."
    command += {SMALLINT: f" --max {SMALLINT}", INT: " --type int"}.get(_limit(column), "")
    command += " --strict" if _sorted_by_key(column) else ""
    return f"{hint}. Only for a new table, run `{command}`."


def _was_used(table: Table, database: Database) -> bool:
    if table.position is not None or table.counter in (Counter.FENCED, Counter.CLOSED):
        return True
    first = database.connection.ops.limit_offset_sql(0, 1)
    return bool(query(database.connection, f"SELECT 1 FROM {table.quoted} {first}"))


def _how_to_close(column: Column, table: Table, database: Database) -> str:
    sql = remove_counter_sql(database.connection, table, column.field)
    if database.connection.vendor == "mysql":
        sql = f"SET foreign_key_checks = 0;\n\t\t{sql};\n\t\tSET foreign_key_checks = 1"
    return (
        "If the table is in a plan, run `lseq migrate fence` with that plan. Otherwise stop "
        "everything that inserts rows without an ID, and repeat this check. If it then reports "
        "only this warning, restart the servers and the application to discard their blocks, and "
        f"remove the counter in `manage.py dbshell`:\n\t\t{sql};"
    )
