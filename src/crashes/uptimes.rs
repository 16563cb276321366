//! Tells from a single poll whether the row of a lease may have lost a recent write (L11).
//!
//! A lost write of a lease stops mattering when its term ends. Unlike `restarts.rs`, this therefore
//! needs no record of earlier start times, only the time for which each replica has run.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use uuid::Uuid;

use super::groups::quorum_overlap;
use crate::store::{Hearing, NodeStatus, Nodes, Partition, Run};
use crate::values::SequenceName;

/// The replicas of a lease's row in one poll.
pub(crate) struct Uptimes {
    responding: BTreeMap<Uuid, NodeStatus>,
    silent: BTreeSet<Uuid>,
    /// The number of replicas. If the ring is unknown, they are any of the nodes above.
    count: usize,
}

/// Whether a quorum of the replicas has every recent write.
pub(crate) enum Verdict {
    Intact,
    /// It has after these reads.
    Hear(Hearing),
    /// The write may be gone from all replicas. It is recent for at least this much longer.
    MayHaveLost {
        for_another: Duration,
    },
    /// Too few replicas have responded to tell.
    Unwatched,
}

impl Uptimes {
    pub(crate) fn of(nodes: &Nodes, name: &SequenceName) -> Self {
        let replicas = nodes.replicas_of(Partition::Lease, name);
        Self {
            responding: nodes.responses().filter(|(id, _)| replicas.contains(id)).collect(),
            silent: &replicas & &nodes.silent_ids(),
            count: nodes.replica_count(&replicas),
        }
    }

    /// Returns the replicas whose uptime counts only from when this client first saw their run, and
    /// is still shorter than `period`.
    pub(crate) fn underestimated(&self, period: Duration) -> BTreeSet<Uuid> {
        let mut nodes = self.responding.clone();
        nodes.retain(|_, node| node.started != node.run.generation && node.least_uptime() < period);
        nodes.into_keys().collect()
    }

    /// Counts the uptimes from when other clients have `recorded` the same runs, if that is
    /// earlier.
    pub(crate) fn add_recorded(&mut self, recorded: &BTreeMap<Uuid, NodeStatus>) {
        for (id, node) in &mut self.responding {
            if let Some(record) = recorded.get(id)
                && record.run.id.is_some()
                && record.run == node.run
            {
                node.started = node.started.min(record.started);
            }
        }
    }

    /// Judges the writes that were made within the last `period`.
    pub(crate) fn judge(&self, period: Duration) -> Verdict {
        let is_quorum = |nodes: usize| 2 * nodes > self.count;
        if self.responding.is_empty() {
            return Verdict::Unwatched;
        } else if self.sync_time().is_none() {
            return Verdict::Intact;
        } else if is_quorum(self.silent.len()) {
            return Verdict::Unwatched;
        }

        let mut started = self.responding.clone();
        started.retain(|_, node| node.least_uptime() < period);
        let overlap = quorum_overlap(self.count);

        // No read is sure to reach the last holder while a replica is down.
        let has_lost = is_quorum(started.len()) || (started.len() >= overlap && self.has_silent());
        if has_lost && let Some(uptime) = started.values().map(|node| node.least_uptime()).max() {
            return Verdict::MayHaveLost { for_another: period.saturating_sub(uptime) };
        }
        if started.len() + self.silent.len() < overlap {
            return Verdict::Intact;
        }

        let replicas = self.responding.keys().chain(&self.silent).copied().collect();
        let dispensable =
            if self.has_silent() { self.silent.clone() } else { started.into_keys().collect() };
        let hearing = Hearing::new(Partition::Lease, &replicas, &dispensable);
        Verdict::Hear(hearing.or_quorum_without(&self.silent))
    }

    /// Returns how long a write takes to reach the disks, unless the replicas sync each one.
    pub(crate) fn sync_time(&self) -> Option<Duration> {
        let period = self.responding.values().map(|node| node.sync_period).max();
        period.filter(|period| !period.is_zero()).map(NodeStatus::sync_time)
    }

    pub(crate) fn silent(&self) -> &BTreeSet<Uuid> {
        &self.silent
    }

    pub(crate) fn has_silent(&self) -> bool {
        !self.silent.is_empty()
    }

    pub(crate) fn runs(&self) -> BTreeMap<Uuid, Run> {
        self.responding.iter().map(|(id, node)| (*id, node.run)).collect()
    }
}
