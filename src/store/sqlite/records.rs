//! The `reservations` table. It is created on first use and leaves `user_version` at 1, so earlier
//! versions can still open the file.

use rusqlite::{Connection, params};
use tokio::time::Instant;

use super::failure::Failure;
use super::tables::{column, has_table, uuid};
use super::{SqliteStore, StoreFuture, watermarks};
use crate::store::record::{RECORD_RETENTION, day, millis, time};
use crate::store::{Change, Record, RecordKind, RecordPage, Records, Row, Swapped};
use crate::values::{LamportTimestamp, SequenceName};

/// `day` counts from 1970-01-01, `at` is in milliseconds since then.
const TABLE: &str = "
    CREATE TABLE IF NOT EXISTS reservations (
        name TEXT NOT NULL,
        day INTEGER NOT NULL,
        last INTEGER NOT NULL,
        attempt TEXT NOT NULL,
        kind TEXT NOT NULL,
        first INTEGER NOT NULL,
        before_value INTEGER NOT NULL,
        before_attempt TEXT NOT NULL,
        given INTEGER NOT NULL,
        client TEXT NOT NULL,
        at INTEGER NOT NULL,
        PRIMARY KEY (name, day, last, attempt, kind)
    ) STRICT, WITHOUT ROWID
";

const COLUMNS: &str = "last, attempt, kind, first, before_value, before_attempt, given, client, at";

/// Writes a record and deletes the sequence's expired records.
fn write(connection: &Connection, name: &SequenceName, record: &Record) -> Result<(), Failure> {
    // The table is created on first use.
    connection.prepare_cached(TABLE)?.execute([])?;

    let sql = format!(
        "INSERT OR REPLACE INTO reservations (name, day, {COLUMNS}) \
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, ?11)"
    );
    let today = day(record.at);
    connection.prepare_cached(&sql)?.execute(params![
        name.as_str(),
        today,
        record.last,
        record.attempt.to_string(),
        record.kind.as_str(),
        record.first,
        record.before.value,
        record.before.node.to_string(),
        record.given,
        record.client,
        millis(record.at),
    ])?;

    let oldest_kept = today.saturating_sub(day(RECORD_RETENTION));
    let sql = "DELETE FROM reservations WHERE name = ?1 AND day < ?2";
    connection.prepare_cached(sql)?.execute(params![name.as_str(), oldest_kept])?;
    Ok(())
}

/// Writes a record within its reservation's transaction, without failing the reservation if
/// possible.
fn write_best_effort(
    connection: &Connection,
    name: &SequenceName,
    record: &Record,
) -> Result<(), Failure> {
    match write(connection, name, record) {
        // Only this statement was rolled back; the transaction is still open.
        Err(Failure::BeforeCommit(error)) if !connection.is_autocommit() => {
            tracing::warn!(sequence = %name, "cannot write a reservation record: {error}");
            Ok(())
        }
        written => written,
    }
}

fn first_day(connection: &Connection, name: &SequenceName) -> Result<Option<u32>, Failure> {
    if !has_table(connection, "reservations")? {
        return Ok(None);
    }
    let sql = "SELECT min(day) FROM reservations WHERE name = ?1";
    Ok(connection.prepare_cached(sql)?.query_row([name.as_str()], |row| row.get(0))?)
}

fn read(
    connection: &Connection,
    name: &SequenceName,
    page: RecordPage,
) -> Result<Vec<Record>, Failure> {
    if !has_table(connection, "reservations")? {
        return Ok(Vec::new());
    }

    let beyond = if page.is_rising { ">=" } else { "<=" };
    let order = if page.is_rising { "ASC" } else { "DESC" };
    let sql = format!(
        "SELECT {COLUMNS} FROM reservations WHERE name = ?1 AND day = ?2 AND last {beyond} ?3 \
         ORDER BY last {order} LIMIT ?4"
    );
    let mut statement = connection.prepare_cached(&sql)?;
    let values = params![name.as_str(), page.day, page.from, page.limit];

    // Skip undecodable rows, such as manually written ones.
    let found = statement.query_map(values, |row| Ok(decode(row).ok()))?;
    Ok(found.filter_map(Result::transpose).collect::<Result<_, _>>()?)
}

/// Decodes a record selected with [`COLUMNS`].
fn decode(row: &rusqlite::Row<'_>) -> Result<Record, String> {
    Ok(Record {
        last: column(row, 0)?,
        attempt: uuid(row, 1)?,
        kind: RecordKind::of(&column::<String>(row, 2)?),
        first: column(row, 3)?,
        before: LamportTimestamp::new(column(row, 4)?, uuid(row, 5)?),
        given: column(row, 6)?,
        client: column(row, 7)?,
        at: time(column(row, 8)?),
    })
}

impl Records for SqliteStore {
    fn write_record<'a>(
        &'a self,
        name: &'a SequenceName,
        record: &'a Record,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        let name = name.clone();
        let record = record.clone();
        self.write_transaction(deadline, move |db| write(db, &name, &record))
    }

    fn swap_and_record<'a>(
        &'a self,
        name: &'a SequenceName,
        expected: &'a Row,
        record: &'a Record,
        deadline: Instant,
    ) -> Option<StoreFuture<'a, Swapped>> {
        let name = name.clone();
        let expected = *expected;
        let record = record.clone();
        let change = Change::Move { to: LamportTimestamp::new(record.last, record.attempt) };

        Some(self.write_transaction(deadline, move |db| {
            let swapped = watermarks::swap_and_raise(db, &name, &expected, change)?;
            if swapped == Swapped::Applied {
                write_best_effort(db, &name, &record)?;
            }
            Ok(swapped)
        }))
    }

    fn first_day<'a>(&'a self, name: &'a SequenceName, deadline: Instant) -> StoreFuture<'a, u32> {
        let name = name.clone();
        self.read_transaction(deadline, move |db| Ok(first_day(db, &name)?.unwrap_or(u32::MAX)))
    }

    fn read_records<'a>(
        &'a self,
        name: &'a SequenceName,
        page: RecordPage,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Record>> {
        let name = name.clone();
        self.read_transaction(deadline, move |db| read(db, &name, page))
    }
}
