//! Makes the pass for a node while it is down, so that a rolling restart needs no skip (S38).
//!
//! An operator may stop the next node as soon as a restarted one serves, which leaves no time for a
//! pass after the start. `crashes/absences.rs` decides whether an earlier one counts.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::Worker;
use super::pass::MAX_PAUSE;
use crate::catalog::CONCURRENT_READS;
use crate::crashes::{AbsencePass, POLL_INTERVAL};
use crate::runtime::concurrent::{join_all, try_join_limited};
use crate::store::{Level, MAX_COORDINATORS, Nodes, Partition, ReplicaRead, Replicas, Reply};
use crate::values::SequenceName;

/// The time from one probe to the next, which is also their timeout.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// How many names are tried to find a row of a certain node.
const PROBE_NAMES: u32 = 10_000;

/// The reads at `ALL` that show whether the cluster regards a silent node as down.
struct Probe {
    /// A row of which that node is the only silent replica. It need not exist.
    name: SequenceName,
    /// The other replicas. `Unavailable` names no node, but none of them regards itself as down.
    coordinators: Vec<Uuid>,
}

impl Probe {
    fn of(id: Uuid, nodes: &Nodes) -> Option<Self> {
        let silent = nodes.silent_ids();
        let depends_on_node = |replicas: &BTreeSet<Uuid>| replicas.intersection(&silent).eq([&id]);

        // While most of the cluster is down, no name would do.
        let exists = match &nodes.ring {
            Some(ring) => ring.replica_sets().any(|(replicas, _)| depends_on_node(replicas)),
            None => silent.len() == 1,
        };
        if !exists || !applies_to(nodes.replicas) {
            return None;
        }

        let replicas = |name: &SequenceName| nodes.replicas_of(Partition::Row, name);
        let mut names = (0..PROBE_NAMES).flat_map(|n| SequenceName::new(format!("probe{n}")));
        let name = names.find(|name| depends_on_node(&replicas(name)))?;
        let coordinators = Vec::from_iter(&replicas(&name) - &silent);
        (coordinators.len() <= MAX_COORDINATORS).then_some(Self { name, coordinators })
    }

    async fn finds_node_down(&self, replicas: &dyn Replicas) -> bool {
        let deadline = Instant::now() + PROBE_INTERVAL;
        let reads = self.coordinators.iter().map(|&id| {
            let read =
                ReplicaRead { partition: Partition::Row, level: Level::All, coordinator: Some(id) };
            replicas.read_replicas(&self.name, read, deadline)
        });
        join_all(reads).await.iter().all(|reply| matches!(reply, Ok(Reply::Unavailable)))
    }
}

/// Returns whether a node of a row with this many replicas gets its pass while it is down.
fn applies_to(replicas: usize) -> bool {
    match replicas {
        // The others form no quorum.
        ..=2 => false,
        3..=5 => true,
        // An even number tolerates an open start beside a replica that is down. Its pass then reads
        // only a quorum, and so relies on an earlier start having been open too.
        _ => !replicas.is_multiple_of(2),
    }
}

impl Worker {
    /// Probes the silent nodes and makes their passes, until the future is dropped.
    pub(super) async fn follow_absences(&self) {
        let Some(replicas) = self.store.store().replicas() else { return };
        let probes = async {
            loop {
                join(sleep(PROBE_INTERVAL), self.probe_silent_nodes(replicas)).await;
            }
        };

        let passes = async {
            let mut pause = POLL_INTERVAL;
            loop {
                sleep(pause).await;
                let due = self.guard.due_absence_passes();
                let results = join_all(due.iter().map(|it| self.pass_absent(replicas, it))).await;
                let has_failed = results.contains(&false);
                pause = if has_failed { MAX_PAUSE.min(2 * pause) } else { POLL_INTERVAL };
            }
        };
        join(probes, passes).await;
    }

    async fn probe_silent_nodes(&self, replicas: &dyn Replicas) {
        let may_lose = !self.guard.sync_time().is_zero();
        let Some(nodes) = &self.guard.latest_poll().filter(|_| may_lose) else { return };

        let probes = nodes.silent_ids().into_iter().map(|id| async move {
            let sent = self.guard.clock.elapsed();
            if let Some(probe) = Probe::of(id, nodes)
                && probe.finds_node_down(replicas).await
            {
                self.guard.confirm_absence(id, sent);
            } else if self.guard.time_to_respond().is_some() {
                // Until the start is recorded, a new client would skip if the next node stops.
                self.guard.demand.notify_one();
            }
        });
        join_all(probes).await;
    }

    /// Reads each partition of a node that is down from a quorum. Returns whether the pass counts.
    async fn pass_absent(&self, replicas: &dyn Replicas, pass: &AbsencePass) -> bool {
        let began = Instant::now();
        let nodes = &self.guard.latest_poll().unwrap_or_default();
        let Some(Probe { coordinators, .. }) = Probe::of(pass.node, nodes) else { return false };

        let read_store = async {
            let names = self.names_in_service().await?;
            let is_affected = |(name, partition): &(&SequenceName, Partition)| {
                nodes.replicas_of(*partition, name).contains(&pass.node)
            };
            let partitions =
                names.iter().flat_map(|name| self.partitions().map(move |it| (name, it)));

            // Only the coordinators of the probes are known to leave the node out of their quorums.
            let routed = partitions.filter(is_affected).zip(coordinators.iter().cycle());
            let reads = Vec::from_iter(routed.map(|((name, partition), &id)| {
                let read = ReplicaRead { partition, level: Level::Quorum, coordinator: Some(id) };
                self.require(replicas, name, read)
            }));
            try_join_limited(CONCURRENT_READS, reads).await
        };
        if let Err(error) = read_store.await {
            tracing::debug!(%error, "cannot read the rows of a node that is down yet");
            return false;
        }

        let counts = self.guard.finish_absence_pass(pass).await;
        if counts {
            let node = nodes.name_of(pass.node);
            let milliseconds = began.elapsed().as_millis();
            tracing::info!(node, milliseconds, "read the sequences from the replicas that remain");
        }
        counts
    }
}
