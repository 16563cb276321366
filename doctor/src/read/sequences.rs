//! Reads sequence rows and creation records at quorum.

use std::collections::BTreeMap;

use lamport_seq::__private::Pages;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::cql::scylla::statement::Consistency;
use lamport_seq::store::cql::scylla::value::CqlTimestamp;
use lamport_seq::store::{Listed, Row, Store, StoreError};
use lamport_seq::{Key, SequenceName};
use uuid::Uuid;

use super::{Options, any_node, unreadable};
use crate::facts::{Creation, Creations, Facts, ReadResult, Unreadable};

pub(super) const PAGE_SIZE: u32 = 1000;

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
    let rows = Pages::new(read, |it| &it.name).until_shorter_than(PAGE_SIZE).all().await?;
    Ok(rows.into_iter().map(|it| Listed { row: it.row.and_then(Row::checked), ..it }).collect())
}

/// Reads the rows, and the creation records both before and after them.
pub(super) async fn read(store: &CqlStore, options: Options) -> Read {
    let counters = format!("SELECT ON {}", store.table("counters"));
    let before = creations(store, options).await;
    let rows = list(store, options).await;
    let rows = rows.map_err(unreadable(store, "the sequences", &counters));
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

async fn creations(store: &CqlStore, options: Options) -> ReadResult<BTreeMap<String, Creation>> {
    let table = store.table("sequences");
    let all = all_creations(store, &table, options).await;
    all.map_err(unreadable(store, "the creation records", &format!("SELECT ON {table}")))
}

async fn all_creations(
    store: &CqlStore,
    table: &str,
    options: Options,
) -> Result<BTreeMap<String, Creation>, StoreError> {
    type Record = (String, Option<Uuid>, Option<CqlTimestamp>);
    let read = |last: Option<String>| async move {
        let after = if last.is_some() { "WHERE token(name) > token(?) " } else { "" };
        let cql = format!("SELECT name, created, created_at FROM {table} {after}LIMIT {PAGE_SIZE}");
        let (level, cql, beyond) = (Consistency::Quorum, &cql, &last);
        let ask = |deadline| async move {
            match beyond {
                Some(last) => store.ask(None, level, cql, (last,), deadline).await,
                None => store.ask(None, level, cql, (), deadline).await,
            }
        };
        any_node(options, ask).await
    };
    let pages = Pages::new(read, |(name, ..): &Record| name).until_shorter_than(PAGE_SIZE);
    let creations = pages.all().await?.into_iter().map(|(name, created, at)| {
        let at_us = at.map_or(0, |CqlTimestamp(millis)| millis.saturating_mul(1000));
        (name, Creation { created: created.unwrap_or_default(), at_us })
    });
    Ok(creations.collect())
}
