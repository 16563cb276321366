//! The SQLite schema, and queries for sequence rows and creation records.

use rusqlite::types::FromSql;
use rusqlite::{Connection, OptionalExtension, params};
use uuid::Uuid;

use super::failure::Failure;
use crate::runtime::{Clock as _, OsClock};
use crate::store::key_row::KEY_IDENTITY;
use crate::store::record::millis;
use crate::store::{Change, Listed, Row, StoreError, StoreErrorKind, Swapped, refused};
use crate::values::{Definition, LamportTimestamp, SequenceName};

/// "lseq" in ASCII. Stored in the file header so that another application's database is never
/// modified.
const APPLICATION_ID: i64 = 0x6c73_6571;
/// The schema version, stored as `user_version`.
const FORMAT: i64 = 1;

/// UUIDs are stored as text to be readable in the SQLite shell. `lseq_meta` repeats the format
/// version to match the CQL schema.
const SCHEMA: &str = "
    CREATE TABLE counters (
        name TEXT PRIMARY KEY,
        node TEXT NOT NULL,
        value INTEGER NOT NULL,
        created TEXT,
        start_value INTEGER,
        increment_by INTEGER,
        min_value INTEGER,
        max_value INTEGER,
        strict INTEGER,
        retired INTEGER NOT NULL
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE sequences (
        name TEXT PRIMARY KEY,
        created TEXT NOT NULL,
        created_at INTEGER NOT NULL -- milliseconds since 1970
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE lseq_meta (
        key TEXT PRIMARY KEY,
        value TEXT NOT NULL
    ) STRICT, WITHOUT ROWID;
    INSERT INTO lseq_meta (key, value) VALUES ('format', '1');
    PRAGMA user_version = 1;
    PRAGMA application_id = 1819501937;
";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Content {
    Empty,
    /// The tables exist in the supported format.
    Sequences,
}

/// Identifies the database, and fails for another application or format. Must be called in a
/// transaction.
pub(super) fn inspect(connection: &Connection) -> Result<Content, Failure> {
    let number = |sql| connection.query_row(sql, [], |row| row.get::<_, i64>(0));
    let application = number("PRAGMA application_id")?;
    let format = number("PRAGMA user_version")?;
    let objects = number("SELECT count(*) FROM sqlite_schema")?;

    let path = connection.path().unwrap_or_default();
    match (application, format, objects) {
        (APPLICATION_ID, FORMAT, _) => Ok(Content::Sequences),
        (0, 0, 0) => Ok(Content::Empty),
        (APPLICATION_ID, ..) => Err(refused(format!(
            "{path} has tables of format {format}, but this version of lamport-seq \
                supports only format {FORMAT}"
        ))
        .with_hint("use the version of lamport-seq that created the file, or a later one")
        .into()),
        _ => Err(refused(format!("{path} is another application's SQLite database"))
            .with_hint("use a separate file for sequences; this file was not changed")
            .into()),
    }
}

/// Creates the tables. Must be called in a transaction.
pub(super) fn create(connection: &Connection) -> Result<(), Failure> {
    connection.execute_batch(SCHEMA)?;
    assign_file_id(connection)
}

/// Gives the file a random ID, unless it has one.
pub(super) fn assign_file_id(connection: &Connection) -> Result<(), Failure> {
    let sql = "INSERT OR IGNORE INTO lseq_meta VALUES ('file_id', lower(hex(randomblob(16))))";
    Ok(connection.execute_batch(sql)?)
}

pub(super) fn read_file_id(connection: &Connection) -> Result<Option<Uuid>, Failure> {
    let sql = "SELECT value FROM lseq_meta WHERE key = 'file_id'";
    Ok(connection.query_row(sql, [], |row| Ok(uuid(row, 0).ok())).optional()?.flatten())
}

const COLUMNS: &str =
    "node, value, created, start_value, increment_by, min_value, max_value, strict, retired";

/// Reads a sequence's row. An incomplete row is reported as corrupt (S9).
pub(super) fn read(connection: &Connection, name: &SequenceName) -> Result<Option<Row>, Failure> {
    let sql = format!("SELECT {COLUMNS} FROM counters WHERE name = ?1");
    let found = connection
        .prepare_cached(&sql)?
        .query_row([name.as_str()], |row| Ok(decode(row)))
        .optional()?;
    found.transpose().map_err(|reason| corrupt(name, &reason).into())
}

/// Replaces the row unconditionally. The caller must have checked it in the same transaction.
pub(super) fn write(
    connection: &Connection,
    name: &SequenceName,
    row: &Row,
) -> Result<(), Failure> {
    let sql = format!(
        "INSERT OR REPLACE INTO counters (name, {COLUMNS}) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, \
         ?9, ?10)"
    );

    let definition = row.definition.as_ref();
    connection.prepare_cached(&sql)?.execute(params![
        name.as_str(),
        row.timestamp.node.to_string(),
        row.timestamp.value,
        row.created.map(|created| created.to_string()),
        definition.map(Definition::start_value),
        definition.map(Definition::increment_by),
        definition.map(Definition::min_value),
        definition.map(Definition::max_value),
        definition.map(Definition::is_strict),
        row.retired,
    ])?;
    Ok(())
}

/// Applies `change` if the row matches `expected`.
pub(super) fn swap(
    connection: &Connection,
    name: &SequenceName,
    expected: &Row,
    change: Change,
) -> Result<Swapped, Failure> {
    let mut row = match read(connection, name)? {
        Some(row) if row.admits(change, expected) => row,
        other => return Ok(Swapped::NotApplied { found: other.map(|row| row.timestamp) }),
    };

    // As on a cluster, reviving an adopted row writes the definition that the caller expects.
    if matches!(change, Change::Revive { .. }) && row.definition.is_none() {
        row.definition = expected.definition;
    }

    write(connection, name, &row.changed(change))?;
    Ok(Swapped::Applied)
}

/// Reads the identity in the creation record.
pub(super) fn read_creation(
    connection: &Connection,
    name: &SequenceName,
) -> Result<Option<Uuid>, Failure> {
    let sql = "SELECT created FROM sequences WHERE name = ?1";
    let found = connection
        .prepare_cached(sql)?
        .query_row([name.as_str()], |row| Ok(uuid(row, 0)))
        .optional()?;
    found.transpose().map_err(|reason| corrupt(name, &reason).into())
}

/// Replaces the creation record unconditionally. The caller must have checked it in the same
/// transaction.
pub(super) fn write_creation(
    connection: &Connection,
    name: &SequenceName,
    created: Uuid,
) -> Result<(), Failure> {
    let now = millis(OsClock.time_of_day());
    let sql = "INSERT OR REPLACE INTO sequences (name, created, created_at) VALUES (?1, ?2, ?3)";
    connection.prepare_cached(sql)?.execute(params![name.as_str(), created.to_string(), now])?;
    Ok(())
}

/// Lists up to `limit` rows that follow `after` in byte order.
pub(super) fn list(
    connection: &Connection,
    after: Option<&SequenceName>,
    limit: u32,
) -> Result<Vec<Listed>, Failure> {
    list_table(connection, "counters", COLUMNS, after, limit, listed)
}

/// Like [`list`], but reads only the rows that have a creation record, and omits keys.
pub(super) fn list_created(
    connection: &Connection,
    after: Option<&SequenceName>,
    limit: u32,
) -> Result<Vec<Listed>, Failure> {
    // `CROSS JOIN` makes the creation records the outer loop.
    let created = format!(
        "(SELECT name AS recorded FROM sequences) CROSS JOIN counters \
         ON name = recorded AND created IS NOT '{KEY_IDENTITY}'"
    );
    list_table(connection, &created, COLUMNS, after, limit, listed)
}

fn listed(name: SequenceName, row: &rusqlite::Row<'_>) -> Listed {
    Listed { name, row: decode(row) }
}

/// Lists up to `limit` rows of `table`, converting the selected `columns` of each.
pub(super) fn list_table<T>(
    connection: &Connection,
    table: &str,
    columns: &str,
    after: Option<&SequenceName>,
    limit: u32,
    convert: impl Fn(SequenceName, &rusqlite::Row<'_>) -> T,
) -> Result<Vec<T>, Failure> {
    let sql = format!("SELECT {columns}, name FROM {table} WHERE name > ?1 ORDER BY name");
    let mut statement = connection.prepare_cached(&sql)?;
    let mut rows = statement.query([after.map_or("", SequenceName::as_str)])?;

    // The statement has no `LIMIT`, because skipped rows must not count toward it.
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    let mut listed = Vec::new();
    while listed.len() < limit
        && let Some(row) = rows.next()?
    {
        let name: String = row.get("name")?;
        match SequenceName::new(name.as_str()) {
            Ok(name) => listed.push(convert(name, row)),
            Err(reason) => tracing::warn!(
                "skipping a row of `{table}` with the invalid name {name:?}: {reason}"
            ),
        }
    }
    Ok(listed)
}

/// Returns whether a lazily created table exists.
pub(super) fn has_table(connection: &Connection, table: &str) -> Result<bool, Failure> {
    let sql = "SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name = ?1";
    Ok(connection.prepare_cached(sql)?.query_row([table], |row| row.get::<_, i64>(0))? > 0)
}

pub(super) fn creations(connection: &Connection) -> Result<Vec<(String, Uuid, i64)>, Failure> {
    let mut statement = connection.prepare("SELECT created, name, created_at FROM sequences")?;
    let records = statement.query_map([], |row| {
        // A malformed UUID becomes nil, which matches no sequence.
        Ok((row.get(1)?, uuid(row, 0).unwrap_or_default(), row.get(2)?))
    })?;
    Ok(records.collect::<Result<_, _>>()?)
}

/// Returns the problems found by `quick_check`.
pub(super) fn damage(connection: &Connection) -> Result<Vec<String>, Failure> {
    let mut statement = connection.prepare("PRAGMA quick_check")?;
    let report = statement.query_map([], |row| row.get::<_, String>(0))?;
    let report = report.collect::<Result<Vec<_>, _>>()?;
    Ok(report.into_iter().filter(|line| line != "ok").collect())
}

/// Decodes a row selected with [`COLUMNS`]. A partial definition is an error (S9).
fn decode(row: &rusqlite::Row<'_>) -> Result<Row, String> {
    let timestamp = LamportTimestamp::new(column(row, 1)?, uuid(row, 0)?);
    let created = match column::<Option<String>>(row, 2)? {
        Some(_) => Some(uuid(row, 2)?),
        None => None,
    };
    let definition = decode_definition(row)?;
    let retired = column(row, 8)?;
    Ok(Row { timestamp, created, definition, retired, written: None })
}

fn decode_definition(row: &rusqlite::Row<'_>) -> Result<Option<Definition>, String> {
    let start: Option<i64> = column(row, 3)?;
    let increment: Option<i64> = column(row, 4)?;
    let min: Option<i64> = column(row, 5)?;
    let max: Option<i64> = column(row, 6)?;
    let strict: Option<bool> = column(row, 7)?;

    match (start, increment, min, max, strict) {
        (None, None, None, None, None) => Ok(None),
        (Some(start), Some(increment), Some(min), Some(max), Some(strict)) => {
            let builder = Definition::builder()
                .start_value(start)
                .increment_by(increment)
                .min_value(min)
                .max_value(max)
                .strict(strict);
            builder.build().map(Some).map_err(|reason| reason.to_string())
        }
        _ => Err("some columns of its definition are null, and some are not".to_owned()),
    }
}

pub(super) fn column<T: FromSql>(row: &rusqlite::Row<'_>, index: usize) -> Result<T, String> {
    row.get(index).map_err(|error| error.to_string())
}

pub(super) fn uuid(row: &rusqlite::Row<'_>, index: usize) -> Result<Uuid, String> {
    let text: String = column(row, index)?;
    Uuid::try_parse(&text).map_err(|error| format!("`{text}` is not a UUID: {error}"))
}

fn corrupt(name: &SequenceName, reason: &str) -> StoreError {
    StoreError::new(
        StoreErrorKind::Corrupt,
        format!("the row of sequence `{name}` is invalid: {reason}"),
    )
}
