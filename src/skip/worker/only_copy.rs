//! Finds the latest write of a sequence after a loss, or that its only copy may be gone (S25).

use std::collections::BTreeSet;

use tokio::time::Instant;

use super::Worker;
use crate::crashes::Losses;
use crate::error::Error;
use crate::evidence::Journal;
use crate::runtime::concurrent::try_join_all;
use crate::store::{Hearing, Nodes, Partition, StoreErrorKind};
use crate::values::SequenceName;

const PARTITIONS: [Partition; 2] = [Partition::Row, Partition::Watermarks];

impl Worker {
    /// Reads the row and its watermarks from every replica that is up. A quorum is not enough,
    /// because a write may be on the disk of only one.
    pub(super) async fn hear_survivors(&self, name: &SequenceName) -> Result<(), Error> {
        let Some(replicas) = self.store.store().replicas() else { return Ok(()) };
        let hear = |deadline: Instant| async move {
            let nodes = self.guard.latest_poll().unwrap_or_default();
            let hearings = PARTITIONS.map(|partition| {
                Hearing::new(partition, &nodes.replicas_of(partition, name), &nodes.silent_ids())
            });
            match try_join_all(hearings.iter().map(|it| it.send(replicas, name, deadline))).await {
                // The plan of the skip finds the corrupt row too, and refuses it.
                Err(error) if error.kind() == StoreErrorKind::Corrupt => Ok(()),
                heard => heard.map(drop),
            }
        };
        self.catalog().retry(&|deadline| Box::pin(hear(deadline))).await
    }

    /// Returns whether the replicas that had the latest writes may all be replaced or down. A
    /// replica can have missed any number of writes, so no margin covers that loss.
    pub(super) async fn may_lack_only_copy(
        &self,
        name: &SequenceName,
        losses: &Losses,
    ) -> Result<bool, Error> {
        let nodes = self.guard.latest_poll().unwrap_or_default();
        // If only one of the two has lost writes, the other shows how many.
        if !PARTITIONS.into_iter().all(|partition| is_exposed(&nodes, partition, name, losses)) {
            return Ok(false);
        }

        // A node that has only been added takes over the copy of another.
        let nodes = &nodes;
        self.catalog().with_journal(|journal| Journal::has_departed_nodes(journal, nodes)).await
    }
}

/// Returns whether a quorum of a partition's replicas are new or silent, and at least one is new.
fn is_exposed(nodes: &Nodes, partition: Partition, name: &SequenceName, losses: &Losses) -> bool {
    let replicas = nodes.replicas_of(partition, name);
    let new = &replicas & &losses.new_nodes;
    let unheard: BTreeSet<_> = &new | &(&replicas & &nodes.silent_ids());
    !new.is_empty() && 2 * unheard.len() > nodes.replica_count(&replicas)
}
