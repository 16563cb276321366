"""Reads a column's counter and fence from the database's catalog."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import Enum, auto
from secrets import token_hex
from typing import Any

from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.models import Field

type AnyField = Field[Any, Any]

VENDORS = ("postgresql", "mysql", "sqlite")
SMALLINT, INT, BIGINT = 2**15 - 1, 2**31 - 1, 2**63 - 1
_LIMITS = {"smallint": SMALLINT, "int": INT, "integer": INT}
_FENCE = re.compile(r"lseq_(fence|closed)_(-?\d+)_")
_NO_COUNTER = "lseq_no_counter_"


class Counter(Enum):
    """The state of a table's own counter."""

    NONE = auto()
    OPEN = auto()
    FENCED = auto()
    CLOSED = auto()
    # The user lacks the privilege to see whether it is fenced.
    UNSEEN = auto()
    # A function or trigger may generate keys, or the database is not one of VENDORS.
    UNKNOWN = auto()


@dataclass(frozen=True)
class Table:
    """A table, and what the catalog says about one of its columns."""

    name: str
    quoted: str
    counter: Counter = Counter.UNKNOWN
    # The schema in PostgreSQL, and whether it is the one that this connection uses for the table.
    schema: str | None = None
    is_default: bool = True
    column_type: str = ""
    # The counter's bounds and increment, and the last ID that it has issued, if that is known.
    low: int = 1
    high: int = BIGINT
    increment: int = 1
    position: int | None = None
    # Whether a fence says that it is closed. `extend` can reopen a counter that is only exhausted.
    is_marked_closed: bool = False
    # A PostgreSQL sequence's schema and name, and whether it is known to have IDs before its fence.
    counter_name: tuple[str, str] | None = None
    has_headroom: bool = False
    # Only in PostgreSQL does a table fence look different from a counter fence.
    has_table_fence: bool = False
    # Whether the counter is a sequence that the column's default calls.
    has_default: bool = False
    # Only in PostgreSQL: whether a fence's comment has outlasted its bound, and all column names.
    has_lost_fence: bool = False
    columns: frozenset[str] = frozenset()

    @property
    def limit(self) -> int:
        """The largest value of the column's type."""
        return _LIMITS.get(re.split(r"\W", self.column_type)[0], BIGINT)

    @property
    def is_bounded(self) -> bool:
        """Whether the counter ends before its type does. MariaDB's sequences end one earlier."""
        end = self.high if self.increment > 0 else -1 - self.low
        return end not in (SMALLINT, INT, BIGINT - 1, BIGINT)

    @property
    def boundary(self) -> int | None:
        """The last ID that a bounded counter's values cover, unless it is marked as closed."""
        if self.is_marked_closed or not self.is_bounded:
            return None
        return (self.high - 1 if self.increment > 0 else self.low + 1) + self.increment

    def __str__(self) -> str:
        return self.name if self.is_default else f"{self.schema}.{self.name}"


def tables(connection: BaseDatabaseWrapper, field: AnyField, column: str = "") -> list[Table]:
    """Returns the existing tables of a field, including those in other writable schemas.

    They describe the field's own column, unless `column` names another.
    """
    read = {"postgresql": _postgres, "mysql": _mysql, "sqlite": _sqlite}
    name = field.model._meta.db_table
    table = Table(name, connection.ops.quote_name(name))
    return list(read.get(connection.vendor, _other)(connection, table, column or str(field.column)))


def counter_columns(connection: BaseDatabaseWrapper, table: Table) -> set[str]:
    """Returns the columns that have a counter in any table of this name, except in SQLite."""
    identity = {"postgresql": "is_identity = 'YES'", "mysql": "extra LIKE '%%auto_increment%%'"}
    if connection.vendor not in identity:
        return set()
    sql = f"""SELECT column_name FROM information_schema.columns WHERE table_name = %s
        AND (column_default LIKE '%%nextval(%%' OR {identity[connection.vendor]})"""
    return {name for (name,) in query(connection, sql, [table.name])}


def own_table(connection: BaseDatabaseWrapper, field: AnyField) -> Table | None:
    """Returns the table that this connection uses for a field, if it exists."""
    return next((each for each in tables(connection, field) if each.is_default), None)


def fenced_tables(connection: BaseDatabaseWrapper) -> list[Table]:
    """Returns all tables with a fenced or closed counter, and such counters without a table."""
    if connection.vendor == "postgresql":
        return [
            Table(name, quoted, schema=schema, is_default=is_visible, has_table_fence=has_check)
            for schema, name, quoted, is_visible, has_check in query(connection, _POSTGRES_FENCED)
        ]
    sql = "SELECT name, tbl_name FROM sqlite_master WHERE type = 'trigger'"
    if connection.vendor == "mysql":
        sql = """SELECT trigger_name, event_object_table FROM information_schema.triggers
            WHERE event_object_schema = DATABASE()"""
    names = {table for trigger, table in query(connection, sql) if _FENCE.match(trigger)}
    return [Table(name, connection.ops.quote_name(name)) for name in sorted(names)]


def furthest_value(
    connection: BaseDatabaseWrapper,
    table: Table,
    field: AnyField,
    increment: int,
    end: int | None = None,
) -> int | None:
    """Returns a column's last value in the direction of `increment`, ignoring any beyond `end`."""
    column = connection.ops.quote_name(str(field.column))
    furthest, within = ("MAX", "<=") if increment > 0 else ("MIN", ">=")
    condition = "" if end is None else f"WHERE {column} {within} {end:d}"
    sql = f"SELECT {furthest}({column}) FROM {table.quoted} {condition}"
    value: int | None = query(connection, sql)[0][0]
    return value


def remove_counter_sql(connection: BaseDatabaseWrapper, table: Table, field: AnyField) -> str:
    """Returns the statement after which a table rejects rows without a key."""
    column = connection.ops.quote_name(str(field.column))
    if connection.vendor == "sqlite":
        # SQLite cannot alter a column. Its triggers see -1 for a missing key.
        return (
            f"CREATE TRIGGER {_NO_COUNTER}{token_hex(4)} BEFORE INSERT ON {table.quoted} "
            f"WHEN NEW.{column} = -1 BEGIN SELECT RAISE(ABORT, "
            "'this table generates no IDs; insert an ID from its sequence'); END"
        )
    if table.has_default:
        return f"ALTER TABLE {table.quoted} ALTER {column} DROP DEFAULT"
    if connection.vendor == "mysql":
        kind = table.column_type or field.rel_db_type(connection)
        return f"ALTER TABLE {table.quoted} MODIFY {column} {kind} NOT NULL"
    return f"ALTER TABLE {table.quoted} ALTER {column} DROP IDENTITY IF EXISTS"


def query(connection: BaseDatabaseWrapper, sql: str, parameters: Any = None) -> list[Any]:
    """Returns all rows of a statement."""
    with connection.cursor() as cursor:
        cursor.execute(sql, parameters)
        return list(cursor.fetchall()) if cursor.description else []


def sqlite_triggers(connection: BaseDatabaseWrapper, table: str) -> list[tuple[str, str]]:
    """Returns the name and SQL of each trigger that lamport-seq has put on a SQLite table."""
    sql = """SELECT name, sql FROM sqlite_master
        WHERE type = 'trigger' AND name GLOB 'lseq_*' AND tbl_name = %s COLLATE NOCASE"""
    return query(connection, sql, [table.strip('"')])


_POSTGRES_TABLES = """
SELECT ARRAY(SELECT attname::text FROM pg_attribute WHERE attrelid = c.oid AND NOT attisdropped),
    c.oid, a.attnum, n.nspname, c.relname, c.oid IS NOT DISTINCT FROM to_regclass(%(table)s),
    quote_ident(n.nspname) || '.' || quote_ident(c.relname), a.atttypid::regtype::text, a.atthasdef,
    c.relkind NOT IN ('r', 'p')
        OR EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid AND NOT tgisinternal),
    ARRAY(SELECT conname::text FROM pg_constraint WHERE conrelid = c.oid AND a.attnum = ANY(conkey))
FROM pg_class c
JOIN pg_namespace n ON n.oid = c.relnamespace
JOIN pg_attribute a ON a.attrelid = c.oid AND a.attname = %(column)s::name
WHERE c.oid = to_regclass(%(table)s)
    OR c.relname = %(name)s::name AND c.relkind IN ('r', 'p') AND c.relpersistence <> 't'
        AND has_schema_privilege(n.oid, 'USAGE') AND has_any_column_privilege(c.oid, 'INSERT')
ORDER BY n.nspname
"""

_POSTGRES_COUNTER = """
SELECT nspname, relname, seqmin, seqmax, seqincrement,
    coalesce(obj_description(seqrelid, 'pg_class'), ''),
    readable, CASE WHEN readable THEN pg_sequence_last_value(seqrelid) END
FROM pg_sequence JOIN pg_class c ON c.oid = seqrelid JOIN pg_namespace n ON n.oid = relnamespace,
    has_sequence_privilege(seqrelid, 'SELECT, USAGE') readable
WHERE seqrelid IN (
    SELECT objid FROM pg_depend
    WHERE classid = 'pg_class'::regclass AND refclassid = classid AND deptype = 'i'
        AND refobjid = %(table)s::oid AND refobjsubid = %(column)s
    UNION ALL
    SELECT refobjid FROM pg_attrdef d JOIN pg_depend ON objid = d.oid
    WHERE classid = 'pg_attrdef'::regclass AND refclassid = 'pg_class'::regclass
        AND adrelid = %(table)s::oid AND adnum = %(column)s)
"""

_POSTGRES_FENCED = """
SELECT DISTINCT nspname, c.relname, quote_ident(nspname) || '.' || quote_ident(c.relname),
    pg_table_is_visible(c.oid),
    EXISTS (SELECT FROM pg_constraint WHERE conrelid = c.oid AND conname ~ '^lseq_(fence|closed)_')
FROM pg_sequence
LEFT JOIN (
    SELECT objid, refobjid FROM pg_depend
    WHERE classid = 'pg_class'::regclass AND refclassid = classid
    UNION
    SELECT refobjid, adrelid FROM pg_attrdef d JOIN pg_depend ON objid = d.oid
    WHERE classid = 'pg_attrdef'::regclass AND refclassid = 'pg_class'::regclass
) uses (counter, used_by) ON counter = seqrelid
JOIN pg_class c ON c.oid = coalesce(used_by, seqrelid) AND NOT c.relispartition
JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE strpos(obj_description(seqrelid, 'pg_class'), '[lseq: ') > 0
ORDER BY 1, 2
"""


def _postgres(connection: BaseDatabaseWrapper, mapped: Table, column: str) -> Iterator[Table]:
    names = {"table": mapped.quoted, "name": mapped.quoted[1:-1], "column": column.strip('"')}
    for columns, *row in query(connection, _POSTGRES_TABLES, names):
        oid, number, schema, name, is_default, quoted, kind, has_default, has_code, checks = row
        counter = Counter.UNKNOWN if has_default or has_code else Counter.NONE
        table = Table(name, quoted, counter, schema, is_default, kind, has_default=has_default)
        table = replace(table, has_table_fence=any(map(_FENCE.match, checks)))
        table = replace(table, columns=frozenset(columns))
        for sequence in query(connection, _POSTGRES_COUNTER, {"table": oid, "column": number}):
            table = _with_sequence(table, sequence)
        yield table


def _with_sequence(table: Table, row: tuple[Any, ...]) -> Table:
    schema, name, low, high, increment, comment, is_readable, position = row
    is_exhausted = position is not None and not low <= position + increment <= high
    table = replace(table, low=low, high=high, increment=increment, position=position)
    table = replace(table, counter_name=(schema, name), is_marked_closed="[lseq: closed" in comment)
    # The comment outlasts an `ALTER SEQUENCE` that removes the bound.
    if not (table.has_table_fence or ("[lseq: " in comment and table.is_bounded)):
        return replace(table, counter=Counter.OPEN, has_lost_fence="[lseq: " in comment)
    counter = Counter.CLOSED if is_exhausted or table.is_marked_closed else Counter.FENCED
    return replace(table, counter=counter, has_headroom=is_readable and counter is Counter.FENCED)


def _mysql(connection: BaseDatabaseWrapper, table: Table, column: str) -> Iterator[Table]:
    schema, _, name = table.quoted[1:-1].rpartition("`.`")
    schema = schema or query(connection, "SELECT DATABASE()")[0][0]
    columns = """SELECT column_type, extra, column_default FROM information_schema.columns
        WHERE table_schema = %s AND table_name = %s AND column_name = %s"""
    triggers = """SELECT trigger_name, action_statement FROM information_schema.triggers
        WHERE event_object_schema = %s AND event_object_table = %s"""
    for kind, extra, default in query(connection, columns, [schema, name, column]):
        table = replace(table, column_type=kind)
        found = query(connection, triggers, [schema, name])
        if fenced := _with_triggers(table, column, found):
            yield fenced
        elif sequence := re.fullmatch(r"nextval\((`.*`)\)", default or ""):
            bounds = f"SELECT minimum_value, maximum_value FROM {sequence[1]}"
            [(low, high)] = query(connection, bounds)
            yield replace(table, counter=Counter.OPEN, low=low, high=high, has_default=True)
        elif "auto_increment" not in extra:
            yield table if found else replace(table, counter=Counter.NONE)
        elif _sees_triggers(connection, schema, name):
            # `information_schema` has only a cached position.
            definition = query(connection, f"SHOW CREATE TABLE {table.quoted}")[0][1]
            after = re.search(r"^\).*? AUTO_INCREMENT=(\d+)", definition, re.MULTILINE)
            position = int(after[1]) - 1 if after else None
            yield replace(table, counter=Counter.OPEN, position=position)
        else:
            yield replace(table, counter=Counter.UNSEEN)


def _sees_triggers(connection: BaseDatabaseWrapper, schema: str, table: str) -> bool:
    # Unlike `information_schema`, this statement includes the privileges of roles.
    for (grant,) in query(connection, "SHOW GRANTS"):
        if on := re.match(r"GRANT .*\b(?:ALL PRIVILEGES|TRIGGER)\b.* ON (.+)\.(.+?) TO ", grant):
            pattern, name = (part.strip('`"') for part in on.groups())
            if name in ("*", table) and (
                pattern == "*" or query(connection, "SELECT %s LIKE %s", [schema, pattern])[0][0]
            ):
                return True
    return False


def _sqlite(connection: BaseDatabaseWrapper, table: Table, column: str) -> Iterator[Table]:
    name = table.quoted[1:-1]
    is_rowid = """SELECT pk AND NOT EXISTS (SELECT 1 FROM pragma_index_list(%s) WHERE origin = 'pk')
        FROM pragma_table_info(%s) WHERE name = %s COLLATE NOCASE"""
    for (has_counter,) in query(connection, is_rowid, [name, name, column]):
        triggers = sqlite_triggers(connection, name)
        if not has_counter or any(each.startswith(_NO_COUNTER) for each, _ in triggers):
            yield replace(table, counter=Counter.NONE)
        elif fenced := _with_triggers(table, column, triggers):
            yield fenced
        else:
            yield replace(table, counter=Counter.OPEN, position=_sqlite_position(connection, name))


def _sqlite_position(connection: BaseDatabaseWrapper, table: str) -> int | None:
    if not query(connection, "SELECT 1 FROM sqlite_master WHERE name = 'sqlite_sequence'"):
        return None
    sql = "SELECT max(seq) FROM sqlite_sequence WHERE name = %s COLLATE NOCASE"
    return query(connection, sql, [table])[0][0] or None


def _with_triggers(table: Table, column: str, triggers: list[tuple[str, str]]) -> Table | None:
    """Returns the table with its fence, if one of the triggers fences the column."""
    mention = re.compile(rf'NEW\.[`"]?{re.escape(column)}\b', re.IGNORECASE)
    # MariaDB hides the text of a trigger from some users who can see its name.
    names = [name for name, text in triggers if not text or mention.search(text)]
    if not (fences := [fence for name in names if (fence := _FENCE.match(name))]):
        return None
    is_closed = any(fence[1] == "closed" or "_[closed]_" in fence.string for fence in fences)
    counter = Counter.CLOSED if is_closed else Counter.FENCED
    high = min(int(fence[2]) for fence in fences)
    return replace(table, counter=counter, high=high, is_marked_closed=is_closed)


def _other(connection: BaseDatabaseWrapper, table: Table, column: str) -> Iterator[Table]:
    catalog = connection.introspection
    with connection.cursor() as cursor:
        # Introspection does not find a name with quotes, so assume that such a table exists.
        if '"' in table.name or (
            table.name in catalog.table_names(cursor, include_views=True)
            and column in (each.name for each in catalog.get_table_description(cursor, table.name))
        ):
            yield table
