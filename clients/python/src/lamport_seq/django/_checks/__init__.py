"""The rules of docs/reference/deployment-check.md, for `manage.py check --deploy`."""

from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Any

import django
from django.apps import AppConfig
from django.core import checks
from django.core.checks import CheckMessage
from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, connections, router
from django.db.migrations.recorder import MigrationRecorder
from django.db.models import Model

from .._declarations import all_columns, concrete_models
from .._settings import client, is_development
from .code import check_code
from .database import READ_ERRORS, Database
from .declared import check_declared
from .undeclared import check_defaults, check_undeclared, check_unmapped


def check_deployment(
    app_configs: Sequence[AppConfig] | None, databases: Sequence[str] | None = None, **_: Any
) -> list[CheckMessage]:
    """Compares the declarations with the databases and the sequences, in both directions."""
    try:
        if is_development():
            raise ImproperlyConfigured('LSEQ["DEVELOPMENT"] is set; remove it before you deploy')
        client()
        messages = list(check_code())
    except ImproperlyConfigured as error:
        return [checks.Error(str(error), id="lseq.E001")]

    models = [
        each
        for each in dict.fromkeys([*(each.model for each in all_columns()), *concrete_models()])
        if app_configs is None or each._meta.app_config in app_configs
    ]
    # Since 6.1, Django passes every database if the user has named none.
    are_named = databases and (django.VERSION < (6, 1) or list(databases) != list(connections))
    for alias in databases or connections:
        database = Database(alias)
        routed = [each for each in models if are_named or router.db_for_write(each) == alias]
        found = list(_check_models(routed, database))
        if databases:
            found += _check_unrouted([each for each in models if each not in routed], alias)
        if routed:
            whole = _check_database(database, has_all_models=app_configs is None)
            found += _warn_if_unreadable(whole, "the database")
        for each in found:
            each.msg += "" if alias == DEFAULT_DB_ALIAS else f" (in the database {alias!r})"
        messages += found
    return messages


def _check_models(models: list[type[Model]], database: Database) -> Iterator[CheckMessage]:
    for column in all_columns():
        try:
            if column.model in models:
                yield from check_declared(column, database)
        except READ_ERRORS as error:
            message = f"cannot check the sequence {column.sequence!r}: {error}"
            yield checks.Error(message, obj=column.model, id="lseq.E004")
    for model in concrete_models():
        if model in models:
            found = chain(check_undeclared(model, database), check_defaults(model, database))
            yield from _warn_if_unreadable(found, model._meta.db_table)


def _check_unrouted(models: list[type[Model]], alias: str) -> Iterator[CheckMessage]:
    """Warns about the first error in tables that are either shards or unused copies."""
    allowed = [each for each in models if router.allow_migrate_model(alias, each)]
    for each in _check_models(allowed, Database(alias)):
        if each.is_serious() and each.id != "lseq.E002":
            hint = f"If you insert rows there, repeat the check with only `--database {alias}`."
            yield checks.Warning(each.msg, hint=hint, obj=each.obj, id="lseq.W006")
            return


def _check_database(database: Database, has_all_models: bool) -> Iterator[CheckMessage]:
    yield from check_undeclared(MigrationRecorder.Migration, database)
    if has_all_models:
        yield from check_unmapped(database)
    yield from database.check()


def _warn_if_unreadable(check: Iterator[CheckMessage], subject: str) -> Iterator[CheckMessage]:
    try:
        yield from check
    except READ_ERRORS as error:
        yield checks.Warning(f"cannot look for fences in {subject}: {error}", id="lseq.W003")
