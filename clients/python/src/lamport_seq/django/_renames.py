"""Follows the fields of historical models through migrations, to the fields of today."""

from collections.abc import Iterable, Iterator
from typing import Any

from django.apps import apps
from django.db import connections
from django.db import migrations as ops
from django.db.migrations.autodetector import MigrationAutodetector
from django.db.migrations.executor import MigrationExecutor
from django.db.migrations.operations.base import Operation
from django.db.migrations.questioner import MigrationQuestioner
from django.db.migrations.state import ProjectState
from django.db.models import ManyToManyField

from ._catalog import AnyField
from ._declarations import concrete_models


def successor(field: AnyField, migrations: list[ops.Migration]) -> AnyField | None:
    """Returns what a historical field is after `migrations`, or None if they remove it."""
    meta = field.model._meta
    if meta.auto_created:
        return _many_to_many_successor(field, migrations)
    model: str | None = meta.model_name
    app, name, table = meta.app_label, field.name, meta.db_table
    for label, op, is_separate in _operations(migrations):
        if isinstance(op, ops.CreateModel) and (is_separate or model is None):
            # A model moves to another app when that app takes over its table.
            if op.options.get("db_table", f"{label}_{op.name.lower()}") == table:
                app, model = label, op.name.lower()
        elif label != app:
            continue
        elif isinstance(op, ops.RenameModel) and op.old_name.lower() == model:
            has_default_name = table == f"{app}_{model}"
            model = op.new_name.lower()
            table = f"{app}_{model}" if has_default_name else table
        elif isinstance(op, ops.RenameField) and op.model_name.lower() == model:
            name = op.new_name if name == op.old_name else name
        elif isinstance(op, ops.AlterModelTable) and op.name.lower() == model:
            table = op.table or f"{app}_{model}"
        elif isinstance(op, ops.DeleteModel) and op.name.lower() == model:
            model = None
    # Another app may have taken over the table before these migrations.
    today = apps.all_models[app].get(model or "") or next(
        (each for each in concrete_models() if each._meta.db_table == table), None
    )
    fields = [*today._meta.local_fields, *today._meta.local_many_to_many] if today else []
    return next((each for each in fields if each.name == name), None)


def _many_to_many_successor(field: AnyField, migrations: list[ops.Migration]) -> AnyField | None:
    owner: Any = field.model._meta.auto_created
    for relation in owner._meta.local_many_to_many:
        if field.primary_key and relation.remote_field.through is field.model:
            today = successor(relation, migrations)
            if isinstance(today, ManyToManyField) and today.remote_field.through:
                return today.remote_field.through._meta.pk
    return None


def _operations(migrations: list[ops.Migration]) -> Iterator[tuple[str, Operation, bool]]:
    """Yields each operation with its app, and whether it is part of a SeparateDatabaseAndState."""
    for migration in migrations:
        for outer in migration.operations:
            for op in _flatten([outer]):
                yield migration.app_label, op, op is not outer


def _flatten(operations: Iterable[Operation]) -> Iterator[Operation]:
    for each in operations:
        if isinstance(each, ops.SeparateDatabaseAndState):
            yield from (
                op for op in each.database_operations if isinstance(op, ops.AlterModelTable)
            )
            yield from _flatten(each.state_operations)
        else:
            yield each


def unapplied(executor: MigrationExecutor) -> list[ops.Migration]:
    """Returns the migrations that `migrate` would apply, in order."""
    return [each for each, _ in executor.migration_plan(executor.loader.graph.leaf_nodes())]


def as_migrated(alias: str) -> dict[AnyField, AnyField]:
    """Maps today's fields to those that the applied migrations describe."""
    executor = MigrationExecutor(connections[alias])
    loader = executor.loader
    questioner = MigrationQuestioner(defaults={"ask_rename": True, "ask_rename_model": True})
    detector = MigrationAutodetector(
        loader.project_state(), ProjectState.from_apps(apps), questioner
    )
    unwritten = [each for app in detector.changes(loader.graph).values() for each in app]
    pending = unapplied(executor) + unwritten
    applied = [key for key in loader.applied_migrations if key in loader.graph.nodes]
    return {
        today: field
        for model in loader.project_state(applied).apps.get_models(include_auto_created=True)
        for field in model._meta.local_fields
        if (today := successor(field, pending))
    }
