//! Reads sequence rows and creation records at quorum.

use std::collections::BTreeMap;

use lamport_seq::__private::Pages;
use lamport_seq::__private::cql::CqlStoreExt as _;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::cql::scylla::statement::Consistency;
use lamport_seq::store::cql::scylla::value::CqlTimestamp;
use lamport_seq::store::{Listed, Row, Store, StoreError};
use lamport_seq::{Key, SequenceName};
use uuid::Uuid;

use super::{Options, any_node, unreadable};
use crate::facts::{Creation, Creations, Facts, ReadResult, Unreadable};

pub(super) const PAGE_SIZE: u32 = 1000;
/// Kept small because servers can limit the number of partition keys in a query.
pub(super) const KEYS_PER_QUERY: usize = 20;

pub(super) type Read = (ReadResult<Vec<Listed>>, ReadResult<Creations>);

/// Lists all rows except keys through the generic [`Store`] interface.
pub(super) async fn rows(store: &dyn Store, options: Options) -> ReadResult<Vec<Listed>> {
    let rows = list(store, options).await;
    rows.map_err(|error| Unreadable::new(format!("cannot read the rows: {error}")))
}

async fn list(store: &dyn Store, options: Options) -> Result<Vec<Listed>, StoreError> {
    let read = |after: Option<_>| async move {
        any_node(options, |until| store.list_sequences(after.as_ref(), PAGE_SIZE, until)).await
    };
    let rows = Pages::new(read, |listed| &listed.name).until_shorter_than(PAGE_SIZE).all().await?;
    let checked = |listed: Listed| Listed { row: listed.row.and_then(Row::checked), ..listed };
    Ok(rows.into_iter().map(checked).collect())
}

/// Reads the rows, and the creation records both before and after them.
pub(super) async fn read(store: &CqlStore, options: Options) -> Read {
    let before = creations(store, options).await;
    let rows = list(store, options).await;
    let rows = rows.map_err(|error| unreadable_counters(store, error));
    let after = match before {
        Ok(_) => creations(store, options).await,
        Err(ref unreadable) => Err(unreadable.clone()),
    };
    (rows, before.and_then(|before| Ok(Creations { before, after: after? })))
}

/// Removes the creation records that an earlier release left under the names of keys. They are
/// harmless, but would look like sequences that have lost their row.
pub(super) async fn ignore_records_of_keys(store: &dyn Store, facts: &mut Facts, options: Options) {
    let Some(Ok(Creations { before, after })) = &mut facts.creations else { return };
    let has_parent = |name: &&String| {
        let parent = Key::split(name).and_then(|(parent, _)| after.get(parent));
        parent.is_some_and(|parent| Row::is_per_key_identity(parent.created))
    };
    let names: Vec<SequenceName> =
        after.keys().filter(has_parent).filter_map(|name| name.parse().ok()).collect();
    for name in names {
        let Ok(row) = any_node(options, |deadline| store.read_quorum(&name, deadline)).await else {
            return;
        };
        if row.is_some_and(|row| row.is_key()) {
            before.remove(name.as_str());
            after.remove(name.as_str());
        }
    }
}

pub(super) fn unreadable_counters(store: &CqlStore, error: StoreError) -> Unreadable {
    unreadable(store, "the sequences", &format!("SELECT ON {}", store.table("counters")))(error)
}

/// Returns the query for one page of `table`. Its bind value is `after`, if there is one.
pub(super) fn page_query(columns: &str, table: &str, after: Option<&str>) -> String {
    let filter = if after.is_some() { "WHERE token(name) > token(?) " } else { "" };
    format!("SELECT {columns} FROM {table} {filter}LIMIT {PAGE_SIZE}")
}

async fn creations(store: &CqlStore, options: Options) -> ReadResult<BTreeMap<String, Creation>> {
    type Record = (String, Option<Uuid>, Option<CqlTimestamp>);
    let table = &store.table("sequences");
    let read = |after: Option<String>| async move {
        let cql = page_query("name, created, created_at", table, after.as_deref());
        let ask = |deadline| store.ask(None, Consistency::Quorum, &cql, after.as_slice(), deadline);
        any_node(options, ask).await
    };
    let pages = Pages::new(read, |(name, ..): &Record| name).until_shorter_than(PAGE_SIZE);
    let privilege = format!("SELECT ON {table}");
    let records =
        pages.all().await.map_err(unreadable(store, "the creation records", &privilege))?;
    let creations = records.into_iter().map(|(name, created, at)| {
        let at_us = at.map_or(0, |CqlTimestamp(millis)| millis.saturating_mul(1000));
        (name, Creation { created: created.unwrap_or_default(), at_us })
    });
    Ok(creations.collect())
}
