"""Keeps Django's schema changes from giving a declared table a working counter."""

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from functools import wraps
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.db.backends.base.schema import BaseDatabaseSchemaEditor as Editor
from django.db.backends.sqlite3.schema import DatabaseSchemaEditor as SqliteEditor
from django.db.models import AutoField, Model

from .._errors import IdError
from ._catalog import (
    VENDORS,
    AnyField,
    Counter,
    Table,
    own_table,
    remove_counter_sql,
    sqlite_triggers,
)
from ._declarations import Column
from ._historical import columns
from ._local import is_local, is_test
from ._settings import APP, client, is_installed


def install() -> None:
    """Wraps the methods that create a table, alter its key or rebuild it."""
    create_model, alter_field = Editor.create_model, Editor.alter_field
    remake_table = SqliteEditor._remake_table  # type: ignore[attr-defined]

    @wraps(create_model)
    def create_without_counter(editor: Editor, model: type[Model]) -> None:
        column = _declared_key(editor, model._meta.pk)
        create_model(editor, model)
        if column and _takes_over(column):
            _remove_counter(editor, model._meta.pk)

    @wraps(alter_field)
    def alter_without_counter(
        editor: Editor, model: Any, old_field: AnyField, new_field: AnyField, strict: bool = False
    ) -> None:
        is_declared = _declared_key(editor, new_field) is not None
        table = own_table(editor.connection, old_field) if is_declared else None
        if table is None or table.counter not in (Counter.NONE, Counter.UNKNOWN):
            alter_field(editor, model, old_field, new_field, strict)
            return
        with _without_auto_increment(editor.connection):
            alter_field(editor, model, old_field, new_field, strict)
        if not isinstance(old_field, AutoField) and editor.connection.vendor != "mysql":
            _remove_counter(editor, new_field)

    @wraps(remake_table)
    def remake_with_triggers(editor: Editor, model: Any, *arguments: Any, **options: Any) -> None:
        triggers = sqlite_triggers(editor.connection, model._meta.db_table)
        remake_table(editor, model, *arguments, **options)
        # A trigger would reject every row if its column were gone.
        if triggers and own_table(editor.connection, model._meta.pk):
            for _, sql in triggers:
                editor.execute(sql, None)

    Editor.create_model = create_without_counter  # type: ignore[assignment,method-assign]
    Editor.alter_field = alter_without_counter  # type: ignore[assignment,method-assign]
    SqliteEditor._remake_table = remake_with_triggers  # type: ignore[attr-defined]


def _declared_key(editor: Editor, field: AnyField) -> Column | None:
    """Returns a field's declaration, if it is a key that the database must not generate."""
    alias = editor.connection.alias
    is_key = field is not None and field.primary_key and hasattr(field, "model")
    if not is_key or editor.connection.vendor not in VENDORS or is_test(alias):
        return None
    column = columns(field.model, alias).get(field.name)
    return None if column is None or is_local(alias) else column


def _takes_over(column: Column) -> bool:
    """Returns whether a new table takes every ID from its sequence.

    Projects that predate the entry in `INSTALLED_APPS` can create a declared table first and get
    its sequence from `lseq migrate` afterward, which needs the counter.
    """
    try:
        return is_installed() or client().sequence(column.sequence)._state() is not None
    except (IdError, ImproperlyConfigured) as error:
        logging.getLogger(APP).warning(
            "%s keeps its own counter, because its sequence cannot be read (%s); run "
            "`manage.py check --deploy` before it gets rows, and add %r to INSTALLED_APPS",
            column.model._meta.db_table,
            error,
            APP,
        )
        return False


def _remove_counter(editor: Editor, key: AnyField) -> None:
    connection, name = editor.connection, key.model._meta.db_table
    is_rowid = connection.vendor == "sqlite" and key.db_type(connection) == "integer"
    if isinstance(key, AutoField) or is_rowid:
        table = Table(name, editor.quote_name(name))
        editor.execute(remove_counter_sql(connection, table, key), None)


@contextmanager
def _without_auto_increment(connection: Any) -> Iterator[None]:
    """In MySQL, the counter is a part of the type, which every change of the column repeats."""
    types = connection.data_types
    connection.data_types = types | {
        name: types[name].removesuffix(" AUTO_INCREMENT")
        for name in ("SmallAutoField", "AutoField", "BigAutoField")
    }
    try:
        yield
    finally:
        connection.data_types = types
