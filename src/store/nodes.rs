//! What the nodes of a cluster report about themselves (S24).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use uuid::Uuid;

use super::StoreError;

/// The nodes of a cluster, as one client sees them.
#[derive(Clone, Debug, Default)]
pub struct Nodes {
    /// The number of replicas of a row.
    pub replicas: usize,
    /// Every node that can hold a row, by its host ID, with its status if it has responded.
    pub all: BTreeMap<Uuid, Option<NodeStatus>>,
    /// The sets of nodes that hold the same rows. If it is empty, any nodes may do so.
    pub replica_sets: BTreeSet<BTreeSet<Uuid>>,
    /// Why a node that responds does not show its restarts.
    pub refusal: Option<StoreError>,
}

impl Nodes {
    /// Returns whether two different nodes can hold the same row.
    pub(crate) fn share_rows(&self, a: Uuid, b: Uuid) -> bool {
        let has_both = |set: &BTreeSet<Uuid>| set.contains(&a) && set.contains(&b);
        a != b && (self.replica_sets.is_empty() || self.replica_sets.iter().any(has_both))
    }
}

/// A node's own account of itself. Times are Unix seconds on that node's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    /// When the node started.
    pub started: i64,
    /// When it responded.
    pub seen: i64,
    /// A transaction that it has acknowledged reaches its disk within 1.5 of these periods.
    pub sync_period: Duration,
    /// The same for other writes, such as watermarks and the journal.
    pub plain_sync_period: Duration,
}

impl NodeStatus {
    /// The period of a node whose settings are unknown, which is Cassandra's default.
    pub const DEFAULT_SYNC_PERIOD: Duration = Duration::from_secs(10);

    /// Returns the status of a node that syncs all writes alike.
    pub fn new(started: i64, seen: i64, sync_period: Duration) -> Self {
        Self { started, seen, sync_period, plain_sync_period: sync_period }
    }
}
