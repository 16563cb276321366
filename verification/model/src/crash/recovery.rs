//! Automatic recovery: skipping ahead (S25).

use super::model::CrashModel;
use super::property::Event;
use super::setup::{Flaw, MARGIN};
use super::state::{Operator, Phase, Position, State, Violation};

impl CrashModel {
    /// Begins a recovery if one is due, and returns the server's new phase.
    pub(super) fn recover(&self, state: &mut State, index: usize) -> Option<Phase> {
        let is_due = match state.servers[index].phase {
            Phase::Stopped => state.is_stop_temporary(index),
            Phase::Idle => state.is_skip_due(index),
            _ => false,
        };
        if !is_due || state.store.is_dropped || !state.store.has_row {
            return None;
        }

        state.servers[index].view = state.start;
        state.servers[index].follows_drop = state.operator == Operator::Done;

        let is_unrecorded = state.store.recorded < Some(state.start);
        Some(if self.has(Flaw::StartTimesReadFirst) && is_unrecorded {
            Phase::PlanningLate
        } else {
            Phase::Planning(state.store.row)
        })
    }

    /// Takes the next step of a recovery, and returns the server's new phase.
    pub(super) fn continue_recovery(&self, state: &mut State, index: usize) -> Option<Phase> {
        let view = state.servers[index].view;
        Some(match state.servers[index].phase {
            // The row that was read may precede the other server's skip.
            Phase::Planning(_) if state.store.recorded >= Some(view) => {
                let is_recorded = true;
                self.plan(state, index, state.store.row, is_recorded)
            }
            Phase::Planning(row) => self.plan_unrecorded(state, index, row),
            Phase::PlanningLate => self.plan_unrecorded(state, index, state.store.row),
            Phase::Skipping(old, value) => self.skip(state, index, old, value),
            Phase::Waiting => {
                state.unsynced.clear();
                // S33: the skip is on disk, so the IDs that follow it need no further wait.
                if view == state.start {
                    state.checkpoint = state.store.row.value;
                }
                Phase::Recording
            }
            Phase::Recording if view == state.start || self.has(Flaw::LatestStartTimesRecorded) => {
                state.record(index, state.start);
                resume(state, index)
            }
            Phase::Recording => Phase::Idle,
            _ => return None,
        })
    }

    /// Plans the skip for a restart that the server has found unrecorded.
    fn plan_unrecorded(&self, state: &mut State, index: usize, row: Position) -> Phase {
        let is_recorded = false;
        self.plan(state, index, row, is_recorded)
    }

    /// Decides how far the row must move, given whether the store records the restart.
    fn plan(&self, state: &mut State, index: usize, row: Position, is_recorded: bool) -> Phase {
        let view = state.servers[index].view;
        let evidence = state.evidence(index);
        let is_this_skip = |start| start >= view || self.has(Flaw::OldSkipAccepted);
        let is_skipped = is_recorded || row.skip_for.is_some_and(is_this_skip);
        let margin = if is_skipped { 0 } else { MARGIN };

        // No ID was issued from a skip that was lost.
        let is_lost_skip = evidence.0.skip_for.is_some() && !self.has(Flaw::LostSkipCounted);
        let is_behind = evidence.contradicts(row);
        if is_behind && !is_lost_skip {
            let lost_ids = (evidence.0.value - row.value).max(1);
            if lost_ids > margin {
                return self.stop_for_good(state);
            }
        }

        if self.setup.bounded && !is_skipped {
            if !self.has(Flaw::RefusedSkipResumed) {
                state.write(|store| store.is_in_doubt = true);
                self.coverage.record(Event::SkipRefused);
            }
            return self.wait();
        }

        if self.has(Flaw::RecordedBeforeSkip) {
            state.record(index, view);
        }
        if !is_skipped || is_behind {
            let furthest = evidence.0.value.max(row.value);
            return Phase::Skipping(row, furthest + margin.max(1));
        }

        if !is_recorded {
            return self.wait();
        }
        self.coverage.record(Event::SkipShared);
        state.record(index, view);
        resume(state, index)
    }

    fn skip(&self, state: &mut State, index: usize, old: Position, value: u8) -> Phase {
        let Some(new) = state.swap(old, value, Some(state.servers[index].view)) else {
            return Phase::Idle;
        };
        if state.start == 0 {
            state.violation = Some(Violation::NeedlessSkip);
        }
        state.raise(index, new);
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
