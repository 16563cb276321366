//! The tables of the database, as specified in `src/store/watermark/README.md`.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::io::{self, ErrorKind};

use rusqlite::types::Type;
use rusqlite::{Connection, Error, OptionalExtension, Result, Row, params};

use super::connection::io_error;
use crate::store::DurableWatermark;
use crate::store::watermark::directory::page::{Page, rank};
use crate::store::watermark::key_scope::{SCAN_PAGE, push_recent};
use crate::values::SequenceName;

/// `lswm` in ASCII.
const APPLICATION_ID: i32 = 0x6c73_776d;
const VERSION: i32 = 1;

const TABLES: &str = "
    CREATE TABLE scopes (
        id INTEGER PRIMARY KEY,
        scope TEXT NOT NULL UNIQUE,
        recent TEXT NOT NULL
    ) STRICT;
    CREATE TABLE watermarks (
        scope_id INTEGER NOT NULL,
        checksum INTEGER NOT NULL,
        name TEXT NOT NULL,
        position INTEGER NOT NULL,
        watermark TEXT NOT NULL,
        PRIMARY KEY (scope_id, checksum, name)
    ) STRICT, WITHOUT ROWID;
";

const RAISE: &str = "
    INSERT INTO watermarks (scope_id, checksum, name, position, watermark)
    VALUES (?1, ?2, ?3, ?4, ?5)
    ON CONFLICT DO UPDATE SET position = ?4, watermark = ?5 WHERE position < ?4
";

const READ: &str = "
    SELECT watermark FROM watermarks
    WHERE scope_id = (SELECT id FROM scopes WHERE scope = ?1) AND checksum = ?2 AND name = ?3
";

const SCAN: &str = "
    SELECT name, watermark FROM watermarks
    WHERE scope_id = (SELECT id FROM scopes WHERE scope = ?1) AND (checksum, name) > (?2, ?3)
    ORDER BY checksum, name
";

pub(super) struct Raise {
    pub(super) scope: String,
    pub(super) name: SequenceName,
    pub(super) watermark: DurableWatermark,
}

/// A row of `scopes`.
struct ScopeRow {
    id: i64,
    /// The keys that were raised last.
    recent: Vec<SequenceName>,
}

/// Fills an empty file, which the caller syncs.
pub(super) fn create(db: &Connection) -> Result<()> {
    db.execute_batch(&format!(
        "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; {TABLES}
         PRAGMA application_id = {APPLICATION_ID}; PRAGMA user_version = {VERSION};
         PRAGMA journal_mode = WAL;"
    ))
}

pub(super) fn check_format(db: &Connection) -> io::Result<()> {
    let number = |sql| {
        let mut statement = db.prepare_cached(sql).map_err(io_error)?;
        statement.query_row([], |row| row.get::<_, i32>(0)).map_err(io_error)
    };
    let application = number("PRAGMA application_id")?;
    let version = number("PRAGMA user_version")?;

    let message = match (application, version) {
        (APPLICATION_ID, VERSION) => return Ok(()),
        (APPLICATION_ID, other) => {
            format!("the file has format {other}, but this version supports only {VERSION}")
        }
        _ => "the file is not a database of watermarks".to_owned(),
    };
    Err(io::Error::new(ErrorKind::InvalidData, message))
}

pub(super) fn read(
    db: &Connection,
    scope: &str,
    name: &SequenceName,
) -> Result<Option<DurableWatermark>> {
    let values = (scope, rank(name), name.as_str());
    db.prepare_cached(READ)?.query_row(values, |row| parsed(row, 0)).optional()
}

pub(super) fn scan(db: &Connection, scope: &str, after: Option<&SequenceName>) -> Result<Page> {
    let values = (scope, after.map_or(i64::MIN, rank), after.map_or("", SequenceName::as_str));
    let mut statement = db.prepare_cached(SCAN)?;
    let rows = statement.query_map(values, |row| Ok((parsed(row, 0)?, parsed(row, 1)?)))?;
    rows.take(SCAN_PAGE).collect()
}

pub(super) fn recent(db: &Connection, scope: &str) -> Result<Vec<SequenceName>> {
    Ok(read_scope(db, scope)?.map_or_default(|row| row.recent))
}

/// Applies `raises` in order. Requires a write transaction.
pub(super) fn raise(db: &Connection, raises: &[Raise]) -> Result<()> {
    let mut statement = db.prepare_cached(RAISE)?;
    let mut scopes = BTreeMap::new();
    for Raise { scope, name, watermark } in raises {
        let ScopeRow { id, recent } = match scopes.entry(scope) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(read_or_add_scope(db, scope)?),
        };

        let values =
            params![*id, rank(name), name.as_str(), watermark.position(), watermark.to_string()];
        let has_moved = statement.execute(values)? > 0;
        if has_moved {
            push_recent(recent, name);
        }
    }

    let sql = "UPDATE scopes SET recent = ?2 WHERE id = ?1 AND recent != ?2";
    for ScopeRow { id, recent } in scopes.into_values() {
        let lines: Vec<_> = recent.iter().map(SequenceName::as_str).collect();
        db.prepare_cached(sql)?.execute((id, lines.join("\n")))?;
    }
    Ok(())
}

fn read_scope(db: &Connection, scope: &str) -> Result<Option<ScopeRow>> {
    let mut statement = db.prepare_cached("SELECT id, recent FROM scopes WHERE scope = ?1")?;
    let found = statement.query_row([scope], |row| <(i64, String)>::try_from(row)).optional()?;
    let Some((id, lines)) = found else { return Ok(None) };

    let recent = lines.lines().flat_map(SequenceName::new).collect();
    Ok(Some(ScopeRow { id, recent }))
}

fn read_or_add_scope(db: &Connection, scope: &str) -> Result<ScopeRow> {
    if let Some(found) = read_scope(db, scope)? {
        return Ok(found);
    }
    db.execute("INSERT INTO scopes (scope, recent) VALUES (?1, '')", [scope])?;
    Ok(ScopeRow { id: db.last_insert_rowid(), recent: Vec::new() })
}

fn parsed<T>(row: &Row<'_>, column: usize) -> Result<T>
where
    T: std::str::FromStr<Err: std::error::Error + Send + Sync + 'static>,
{
    let parsed = row.get::<_, String>(column)?.parse();
    parsed.map_err(|error| Error::FromSqlConversionFailure(column, Type::Text, Box::new(error)))
}
