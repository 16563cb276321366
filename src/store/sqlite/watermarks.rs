//! The `watermarks` table. It is created on first use and leaves `user_version` at 1, so earlier
//! versions can still open the file.

use rusqlite::{Connection, Params, params};
use tokio::time::Instant;
use uuid::Uuid;

use super::SqliteStore;
use super::failure::Failure;
use super::tables::{self, has_table};
use crate::store::watermark::key_scope::{SCAN_PAGE, key_scope, stored_name};
use crate::store::watermark::{Claim, Claimed, Claims, OWN_SCOPE, crc};
use crate::store::{
    Change, DurableWatermark, Row, Store, StoreFuture, Swapped, Upkeep, WatermarkStore,
};
use crate::values::{Key, SequenceName};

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
/// transaction, which saves a sync (S18).
pub(super) fn swap_and_raise(
    connection: &Connection,
    name: &SequenceName,
    expected: &Row,
    change: Change,
) -> Result<Swapped, Failure> {
    let swapped = tables::swap(connection, name, expected, change)?;

    if swapped == Swapped::Applied && matches!(change, Change::Move { .. }) {
        let row = expected.changed(change);
        // A move of a parent row reserves nothing: it flags the sequence as stopped (S19).
        if !row.is_key() && !row.is_per_key() {
            raise(connection, OWN_SCOPE, name, &DurableWatermark::new(row, Uuid::nil()))?;
        }
        raise_key(connection, name, &row)?;
    }
    Ok(swapped)
}

/// Raises the watermark of `row` if it is a key row, whose insert is also a reservation (S21).
pub(super) fn raise_key(
    connection: &Connection,
    name: &SequenceName,
    row: &Row,
) -> Result<(), Failure> {
    if !row.is_key() {
        return Ok(());
    }
    let Some((parent, _)) = Key::split(name.as_str()) else { return Ok(()) };
    let Ok(parent) = SequenceName::new(parent) else { return Ok(()) };

    let scope = key_scope(OWN_SCOPE, Uuid::nil(), &parent);
    raise(connection, &scope, name, &DurableWatermark::new(*row, Uuid::nil()))
}

fn raise(
    connection: &Connection,
    scope: &str,
    name: &SequenceName,
    watermark: &DurableWatermark,
) -> Result<(), Failure> {
    connection.prepare_cached(TABLE)?.execute([])?;

    let lineage = watermark.lineage();
    let position = watermark.position();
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

fn read(
    connection: &Connection,
    scope: &str,
    name: &SequenceName,
) -> Result<Vec<DurableWatermark>, Failure> {
    let sql = "SELECT watermark FROM watermarks WHERE scope = ?1 AND name = ?2";
    let texts = select(connection, sql, (scope, name.as_str()))?;
    texts.iter().map(|text| Ok(text.parse()?)).collect()
}

fn scan(
    connection: &Connection,
    scope: &str,
    after: &str,
) -> Result<Vec<(SequenceName, DurableWatermark)>, Failure> {
    if !has_table(connection, "watermarks")? {
        return Ok(Vec::new());
    }

    let sql = "SELECT name, watermark FROM watermarks WHERE scope = ?1 AND name > ?2 ORDER BY name";
    let mut statement = connection.prepare_cached(sql)?;
    let rows = statement.query_map((scope, after), |row| <(String, String)>::try_from(row))?;

    let mut page = Vec::new();
    for row in rows.take(SCAN_PAGE) {
        let (name, watermark) = row?;
        page.push((stored_name(&name)?, watermark.parse()?));
    }
    Ok(page)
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
        let scope = scope.to_owned();
        let name = name.clone();
        self.read_transaction(deadline, move |db| read(db, &scope, &name))
    }

    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        let scope = scope.to_owned();
        let name = name.clone();
        self.write_transaction(deadline, move |db| raise(db, &scope, &name, &watermark))
    }

    fn read_many_watermarks<'a>(
        &'a self,
        scope: &'a str,
        names: &'a [&'a SequenceName],
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<(SequenceName, DurableWatermark)>> {
        let scope = scope.to_owned();
        let names: Vec<_> = names.iter().copied().cloned().collect();
        self.read_transaction(deadline, move |db| {
            let mut page = Vec::new();
            for name in &names {
                for watermark in read(db, &scope, name)? {
                    page.push((name.clone(), watermark));
                }
            }
            Ok(page)
        })
    }

    fn raise_many_watermarks<'a>(
        &'a self,
        scope: &'a str,
        watermarks: &'a [(&'a SequenceName, DurableWatermark)],
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        let scope = scope.to_owned();
        let all: Vec<_> =
            watermarks.iter().map(|&(name, watermark)| (name.clone(), watermark)).collect();
        self.write_transaction(deadline, move |db| {
            all.iter().try_for_each(|(name, watermark)| raise(db, &scope, name, watermark))
        })
    }

    fn batch_size(&self) -> usize {
        SCAN_PAGE
    }

    fn claims(&self) -> Option<&dyn Claims> {
        Some(self)
    }

    fn server(&self) -> Option<u64> {
        Some(crc(&self.location()))
    }

    /// SQLite raises the schema version when it restores a backup into an open file.
    fn epoch(&self, deadline: Instant) -> StoreFuture<'_, u64> {
        self.read_transaction(deadline, |db| {
            let version: i64 = db.pragma_query_value(None, "schema_version", |row| row.get(0))?;
            Ok(version.cast_unsigned())
        })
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

    fn scan_watermarks<'a>(
        &'a self,
        scope: &'a str,
        after: Option<&'a SequenceName>,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<(SequenceName, DurableWatermark)>> {
        let scope = scope.to_owned();
        let after = after.map_or_default(ToString::to_string);
        self.read_transaction(deadline, move |db| scan(db, &scope, &after))
    }

    fn upkeep(&self) -> Upkeep {
        Upkeep::Transactional
    }
}

impl Claims for SqliteStore {
    fn claim<'a>(&'a self, claim: &'a Claim<'a>, deadline: Instant) -> StoreFuture<'a, Claimed> {
        let &Claim { scope, name, from, watermark, ref reads } = claim;
        let scope = scope.to_owned();
        let name = name.clone();
        let reads: Vec<_> =
            reads.iter().map(|(scope, name)| (scope.clone(), (*name).clone())).collect();

        // SQLite has one writer at a time, so the reads need not wait for the commit.
        self.write_transaction(deadline, move |db| {
            let has_passed = |old: &DurableWatermark| {
                old.lineage() == watermark.lineage() && old.position() > from
            };
            if read(db, &scope, &name)?.iter().any(has_passed) {
                return Ok(None);
            }
            raise(db, &scope, &name, &watermark)?;

            let mut results = Vec::new();
            for (scope, name) in &reads {
                results.push(read(db, scope, name)?);
            }
            Ok(Some(results))
        })
    }
}
