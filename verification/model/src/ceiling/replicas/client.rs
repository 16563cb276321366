//! The transitions of the clients, which contain the rules (S25, S33, S38).

use super::model::ReplicaModel;
use super::state::{Pass, Phase, Progress, REPLICAS, Renewal, Runs, Stamp, State};
use super::{Flaw, Watermarks};
use crate::checker::nodes::Nodes;

/// Begins a renewal, and abandons any that the client has begun before.
pub(super) fn poll(state: &mut State, client: usize) -> Option<()> {
    let nodes = state.responding();
    nodes.has_quorum_of(REPLICAS).then(|| {
        let runs = Runs { nodes, ended: Nodes::NONE };
        let has_old_stamp = has_old_stamp(state, nodes);
        state.renewals[client] = Some(Renewal { phase: Phase::Write, runs, has_old_stamp });
    })
}

impl ReplicaModel {
    /// Writes the record. This raises the ceiling, and proves that the disks have kept up.
    pub(super) fn write(&self, state: &mut State, client: usize, nodes: Nodes) -> Option<()> {
        let renewal = state.renewals[client].filter(|renewal| renewal.phase == Phase::Write)?;
        if !(self.has(Flaw::ProofByRead) && renewal.has_old_stamp) {
            if !(nodes & state.blocked).is_empty() {
                return None;
            }
            state.holders = state.holders | nodes;
        }
        if self.has(Flaw::StampWithRaise) {
            add_stamp(state, renewal.runs);
        }

        let hears = renewal.runs.nodes != REPLICAS && !self.has(Flaw::SuspectIgnored);
        let phase = if hears { Phase::Hear } else { Phase::Stamp };
        state.renewals[client] =
            nodes.has_quorum_of(REPLICAS).then_some(Renewal { phase, ..renewal });
        Some(())
    }

    /// Checks that the runs are unchanged, and writes the record with a stamp or a new `synced`.
    pub(super) fn stamp(&self, state: &mut State, client: usize) -> Option<()> {
        let renewal = state.renewals[client].take().filter(|it| it.phase == Phase::Stamp)?;
        let is_old_by_now = self.has(Flaw::ProofEarly) && has_old_stamp(state, renewal.runs.nodes);

        if renewal.has_old_stamp || is_old_by_now {
            state.progress = Progress::Synced;
            state.stamp = None;
            state.renewals = [None; 2];
        } else if renewal.runs.ended.is_empty() {
            add_stamp(state, renewal.runs);
        }
        Some(())
    }

    /// S38: reads the row and the ceiling from all replicas, for the only suspect among them.
    pub(super) fn pass(&self, state: &mut State) -> Option<()> {
        if state.responding() != REPLICAS || state.open.len() != 1 {
            return None;
        }
        if !self.has(Flaw::PassOmitsCeiling) {
            state.read(REPLICAS)?;
        }

        // A replacement has removed a disk, so the repairs must be synced first.
        if state.new.is_empty() || self.has(Flaw::PassUnsynced) {
            record_starts(state);
        } else {
            state.pass = Some(Pass { is_old: false });
        }
        Some(())
    }

    /// S25: skips past the ceiling that `readers` have, or stops the sequence.
    pub(super) fn skip(&self, state: &mut State, readers: Nodes) -> Option<()> {
        // S24: a row waits for a silent replica that is up.
        let is_due = state.suspects().len() >= 2 && state.hidden.is_empty();
        let hears_all = readers == state.serving() || self.has(Flaw::SurvivorUnheard);
        if !is_due || !hears_all || !(self.setup.stays_down || state.down.is_empty()) {
            return None;
        }

        let is_issued = state.progress == Progress::Issued;
        let has_watermark =
            self.setup.watermarks != Watermarks::BesideRow && !state.has_lost_watermarks;
        let is_found = state.read(readers)?;
        let is_watermark_beyond =
            is_issued && !is_found && has_watermark && !self.has(Flaw::WatermarkIgnored);

        if is_watermark_beyond || self.may_be_stale(state, has_watermark) {
            let resumes = is_issued && self.has(Flaw::RefusedSkipResumed);
            state.progress = if resumes { Progress::Duplicate } else { Progress::Stopped };
        } else if is_found {
            state.progress = Progress::Skipped;
        } else if is_issued {
            state.progress = Progress::Duplicate;
        }
        record_starts(state);
        Some(())
    }

    /// Returns whether the ceiling may lack the latest raise.
    fn may_be_stale(&self, state: &State, has_watermark: bool) -> bool {
        let is_exposed = !state.new.is_empty() && (state.new | state.down).has_quorum_of(REPLICAS);
        let is_excused = self.has(Flaw::ReplacementIgnored)
            || (self.has(Flaw::WatermarksTrusted) && has_watermark);
        is_exposed && !is_excused
    }
}

/// S38: records a replacement one sync time after its pass, if all replicas have kept running.
pub(super) fn record(state: &mut State) -> Option<()> {
    state.pass?.is_old.then(|| record_starts(state))
}

/// S38: reads the row and the ceiling from the other replicas, while the only suspect is down.
pub(super) fn pass_absent(state: &mut State) -> Option<()> {
    if state.down.len() != 1 || state.suspects() != state.down || !state.hidden.is_empty() {
        return None;
    }
    state.read(state.serving())?;
    state.passed_absent = state.down;
    Some(())
}

fn record_starts(state: &mut State) {
    (state.open, state.new, state.pass) = (Nodes::NONE, Nodes::NONE, None);
}

/// S42: reads the ceiling from both responding replicas, because the silent one may have
/// acknowledged the write.
pub(super) fn hear(state: &mut State, client: usize) -> Option<()> {
    let renewal = state.renewals[client].filter(|renewal| renewal.phase == Phase::Hear)?;
    state.read(renewal.runs.nodes)?;
    state.renewals[client] = Some(Renewal { phase: Phase::Stamp, ..renewal });
    Some(())
}

/// Reads `synced` from `readers`, and issues an ID that only the raise covers.
pub(super) fn issue(state: &mut State, readers: Nodes) -> Option<()> {
    let may_reserve = state.suspects().len() < 2 && state.read(readers)?;
    may_reserve.then(|| state.progress = Progress::Issued)
}

fn has_old_stamp(state: &State, responding: Nodes) -> bool {
    state.stamp.is_some_and(|stamp| stamp.is_old && stamp.runs.nodes == responding)
}

/// Stamps the raise, unless it has an earlier stamp with the same runs.
fn add_stamp(state: &mut State, runs: Runs) {
    if state.stamp.is_none_or(|stamp| stamp.runs != runs) {
        state.stamp = Some(Stamp { runs, is_old: false });
    }
}
