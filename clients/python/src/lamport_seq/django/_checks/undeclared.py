"""Finds tables whose inserts rely on a counter that is closed, or will be at cutover."""

from collections.abc import Iterator
from functools import partial

from django.core import checks
from django.core.checks import CheckMessage, Error
from django.db.migrations.recorder import MigrationRecorder
from django.db.models import NOT_PROVIDED, AutoField, Model

from ..._errors import NotFound, Unavailable
from .._catalog import VENDORS, Counter, Table, counter_columns, fenced_tables
from .._declarations import all_columns, declaration
from .._settings import DOCS, MANUAL, client, is_installed, names
from .behind import is_fenced
from .database import Database, is_read_only


def check_undeclared(model: type[Model], database: Database) -> Iterator[CheckMessage]:
    """Checks a model's key, unless it is declared."""
    key = model._meta.pk
    is_generated = isinstance(key, AutoField) or key.db_default is not NOT_PROVIDED
    if not is_generated or key.has_default() or database.connection.vendor not in VENDORS:
        return
    if declaration(key) and key.db_default is NOT_PROVIDED:
        return
    yield from database.check_tables(database.stored(key), partial(_check_key, model, database))


def check_defaults(model: type[Model], database: Database) -> Iterator[CheckMessage]:
    """Checks the other columns that a model's inserts leave to a counter."""
    key = database.stored(model._meta.pk_fields[0])
    tables = {each.quoted: each for each in database.tables(key) if not is_read_only(each)}
    if not tables:
        return
    columns = counter_columns(database.connection, next(iter(tables.values())))
    for field in model._meta.local_concrete_fields:
        is_supplied = field.db_default is NOT_PROVIDED or field.has_default()
        if columns and (field.primary_key or is_supplied):
            stored = str(database.stored(field).column).strip('"').lower()
            columns = {each for each in columns if each.lower() != stored}

    def check(column: str, table: Table) -> Error | None:
        if table.quoted not in tables:
            return None
        schema = table.schema or database.connection.settings_dict["NAME"]
        entry = f"{schema}.{table.name}.{column}"
        fenced = table.counter is Counter.FENCED or _has_bare_fence(table, entry)
        # A text column has no table fence, so only the key shows that its rows move.
        stays = _rows_stay(table, database) and _rows_stay(tables[table.quoted], database)
        if table.counter is not Counter.CLOSED and not (stays and fenced):
            return None
        return Error(
            f"inserts into {table} leave the column {column!r} to a counter that is "
            "fenced or closed, so they fail after cutover",
            hint="Supply the value from its sequence, or roll back its plan entry. "
            f"Follow {DOCS}/reference/deployment-check.md#other-columns",
            obj=model,
            id="lseq.E006",
        )

    for column in sorted(columns):
        yield from database.check_tables(key, partial(check, column), column)


def check_unmapped(database: Database) -> Iterator[CheckMessage]:
    """Lists the fenced counters that no model uses. Call it after the checks of all models."""
    if database.connection.vendor not in VENDORS:
        return
    for table in fenced_tables(database.connection):
        if (
            not database.is_mapped(table)
            and not is_read_only(table)
            and _rows_stay(table, database)
        ):
            yield checks.Warning(
                f"{table} is fenced or closed and has no model, so any code that relies on its "
                "counter fails after cutover",
                hint=f'If there is none, add "{table}" to LSEQ["READ_ONLY_TABLES"]. Otherwise '
                f"follow {MANUAL}/python.md#raw-sql",
                id="lseq.W008",
            )


def _check_key(model: type[Model], database: Database, table: Table) -> Error | None:
    if is_read_only(table):
        return None
    if table.counter is Counter.CLOSED:
        problem = "its counter is closed, so inserts fail"
    elif table.counter is Counter.NONE and model._meta.managed and is_installed():
        problem = "it has no counter, so inserts fail"
    elif (table.counter is Counter.FENCED and _rows_stay(table, database)) or _has_bare_fence(
        table
    ):
        problem = "it is fenced, so inserts will fail after cutover"
    else:
        return None
    message = f"{table} is not declared, but {problem}"
    return Error(message, hint=_hint(model), obj=model, id="lseq.E006")


def _rows_stay(table: Table, database: Database) -> bool:
    """Returns False if the rows move, in which case the table rightly keeps using its counter."""
    if database.connection.vendor == "postgresql":
        return not table.has_table_fence
    # Both fences have the same triggers, so only the code can show what the plan is.
    return is_installed() or any(
        each.counter in (Counter.FENCED, Counter.CLOSED)
        for column in all_columns()
        for each in database.tables(column.field)
    )


def _has_bare_fence(table: Table, name: str = "") -> bool:
    """Recognizes a fence that is only a bound, by the sequence with this name or the table's."""
    if table.counter is not Counter.OPEN or not table.is_bounded:
        return False
    try:
        state = client().sequence(name or table.name)._state()
    except NotFound, Unavailable:
        # An outage must not fail the check because of a sequence that nothing uses.
        return False
    return not state.dropped and is_fenced(table, state)


def _hint(model: type[Model]) -> str:
    meta = model._meta
    if model is MigrationRecorder.Migration or meta.db_table in names("EXCLUDED_TABLES"):
        return f"The table needs its own counter. Follow {MANUAL}/python.md#raw-sql"
    if meta.managed:
        decorate = "" if meta.auto_created else ", or put `@lseq_id` on the model"
        remedy = f'Add "{meta.app_label}" to LSEQ["APPS"]{decorate}.'
    else:
        remedy = (
            'LSEQ["APPS"] skips unmanaged models. If only the ORM inserts rows, use `@lseq_id`. '
            f"Otherwise follow {MANUAL}/python.md#raw-sql to keep the counter."
        )
    return (
        f"{remedy} If the application will insert no rows into the table after cutover, add it to "
        'LSEQ["READ_ONLY_TABLES"] instead.'
    )
