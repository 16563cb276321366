//! Finds the latest ceiling of a sequence after a loss, or that its only copy may be gone (S25).

use tokio::time::Instant;

use super::Worker;
use crate::crashes::Losses;
use crate::error::Error;
use crate::evidence::{Journal, Kind};
use crate::runtime::concurrent::try_join_all;
use crate::store::{
    Hearing, Level, Nodes, Partition, ReplicaRead, Replicas, Reply, StoreError, StoreErrorKind,
};
use crate::values::SequenceName;

/// Which replicas a client has read from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Heard {
    All,
    /// At least a quorum.
    Quorum,
}

impl Worker {
    /// Reads the row, its watermarks and its ceiling from every replica that is up. A quorum is not
    /// enough, because a write may be on the disk of only one.
    pub(super) async fn hear_survivors(&self, name: &SequenceName) -> Result<Heard, Error> {
        let Some(replicas) = self.store.store().replicas() else { return Ok(Heard::Quorum) };
        let hear = |deadline: Instant| async move {
            match self.hear(replicas, name, deadline).await {
                // The skip finds the corrupt row too, and refuses it.
                Err(error) if error.kind() == StoreErrorKind::Corrupt => Ok(Heard::Quorum),
                heard => heard,
            }
        };
        self.catalog().retry(&|deadline| Box::pin(hear(deadline))).await
    }

    async fn hear(
        &self,
        replicas: &dyn Replicas,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Heard, StoreError> {
        let nodes = self.guard.latest_poll().unwrap_or_default();
        let silent = nodes.silent_ids();
        let holders = |partition| nodes.replicas_of(partition, name);

        if self.partitions().all(|partition| holders(partition).is_disjoint(&silent)) {
            let reads = self.partitions().map(|partition| {
                let read = ReplicaRead { partition, level: Level::All, coordinator: None };
                replicas.read_replicas(name, read, deadline)
            });
            if !try_join_all(reads).await?.contains(&Reply::Unavailable) {
                return Ok(Heard::All);
            }
        }

        let plan = |partition| Hearing::new(partition, &holders(partition), &silent);
        let hearings = Vec::from_iter(self.partitions().map(plan));
        try_join_all(hearings.iter().map(|it| it.send(replicas, name, deadline))).await?;
        Ok(Heard::Quorum)
    }

    /// Returns the partitions that show how far a sequence has got.
    pub(super) fn partitions(&self) -> impl Iterator<Item = Partition> {
        let ceiling = self.store.store().ceilings().map(|_| Partition::Ceiling);
        [Partition::Row, Partition::Watermarks].into_iter().chain(ceiling)
    }

    /// Returns whether the replicas that had the latest ceiling may all be replaced or down. A
    /// replica can have missed any number of writes, so its ceiling then bounds nothing.
    pub(super) async fn may_lack_only_copy(
        &self,
        name: &SequenceName,
        losses: &Losses,
    ) -> Result<bool, Error> {
        let nodes = self.guard.latest_poll().unwrap_or_default();
        let replicas = nodes.replicas_of(Partition::Row, name);
        let new = &replicas & &losses.new_nodes;
        let unheard = &new | &(&replicas & &nodes.silent_ids());
        if new.is_empty() || 2 * unheard.len() <= nodes.replica_count(&replicas) {
            return Ok(false);
        }

        // A node that was only added has taken over the copies of others.
        let recorded = self.catalog().read_entry(Kind::Ring, &Kind::Ring.name()).await?;
        let rings = nodes.ring.as_ref().zip(recorded);
        let are_added = rings.is_some_and(|(ring, entry)| ring.has_other_tokens_than(entry.tag));
        Ok(!are_added && self.has_departed_nodes(&nodes).await?)
    }

    /// Returns whether a node that clients have recorded has left the cluster.
    pub(super) async fn has_departed_nodes(&self, nodes: &Nodes) -> Result<bool, Error> {
        self.catalog().with_journal(|journal| Journal::has_departed_nodes(journal, nodes)).await
    }
}
