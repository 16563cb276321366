//! Reads keyspace and table metadata from the system tables.

use std::collections::BTreeMap;
use std::time::Duration;

use lamport_seq::Error;
use lamport_seq::store::cql::scylla::statement::Consistency;
use lamport_seq::store::cql::{CqlStore, Replication, node_settings};
use lamport_seq::store::{Store as _, StoreError, StoreErrorKind};
use uuid::Uuid;

use super::{DeserializeRow, Options, any_node, unreadable};
use crate::facts::{Keyspace, Node, ReadResult};

async fn ask<T>(
    store: &CqlStore,
    cql: &str,
    name: &str,
    options: Options,
) -> Result<Vec<T>, StoreError>
where
    T: for<'frame, 'metadata> DeserializeRow<'frame, 'metadata>,
{
    any_node(options, |deadline| store.ask(None, Consistency::One, cql, (name,), deadline)).await
}

type KeyspaceRow = (BTreeMap<String, String>, Option<bool>, Option<i64>);

const SELECT_KEYSPACE: &str = "SELECT replication, durable_writes, WRITETIME(replication) FROM \
    system_schema.keyspaces WHERE keyspace_name = ?";

/// Returns the keyspace and, if `counters` exists, the table ID that keys its Paxos state.
pub(super) async fn read(
    store: &CqlStore,
    options: Options,
) -> Result<(Keyspace, Option<Uuid>), Error> {
    let failed = |error| failed(store, error, options);
    let name = store.keyspace();
    let found = ask::<KeyspaceRow>(store, SELECT_KEYSPACE, name, options).await.map_err(failed)?;
    let Some((replication, durable_writes, changed_us)) = found.into_iter().next() else {
        return Err(missing(store, &format!("keyspace {}", CqlStore::quoted(name))));
    };
    let cql =
        "SELECT table_name, id, gc_grace_seconds FROM system_schema.tables WHERE keyspace_name = ?";
    let tables: Vec<(String, Uuid, Option<i32>)> =
        ask(store, cql, name, options).await.map_err(failed)?;
    let counters = store.table_name("counters");
    let counters = tables.into_iter().find(|(table, ..)| *table == counters);
    let gc_grace = counters.as_ref().and_then(|(_, _, seconds)| u64::try_from((*seconds)?).ok());
    let keyspace = Keyspace {
        is_simple: is_simple(&replication),
        replicas: replicas(&replication),
        durable_writes: durable_writes.unwrap_or(true),
        has_tablets: has_tablets(store, options).await,
        changed_us,
        gc_grace: gc_grace.map(Duration::from_secs),
        ..empty(store)
    };
    Ok((keyspace, counters.map(|(_, counters, _)| counters)))
}

fn failed(store: &CqlStore, source: StoreError, options: Options) -> Error {
    let location = store.location().into();
    match source.kind() {
        StoreErrorKind::Refused | StoreErrorKind::Corrupt => Error::Refused { location, source },
        _ => Error::Unavailable { location, waited: options.timeout, source: Some(source) },
    }
}

/// Returns the error for a missing keyspace or table.
pub(super) fn missing(store: &CqlStore, what: &str) -> Error {
    let source = StoreError::new(StoreErrorKind::Refused, format!("{what} does not exist"))
        .with_hint("create it with `lseq init --rf 3`");
    Error::Refused { location: store.location().into(), source }
}

fn empty(store: &CqlStore) -> Keyspace {
    Keyspace {
        name: store.keyspace().to_owned(),
        is_planned: false,
        is_simple: false,
        replicas: BTreeMap::new(),
        durable_writes: true,
        has_tablets: false,
        changed_us: None,
        gc_grace: None,
        counters: store.table("counters"),
        sequences: store.table("sequences"),
        watermarks: store.table("watermarks"),
    }
}

/// Describes a keyspace that has yet to be created.
pub(super) fn planned(store: &CqlStore, replication: &Replication, nodes: &[Node]) -> Keyspace {
    let replicas = match replication {
        Replication::PerDatacenter(replicas) => replicas.clone(),
        Replication::Everywhere(n) => {
            nodes.iter().map(|node| (node.datacenter.clone(), *n)).collect()
        }
    };
    Keyspace { is_planned: true, replicas, ..empty(store) }
}

fn is_simple(replication: &BTreeMap<String, String>) -> bool {
    replication.get("class").is_some_and(|class| class.ends_with("SimpleStrategy"))
}

/// Returns the replication factor of each datacenter, or of the cluster for `SimpleStrategy`.
fn replicas(replication: &BTreeMap<String, String>) -> BTreeMap<String, u32> {
    let options = replication.iter().filter(|(option, _)| *option != "class");
    options.filter_map(|(option, value)| Some((option.clone(), parse_factor(value)?))).collect()
}

/// Parses a replication factor: `3`, `3/1` (one transient replica) or a rack list `[r1, r2, r3]`.
fn parse_factor(value: &str) -> Option<u32> {
    if let Some(racks) = value.strip_prefix('[') {
        return u32::try_from(racks.split(',').count()).ok();
    }
    node_settings::replication_factor(value.trim())
}

/// Returns whether the keyspace uses ScyllaDB tablets.
async fn has_tablets(store: &CqlStore, options: Options) -> bool {
    let cql = "SELECT initial_tablets FROM system_schema.scylla_keyspaces WHERE keyspace_name = ?";
    if !store.is_scylladb() {
        return false;
    }
    let rows = ask::<(Option<i32>,)>(store, cql, store.keyspace(), options).await;
    rows.is_ok_and(|rows| rows.iter().any(|(tablets,)| tablets.is_some()))
}

/// Returns the replication factor of `system_auth`. ScyllaDB 6.0 and later has no such keyspace and
/// stores roles on all nodes.
pub(super) async fn login_replicas(store: &CqlStore, options: Options) -> ReadResult<Option<u32>> {
    let found = ask::<KeyspaceRow>(store, SELECT_KEYSPACE, "system_auth", options).await;
    let privilege = "SELECT ON system_schema.keyspaces";
    let found = found.map_err(unreadable(store, "the keyspaces", privilege))?;
    Ok(found.first().map(|(replication, ..)| replicas(replication).values().sum()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_every_replication_factor_format() {
        assert_eq!(parse_factor("3"), Some(3));
        assert_eq!(parse_factor("3/1"), Some(3));
        assert_eq!(parse_factor("[r1, r2]"), Some(2));
        assert_eq!(parse_factor("many"), None);
    }
}
