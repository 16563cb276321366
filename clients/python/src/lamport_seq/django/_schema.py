"""Keeps Django's schema changes from giving a declared table a working counter."""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import wraps
from typing import Any

from django.db.backends.base.schema import BaseDatabaseSchemaEditor as Editor
from django.db.backends.sqlite3.schema import DatabaseSchemaEditor as SqliteEditor
from django.db.models import AutoField

from ._catalog import (
    VENDORS,
    AnyField,
    Counter,
    Table,
    own_table,
    remove_counter_sql,
    sqlite_triggers,
)
from ._historical import columns
from ._local import is_local, is_test


def install() -> None:
    """Wraps the methods that alter a table's key or rebuild the table."""
    alter_field = Editor.alter_field
    remake_table = SqliteEditor._remake_table  # type: ignore[attr-defined]

    @wraps(alter_field)
    def alter_without_counter(
        editor: Editor, model: Any, old_field: AnyField, new_field: AnyField, strict: bool = False
    ) -> None:
        is_declared = _is_declared_key(editor, new_field)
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

    Editor.alter_field = alter_without_counter  # type: ignore[assignment,method-assign]
    SqliteEditor._remake_table = remake_with_triggers  # type: ignore[attr-defined]


def _is_declared_key(editor: Editor, field: AnyField) -> bool:
    """Returns whether a field is a key that the database must not generate."""
    alias = editor.connection.alias
    is_key = field is not None and field.primary_key and hasattr(field, "model")
    if not is_key or editor.connection.vendor not in VENDORS or is_test(alias):
        return False
    return field.name in columns(field.model, alias) and not is_local(alias)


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
