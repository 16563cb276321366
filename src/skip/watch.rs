//! Polls the nodes for the guard (S24).
//!
//! Uniqueness needs a recent `View` only around a reservation or a wait, which ask for one. The
//! other polls prevent needless skips: a restart is harmless only if the other replicas were seen
//! running after it.

use std::time::Duration;

use futures_util::future::{join, try_join};
use tokio::time::{Instant, sleep, timeout_at};
use uuid::Uuid;

use super::guard::{Guard, Recorded};
use super::proxy::ReportedRuns;
use super::reachability::Reachability;
use crate::crashes::{POLL_INTERVAL, POLL_TIMEOUT, Runs};
use crate::evidence::Kind;
use crate::runtime::TIMEOUT;
use crate::store::{NodeStatus, Nodes, StoreError};

/// The time between two polls while nothing happens. Cassandra takes longer than this to restart.
const IDLE_INTERVAL: Duration = Duration::from_secs(5);

/// How long polls stay frequent after a node has left or returned, because the next may follow.
const ALERT_TIME: Duration = Duration::from_secs(60);

impl Guard {
    /// Polls the start times of the nodes, so that the guard notices restarts. Runs until the
    /// future is dropped, but returns at once if the store has no nodes, as with SQLite.
    pub(super) async fn watch(&self) {
        let store = &self.locations.store;
        let mut previous = Nodes::default();
        let mut reachability = Reachability::default();
        let mut reported = ReportedRuns::default();
        let mut runs = Runs::default();
        let mut alert_until = Instant::now();

        loop {
            let began = Instant::now();
            let requested = self.clock.elapsed();
            let Some(poll) = store.nodes(&previous, began + POLL_TIMEOUT) else { return };
            let mut nodes = poll.await;

            if let Err(refusal) = self.check_poll(&nodes) {
                self.refuse(refusal);
            } else {
                // A short command can end right after the first view, so warn before that.
                if previous.all.is_empty() {
                    reachability.check(&**store, &nodes).await;
                }

                match self.read_recorded(&nodes, &previous).await {
                    Ok(recorded) => {
                        // An operator must be able to choose another protection through the proxy.
                        let journal = self.locations.journal(began);
                        if self.locations.assumed.is_none()
                            && let Err(refusal) =
                                reported.check(&nodes, |id| journal.stored_generation(id))
                        {
                            // Later polls may look right again, so none of them can be trusted.
                            return self.refuse(refusal);
                        }

                        // If one node has left or returned, the next may follow, so poll often.
                        if nodes.differ_from(&previous) {
                            alert_until = Instant::now() + ALERT_TIME;
                        }
                        runs.add_recorded(&recorded.start_times);
                        runs.correct(&mut nodes);
                        self.observe(&nodes, recorded, requested);
                        previous = Nodes { doubted: self.doubted(), ..nodes };
                    }
                    // Opening a sequence reports the same failure.
                    Err(error) => tracing::debug!(%error, "cannot read the nodes' start times"),
                }
            }

            join(sleep(POLL_INTERVAL), reachability.check(&**store, &previous)).await;

            // While all is quiet, wait longer, unless a caller needs a recent view.
            if Instant::now() >= alert_until && !self.is_recovering() {
                let _ = timeout_at(began + IDLE_INTERVAL, self.demand.notified()).await;
            }
        }
    }

    /// Fails if a poll cannot show restarts, as behind a proxy, or shows a node that never syncs.
    fn check_poll(&self, nodes: &Nodes) -> Result<(), StoreError> {
        match &nodes.refusal {
            Some(refusal) => Err(refusal.clone()),
            // An operator must be able to choose another protection for such a node.
            None if self.locations.assumed.is_some() => Ok(()),
            None => nodes.check_commit_logs(),
        }
    }

    /// Returns the checksum of the ring that clients have recorded, if this is the first of the
    /// polls that has a ring to compare it with (S24).
    async fn read_ring(&self, nodes: &Nodes, previous: &Nodes) -> Result<Option<Uuid>, StoreError> {
        if nodes.ring.is_none() || previous.ring.is_some() {
            return Ok(None);
        }
        let journal = self.locations.journal(Instant::now() + TIMEOUT);
        Ok(journal.read(Kind::Ring, &Kind::Ring.name()).await?.map(|entry| entry.tag))
    }

    /// Returns what clients have recorded in the journal about the nodes that the `previous` poll
    /// did not have. That reveals the restarts from before this client began to watch.
    async fn read_recorded(&self, nodes: &Nodes, previous: &Nodes) -> Result<Recorded, StoreError> {
        let journal = self.locations.journal(Instant::now() + TIMEOUT);
        let new = nodes.all.keys().filter(|id| !previous.all.contains_key(id));
        let (start_times, ring) =
            try_join(journal.read_nodes(new), self.read_ring(nodes, previous)).await?;
        let mut recorded = Recorded { start_times, ring, may_hide_replacements: false };

        let unrecorded = nodes.responses().filter(|(id, _)| !recorded.start_times.contains_key(id));
        let are_many_new = unrecorded.count() > 1 || recorded.start_times.is_empty();
        if !(previous.all.is_empty() && are_many_new && journal.has_departed_nodes(nodes).await?) {
            return Ok(recorded);
        }

        if recorded.start_times.is_empty() {
            // The journal has start times, but none of a current node. Records of releases up to
            // 0.1.6 can have host IDs that the driver had invented, and so may hide a crash. A
            // start time of zero makes every node count as restarted.
            for (id, status) in &nodes.all {
                let period = status.map_or(NodeStatus::DEFAULT_SYNC_PERIOD, |it| it.sync_period);
                recorded.start_times.insert(*id, NodeStatus::new(0, 0, period));
            }
        } else {
            recorded.may_hide_replacements = true;
        }
        Ok(recorded)
    }
}
