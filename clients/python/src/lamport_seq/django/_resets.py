"""Makes Django's sequence resets move the generators of declared tables only forward.

Django's own SQL would fail at a fence, or set a counter back to IDs that it has issued.
"""

from collections.abc import Iterable
from functools import wraps
from typing import Any

from django.conf import settings
from django.db import connections
from django.db.backends.base.operations import BaseDatabaseOperations as Operations
from django.db.models import Model

from ..testing import FakeClient
from ._declarations import concrete_models
from ._historical import columns
from ._local import is_serverless, uses_own_counter
from ._settings import client
from ._stored_keys import skip_stored_keys

_wrapped: set[type[Operations]] = set()


def install() -> None:
    """Wraps the methods of each backend when it is loaded, because importing one needs a driver."""
    initialize = Operations.__init__

    @wraps(initialize)
    def initialize_wrapped(operations: Operations, connection: Any) -> None:
        initialize(operations, connection)
        _wrap(type(operations))

    Operations.__init__ = initialize_wrapped  # type: ignore[assignment,method-assign]
    if settings.configured:
        for connection in connections.all(initialized_only=True):
            _wrap(type(connection.ops))


def _wrap(backend: Any) -> None:
    if backend in _wrapped:
        return
    _wrapped.add(backend)
    by_model, by_name = backend.sequence_reset_sql, backend.sequence_reset_by_name_sql
    flush = backend.sql_flush

    @wraps(by_model)
    def reset_by_model(operations: Operations, style: Any, model_list: Iterable[Any]) -> Any:
        models, connection = list(model_list), operations.connection
        exempt = [each for each in models if _is_exempt(operations, each)]
        statements = by_model(operations, style, [each for each in models if each not in exempt])
        if not exempt or is_serverless(connection.alias) or isinstance(client(), FakeClient):
            return statements
        keys = [columns(each, connection.alias)[each._meta.pk.name] for each in exempt]
        return statements + skip_stored_keys(connection, keys)

    @wraps(by_name)
    def reset_by_name(operations: Operations, style: Any, sequences: Iterable[Any]) -> Any:
        exempt = _exempt_tables(operations)
        others = [each for each in sequences if each["table"] not in exempt]
        return by_name(operations, style, others)

    @wraps(flush)
    def flush_tables(operations: Operations, style: Any, tables: list[str], **options: Any) -> Any:
        if not (options.get("reset_sequences") and _exempt_tables(operations)):
            return flush(operations, style, tables, **options)
        sequences = operations.connection.introspection.sequence_list()
        flushed = [each for each in sequences if each["table"] in tables]
        statements = flush(operations, style, tables, **options | {"reset_sequences": False})
        return statements + reset_by_name(operations, style, flushed)

    backend.sequence_reset_sql = reset_by_model
    backend.sequence_reset_by_name_sql = reset_by_name
    backend.sql_flush = flush_tables


def _exempt_tables(operations: Operations) -> set[str]:
    return {each._meta.db_table for each in concrete_models() if _is_exempt(operations, each)}


def _is_exempt(operations: Operations, model: type[Model]) -> bool:
    alias = operations.connection.alias
    return model._meta.pk.name in columns(model, alias) and not uses_own_counter(model, alias)
