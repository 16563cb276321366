//! Watches the nodes for restarts, and records what has been dealt with (S24, S25).

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::Automatic;
use crate::error::Error;
use crate::evidence::{Losses, Method};
use crate::store::{NodeStatus, Nodes};
use crate::values::SequenceName;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A request gets half of this, so a hung node does not make the view of the others too old.
const POLL_TIMEOUT: Duration = Duration::from_secs(2);
/// The kind of note that has twice a node's start time, plus 1 if it syncs every write.
const NODES: &str = "journal/nodes";
/// The kind of note that has the time of a sequence's latest skip that is on disk.
const SKIPS: &str = "journal/skips";

impl Automatic {
    /// Polls the nodes, unless the store has none.
    pub(super) async fn watch(&self) {
        let mut nodes = Nodes::default();
        // S26: the independent store shows any loss before this process started.
        let mut is_loaded = self.method == Method::Evidence;
        loop {
            let (requested, deadline) =
                (self.store.clock().elapsed(), Instant::now() + POLL_TIMEOUT);
            let Some(poll) = self.store.store().nodes(&nodes, deadline) else { return };
            nodes = poll.await;
            if !is_loaded {
                match self.read_nodes(nodes.all.keys()).await {
                    Ok(known) => self.guard().remember(known),
                    // Opening a sequence reports the same failure.
                    Err(error) => {
                        tracing::debug!(%error, "cannot read the recorded start times of the nodes");
                        sleep(POLL_INTERVAL).await;
                        continue;
                    }
                }
                is_loaded = true;
            }
            if self.guard().observe(&nodes, requested) {
                let location = self.store.location();
                tracing::warn!(location, "nodes were down together, so writes may have been lost");
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns whether a client has recorded the sequence, or all of them, as dealt with.
    pub(super) async fn was_recovered_elsewhere(
        &self,
        name: &SequenceName,
        losses: &Losses,
    ) -> Result<bool, Error> {
        if self.read_note(SKIPS, name).await?.is_some_and(|time| losses.is_covered_by(time)) {
            return Ok(true);
        }
        let recorded = self.read_nodes(losses.nodes.keys()).await?;
        let is_recorded = |(id, node): (&Uuid, &NodeStatus)| {
            recorded.get(id).is_some_and(|recorded| recorded.started == node.started)
        };
        // The nodes of a loss that was only presumed have no new start time.
        let is_restart = recorded.values().any(|node| node.started >= losses.at);
        Ok(is_restart && losses.nodes.iter().all(is_recorded))
    }

    async fn read_nodes(
        &self,
        ids: impl Iterator<Item = &Uuid>,
    ) -> Result<BTreeMap<Uuid, NodeStatus>, Error> {
        let reads = ids.map(|id| async move {
            let note = self.read_note(NODES, &SequenceName::new(id.to_string())?).await?;
            Ok::<_, Error>(note.map(|note| {
                let syncs = note % 2 == 1;
                let sync_period =
                    if syncs { Duration::ZERO } else { NodeStatus::DEFAULT_SYNC_PERIOD };
                (*id, NodeStatus { started: note / 2, seen: note / 2, sync_period })
            }))
        });
        Ok(try_join_all(reads).await?.into_iter().flatten().collect())
    }

    /// Records the nodes whose notes differ from the `saved` ones. S25: a client that finds them
    /// does not skip, so every skip for these restarts must be on disk.
    pub(super) async fn save_nodes(
        &self,
        losses: &Losses,
        saved: &mut BTreeMap<Uuid, i64>,
    ) -> Result<(), Error> {
        for (id, node) in &losses.nodes {
            let note = node.started * 2 + i64::from(node.sync_period.is_zero());
            if saved.get(id) != Some(&note) {
                self.write_note(NODES, &SequenceName::new(id.to_string())?, note).await?;
                saved.insert(*id, note);
            }
        }
        Ok(())
    }

    /// Records that the skip of one sequence is on disk.
    pub(super) async fn save_skip(&self, name: SequenceName, losses: &Losses) -> Result<(), Error> {
        self.write_note(SKIPS, &name, losses.time_of_skip()).await
    }

    async fn read_note(&self, kind: &str, name: &SequenceName) -> Result<Option<i64>, Error> {
        let (rng, deadline) = self.catalog(0).begin().await?;
        let read = || Box::pin(self.store.locations().read_note(kind, name, deadline)) as _;
        self.store.retry_read(&rng, deadline, read).await
    }

    async fn write_note(&self, kind: &str, name: &SequenceName, note: i64) -> Result<(), Error> {
        let (rng, deadline) = self.catalog(0).begin().await?;
        let write = || Box::pin(self.store.locations().write_note(kind, name, note, deadline)) as _;
        self.store.retry_read(&rng, deadline, write).await
    }
}
