"""The rules of docs/reference/deployment-check.md, for `manage.py check --deploy`."""

from collections.abc import Iterator, Sequence
from itertools import chain
from typing import Any

from django.apps import AppConfig
from django.core.checks import CheckMessage, Error
from django.core.exceptions import FieldDoesNotExist, FieldError, ImproperlyConfigured
from django.db import DatabaseError, router
from django.db.migrations.recorder import MigrationRecorder
from django.db.models import Model

from ..._errors import IdError
from .._declarations import all_columns, concrete_models, declaration
from .._settings import client, is_development
from .code import check_code
from .database import Database
from .declared import check_declared
from .undeclared import check_defaults, check_undeclared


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
        return [Error(str(error), id="lseq.E001")]

    used: dict[str, Database] = {}

    def databases_of(model: type[Model]) -> Iterator[Database]:
        if app_configs is None or model._meta.app_config in app_configs:
            for alias in databases or [router.db_for_write(model)]:
                yield used.setdefault(alias, Database(alias))

    for column in all_columns():
        for database in databases_of(column.model):
            subject = f"the sequence {column.sequence!r}"
            messages += _run(check_declared(column, database), subject, column.model)
    for model in concrete_models():
        if model._meta.managed or declaration(model._meta.pk):
            for database in databases_of(model):
                found = chain(check_undeclared(model, database), check_defaults(model, database))
                messages += _run(found, model._meta.db_table, model)
    for alias, database in used.items():
        history = check_undeclared(MigrationRecorder.Migration, database)
        messages += _run(chain(history, database.check()), f"the database {alias!r}", None)
    return messages


def _run(check: Iterator[CheckMessage], subject: str, model: object) -> Iterator[CheckMessage]:
    try:
        yield from check
    except (DatabaseError, FieldDoesNotExist, FieldError, IdError, TypeError) as error:
        yield Error(f"cannot check {subject}: {error}", obj=model, id="lseq.E004")
