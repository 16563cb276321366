"""Finds a column that the database still has under an earlier name."""

from dataclasses import replace

from django.apps import apps
from django.core.exceptions import FieldDoesNotExist
from django.db import connections
from django.db.migrations import Migration, RenameField, RenameModel
from django.db.migrations.autodetector import MigrationAutodetector
from django.db.migrations.executor import MigrationExecutor
from django.db.migrations.questioner import MigrationQuestioner
from django.db.migrations.state import ProjectState

from ._declarations import Column


def as_migrated(column: Column, alias: str) -> Column | None:
    """Returns the column as the applied migrations describe it, or None if it is new."""
    executor = MigrationExecutor(connections[alias])
    app, model = column.model._meta.app_label, column.model.__name__.lower()
    name, per = column.name, column.per
    pending = [op for each in _pending(executor) if each.app_label == app for op in each.operations]
    for operation in reversed(pending):
        if isinstance(operation, RenameModel) and operation.new_name.lower() == model:
            model = operation.old_name.lower()
        elif isinstance(operation, RenameField) and operation.model_name.lower() == model:
            name = operation.old_name if name == operation.new_name else name
            per = operation.old_name if per == operation.new_name else per
    loader = executor.loader
    applied = [key for key in loader.applied_migrations if key in loader.graph.nodes]
    try:
        migrated = loader.project_state(applied).apps.get_model(app, model)
        migrated._meta.get_field(name)
    except (LookupError, FieldDoesNotExist):
        return None
    return replace(column, model=migrated, name=name, per=per)


def _pending(executor: MigrationExecutor) -> list[Migration]:
    """Returns the unapplied migrations, followed by those that `makemigrations` would write."""
    loader = executor.loader
    unapplied = [each for each, _ in executor.migration_plan(loader.graph.leaf_nodes())]
    questioner = MigrationQuestioner(defaults={"ask_rename": True, "ask_rename_model": True})
    detector = MigrationAutodetector(
        loader.project_state(), ProjectState.from_apps(apps), questioner
    )
    return unapplied + [each for app in detector.changes(loader.graph).values() for each in app]
