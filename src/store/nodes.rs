//! What the nodes of a cluster report about themselves (S24).

use std::collections::BTreeMap;
use std::time::Duration;

use uuid::Uuid;

/// The nodes of a cluster, as one client sees them.
#[derive(Clone, Debug, Default)]
pub struct Nodes {
    /// The number of replicas of a row.
    pub replicas: usize,
    /// Every node by its host ID, with its status if it has responded.
    pub all: BTreeMap<Uuid, Option<NodeStatus>>,
}

/// A node's own account of itself. Times are Unix seconds on that node's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    /// When the node started.
    pub started: i64,
    /// When it responded.
    pub seen: i64,
    /// How long a write that it has acknowledged may take to reach its disk.
    pub sync_period: Duration,
}

impl NodeStatus {
    /// The period of a node whose settings are unknown, which is Cassandra's default.
    pub const DEFAULT_SYNC_PERIOD: Duration = Duration::from_secs(10);
}
