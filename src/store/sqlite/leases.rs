//! The `leases` table. It is created on first use and leaves `user_version` at 1, so earlier
//! versions can still open the file.

use rusqlite::{Connection, OptionalExtension, params};

use super::failure::Failure;
use super::tables::{column, has_table, list_table, uuid};
use crate::runtime::{Clock as _, OsClock};
use crate::store::lease::{FREE_LEASE_RETENTION, corrupt};
use crate::store::record::millis;
use crate::store::{LeaseChange, LeaseRow, ListedLease, Swapped};
use crate::values::SequenceName;

/// `freed_at` is when the lease was freed, in milliseconds since 1970; null while it is held.
const TABLE: &str = "
    CREATE TABLE IF NOT EXISTS leases (
        name TEXT PRIMARY KEY,
        fencing_token INTEGER NOT NULL,
        node TEXT NOT NULL,
        renewal TEXT NOT NULL,
        ttl_ms INTEGER NOT NULL,
        holder TEXT NOT NULL,
        freed_at INTEGER
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX IF NOT EXISTS leases_freed ON leases (freed_at) WHERE freed_at IS NOT NULL;
";

const COLUMNS: &str = "fencing_token, node, renewal, ttl_ms, holder";

pub(super) fn read(
    connection: &Connection,
    name: &SequenceName,
) -> Result<Option<LeaseRow>, Failure> {
    if !has_table(connection, "leases")? {
        return Ok(None);
    }

    let sql = format!("SELECT {COLUMNS} FROM leases WHERE name = ?1");
    let found = connection
        .prepare_cached(&sql)?
        .query_row([name.as_str()], |row| Ok(decode(row)))
        .optional()?;
    found.transpose().map_err(|problem| corrupt(name, &problem).into())
}

/// Applies `change` if the lease's current row meets its condition. Must be called in a write
/// transaction.
pub(super) fn swap(
    connection: &Connection,
    name: &SequenceName,
    change: &LeaseChange,
) -> Result<Swapped, Failure> {
    // The table is created on first use.
    connection.execute_batch(TABLE)?;
    let current = read(connection, name)?;
    let Some(row) = change.of(current.as_ref()) else {
        return Ok(Swapped::NotApplied { found: None });
    };

    let now = OsClock.time_of_day();
    let sql = format!(
        "INSERT OR REPLACE INTO leases (name, {COLUMNS}, freed_at) VALUES (?1, ?2, ?3, ?4, ?5, ?6, \
         ?7)"
    );
    connection.prepare_cached(&sql)?.execute(params![
        name.as_str(),
        row.fencing_token,
        row.node.to_string(),
        row.renewal.to_string(),
        row.ttl_ms,
        row.holder,
        row.is_free().then(|| millis(now)),
    ])?;

    // SQLite has no TTL, so freeing a lease also deletes the rows that have expired.
    if row.is_free() {
        let oldest_kept = millis(now.saturating_sub(FREE_LEASE_RETENTION));
        let sql = "DELETE FROM leases WHERE freed_at < ?1";
        connection.prepare_cached(sql)?.execute([oldest_kept])?;
    }
    Ok(Swapped::Applied)
}

/// Lists up to `limit` leases that follow `after` in byte order.
pub(super) fn list(
    connection: &Connection,
    after: Option<&SequenceName>,
    limit: u32,
) -> Result<Vec<ListedLease>, Failure> {
    if !has_table(connection, "leases")? {
        return Ok(Vec::new());
    }
    list_table(connection, "leases", COLUMNS, after, limit, |name, row| ListedLease {
        name,
        row: decode(row),
    })
}

/// Decodes a row selected with [`COLUMNS`].
fn decode(row: &rusqlite::Row<'_>) -> Result<LeaseRow, String> {
    Ok(LeaseRow {
        fencing_token: column(row, 0)?,
        node: uuid(row, 1)?,
        renewal: uuid(row, 2)?,
        ttl_ms: column(row, 3)?,
        holder: column(row, 4)?,
    })
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    fn row(ttl_ms: u32) -> LeaseRow {
        let (node, renewal) = (Uuid::from_u128(1), Uuid::from_u128(2));
        LeaseRow { fencing_token: 1, node, renewal, ttl_ms, holder: "web-3".to_owned() }
    }

    #[test]
    fn a_free_row_vanishes_after_30_days() {
        let connection = Connection::open_in_memory().unwrap();
        let name = |name: &str| SequenceName::new(name).unwrap();
        let names = |connection| {
            let listed = list(connection, None, 10).unwrap();
            listed.into_iter().map(|entry| entry.name.as_str().to_owned()).collect::<Vec<_>>()
        };
        assert_eq!(names(&connection), [""; 0], "there is no table yet");
        for (lease, ttl_ms) in [("held", 30_000), ("old", 0), ("new", 0)] {
            let change = LeaseChange::Grant { seen: None, row: row(ttl_ms) };
            assert_eq!(swap(&connection, &name(lease), &change).unwrap(), Swapped::Applied);
        }
        assert_eq!(names(&connection), ["held", "new", "old"]);
        let days_ago = "UPDATE leases SET freed_at = freed_at - ?1 * 86400000 WHERE name = ?2";
        connection.execute(days_ago, params![31, "old"]).unwrap();
        connection.execute(days_ago, params![29, "new"]).unwrap();
        // Freeing any lease deletes the expired rows.
        let change = LeaseChange::Free { fencing_token: 1, node: row(0).node, row: row(0) };
        assert_eq!(swap(&connection, &name("held"), &change).unwrap(), Swapped::Applied);
        assert_eq!(names(&connection), ["held", "new"]);
    }
}
