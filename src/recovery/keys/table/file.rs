//! A map from keys to values that spills to a temporary file.

use std::sync::Mutex;

use rusqlite::types::Type;
use rusqlite::{Connection, OptionalExtension as _, Params, Row};

use super::{Entry, Lacking};
use crate::error::Error;
use crate::runtime::lock;
use crate::store::{StoreError, StoreErrorKind};
use crate::values::Key;

/// A 4 MiB cache, and one transaction that is never committed.
const SETUP: &str = "PRAGMA cache_size = -4096; PRAGMA journal_mode = OFF; BEGIN; \
    CREATE TABLE keys (key TEXT PRIMARY KEY, value INTEGER NOT NULL, is_supplied INTEGER NOT NULL, \
    is_independent INTEGER NOT NULL) WITHOUT ROWID";

/// The mutex is never contended. It lets a recovery run in a task of its own.
#[derive(Debug)]
pub(crate) struct KeyTable(Mutex<Connection>);

impl KeyTable {
    pub(crate) fn new() -> Result<Self, Error> {
        // An empty path opens a private database, whose file disappears with the process.
        let connection = Connection::open("").map_err(failed)?;
        connection.execute_batch(SETUP).map_err(failed)?;
        Ok(Self(Mutex::new(connection)))
    }

    pub(crate) fn get(&self, key: &Key) -> Result<Option<Entry>, Error> {
        let sql = "SELECT value, is_supplied, is_independent FROM keys WHERE key = ?";
        let connection = lock(&self.0);
        let select = connection.prepare_cached(sql);
        let entry = |row: &Row<'_>| {
            let (value, is_supplied, is_independent) = row.try_into()?;
            Ok(Entry { value, is_supplied, is_independent })
        };
        let found = select.and_then(|mut select| select.query_row([key.as_str()], entry));
        found.optional().map_err(failed)
    }

    pub(crate) fn set(&self, key: &Key, entry: Entry) -> Result<(), Error> {
        let values = (key.as_str(), entry.value, entry.is_supplied, entry.is_independent);
        self.execute("REPLACE INTO keys VALUES (?, ?, ?, ?)", values)
    }

    /// Counts the entries that the caller has not supplied, and those that the watermark store
    /// lacks.
    pub(crate) fn count_lacking(&self) -> Result<Lacking, Error> {
        let sql = "SELECT count(*) FILTER (WHERE NOT is_supplied), \
            count(*) FILTER (WHERE NOT is_independent) FROM keys";
        let counts = lock(&self.0).query_row(sql, [], |row| <(i64, i64)>::try_from(row));
        let (from_caller, in_watermark_store) = counts.map_err(failed)?;
        Ok(Lacking {
            from_caller: from_caller.unsigned_abs(),
            in_watermark_store: in_watermark_store.unsigned_abs(),
        })
    }

    pub(crate) fn remove(&self, key: &Key) -> Result<(), Error> {
        self.execute("DELETE FROM keys WHERE key = ?", [key.as_str()])
    }

    /// Returns the next entries in key order, or none at the end.
    pub(crate) fn page(&self, after: Option<&Key>) -> Result<Vec<(Key, i64)>, Error> {
        let sql = "SELECT key, value FROM keys WHERE key > ? ORDER BY key LIMIT 1000";
        let connection = lock(&self.0);
        let mut select = connection.prepare_cached(sql).map_err(failed)?;
        let entries = select.query_map([after.map_or("", Key::as_str)], entry);
        entries.and_then(Iterator::collect).map_err(failed)
    }

    fn execute(&self, sql: &str, values: impl Params) -> Result<(), Error> {
        let connection = lock(&self.0);
        let mut statement = connection.prepare_cached(sql).map_err(failed)?;
        statement.execute(values).map(drop).map_err(failed)
    }
}

fn entry(row: &Row<'_>) -> rusqlite::Result<(Key, i64)> {
    let key = Key::new(row.get_ref(0)?.as_str()?)
        .map_err(|error| rusqlite::Error::FromSqlConversionFailure(0, Type::Text, error.into()))?;
    Ok((key, row.get(1)?))
}

fn failed(error: rusqlite::Error) -> Error {
    let source =
        StoreError::new(StoreErrorKind::Refused, "cannot use a temporary file for the keys")
            .with_source(error)
            .with_hint("set TMPDIR to a writable directory with free space");
    Error::Refused { location: "the temporary directory".into(), source }
}
