"""Looks for evidence that a sequence can issue a value that its tables have, or will generate."""

from typing import Any

from ..._errors import NotFound, Unavailable
from ..._protocol import State
from .._catalog import Counter, Table, furthest_value, query
from .._declarations import Column
from .._settings import client
from .database import Database


def is_fenced(table: Table, state: State) -> bool:
    """Returns whether a counter ends before the IDs that the sequence has yet to reserve.

    The fences of the first release and of MariaDB sequences are only such a bound.
    """
    end = _end(table, state)
    if state.is_beyond(state.start, end):
        return True
    # After `extend`, the bound lies among the reserved IDs of a seeded sequence.
    return abs(state.start) > 1 and table.is_bounded and (state.stale or state.covers(end))


def ids_behind(column: Column, table: Table, state: State, database: Database) -> str | None:
    """Returns the evidence that an ordinary sequence is behind a table, if there is any."""
    connection, sequence = database.connection, client().sequence(column.sequence)
    key = connection.ops.quote_name(str(column.field.column))
    furthest = furthest_value(connection, table, column.field, state.increment)
    # Read the sequence after the rows, because the application may be inserting.
    state = sequence._state(stored=furthest)
    unreserved = state.last_reserved + state.increment
    if furthest is not None and not state.covers(furthest):
        return f"it continues at {unreserved}, but the table has {furthest}"
    reach = _reach(table, state)
    if reach is not None and not state.covers(reach) and not state.stale:
        return f"it continues at {unreserved}, but the table's counter reaches {reach}"

    # A server may hold a block of IDs that the table uses. Only taking one can show that.
    may_overlap = reach is not None and not state.stale and not state.is_beyond(state.start, reach)
    if state.strict or unreserved == state.start or (furthest is None and not may_overlap):
        return None
    taken = sequence.next_id()
    if query(connection, f"SELECT 1 FROM {table.quoted} WHERE {key} = {taken:d}"):
        return f"it issued {taken}, which is in the table"
    if reach is not None and table.counter is not Counter.OPEN and table.low <= taken <= table.high:
        # After `extend`, a server rightly holds IDs that precede the counter's position.
        is_ahead = table.position is not None and state.is_beyond(taken, table.position)
        ends = {_reach(each, state) for each in database.used_tables(column.field)} - {None}
        if is_ahead or len(ends) > 1:
            return f"it issued {taken}, but the table's counter reaches {reach}"
    return None


def numbers_behind(column: Column, table: Table, state: State, database: Database) -> str | None:
    """Returns the evidence that a per-key sequence is behind a table, if there is any."""
    connection, sequence = database.connection, client().sequence(column.sequence)
    per: Any = column.model._meta.get_field(column.per or "")
    group, number = (connection.ops.quote_name(str(each.column)) for each in (per, column.field))
    last = "MAX" if state.increment > 0 else "MIN"
    sql = f"SELECT {group}, {last}({number}) FROM {table.quoted} GROUP BY {group}"
    for value, furthest in query(connection, sql):
        if value is None or furthest is None:
            continue
        key = per.to_python(value)
        try:
            unreserved = sequence._state(key, stored=furthest).last_reserved + state.increment
        except NotFound:
            if state.stale:
                raise Unavailable(
                    f"the key {str(key)!r} cannot be read while a database is down; try again"
                ) from None
            unreserved = state.start
        if not state.is_beyond(unreserved, furthest):
            return f"the key {str(key)!r} continues at {unreserved}, but the table has {furthest}"
    return None


def _reach(table: Table, state: State) -> int | None:
    """Returns the last ID that a fenced counter may issue, or that another one has issued."""
    if table.counter in (Counter.FENCED, Counter.CLOSED) and table.is_bounded:
        return _end(table, state)
    return table.position


def _end(table: Table, state: State) -> int:
    return table.high if state.increment > 0 else table.low
