//! Server transitions: start, reserve, and check the nodes around each write (S24).

use super::model::CrashModel;
use super::property::Event;
use super::setup::{Flaw, MARGIN};
use super::state::{Phase, Position, State, Truncation, Violation, Watermark};

impl CrashModel {
    /// Takes the next step of a server, and returns its new phase.
    pub(super) fn step(&self, state: &mut State, index: usize) -> Option<Phase> {
        let server = state.servers[index];
        let knows_latest_start = server.view == state.start;
        let may_reserve = state.reservations < self.setup.reservations;

        Some(match server.phase {
            Phase::Starting => self.start(state, index),
            Phase::Idle if may_reserve && !self.must_wait(state, index) => {
                state.servers[index].view = state.start;
                Phase::Reading(state.evidence(index))
            }
            Phase::Reading(_) if !knows_latest_start && !self.has(Flaw::UncheckedBeforeWrite) => {
                Phase::Idle
            }
            // S32: only the store's own copy of the declaration lets a server reserve.
            Phase::Reading(_) if !state.store.is_declared || !state.store.has_row => Phase::Idle,
            Phase::Reading(evidence) => self.read(state, index, evidence),
            Phase::Writing(old) if may_reserve => match state.swap(old, old.value + 1, None) {
                Some(new) => {
                    state.reservations += 1;
                    state.store.reserved += 1;
                    state.servers[index].memory.raise(new);
                    if state.truncation == Truncation::Recovered {
                        self.coverage.record(Event::TruncationRecovered);
                    }
                    self.cover(state, new)
                }
                None => Phase::Idle,
            },
            Phase::Syncing(new) if knows_latest_start => {
                state.unsynced.clear();
                state.checkpoint = new.value;
                Phase::Confirmed(new)
            }
            Phase::Confirmed(new) if self.has(Flaw::CheckedBeforeRaising) => {
                if knows_latest_start {
                    Phase::Checked(new)
                } else {
                    Phase::Idle
                }
            }
            Phase::Confirmed(new) => {
                state.raise(index, new);
                Phase::Raised(new.value)
            }
            Phase::Checked(new) => {
                state.raise(index, new);
                self.issue(state, new.value)
            }
            Phase::Raised(id) if knows_latest_start || self.has(Flaw::UncheckedAfterWrite) => {
                self.issue(state, id)
            }
            Phase::Raised(_) | Phase::Syncing(_) => {
                self.coverage.record(Event::Burned);
                Phase::Idle
            }
            _ => return self.continue_recovery(state, index),
        })
    }

    /// Reads the start times that have been dealt with. Without any, records the current ones.
    fn start(&self, state: &mut State, index: usize) -> Phase {
        if self.has(Flaw::SkipOnStart) {
            return Phase::Skipping(state.store.row, state.store.row.value + MARGIN);
        }
        match state.hosts[index].recorded.max(state.store.recorded) {
            _ if self.has(Flaw::StartTimesInMemory) => state.servers[index].settled = state.start,
            Some(recorded) => state.servers[index].settled = recorded,
            None => state.record(index, state.start),
        }
        Phase::Idle
    }

    /// Decides whether a reservation must wait for the disk (S33).
    fn cover(&self, state: &mut State, new: Position) -> Phase {
        let synced = if self.has(Flaw::BurstUncounted) { new.value - 1 } else { state.checkpoint };
        if self.has(Flaw::CheckpointUnsynced) {
            state.checkpoint = new.value;
        }
        if new.value > synced + MARGIN && !self.has(Flaw::RangeUnsynced) {
            Phase::Syncing(new)
        } else {
            Phase::Confirmed(new)
        }
    }

    fn must_wait(&self, state: &State, index: usize) -> bool {
        let takes_part = index == 0 || !self.has(Flaw::DeclarationIgnored);
        takes_part && state.is_skip_due(index) && !self.has(Flaw::ReservedBeforeSkip)
    }

    /// Reads the row and compares it with the watermarks (S17).
    fn read(&self, state: &mut State, index: usize, evidence: Watermark) -> Phase {
        let row = state.store.row;
        if state.store.is_dropped || state.store.is_in_doubt {
            return Phase::Stopped;
        }
        if evidence.contradicts(row) {
            let is_due = state.is_stop_temporary(index);
            return if is_due { Phase::Stopped } else { self.stop_for_good(state) };
        }
        state.servers[index].memory.raise(row);
        Phase::Writing(row)
    }

    /// Stops a server that no automatic recovery will resume.
    pub(super) fn stop_for_good(&self, state: &mut State) -> Phase {
        if self.setup.is_within_bound() {
            state.violation = Some(Violation::LastingStop);
        }
        Phase::Stopped
    }

    fn issue(&self, state: &mut State, id: u8) -> Phase {
        if state.issued & (1 << id) != 0 {
            state.violation = Some(Violation::Duplicate);
        }
        // The gap shows that the row was recovered, since reservations alone cannot get this far.
        if state.start == self.setup.crashes && id > state.reservations {
            self.coverage.record(Event::Resumed);
        }
        state.issued |= 1 << id;
        Phase::Idle
    }
}
