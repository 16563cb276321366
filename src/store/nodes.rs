//! What the nodes of a cluster report about themselves (S24).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use super::{Partition, Ring, StoreError};
use crate::values::SequenceName;

/// The nodes of a cluster, as one client sees them.
#[derive(Clone, Debug, Default)]
pub struct Nodes {
    /// The number of replicas of a row.
    pub replicas: usize,
    /// Every node that can hold a row, by its host ID, with its status if it has responded.
    pub all: BTreeMap<Uuid, Option<NodeStatus>>,
    /// Which nodes hold which rows. If that is unknown, any two nodes may share a row.
    pub ring: Option<Arc<Ring>>,
    /// Why this poll cannot show restarts. It may then lack nodes.
    pub refusal: Option<StoreError>,
    /// The advertised addresses of the silent nodes, as far as they are known.
    pub silent_addresses: BTreeMap<Uuid, String>,
    /// The silent nodes that the next poll must ask the cluster about. The caller sets this before
    /// it passes these results to that poll.
    pub doubted: BTreeSet<Uuid>,
    /// What the cluster says about the `doubted` nodes of the previous poll that are still silent.
    pub silence: Silence,
}

/// What the nodes that respond to a client say about some that do not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Silence {
    /// They were not asked, or gave no clear answer.
    #[default]
    Unexplained,
    /// A silent node is up, so it is this client that cannot reach it.
    Unreachable,
    /// The silent nodes are down, and the others still form a quorum for some rows.
    Down,
    /// The silent nodes seem to be down, but the others form no quorum. It may be those others that
    /// are cut off from a working cluster.
    NoQuorum,
}

impl Nodes {
    /// Returns nodes of which none has responded.
    #[cfg(feature = "cassandra")]
    pub(crate) fn silent(ids: impl IntoIterator<Item = Uuid>) -> Self {
        Self { all: ids.into_iter().map(|id| (id, None)).collect(), ..Self::default() }
    }

    /// Returns whether a node belongs to this poll, but has not responded.
    pub(crate) fn is_silent(&self, id: Uuid) -> bool {
        self.all.get(&id).is_some_and(Option::is_none)
    }

    pub(crate) fn silent_ids(&self) -> BTreeSet<Uuid> {
        self.all.keys().copied().filter(|id| self.is_silent(*id)).collect()
    }

    /// Lists the silent ones of `ids` by their addresses, and the others by their host IDs.
    pub(crate) fn describe(&self, ids: &BTreeSet<Uuid>) -> String {
        let name = |id| self.silent_addresses.get(id).cloned().unwrap_or_else(|| id.to_string());
        let mut names: Vec<_> = ids.iter().map(name).collect();
        names.sort();
        names.join(", ")
    }

    /// Returns the nodes that have responded.
    pub(crate) fn responses(&self) -> impl Iterator<Item = (Uuid, NodeStatus)> {
        self.all.iter().filter_map(|(id, status)| Some((*id, (*status)?)))
    }

    /// Returns the nodes that may hold a partition of a sequence.
    pub(crate) fn replicas_of(&self, partition: Partition, name: &SequenceName) -> BTreeSet<Uuid> {
        match &self.ring {
            Some(ring) => ring.replicas_of(partition, name),
            None => self.all.keys().copied().collect(),
        }
    }

    /// Returns how many nodes that were down together count as a loss for the whole store (S24).
    pub(crate) fn store_wide_limit(&self) -> usize {
        self.replicas.clamp(1, 2)
    }

    pub(crate) fn ring_checksum(&self) -> Option<Uuid> {
        self.ring.as_deref().map(Ring::checksum)
    }

    /// Returns whether a node has fallen silent, returned or restarted since the `previous` poll.
    pub(crate) fn differ_from(&self, previous: &Self) -> bool {
        self.all.iter().any(|(id, new)| match previous.all.get(id) {
            Some(old) => old.map(|status| status.started) != new.map(|status| status.started),
            None => new.is_none(),
        })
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
