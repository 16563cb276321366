"""Finds fenced counters that belong to another plan entry than their table's sequence.

`lseq migrate extend` would reserve their next range from that entry's sequence.
"""

from collections.abc import Iterator
from contextlib import suppress

from django.core import checks

from ..._errors import IdError
from ..._protocol import State
from .._catalog import Table
from .._settings import DOCS, client

_PAGE = f"{DOCS}/reference/deployment-check.md#separate-entries"


def check_entries(sequence: str, tables: dict[Table, State]) -> Iterator[checks.Warning]:
    """Checks all tables of one database that take their IDs from a sequence."""
    if problem := _problem(sequence, tables):
        yield checks.Warning(
            f"a counter can later issue the same IDs as the sequence {sequence!r}: {problem}",
            hint="Do not extend or roll back yet. Name the sequence of each table's own "
            f"plan entry, or let the tables share one counter: {_PAGE}",
            id="lseq.W005",
        )


def _problem(sequence: str, tables: dict[Table, State]) -> str | None:
    # An entry has only one PostgreSQL sequence.
    still_open = {
        table.counter_name: table
        for table, state in tables.items()
        if table.counter_name and (table.has_headroom or _is_boundary(table, state))
    }
    if len(still_open) > 1:
        first, second, *_ = still_open.values()
        return f"{first} and {second} have separate plan entries"
    counters = {each.counter_name or each.quoted for each in tables if each.is_bounded}
    for table, state in tables.items():
        is_own = len(counters) == 1 and _is_boundary(table, state)
        if is_own or table.boundary is None or state.stale:
            continue
        for name in sorted(_entry_names(table) - {sequence}):
            with suppress(IdError):
                if _is_boundary(table, client().sequence(name)._state()):
                    return f"the fence of {table} belongs to the sequence {name!r}"
    return None


def _is_boundary(table: Table, state: State) -> bool:
    return not state.dropped and table.boundary == state.start - state.increment


def _entry_names(table: Table) -> set[str]:
    """Returns the names that `discover` can give to a table's entry."""
    paths = [(table.schema, table.name), *filter(None, [table.counter_name])]
    return {name for _, name in paths} | {f"{schema}.{name}" for schema, name in paths if schema}
