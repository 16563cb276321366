//! The `watermarks` table. It is created on first use and leaves `user_version` at 1, so earlier
//! versions can still open the file.

use rusqlite::{Connection, Params, params};
use tokio::time::Instant;
use uuid::Uuid;

use super::SqliteStore;
use super::failure::Failure;
use super::tables::{self, has_table};
use crate::store::durable::OWN_SCOPE;
use crate::store::{
    Change, DurableWatermark, Row, Store, StoreFuture, Swapped, Upkeep, WatermarkStore,
};
use crate::values::SequenceName;

const TABLE: &str = "
    CREATE TABLE IF NOT EXISTS watermarks (
        scope TEXT NOT NULL,
        name TEXT NOT NULL,
        lineage TEXT NOT NULL,
        position INTEGER NOT NULL,
        watermark TEXT NOT NULL,
        PRIMARY KEY (scope, name, lineage)
    ) STRICT, WITHOUT ROWID
";

const RAISE: &str = "
    INSERT INTO watermarks (scope, name, lineage, position, watermark) VALUES (?1, ?2, ?3, ?4, ?5)
    ON CONFLICT DO UPDATE SET position = ?4, watermark = ?5 WHERE position < ?4
";

/// Applies `change` if the row matches `expected`. A move raises the watermark in the same
/// transaction, which saves a sync (S18). Keys have no watermarks.
pub(super) fn swap_and_raise(
    connection: &Connection,
    name: &SequenceName,
    expected: &Row,
    change: Change,
) -> Result<Swapped, Failure> {
    let swapped = tables::swap(connection, name, expected, change)?;
    if swapped == Swapped::Applied && matches!(change, Change::Move { .. }) && !expected.is_key() {
        let watermark = DurableWatermark::new(expected.changed(change), Uuid::nil());
        raise(connection, OWN_SCOPE, name, &watermark)?;
    }
    Ok(swapped)
}

fn raise(
    connection: &Connection,
    scope: &str,
    name: &SequenceName,
    watermark: &DurableWatermark,
) -> Result<(), Failure> {
    connection.prepare_cached(TABLE)?.execute([])?;
    let (lineage, position) = (watermark.lineage(), watermark.position());
    let values = params![scope, name.as_str(), lineage, position, watermark.to_string()];
    connection.prepare_cached(RAISE)?.execute(values)?;
    Ok(())
}

/// Runs a query that selects one text column.
fn select(connection: &Connection, sql: &str, values: impl Params) -> Result<Vec<String>, Failure> {
    if !has_table(connection, "watermarks")? {
        return Ok(Vec::new());
    }
    let mut statement = connection.prepare_cached(sql)?;
    Ok(statement.query_map(values, |row| row.get(0))?.collect::<Result<_, _>>()?)
}

impl WatermarkStore for SqliteStore {
    fn watermark_location(&self) -> String {
        self.location()
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        let (scope, name) = (scope.to_owned(), name.clone());
        self.read_transaction(deadline, move |db| {
            let sql = "SELECT watermark FROM watermarks WHERE scope = ?1 AND name = ?2";
            select(db, sql, (&scope, name.as_str()))?.iter().map(|text| Ok(text.parse()?)).collect()
        })
    }

    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        let (scope, name) = (scope.to_owned(), name.clone());
        self.write_transaction(deadline, move |db| raise(db, &scope, &name, &watermark))
    }

    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        let scope = scope.to_owned();
        self.read_transaction(deadline, move |db| {
            let sql = "SELECT DISTINCT name FROM watermarks WHERE scope = ?1";
            Ok(select(db, sql, [&scope])?.into_iter().flat_map(SequenceName::new).collect())
        })
    }

    fn upkeep(&self) -> Upkeep {
        Upkeep::Transactional
    }
}
