//! Decides which passes are due, and which starts a finished one has dealt with (S38).
//!
//! A pass gives nodes the writes that they have lost, and relies on the replicas that have run
//! throughout. While a node is down, it reads from a quorum of the others instead of all replicas.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use uuid::Uuid;

use super::Restarts;
use super::absences::{Absence, FinishedPass};
use crate::store::{Nodes, Run};

/// A pass that is about to begin.
#[derive(Debug)]
pub(crate) struct Pass {
    /// The nodes whose rows it reads.
    pub(crate) targets: BTreeSet<Uuid>,
    /// The number of changes of the ring, if it reads all rows because of those.
    pub(crate) ring_changes: Option<u64>,
    /// The latest poll before it.
    pub(crate) nodes: Nodes,
    /// The runs of the nodes that it relies on.
    runs: BTreeMap<Uuid, Run>,
}

/// A pass for a node that is down.
#[derive(Debug)]
pub(crate) struct AbsencePass {
    pub(crate) node: Uuid,
    /// When the node's absence began.
    absence: Duration,
    /// How often the ring has changed so far.
    ring_changes: u64,
    /// The runs of the nodes that it relies on.
    runs: BTreeMap<Uuid, Run>,
}

impl Restarts {
    /// Returns the pass that the open starts or a change of the ring need, if there are any.
    pub(crate) fn due_pass(&self, nodes: &Nodes) -> Option<Pass> {
        let targets = self.starts.nodes();
        let ring_changes = self.is_ring_unread().then_some(self.ring_changes);
        let is_due = !targets.is_empty() || ring_changes.is_some();
        is_due.then(|| Pass { targets, ring_changes, nodes: nodes.clone(), runs: self.runs(nodes) })
    }

    /// Takes in a `pass` whose last read has succeeded at the time `ended`.
    pub(crate) fn finish(&mut self, pass: &Pass, ended: Duration) {
        let steady = self.steady(&pass.runs, ended);
        for &id in pass.targets.intersection(&steady) {
            self.starts.repair(id, &steady);
        }
        self.ring_changes_read = pass.ring_changes.unwrap_or(self.ring_changes_read);
    }

    /// Takes in a probe that has found a silent node down.
    pub(crate) fn confirm_absence(&mut self, id: Uuid, sent: Duration, arrived: Duration) {
        let absence = Absence::after_probe(self.absences.remove(&id), sent, arrived);
        self.absences.insert(id, absence);
    }

    /// Returns when a probe last found any of the silent `nodes` down.
    pub(crate) fn last_absence(&self, nodes: &Nodes) -> Option<Duration> {
        let silent = self.absences.iter().filter(|(id, _)| nodes.is_silent(**id));
        silent.map(|(_, absence)| absence.confirmed).max()
    }

    /// Returns the passes that are due for nodes that are down.
    pub(crate) fn due_absence_passes(&self, nodes: &Nodes, now: Duration) -> Vec<AbsencePass> {
        if self.absences.is_empty() || self.is_ring_unread() {
            return Vec::new();
        }

        // A node with an open start may have lost the same writes.
        let started = self.starts.nodes();
        let mut runs = self.runs(nodes);
        runs.retain(|id, _| !started.contains(id));
        let steady = runs.keys().copied().collect();

        let ring_changes = self.ring_changes;
        let is_due = |(id, absence): &(&Uuid, &Absence)| {
            nodes.is_silent(**id) && absence.needs_pass(&steady, ring_changes, now)
        };
        let pass = |(&node, absence): (&Uuid, &Absence)| AbsencePass {
            node,
            absence: absence.began,
            ring_changes,
            runs: runs.clone(),
        };
        self.absences.iter().filter(is_due).map(pass).collect()
    }

    /// Like [`finish`](Self::finish), for a node that is down. Returns whether the pass counts.
    pub(crate) fn finish_absence_pass(&mut self, pass: &AbsencePass, ended: Duration) -> bool {
        let steady = self.steady(&pass.runs, ended);
        let counts =
            |it: &&mut Absence| it.began == pass.absence && steady.len() == pass.runs.len();
        let Some(absence) = self.absences.get_mut(&pass.node).filter(counts) else { return false };
        absence.add(FinishedPass { ended, steady, ring_changes: pass.ring_changes });
        true
    }

    /// Returns the runs of the `nodes` that have responded.
    fn runs(&self, nodes: &Nodes) -> BTreeMap<Uuid, Run> {
        let responding = self.known.iter().filter(|(id, _)| !nodes.is_silent(**id));
        responding.map(|(id, status)| (*id, status.run)).collect()
    }

    /// Returns the nodes whose `runs` have lasted until `time`.
    fn steady(&self, runs: &BTreeMap<Uuid, Run>, time: Duration) -> BTreeSet<Uuid> {
        runs.iter().filter(|(id, run)| self.has_run(**id, **run, time)).map(|(id, _)| *id).collect()
    }
}
