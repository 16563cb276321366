"""Applies today's declarations to the historical models of a running migration."""

from collections.abc import Callable
from contextvars import ContextVar
from copy import copy
from functools import cache, partial, wraps
from typing import Any

from django.db import connections
from django.db.migrations import Migration
from django.db.migrations.executor import MigrationExecutor
from django.db.migrations.state import StateApps
from django.db.models import AutoField, IntegerField, Model

from ._catalog import Counter, own_table
from ._declarations import Column, declaration
from ._local import is_test
from ._renames import successor, unapplied

# Returns what lies between the running operation and today's models. A name alone does not
# identify a historical model, because migrations can give it to another one.
_remaining: ContextVar[Callable[[], list[Migration]] | None] = ContextVar("remaining", default=None)


def install() -> None:
    """Wraps the methods that run a migration."""
    for name in ("apply", "unapply"):
        setattr(Migration, name, _tracking(getattr(Migration, name)))


def columns(model: type[Model], alias: str) -> dict[str, Column]:
    """Returns the declared columns of a current or historical model, by the name of the field."""
    model = model._meta.concrete_model or model
    fields, key = model._meta.local_fields, model._meta.pk
    remaining = _remaining.get()
    if remaining is None or not isinstance(model._meta.apps, StateApps):
        return {each.name: column for each in fields if (column := declaration(each))}
    migrations = remaining()
    today = {each.name: new for each in fields if (new := successor(each, migrations))}
    earlier = {new.name: name for name, new in today.items()}
    found = {}
    for name, new in today.items():
        if (column := declaration(new)) and isinstance(model._meta.get_field(name), IntegerField):
            per = column.per and earlier.get(column.per, column.per)
            found[name] = Column(model, name, column.sequence, column.buffered, per)
    if key.name not in today and (column := declaration(key)):
        found[key.name] = column
    elif key.name not in today and isinstance(key, AutoField):
        # A deleted model has no declaration, and in a new database it has no sequence either.
        table = own_table(connections[alias], key)
        if table and table.counter in (Counter.NONE, Counter.CLOSED):
            found[key.name] = Column(model, key.name, None, buffered=True)
    return found


def _tracking(run: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(run)
    def run_tracked(
        migration: Migration, project_state: Any, schema_editor: Any, *rest: Any, **options: Any
    ) -> Any:
        if is_test(schema_editor.connection.alias):
            return run(migration, project_state, schema_editor, *rest, **options)

        @cache
        def others() -> list[Migration]:
            executor = MigrationExecutor(schema_editor.connection)
            return [each for each in unapplied(executor) if each != migration]

        def run_operation(method: Callable[..., None], done: int, *arguments: Any) -> None:
            tail = _with_operations(migration, operations[done:])
            token = _remaining.set(lambda: [tail, *others()])
            try:
                method(*arguments)
            finally:
                _remaining.reset(token)

        operations: list[Any] = [copy(each) for each in migration.operations]
        for at, each in enumerate(operations):
            each.database_forwards = partial(run_operation, each.database_forwards, at + 1)
            each.database_backwards = partial(run_operation, each.database_backwards, at)
        tracked = _with_operations(migration, operations)
        return run(tracked, project_state, schema_editor, *rest, **options)

    return run_tracked


def _with_operations(migration: Migration, operations: list[Any]) -> Migration:
    changed = copy(migration)
    # An assignment would fail if a subclass defines `operations` as a property.
    vars(changed)["operations"] = operations
    return changed
