//! Decides whether a pass that was made while a node was down counts for its next start (S38).
//!
//! Such a pass leaves every write on a quorum of the other replicas, and so do all later writes.
//! The node then loses nothing that matters, unless it has served in between and crashed again. No
//! poll would show that, so a client probes whether the cluster still regards it as down.

use std::collections::BTreeSet;
use std::time::Duration;

use uuid::Uuid;

use super::MIN_RESTART;
use crate::store::NodeStatus;

/// A time in which a silent node has not served. Durations are times on the client's clock.
#[derive(Debug)]
pub(super) struct Absence {
    /// When the first probe returned.
    pub(super) began: Duration,
    /// When the latest probe that has found the node down was sent.
    pub(super) confirmed: Duration,
    passes: Vec<FinishedPass>,
}

/// A pass that has read the rows of an absent node from the other replicas.
#[derive(Debug)]
pub(super) struct FinishedPass {
    pub(super) ended: Duration,
    /// The nodes that have run throughout, and had no open start.
    pub(super) steady: BTreeSet<Uuid>,
    /// How often the ring had changed before it.
    pub(super) ring_changes: u64,
}

impl Absence {
    /// Returns the absence after a probe has found the node down. The `earlier` one continues only
    /// if the node cannot have served between two probes. The cluster would still regard it as up
    /// after a crash, until it has started again.
    pub(super) fn after_probe(earlier: Option<Self>, sent: Duration, arrived: Duration) -> Self {
        match earlier.filter(|earlier| earlier.is_ongoing(arrived)) {
            Some(earlier) => Self { confirmed: sent, ..earlier },
            None => Self { began: arrived, confirmed: sent, passes: Vec::new() },
        }
    }

    fn is_ongoing(&self, now: Duration) -> bool {
        now.saturating_sub(self.confirmed) < MIN_RESTART
    }

    /// Returns whether a pass that relies on the `steady` nodes is due.
    pub(super) fn needs_pass(
        &self,
        steady: &BTreeSet<Uuid>,
        ring_changes: u64,
        now: Duration,
    ) -> bool {
        // A write that the node has acknowledged may still be on its way to another replica.
        let has_lasted = self.confirmed >= self.began + MIN_RESTART;
        let is_enough = |pass: &FinishedPass| {
            pass.ring_changes == ring_changes && steady.is_subset(&pass.steady)
        };
        has_lasted && self.is_ongoing(now) && !self.passes.iter().any(is_enough)
    }

    pub(super) fn add(&mut self, pass: FinishedPass) {
        self.passes.push(pass);
    }

    /// Returns the passes that count for the start in a `status`, which has `arrived` at that time.
    /// This compares no two clocks, only durations.
    pub(super) fn passes_before(
        &self,
        status: NodeStatus,
        arrived: Duration,
    ) -> impl Iterator<Item = &FinishedPass> {
        // A later start would leave time for an earlier run, which no probe has shown.
        let is_first_start = self.is_ongoing(arrived.saturating_sub(status.least_uptime()));
        self.passes.iter().filter(move |pass| is_first_start && pass.ended <= self.confirmed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    /// Returns the absence after probes at these times, and after a pass that has ended at 20.
    fn absence(probes: impl Iterator<Item = u64>) -> Absence {
        let first = Absence::after_probe(None, at(10), at(10));
        probes.fold(first, |mut absence, time| {
            if time == 19 {
                absence.add(FinishedPass { ended: at(20), steady: [].into(), ring_changes: 0 });
            }
            Absence::after_probe(Some(absence), at(time), at(time))
        })
    }

    fn counts(absence: &Absence, started: i64) -> bool {
        let status = NodeStatus::new(started, 100, NodeStatus::DEFAULT_SYNC_PERIOD);
        absence.passes_before(status, at(100)).count() == 1
    }

    #[test]
    fn s38_a_pass_waits_for_the_writes_in_flight() {
        let needs_pass = |last| absence(11..=last).needs_pass(&[].into(), 0, at(last));
        assert_eq!([12, 13, 18, 19].map(needs_pass), [false, true, true, false]);
    }

    #[test]
    fn s38_a_pass_counts_only_if_the_probes_leave_no_time_for_another_run() {
        assert!(counts(&absence(11..=30), 31));
        assert!(!counts(&absence(11..=30), 32), "the last probe was too early");
        assert!(!counts(&absence((11..=22).chain(25..=30)), 31), "the probes have a gap");
        assert!(!counts(&absence(11..=19), 19), "the node may have served during the pass");
    }
}
