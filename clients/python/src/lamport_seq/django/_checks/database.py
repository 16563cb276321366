"""One database as the check sees it, before or after the release's migrations."""

from collections.abc import Callable, Iterator
from functools import cached_property

from django.core import checks
from django.core.exceptions import FieldDoesNotExist, FieldError
from django.db import DatabaseError, connections

from ..._errors import IdError
from ..._protocol import State
from .._catalog import VENDORS, AnyField, Counter, Table, tables
from .._declarations import concrete_models
from .._local import MARKER, is_marked
from .._renames import as_migrated
from .._settings import MANUAL, names
from .._stored_code import Code, stored_code
from .entries import check_entries

READ_ERRORS = (DatabaseError, FieldDoesNotExist, FieldError, IdError, TypeError)


class Database:
    """Finds the tables of fields, and reports what concerns the database as a whole."""

    def __init__(self, alias: str) -> None:
        self.alias = alias
        self.connection = connections[alias]
        # The tables of each sequence that have passed their own checks.
        self.passed: dict[str, dict[Table, State]] = {}
        self._found: dict[tuple[AnyField, str], list[Table]] = {}

    def stored(self, field: AnyField) -> AnyField:
        """Returns a field under the names that it has in the database."""
        return field if self.tables(field) else self.migrated.get(field, field)

    def tables(self, field: AnyField, column: str = "") -> list[Table]:
        """Returns a field's table in each schema, or nothing if it is new."""
        if (key := (field, column)) not in self._found:
            found = tables(self.connection, field, column)
            self._found[key] = [each for each in found if each.is_default or _may_be_used(each)]
        return self._found[key]

    def used_tables(self, field: AnyField) -> list[Table]:
        """Returns a field's own table and those of tenants, which are fenced copies of it."""
        found = self.tables(field)
        own = [each for each in found if each.is_default]
        return own + [
            each
            for each in found
            if not each.is_default
            and each.counter in (Counter.FENCED, Counter.CLOSED)
            and (not own or each.columns == own[0].columns)
        ]

    def check_tables(
        self,
        field: AnyField,
        check: Callable[[Table], checks.CheckMessage | None],
        column: str = "",
    ) -> Iterator[checks.CheckMessage]:
        """Checks a field's tables. One that may only share their name can cause only a warning."""
        used = {each.quoted for each in self.used_tables(field)}
        for table in self.tables(field, column):
            if message := check(table) if table.quoted in used else _check_other(table, check):
                yield message

    def is_mapped(self, table: Table) -> bool:
        """Returns whether a table belongs to a model that has been checked."""
        found = (each for tables in self._found.values() for each in tables)
        return any(each.quoted.lower() == table.quoted.lower() for each in found)

    @cached_property
    def triggers(self) -> list[Code]:
        """The application's triggers."""
        return [each for each in stored_code(self.connection) if each.is_trigger]

    @cached_property
    def migrated(self) -> dict[AnyField, AnyField]:
        """Today's fields as the applied migrations describe them."""
        return as_migrated(self.alias)

    def check(self) -> Iterator[checks.CheckMessage]:
        """Checks the database itself, after its tables."""
        for sequence, passed in self.passed.items():
            yield from check_entries(sequence, passed)
        if self.connection.vendor in VENDORS and is_marked(self.alias):
            yield checks.Warning(
                "the database is marked for development, so a setting can make it generate IDs",
                hint=f"If you deploy with it, drop its table {MARKER}.",
                id="lseq.W004",
            )
        if any(each.counter is Counter.UNSEEN for found in self._found.values() for each in found):
            yield checks.Warning(
                "the database user cannot see which tables are fenced",
                hint="Repeat the check as a user with the TRIGGER privilege.",
                id="lseq.W003",
            )


def is_read_only(table: Table) -> bool:
    """Returns whether the settings say that the application inserts no rows into a table."""
    return not {table.name, f"{table.schema}.{table.name}"}.isdisjoint(names("READ_ONLY_TABLES"))


def _check_other(
    table: Table, check: Callable[[Table], checks.CheckMessage | None]
) -> checks.Warning | None:
    try:
        if (message := check(table)) is None:
            return None
        problem = message.msg
    except READ_ERRORS as error:
        problem = f"cannot check {table}: {error}"
    return checks.Warning(
        problem,
        hint=f'If no model inserts rows into it, add "{table}" to LSEQ["READ_ONLY_TABLES"]. If it '
        f"belongs to a tenant, follow {MANUAL}/python.md#schemas before you deploy.",
        id="lseq.W006",
    )


def _may_be_used(table: Table) -> bool:
    """Returns False for a table in another schema that is read-only, or has its own model."""
    qualified = f'{table.schema}"."{table.name}'
    has_model = any(each._meta.db_table.strip('"') == qualified for each in concrete_models())
    return not (has_model or is_read_only(table))
