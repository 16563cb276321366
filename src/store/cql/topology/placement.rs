//! Determines which nodes hold the store's rows.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use scylla::cluster::ClusterState;
use scylla::routing::Token;
use uuid::Uuid;

use super::is_placeholder;
use super::members::Members;
use crate::store::Nodes;
use crate::store::cql::tables::Tables;

/// Each set of nodes that holds the replicas of a row, with one of its tokens.
pub(super) type ReplicaSets = BTreeMap<BTreeSet<Uuid>, Token>;

/// Returns the nodes that can hold a row, without their statuses. Unless `members` confirms the
/// driver's token ring, that is every node, any two of them may share a row, and no replica set
/// is known.
pub(super) fn holders(
    members: &Members,
    driver: &ClusterState,
    tables: &Tables,
) -> (Nodes, ReplicaSets) {
    from_ring(members, driver, tables).unwrap_or_else(|| {
        // The driver may have heard of a new node sooner than the node that was asked.
        let known = driver.get_nodes_info().iter().filter(|node| !is_placeholder(node));
        let ids = known.map(|node| node.host_id).chain(members.ids.iter().copied());
        (Nodes { replicas: members.replicas(), ..Nodes::silent(ids) }, ReplicaSets::new())
    })
}

/// Finds the nodes that hold the keyspace, and which of them share rows, in the driver's token
/// ring. Returns `None` unless the ring agrees with `members`, which come from the system tables.
fn from_ring(
    members: &Members,
    driver: &ClusterState,
    tables: &Tables,
) -> Option<(Nodes, ReplicaSets)> {
    let keyspace = driver.get_keyspace(&tables.keyspace)?;
    let known: BTreeSet<_> = driver.get_nodes_info().iter().map(|node| node.host_id).collect();
    let is_confirmed = members.uses_murmur3
        && members.ids == known
        && members.strategy.as_ref() == Some(&keyspace.strategy);
    // Tablets are placed independently of the ring.
    if !is_confirmed || keyspace.tablet_based {
        return None;
    }

    let table = tables.spec(Tables::COUNTERS);
    let locator = driver.replica_locator();
    let any_datacenter = None;

    // Find the fewest replicas that any token has, and the nodes with which each node shares rows.
    let mut replicas = known.len();
    let mut neighbors = BTreeMap::<Uuid, BTreeSet<Uuid>>::new();
    let mut replica_sets = ReplicaSets::new();
    for (token, _) in locator.ring().iter() {
        let owners = locator.replicas_for_token(*token, &keyspace.strategy, any_datacenter, &table);
        let owners: BTreeSet<_> = owners.into_iter().map(|(node, _)| node.host_id).collect();
        replicas = replicas.min(owners.len());
        for owner in &owners {
            neighbors.entry(*owner).or_default().extend(&owners);
        }
        replica_sets.insert(owners, *token);
    }

    if neighbors.is_empty() {
        return None;
    }

    // The nodes count as silent until a poll fills in their status.
    let holders = Nodes::silent(neighbors.keys().copied());
    Some((Nodes { replicas, neighbors: Arc::new(neighbors), ..holders }, replica_sets))
}
