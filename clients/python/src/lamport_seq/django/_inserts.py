"""Fills the declared columns when Django inserts rows.

Every insert of the ORM goes through `QuerySet._insert`, so this module wraps that private method.
No public hook would do: `bulk_create` sends no signals, and a key that is assigned any earlier
makes `save` try an UPDATE, which would overwrite a row if the sequence is behind.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable
from functools import partial, wraps
from typing import Any

from django.db import DatabaseError, IntegrityError, connections, transaction
from django.db.models import AutoField, Max, Model, QuerySet

from ._catalog import AnyField, query
from ._declarations import Column
from ._historical import columns
from ._local import is_serverless, uses_own_counter
from ._settings import client

# Runs one INSERT of some fields, and returns the rows of its RETURNING clause.
type _Statement = Callable[[list[Model], list[AnyField]], list[Any]]


def install() -> None:
    """Wraps Django's inserts."""
    insert = QuerySet._insert  # type: ignore[attr-defined]

    @wraps(insert)
    def insert_with_ids(
        queryset: QuerySet[Model], objs: Any, fields: Any, *arguments: Any, **options: Any
    ) -> Any:
        def statement(rows: list[Model], fields: list[AnyField]) -> Any:
            return insert(queryset, rows, fields, *arguments, **options)

        alias = options.get("using") or queryset.db
        if not (declared := columns(queryset.model, alias)):
            return statement(objs, fields)
        table: QuerySet[Model] = QuerySet(queryset.model, using=alias)
        may_conflict = options.get("on_conflict") is not None
        return _Insert(table, declared, statement, may_conflict).run(list(objs), list(fields))

    QuerySet._insert = insert_with_ids  # type: ignore[attr-defined]


class _Insert:
    """An insert into a table with declared columns."""

    def __init__(
        self,
        table: QuerySet[Model],
        declared: dict[str, Column],
        statement: _Statement,
        may_conflict: bool,
    ) -> None:
        self._table = table
        self._columns = declared
        self._meta = table.model._meta
        self._statement = statement
        self._may_conflict = may_conflict
        self._is_serverless = is_serverless(table.db)
        self._assigned: list[tuple[Model, str]] = []

    def run(self, rows: list[Model], fields: list[AnyField]) -> list[Any]:
        """Inserts the rows. An instance keeps a new value only if its row is known to have it."""
        try:
            returned = self._fill_and_insert(rows, fields)
        except BaseException:
            self._unassign()
            raise
        if self._may_conflict:
            self._unassign()
        return returned

    def _fill_and_insert(self, rows: list[Model], fields: list[AnyField]) -> list[Any]:
        columns, key = self._columns, self._meta.pk
        for field in fields:
            if field.name in columns and field is not key:
                self._fill(columns[field.name], rows)
        is_generated = key not in fields and isinstance(key, AutoField)
        if key.name not in columns or (
            is_generated and uses_own_counter(key.model, self._table.db)
        ):
            return self._statement(rows, fields)
        ids = self._fill(columns[key.name], rows)
        if not is_generated:
            self._check_unused(ids)
            # `bulk_create` expects a result for each row that had no key, even without RETURNING.
            return self._statement(rows, fields) or [()] * len(ids)
        # Django chose the size of the batch for one column less.
        size = max(1, connections[self._table.db].ops.bulk_batch_size([key, *fields], rows))
        insert = partial(self._insert_beside_fence, fields=fields)
        if len(rows) <= size:
            return insert(rows)
        with transaction.atomic(self._table.db, savepoint=False):
            return [row for at in range(0, len(rows), size) for row in insert(rows[at : at + size])]

    def _insert_beside_fence(self, rows: list[Model], fields: list[AnyField]) -> list[Any]:
        """Inserts rows with their new keys, or without them if the table's fence demands it.

        In MySQL, MariaDB and SQLite, a fenced table rejects target IDs until cutover, and rows
        without an ID afterward. A rejection aborts only the statement.
        """
        key, features = self._meta.pk, connections[self._table.db].features
        ids = [getattr(row, key.attname) for row in rows]
        self._check_unused(ids)
        for attempt in ([key, *fields], fields):
            try:
                returned = self._statement(rows, attempt)
            except DatabaseError as error:
                if connections[self._table.db].vendor == "postgresql" or not _is_fence(error):
                    raise
            else:
                if attempt is fields:
                    for row in rows:
                        setattr(row, key.attname, None)
                elif returned and not features.can_return_columns_from_insert:
                    # MySQL reports the ID 0 for a table without a counter.
                    return [(each,) for each in ids]
                return returned
        # The cutover came between the two attempts.
        return self._statement(rows, [key, *fields])

    def _fill(self, column: Column, rows: list[Model]) -> list[int]:
        """Assigns values to the rows that have none, and returns those values."""
        groups: defaultdict[Any, list[Model]] = defaultdict(list)
        for row in rows:
            if getattr(row, column.name) is None:
                groups[_key(column, row)].append(row)
        values: list[int] = []
        for key, group in groups.items():
            values += self._take(column, key, len(group))
            for row, value in zip(group, values[-len(group) :], strict=True):
                setattr(row, column.name, value)
                self._assigned.append((row, column.name))
        return values

    def _take(self, column: Column, key: Any, count: int) -> Iterable[int]:
        if self._is_serverless:
            rows = self._table.filter(**{column.per: key}) if column.per else self._table
            last = rows.aggregate(last=Max(column.name))["last"] or 0
            return range(last + 1, last + 1 + count)
        return client().sequence(column.sequence, buffered=column.buffered)._next_many(count, key)

    def _check_unused(self, ids: list[int]) -> None:
        """Fails if conflict handling would hide that a new key belongs to an existing row."""
        if not self._may_conflict:
            return
        if (connection := connections[self._table.db]).vendor == "sqlite":
            # A transaction cannot wait for the write lock after it has read, so take that first.
            table = connection.ops.quote_name(self._meta.db_table)
            query(connection, f"DELETE FROM {table} WHERE 0")
        if used := self._table.filter(pk__in=ids).values("pk").first():
            raise IntegrityError(
                f"the new ID {used['pk']} is already in {self._meta.db_table}, so its sequence is "
                "behind the table; nothing was overwritten; run `manage.py check --deploy`"
            )

    def _unassign(self) -> None:
        for row, name in self._assigned:
            setattr(row, name, None)


def _key(column: Column, row: Model) -> Any:
    """Returns the key of a row's counter, converted so that "07" and 7 select the same one."""
    if column.per is None:
        return None
    field: Any = row._meta.get_field(column.per)
    if (key := field.to_python(getattr(row, field.attname))) is None:
        raise ValueError(
            f"cannot number a {row._meta.label} without a `{column.per}`; set it first"
        )
    return key


def _is_fence(error: DatabaseError) -> bool:
    return any(str(argument).startswith("lseq migrate: ") for argument in error.args)
