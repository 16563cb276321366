//! Automatic recovery: skipping ahead (S25), and continuing from an independent store (S26).

use super::model::CrashModel;
use super::property::Event;
use super::setup::{Flaw, MARGIN};
use super::state::{Operator, Phase, Position, State, Violation};

impl CrashModel {
    pub(super) fn is_skip_due(&self, state: &State, index: usize) -> bool {
        !self.setup.independent && state.servers[index].settled < state.start
    }

    /// Begins a recovery if one is due, and returns the server's new phase.
    pub(super) fn recover(&self, state: &mut State, index: usize) -> Option<Phase> {
        let is_due = match state.servers[index].phase {
            Phase::Stopped if self.setup.independent => {
                state.operator == Operator::Record || self.has(Flaw::DropRecordIgnored)
            }
            Phase::Idle | Phase::Stopped => self.is_skip_due(state, index),
            _ => false,
        };
        if !is_due || state.store.is_dropped {
            return None;
        }
        state.servers[index].view = state.start;
        state.servers[index].follows_drop = state.operator == Operator::Done;
        let (row, evidence) = (state.store.row, state.evidence(index));
        Some(if self.setup.independent {
            if evidence.contradicts(row) {
                Phase::Moving(row, evidence.0.value + 1)
            } else {
                resume(state, index)
            }
        } else if self.has(Flaw::StartTimesReadFirst) {
            self.adopt_record(state, index).unwrap_or(Phase::PlanningLate)
        } else {
            Phase::Planning(row)
        })
    }

    /// Takes the next step of a recovery, and returns the server's new phase.
    pub(super) fn continue_recovery(&self, state: &mut State, index: usize) -> Option<Phase> {
        let view = state.servers[index].view;
        Some(match state.servers[index].phase {
            Phase::Planning(row) => {
                self.adopt_record(state, index).unwrap_or_else(|| self.plan(state, index, row))
            }
            Phase::PlanningLate => self.plan(state, index, state.store.row),
            Phase::Skipping(old, value) => self.skip(state, index, old, value),
            Phase::Waiting => {
                state.unsynced.clear();
                Phase::Recording
            }
            Phase::Recording if view == state.start || self.has(Flaw::LatestStartTimesRecorded) => {
                state.record(index, state.start);
                resume(state, index)
            }
            Phase::Recording => Phase::Idle,
            Phase::Moving(old, value) => match state.swap(old, value, None) {
                Some(new) => {
                    self.raise(state, index, new);
                    resume(state, index)
                }
                None => Phase::Stopped,
            },
            _ => return None,
        })
    }

    /// Ends the recovery if another server has recorded the start times.
    fn adopt_record(&self, state: &mut State, index: usize) -> Option<Phase> {
        let view = state.servers[index].view;
        (state.store.recorded >= Some(view)).then(|| {
            self.coverage.record(Event::SkipShared);
            state.record(index, view);
            resume(state, index)
        })
    }

    fn plan(&self, state: &mut State, index: usize, row: Position) -> Phase {
        let view = state.servers[index].view;
        if row.skip_for.is_some_and(|start| start >= view || self.has(Flaw::OldSkipAccepted)) {
            return self.wait();
        }
        let evidence = state.evidence(index).0;
        let furthest = evidence.value.max(row.value);
        // The watermark of a skip exists only with `Flaw::SkipRaisesWatermarks`.
        if furthest - row.value > MARGIN && evidence.skip_for.is_none() {
            return self.stop_for_good(state);
        }
        if self.has(Flaw::RecordedBeforeSkip) {
            state.record(index, view);
        }
        Phase::Skipping(row, furthest + MARGIN)
    }

    fn skip(&self, state: &mut State, index: usize, old: Position, value: u8) -> Phase {
        let Some(new) = state.swap(old, value, Some(state.servers[index].view)) else {
            return Phase::Idle;
        };
        if state.start == 0 {
            state.violation = Some(Violation::NeedlessSkip);
        }
        if self.has(Flaw::SkipRaisesWatermarks) {
            self.raise(state, index, new);
        }
        self.wait()
    }

    fn wait(&self) -> Phase {
        if self.has(Flaw::SkipUnsynced) { Phase::Recording } else { Phase::Waiting }
    }
}

fn resume(state: &mut State, index: usize) -> Phase {
    if state.servers[index].follows_drop {
        state.violation = Some(Violation::Revival);
    }
    Phase::Idle
}
