//! Reads each sequence's row and Paxos state from each replica individually.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::concurrent::join_all;
use lamport_seq::__private::cql::CqlStoreExt as _;
use lamport_seq::__private::server::Distribution;
use lamport_seq::store::StoreError;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::cql::scylla::cluster::Node;
use lamport_seq::store::cql::scylla::cluster::metadata::Strategy;
use lamport_seq::store::cql::scylla::routing::partitioner::{Murmur3Partitioner, Partitioner as _};
use lamport_seq::store::cql::scylla::value::CqlTimeuuid;
use uuid::Uuid;

use super::batch::Batch;
use super::names::{self, Names};
use super::nodes::Peer;
use super::sequences::{KEYS_PER_QUERY, unreadable_counters};
use super::tablets::TabletReplicas;
use super::{Counters, Options, unreadable};
use crate::checks::lagging_replicas;
use crate::facts::{Commits, ReadResult, ReplicaRow, Replicas, Snapshot, Unreadable};

/// The time for an in-flight write to reach all replicas.
const REPLICATION_DELAY: Duration = Duration::from_millis(500);
/// The approximate time for hinted handoff to deliver a missed write.
const HINT_DELAY: Duration = Duration::from_secs(10);

/// The sequences that each node replicates, by node name.
type Placement = BTreeMap<String, (Peer, Vec<String>)>;

/// Reads each replica's own copy of the rows, and their Paxos state, for the checks to compare.
pub(super) async fn read(
    store: &CqlStore,
    counters: Counters,
    options: Options,
) -> ReadResult<Replicas> {
    let Names { sequences, keys: mut names, unscanned } = names::read(store, options).await?;
    let Batch { examined, skipped } = Batch::choose(store, sequences, options).await;
    names.extend(examined);

    let tablets = match counters.distribution {
        Distribution::Tablets => Some(TabletReplicas::read(store, counters.id, options).await?),
        Distribution::Vnodes => None,
    };
    let all_replicas = placement(store, tablets.as_ref(), &names, options)?;

    let mut unreadable = BTreeMap::new();
    // A later snapshot tells a replica that stays behind from one with a write in flight.
    let (first, last) = first_and_last_snapshots(all_replicas.clone(), &mut unreadable).await;
    unreadable.extend(unscanned);

    let commits = if counters.product.is_cassandra_based() {
        commits(counters.id, all_replicas).await
    } else {
        // ScyllaDB keeps its Paxos state in internal tables, and reading one can crash the server.
        Err(Unreadable::new(format!("the Paxos state of {} is not read", counters.product)))
    };
    Ok(Replicas { first, last, unreadable, skipped, commits })
}

/// Reads the replicas twice, so that a write in flight is not mistaken for a lost one. A sequence
/// that then has a lagging replica is read once more, after hinted handoff has had time to run.
async fn first_and_last_snapshots(
    mut placement: Placement,
    unreadable: &mut BTreeMap<String, Unreadable>,
) -> (Snapshot, Snapshot) {
    let first = snapshot(&mut placement, unreadable).await;
    tokio::time::sleep(REPLICATION_DELAY).await;
    let mut last = snapshot(&mut placement, unreadable).await;

    let late = lagging_replicas(&first, &last);
    if !late.is_empty() {
        tokio::time::sleep(HINT_DELAY).await;
        for (_, sequences) in placement.values_mut() {
            sequences.retain(|sequence| late.contains_key(sequence));
        }
        last.extend(snapshot(&mut placement, unreadable).await);
    }
    (first, last)
}

/// Returns the replicas of a sequence, or `None` unless all of them are known.
fn replicas_of(
    store: &CqlStore,
    tablets: Option<&TabletReplicas>,
    name: &str,
) -> Option<Vec<Arc<Node>>> {
    let cluster = store.session().get_cluster_state();
    let keyspace = store.keyspace();
    // If the driver does not know the replication strategy, it reports a single replica however
    // many there are, so its answer cannot be used.
    if matches!(cluster.get_keyspace(keyspace)?.strategy, Strategy::Other { .. }) {
        return None;
    }

    let table = store.table_name("counters");
    let token = Murmur3Partitioner.hash_one(name.as_bytes());
    let replicas: Vec<_> = match tablets {
        Some(tablets) => {
            let hosts = tablets.hosts(token.value());
            hosts.map(|host| cluster.get_node_by_host_id(host).cloned()).collect::<Option<_>>()?
        }
        None => {
            let endpoints = cluster.try_get_token_endpoints(keyspace, &table, token).ok()?;
            endpoints.into_iter().map(|(node, _)| node).collect()
        }
    };
    (!replicas.is_empty()).then_some(replicas)
}

/// Groups the sequences by replica.
fn placement(
    store: &CqlStore,
    tablets: Option<&TabletReplicas>,
    names: &BTreeSet<String>,
    options: Options,
) -> ReadResult<Placement> {
    let unknown = || Unreadable::new("the cluster metadata lacks the replicas of a sequence");
    let mut placement = Placement::new();
    for name in names {
        for node in replicas_of(store, tablets, name).ok_or_else(unknown)? {
            let place = placement.entry(CqlStore::name_of(&node));
            let peer = || Peer { store: store.clone(), node, options };
            place.or_insert_with(|| (peer(), Vec::new())).1.push(name.clone());
        }
    }
    Ok(placement)
}

/// Reads all replicas concurrently. Moves nodes that fail from `placement` to `failed`.
async fn snapshot(
    placement: &mut Placement,
    failed: &mut BTreeMap<String, Unreadable>,
) -> Snapshot {
    let results = join_all(placement.values().map(|(peer, names)| stored(peer, names))).await;

    let mut snapshot = Snapshot::new();
    for ((node, (peer, sequences)), stored) in placement.iter().zip(results) {
        match stored.map_err(|error| unreadable_counters(&peer.store, error)) {
            Ok(mut stored) => {
                for sequence in sequences {
                    let row = stored.remove(sequence);
                    snapshot.entry(sequence.clone()).or_default().insert(node.clone(), row);
                }
            }
            Err(unreadable) => drop(failed.insert(node.clone(), unreadable)),
        }
    }

    placement.retain(|node, _| !failed.contains_key(node));
    snapshot
}

/// The remaining time to live of a cell, in seconds.
type Ttl = Option<i32>;

#[rustfmt::skip] // One type per selected column.
type Row = (
    String, Option<Uuid>, Option<i64>, Option<Uuid>, Option<i64>, Option<i64>, Option<i64>,
    Ttl, Ttl,
    Ttl, Ttl, Ttl, Ttl, Ttl, Ttl, Ttl,
);

/// Reads the rows of `sequences` from one node.
async fn stored(
    peer: &Peer,
    sequences: &[String],
) -> Result<BTreeMap<String, ReplicaRow>, StoreError> {
    let cql = format!(
        "SELECT name, node, value, created, increment_by, WRITETIME(value), WRITETIME(node), \
         TTL(value), TTL(node), TTL(created), TTL(start_value), TTL(increment_by), \
         TTL(min_value), TTL(max_value), TTL(strict), TTL(retired) FROM {} WHERE name IN ?",
        peer.store.table("counters")
    );
    let mut all = BTreeMap::new();
    for names in sequences.chunks(KEYS_PER_QUERY) {
        all.extend(peer.ask(&cql, (names,)).await?.into_iter().map(decoded));
    }
    Ok(all)
}

fn decoded(row: Row) -> (String, ReplicaRow) {
    let (name, node, value, identity, increment_by, value_written_us, node_written_us, ..) = row;
    let (.., value_ttl, node_ttl, created, start, increment, min, max, strict, retired) = row;
    let definition_ttl = [created, start, increment, min, max, strict, retired];
    let soonest = |ttls: &[Ttl]| ttls.iter().flatten().min().copied();
    let stored = ReplicaRow {
        value,
        node,
        created: identity,
        increment_by,
        value_written_us,
        node_written_us,
        timestamp_ttl: soonest(&[value_ttl, node_ttl]),
        definition_ttl: soonest(&definition_ttl),
    };
    (name, stored)
}

/// A `system.paxos` row: partition key, table ID and last commit time.
type Commit = (Vec<u8>, Uuid, Option<CqlTimeuuid>);

/// Reads the last Paxos commit time of each sequence on each replica.
async fn commits(counters: Uuid, placement: Placement) -> ReadResult<Commits> {
    let cql = "SELECT row_key, cf_id, most_recent_commit_at FROM system.paxos WHERE row_key IN ?";
    let mut commits = Commits::new();
    let placement = placement.into_iter().filter(|(_, (peer, _))| peer.node.is_connected());
    for (node, (peer, sequences)) in placement {
        let unreadable = unreadable(&peer.store, "the Paxos state", "SELECT ON system.paxos");
        for names in sequences.chunks(KEYS_PER_QUERY) {
            for sequence in names {
                commits.entry(sequence.clone()).or_default().insert(node.clone(), None);
            }

            let keys: Vec<_> = names.iter().map(|name| name.as_bytes().to_vec()).collect();
            let rows: Vec<Commit> = peer.ask(cql, (keys,)).await.map_err(&unreadable)?;
            let ours = rows.into_iter().filter(|(_, table, _)| *table == counters);
            for (key, _, at) in ours {
                let sequence = String::from_utf8_lossy(&key).into_owned();
                let ticks = at.and_then(|at| Uuid::from(at).get_timestamp());
                let ticks = ticks.map(|time| time.to_gregorian().0);
                commits.entry(sequence).or_default().insert(node.clone(), ticks);
            }
        }
    }
    Ok(commits)
}
