//! Gives a node the writes that it has lost, by reading its rows from all replicas (S38).
//!
//! A crash or a new node can leave a row's last write on only one replica. The next reservation
//! would spread it, but an idle row stays stale until that replica is down too, and the others then
//! grant the same IDs again. `crashes/passes.rs` decides which passes are due.

use std::future::ready;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::Worker;
use crate::catalog::CONCURRENT_READS;
use crate::crashes::{POLL_INTERVAL, Pass};
use crate::error::Error;
use crate::evidence::{Kind, name_of};
use crate::runtime::concurrent::{try_join_all, try_join_limited};
use crate::store::{
    Level, Nodes, ReplicaRead, Replicas, Reply, StoreError, StoreErrorKind, StoreFuture,
};
use crate::values::SequenceName;

/// The longest pause after a pass has failed.
pub(super) const MAX_PAUSE: Duration = Duration::from_secs(30);

impl Worker {
    /// Makes each pass that becomes due, until the future is dropped.
    pub(super) async fn pass_when_due(&self) {
        let mut pause = POLL_INTERVAL;
        loop {
            let Some(pass) = self.guard.due_pass() else {
                pause = POLL_INTERVAL;
                self.guard.changed().await;
                continue;
            };

            self.make_pass(&pass).await;
            if self.guard.due_pass().is_some() {
                self.guard.end_recording();
                self.await_other_nodes(&pass.nodes, pause).await;
                pause = MAX_PAUSE.min(2 * pause);
            }
        }
    }

    /// Waits until a node has left or returned since the poll `nodes`, but no longer than `pause`.
    async fn await_other_nodes(&self, nodes: &Nodes, pause: Duration) {
        let end = Instant::now() + pause;
        let is_unchanged = |latest: Nodes| !latest.differ_from(nodes);
        while Instant::now() < end && self.guard.latest_poll().is_some_and(is_unchanged) {
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn make_pass(&self, pass: &Pass) {
        match self.read_store(pass).await {
            Ok(()) => self.guard.finish_pass(pass).await,
            Err(error) => tracing::debug!(%error, "cannot read from all replicas yet"),
        }
    }

    async fn read_store(&self, pass: &Pass) -> Result<(), Error> {
        let Some(replicas) = self.store.store().replicas() else { return Ok(()) };
        let began = Instant::now();

        let mut names = self.names_in_service().await?;
        if pass.ring_changes.is_some() {
            names.extend(self.read_shared_data(replicas, &pass.nodes).await?);
        }
        let reads = names.iter().map(|name| self.read_sequence(replicas, name, pass));
        try_join_limited(CONCURRENT_READS, reads).await?;

        let milliseconds = began.elapsed().as_millis();
        tracing::info!(milliseconds, "read the sequences from all replicas after a node change");

        // A replaced node has taken one of the disks that a synced ceiling was on. Until the copies
        // are synced too, a loss must find that node still new (`only_copy.rs`).
        if pass.ring_changes.is_some() && self.has_departed_nodes(&pass.nodes).await? {
            sleep(self.guard.sync_time()).await;
        }
        Ok(())
    }

    /// Reads what concerns the whole store, and returns the names that any replica has.
    async fn read_shared_data(
        &self,
        replicas: &dyn Replicas,
        nodes: &Nodes,
    ) -> Result<Vec<SequenceName>, Error> {
        let locations = self.store.locations();
        let start_times = nodes.all.keys().map(|id| (Kind::Node, name_of(*id)));
        let single = [Kind::Protection, Kind::StoreSigns].map(|kind| (kind, kind.name()));
        for (kind, name) in start_times.chain(single) {
            let read = |level, until| locations.read_entry_at(level, kind, &name, until);
            self.read_anywhere(nodes, &read).await?;
        }

        let list = |level, until| match level {
            Level::All => replicas.list_from_all(until),
            // The caller has listed what a quorum has.
            Level::Quorum => Box::pin(ready(Ok(Vec::new()))),
        };
        self.read_anywhere(nodes, &list).await
    }

    async fn read_sequence(
        &self,
        replicas: &dyn Replicas,
        name: &SequenceName,
        pass: &Pass,
    ) -> Result<(), Error> {
        let reads = self.partitions().filter_map(|partition| {
            let holders = pass.nodes.replicas_of(partition, name);
            let is_affected = pass.ring_changes.is_some() || !holders.is_disjoint(&pass.targets);

            // A silent replica is not steady, so the pass closes no start that depends on it.
            let is_absent = |id: &Uuid| pass.nodes.is_silent(*id);
            let level = if holders.iter().any(is_absent) { Level::Quorum } else { Level::All };
            is_affected.then_some(ReplicaRead { partition, level, coordinator: None })
        });
        try_join_all(Vec::from_iter(reads.map(|read| self.require(replicas, name, read)))).await?;

        // A new replica may also lack data that has long been on the disks of the others.
        if pass.ring_changes.is_some() {
            let read = |level, until| async move {
                if level == Level::All {
                    replicas.read_row_from_all(name, until).await?;
                } else {
                    replicas.read_creation_from_quorum(name, until).await?;
                    self.store.store().read_quorum(name, until).await?;
                }
                self.store.locations().read_evidence_at(level, name, until).await
            };
            self.read_anywhere(&pass.nodes, &|level, until| Box::pin(read(level, until))).await?;
        }
        Ok(())
    }

    /// Reads data whose replicas may be any `nodes`, from all of them or else from those that are
    /// up.
    async fn read_anywhere<'a, T: Default + Send>(
        &self,
        nodes: &Nodes,
        request: &(dyn Fn(Level, Instant) -> StoreFuture<'a, T> + Sync),
    ) -> Result<T, Error> {
        let has_silent_nodes = !nodes.silent_ids().is_empty();
        let read = |until| async move {
            let found = match request(Level::All, until).await {
                Err(error) if has_silent_nodes && error.kind() == StoreErrorKind::NotApplied => {
                    request(Level::Quorum, until).await
                }
                found => found,
            };
            match found {
                // No retry helps with a corrupt row, and reservations report that themselves.
                Err(error) if error.kind() == StoreErrorKind::Corrupt => Ok(T::default()),
                found => found,
            }
        };
        self.catalog().retry(&|until| Box::pin(read(until))).await
    }

    /// Sends a read, and fails unless enough replicas are up. Any failure counts, because a node
    /// that has just returned may not know the table yet.
    pub(super) async fn require(
        &self,
        replicas: &dyn Replicas,
        name: &SequenceName,
        read: ReplicaRead,
    ) -> Result<(), Error> {
        let send = |until| async move {
            match replicas.read_replicas(name, read, until).await? {
                Reply::Unavailable => {
                    Err(StoreError::new(StoreErrorKind::NotApplied, "a replica is down"))
                }
                Reply::Absent | Reply::Found(_) => Ok(()),
            }
        };
        self.catalog().retry(&|until| Box::pin(send(until))).await
    }
}
