"""One database as the check sees it: before the release's migrations have run."""

from collections.abc import Iterator
from functools import cached_property

from django.core import checks
from django.db import connections

from ..._protocol import State
from .._catalog import VENDORS, AnyField, Counter, Table, tables
from .._declarations import concrete_models
from .._local import MARKER, is_marked
from .._renames import as_migrated
from .._settings import names
from .entries import check_entries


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
        """Returns a field's table in each tenant's schema, or nothing if it is new."""
        if (key := (field, column)) not in self._found:
            found = tables(self.connection, field, column)
            self._found[key] = [each for each in found if each.is_default or _is_tenants(each)]
        return self._found[key]

    @cached_property
    def migrated(self) -> dict[AnyField, AnyField]:
        """Today's fields as the applied migrations describe them."""
        return as_migrated(self.alias)

    def check(self) -> Iterator[checks.CheckMessage]:
        """Checks the database itself, after its tables."""
        for sequence, passed in self.passed.items():
            yield from check_entries(sequence, passed)
        if self.connection.vendor in VENDORS and is_marked(self.alias):
            yield checks.Error(
                f"the database {self.alias!r} is marked as a development database",
                hint=f"If you deploy with it, drop its table {MARKER}.",
                id="lseq.E001",
            )
        if any(each.counter is Counter.UNSEEN for found in self._found.values() for each in found):
            yield checks.Warning(
                f"the user of the database {self.alias!r} cannot see which tables are fenced",
                hint="Repeat the check as a user with the TRIGGER privilege.",
                id="lseq.W003",
            )


def is_read_only(table: Table) -> bool:
    """Returns whether the settings say that the application inserts no rows into a table."""
    return not {table.name, f"{table.schema}.{table.name}"}.isdisjoint(names("READ_ONLY_TABLES"))


def _is_tenants(table: Table) -> bool:
    """Returns False for a table in another schema that is read-only, or has its own model."""
    qualified = f'{table.schema}"."{table.name}'
    has_model = any(each._meta.db_table.strip('"') == qualified for each in concrete_models())
    return not (has_model or is_read_only(table))
