//! Asks the nodes once whether a crash can lose the writes that they have acknowledged.

use tokio::time::Instant;

use crate::store::{Nodes, Store};

/// When a store's acknowledged writes reach its disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Durability {
    /// Every node that has responded syncs each write, or the store has no nodes.
    Synced,
    /// Some node syncs only periodically, so a crash can lose writes.
    Periodic,
    /// No node has responded.
    Unknown,
}

impl Durability {
    pub(crate) async fn of(store: &dyn Store, deadline: Instant) -> Self {
        let none_known = Nodes::default();
        let Some(poll) = store.nodes(&none_known, deadline) else { return Self::Synced };

        let responses: Vec<_> = poll.await.all.into_values().flatten().collect();
        if responses.is_empty() {
            Self::Unknown
        } else if responses.iter().all(|node| node.sync_period.is_zero()) {
            Self::Synced
        } else {
            Self::Periodic
        }
    }
}
