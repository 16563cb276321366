//! Reads a partition from the replicas that remain if one is down or suspect (S42).
//!
//! A quorum read does not say which replicas it has used, and `Unavailable` does not say which one
//! is down. But a coordinator always regards itself as alive. If it regards only two of three
//! replicas as alive, its quorum therefore includes its own. With more replicas, one coordinator
//! that regards all of them as alive is enough.
//!
//! The cluster takes 20 seconds to regard a dead node as down. Some coordinators can show at once
//! that a quorum has left it out, because they count the messages of each node.

use std::collections::BTreeSet;

use tokio::time::Instant;
use uuid::Uuid;

use super::{Level, Partition, ReplicaRead, Replicas, Reply, StoreError, StoreErrorKind};
use crate::runtime::concurrent::try_join_all;
use crate::values::SequenceName;

/// If the ring is unknown, every node may be a replica. A large cluster then gets a single read.
pub(crate) const MAX_COORDINATORS: usize = 8;

/// The reads that hear from a partition's replicas. They also repair the replicas that they use.
#[derive(Clone, Debug)]
pub(crate) struct Hearing {
    pub(crate) partition: Partition,
    /// The coordinators, of which `None` stands for any.
    coordinators: Vec<Option<Uuid>>,
    /// The replica without which a single quorum is enough.
    silent: Option<Uuid>,
}

impl Hearing {
    /// Plans to hear from all `replicas`, or from the others if the cluster regards one of the
    /// `dispensable` nodes as down.
    pub(crate) fn new(
        partition: Partition,
        replicas: &BTreeSet<Uuid>,
        dispensable: &BTreeSet<Uuid>,
    ) -> Self {
        let others: Vec<_> = replicas.difference(dispensable).copied().map(Some).collect();
        let is_addressable =
            others.len() < replicas.len() && (2..=MAX_COORDINATORS).contains(&others.len());
        let coordinators = if is_addressable { others } else { vec![None] };
        Self { partition, coordinators, silent: None }
    }

    /// Accepts one quorum that has provably left out the `silent` replica, if there is only one.
    /// That quorum shares another replica with the quorum of every write.
    pub(crate) fn or_quorum_without(self, silent: &BTreeSet<Uuid>) -> Self {
        Self { silent: silent.first().copied().filter(|_| silent.len() == 1), ..self }
    }

    /// Plans the same reads for another `partition` that has the same replicas.
    pub(crate) fn of(&self, partition: Partition) -> Self {
        Self { partition, ..self.clone() }
    }

    /// Returns what each coordinator has found. A timeout is a failure, because the replica that
    /// has not answered may be the only one with the latest write.
    pub(crate) async fn send(
        &self,
        replicas: &dyn Replicas,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Vec<Reply>, StoreError> {
        // This comes first, because each read at `ALL` would block a thread of its coordinator.
        if let (Some(silent), &[coordinator @ Some(_), ..]) = (self.silent, &*self.coordinators) {
            let read = ReplicaRead { partition: self.partition, level: Level::Quorum, coordinator };
            if let Some(reply) = replicas.read_without(silent, name, read, deadline).await?
                && reply != Reply::Unavailable
            {
                return Ok(vec![reply]);
            }
        }

        let reads = self.coordinators.iter().map(|&coordinator| {
            let read = ReplicaRead { partition: self.partition, level: Level::All, coordinator };
            read_through(replicas, name, read, deadline)
        });
        try_join_all(reads).await
    }
}

/// Reads at `ALL`, or else at `QUORUM` between two reads that both find a replica down.
async fn read_through(
    replicas: &dyn Replicas,
    name: &SequenceName,
    from_all: ReplicaRead,
    deadline: Instant,
) -> Result<Reply, StoreError> {
    let before = replicas.read_replicas(name, from_all, deadline).await?;
    if before != Reply::Unavailable {
        return Ok(before);
    }

    let from_quorum = ReplicaRead { level: Level::Quorum, ..from_all };
    let between = replicas.read_replicas(name, from_quorum, deadline).await?;

    // If the third replica has returned meanwhile, the quorum may have left out the coordinator.
    match (between, replicas.read_replicas(name, from_all, deadline).await?) {
        (Reply::Unavailable, Reply::Unavailable) => {
            Err(StoreError::new(StoreErrorKind::NotApplied, "too many replicas are down"))
        }
        (reply, Reply::Unavailable) | (_, reply) => Ok(reply),
    }
}

/// Explains a failed hearing beside these silent `nodes`. `outcome` says what was not done.
pub(crate) fn not_down(outcome: &str, nodes: &str, cause: StoreError) -> StoreError {
    let message = format!(
        "{outcome}, because a read from all replicas has failed, and the cluster does not regard \
         {nodes} as down"
    );
    let error = StoreError::new(StoreErrorKind::NotApplied, message).with_source(cause);
    error.with_hint("retry later; if that node is running but stalled, stop it")
}
