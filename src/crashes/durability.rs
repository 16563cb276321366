//! Asks the nodes once whether a crash can lose the writes that they have acknowledged.

use tokio::time::Instant;

use crate::store::{Nodes, Store};

/// When a store's acknowledged writes reach its disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Durability {
    /// Every node syncs each write, or the store has no nodes.
    Synced,
    /// Some node syncs only periodically, so a crash can lose writes.
    Periodic,
    /// Some node has not responded, and may sync only periodically.
    Unknown,
}

impl Durability {
    pub(crate) async fn of(store: &dyn Store, deadline: Instant) -> Self {
        let none_known = Nodes::default();
        match store.nodes(&none_known, deadline) {
            Some(poll) => Self::of_nodes(&poll.await),
            None => Self::Synced,
        }
    }

    pub(crate) fn of_nodes(nodes: &Nodes) -> Self {
        if nodes.all.values().flatten().any(|node| !node.sync_period.is_zero()) {
            Self::Periodic
        } else if nodes.all.is_empty() || nodes.all.values().any(Option::is_none) {
            Self::Unknown
        } else {
            Self::Synced
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use uuid::Uuid;

    use super::*;
    use crate::store::NodeStatus;

    fn durability(sync_periods: &[Option<u64>]) -> Durability {
        let mut nodes = Nodes::default();
        for (id, period) in (0..).zip(sync_periods) {
            let status = period.map(|seconds| NodeStatus::new(0, 0, Duration::from_secs(seconds)));
            nodes.all.insert(Uuid::from_u128(id), status);
        }
        Durability::of_nodes(&nodes)
    }

    #[test]
    fn writes_count_as_synced_only_if_every_node_says_so() {
        assert_eq!(durability(&[Some(0), Some(0)]), Durability::Synced);
        assert_eq!(durability(&[Some(0), None]), Durability::Unknown);
        assert_eq!(durability(&[Some(0), None, Some(10)]), Durability::Periodic);
        assert_eq!(durability(&[]), Durability::Unknown);
    }
}
