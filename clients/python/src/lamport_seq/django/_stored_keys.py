"""Moves a table's sequence and counter past its stored keys, and never backward."""

from shlex import quote

from django.core.management import CommandError
from django.db.backends.base.base import BaseDatabaseWrapper

from .._errors import IdError, NotFound, Unavailable
from .._protocol import State
from ._catalog import Counter, Table, furthest_value, own_table, query
from ._declarations import Column
from ._settings import client

# Skipping more IDs needs an operator's confirmation, as it does in `lseq advance`.
_MAX_SKIP = 1_000_000


def skip_stored_keys(connection: BaseDatabaseWrapper, columns: list[Column]) -> list[str]:
    """Moves the sequences of these keys, and returns the SQL that moves their counters.

    Raises CommandError if a sequence can still issue a stored key.
    """
    statements, commands = [], []
    for column in columns:
        table = own_table(connection, column.field)
        if table is None or furthest_value(connection, table, column.field, 1) is None:
            continue
        try:
            state = _state(column)
            if state and (command := _move_sequence(connection, column, table, state)):
                commands.append(f"`{command}`")
        except IdError as error:
            raise CommandError(
                f"cannot move the sequence {column.sequence!r} past the keys in {table}: {error}"
            ) from error
        statements += _move_counter_sql(connection, column, table, state)
    if commands:
        raise CommandError(
            "rows have keys that a sequence has yet to issue, and it was not advanced; run "
            f"{' and '.join(commands)}, restart the application to discard its buffered IDs, "
            "and repeat this command"
        )
    return statements


def _state(column: Column) -> State | None:
    try:
        state = client().sequence(column.sequence)._state()
    except NotFound:
        return None
    return None if state.dropped else state


def _move_sequence(
    connection: BaseDatabaseWrapper, column: Column, table: Table, state: State
) -> str | None:
    """Burns the IDs up to the table's last key, or returns the command that must do so."""
    last = furthest_value(connection, table, column.field, state.increment)
    if last is None or state.is_beyond(state.start, last):
        return None
    sequence = client().sequence(column.sequence, buffered=column.buffered)
    # Read the sequence after the rows, because the application may be inserting.
    state = sequence._state()
    if state.stale:
        raise Unavailable("a database of the servers is down; try again after the outage")
    if (unreserved := (last - state.last_reserved) // state.increment) > 0:
        command = f"lseq advance {quote(column.sequence)} --above={last}"
        if unreserved > _MAX_SKIP:
            return f"{command} --yes"
        # Any block may contain stored keys, and only an advance reaches every server.
        if not state.strict and state.covers(state.start):
            return command
        burned = client().sequence(column.sequence)._next_many(unreserved, None)
        # Another client has received some of the IDs if these go further.
        if not state.is_beyond(burned[-1], last):
            return None
    if not state.strict:
        sequence._burn_through(last, state)
    return None


def _move_counter_sql(
    connection: BaseDatabaseWrapper, column: Column, table: Table, state: State | None
) -> list[str]:
    """Moves a PostgreSQL counter within its range. An auto-increment column follows its rows."""
    if table.counter_name is None or table.counter is Counter.CLOSED:
        return []
    step = table.increment
    end = table.high if step > 0 else table.low
    if state and not table.is_bounded:
        end = state.start - state.increment
    last = furthest_value(connection, table, column.field, step, end)
    if last is None or not table.low <= last <= table.high:
        return []
    if table.position is not None and (last - table.position) // step <= 0:
        return []
    name = "SELECT quote_literal(quote_ident(%s) || '.' || quote_ident(%s))"
    [(counter,)] = query(connection, name, table.counter_name)
    # Over a short distance, concurrent inserts could pass `last` before `setval` takes effect.
    return [
        f"SELECT CASE WHEN steps > {_MAX_SKIP} THEN setval({counter}, {last}) "
        f"ELSE (SELECT max(nextval({counter})) FROM generate_series(1, steps)) END "
        f"FROM (SELECT ({last} - nextval({counter})) / {step} AS steps) distance;"
    ]
