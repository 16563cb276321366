"""Finds the triggers and routines that insert rows, which get no IDs from the integration."""

import re
from dataclasses import dataclass

from django.db.backends.base.base import BaseDatabaseWrapper

from ._catalog import Table, query

_QUERIES = {
    "postgresql": """
        SELECT tgname IS NOT NULL, coalesce(tgname, proname),
            prosrc || ' ' || coalesce(replace(encode(tgargs, 'escape'), '\\000', ' '), '')
        FROM pg_proc p LEFT JOIN pg_trigger ON tgfoid = p.oid AND tgenabled IN ('O', 'A')
        WHERE pronamespace <> 'pg_catalog'::regnamespace""",
    "mysql": """
        SELECT TRUE, trigger_name, action_statement FROM information_schema.triggers
        WHERE trigger_schema = DATABASE()
        UNION ALL
        SELECT FALSE, routine_name, routine_definition FROM information_schema.routines
        WHERE routine_schema = DATABASE()""",
    "sqlite": """
        SELECT TRUE, name, substr(sql, instr(upper(sql), 'BEGIN')) FROM sqlite_master
        WHERE type = 'trigger'""",
}
_COMMENT_OR_STRING = re.compile(r"--[^\n]*|/\*.*?\*/|'[^']*'", re.DOTALL)
_INSERT = re.compile(r"\binsert\s+into\s+([\w.]+)\s*(?:\(([\w\s,]*)\)|default\s+values)")


@dataclass(frozen=True)
class Code:
    """A trigger or routine. Its text is in lowercase, without the quotes of identifiers."""

    is_trigger: bool
    name: str
    text: str

    def may_insert_into(self, table: str) -> bool:
        """Returns whether the code inserts rows and names a table, perhaps for dynamic SQL."""
        name = re.escape(_normalize(table))
        return all(re.search(rf"\b{word}\b", self.text) for word in ("into", name))

    def inserts_without(self, table: Table, column: str) -> bool:
        """Returns whether a statement clearly inserts into a table and leaves out a column."""
        names = (_normalize(str(table)), _normalize(f"{table.schema}.{table.name}"))
        return any(
            target in names and _normalize(column) not in re.findall(r"\w+", columns)
            for target, columns in _INSERT.findall(_COMMENT_OR_STRING.sub(" ", self.text))
        )

    def __str__(self) -> str:
        return f"the {'trigger' if self.is_trigger else 'routine'} {self.name}"


def stored_code(connection: BaseDatabaseWrapper) -> list[Code]:
    """Returns the code that the user can read, apart from the triggers of fences."""
    rows = query(connection, _QUERIES[connection.vendor]) if connection.vendor in _QUERIES else []
    return [
        Code(bool(is_trigger), name, _normalize(text))
        for is_trigger, name, text in rows
        if text and not name.startswith("lseq_")
    ]


def _normalize(sql: str) -> str:
    return re.sub('["`]', "", sql).lower()
