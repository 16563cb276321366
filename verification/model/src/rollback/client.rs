//! Client transitions: check (S17), reserve, record (S18) and publish (S19).

use super::model::RollbackModel;
use super::property::Event;
use super::setup::Flaw;
use super::state::{Client, Location, PerLocation, Phase, Row, State, Violation, Watermark};

impl RollbackModel {
    pub(super) fn step(&self, state: &mut State, client: usize) -> Option<()> {
        state.clients[client].phase = match state.clients[client].phase {
            Phase::Idle if state.reservations < self.setup.reservations => {
                self.begin(state, client)
            }
            Phase::Reading if self.has(Flaw::RowReadFirst) => Phase::Comparing(state.row),
            Phase::Reading => self.check(state, client, state.row),
            Phase::Comparing(row) => {
                state.clients[client].evidence = state.furthest(self.setup.locations(client));
                self.check(state, client, row)
            }
            Phase::Writing(old) if state.row == Some(old) => {
                let new = state.new_row(old.value + 1);
                state.write(new);
                state.clients[client].memory.raise(Some(new));
                state.clients[client].evidence = Watermark::default();
                self.record(state, client, Some(new));
                Phase::Confirmed(new.value)
            }
            Phase::Writing(_) => {
                self.read_watermarks(state, client);
                Phase::Reading
            }
            Phase::Confirmed(id) if !self.is_recording(state, client) => {
                if id > state.clients[client].floor {
                    self.observe_issue(state, client, id);
                }
                Phase::Idle
            }
            Phase::Publishing if !self.is_recording(state, client) => {
                self.observe_publication(state, client);
                Phase::Stopped
            }
            _ => return None,
        };
        Some(())
    }

    /// Starts a reservation by reading the watermarks (S17).
    fn begin(&self, state: &mut State, client: usize) -> Phase {
        state.reservations += 1;
        self.observe_reservation(state, client);
        self.read_watermarks(state, client);
        let client = &state.clients[client];
        let is_open = client.memory.0.is_some();
        // A watermark that is ahead of the remembered row serves as a hint for the write.
        let mut expected = client.memory;
        expected.raise(client.evidence.0);
        match expected.0 {
            Some(row) if is_open && !client.evidence.contradicts(Some(row)) => Phase::Writing(row),
            _ => Phase::Reading,
        }
    }

    fn read_watermarks(&self, state: &mut State, client: usize) {
        if !self.skips_watermarks(&state.clients[client]) {
            let furthest = state.furthest(self.setup.locations(client));
            state.clients[client].evidence.raise(furthest.0);
        }
    }

    pub(super) fn skips_watermarks(&self, client: &Client) -> bool {
        let is_open = client.memory.0.is_some();
        self.has(Flaw::RowReadFirst) || is_open && self.has(Flaw::CheckedOnlyOnOpen)
    }

    /// Compares a serial read with the client's watermarks, and creates a missing sequence.
    fn check(&self, state: &mut State, index: usize, row: Option<Row>) -> Phase {
        let client = &mut state.clients[index];
        let is_checked = row.is_some() || !self.has(Flaw::CreationUnchecked);
        if client.memory.contradicts(row) || is_checked && client.evidence.contradicts(row) {
            return self.stop(state, index);
        }
        let row = row.unwrap_or_else(|| *state.row.get_or_insert_default());
        client.memory.raise(Some(row));
        Phase::Writing(row)
    }

    /// Stops the client and starts to publish the furthest row that it knows (S19).
    pub(super) fn stop(&self, state: &mut State, index: usize) -> Phase {
        let client = &mut state.clients[index];
        if client.memory.0.is_none() {
            self.coverage.record(Event::NewProcessRefused);
        }
        client.memory.raise(client.evidence.0.take());
        let known = client.memory.0;
        if !self.has(Flaw::Unpublished) {
            self.record(state, index, known);
        }
        if !state.ghost.is_rolled_back {
            state.violation = Some(Violation::FalseAlarm);
        }
        Phase::Publishing
    }

    /// Sends `row` to each of the client's locations.
    fn record(&self, state: &mut State, client: usize, row: Option<Row>) {
        for location in self.setup.locations(client) {
            state.clients[client].unwritten[location] = row;
        }
    }

    pub(super) fn raise(&self, state: &mut State, client: usize, location: Location) -> Option<()> {
        let row = state.clients[client].unwritten[location].take()?;
        if self.has(Flaw::Overwritten) {
            state.watermarks[location] = Watermark(Some(row));
        } else {
            state.watermarks[location].raise(Some(row));
        }
        Some(())
    }

    /// Returns whether the client is waiting for a watermark write.
    pub(super) fn is_recording(&self, state: &State, index: usize) -> bool {
        let client = &state.clients[index];
        let is_awaited = |location| match client.phase {
            Phase::Confirmed(_) if self.has(Flaw::IssuedBeforeRecording) => false,
            Phase::Confirmed(_) => !(self.setup.coalesced && location == Location::Cluster),
            phase => phase == Phase::Publishing,
        };
        self.setup.locations(index).any(|to| client.unwritten[to].is_some() && is_awaited(to))
    }

    /// Gives up on the watermark writes in flight. A confirmed ID is burned (S18).
    pub(super) fn fail_to_record(&self, state: &mut State, client: usize) -> Option<()> {
        self.is_recording(state, client).then(|| {
            let client = &mut state.clients[client];
            client.unwritten = PerLocation::default();
            let is_stopped = client.phase == Phase::Publishing;
            client.phase = if is_stopped { Phase::Stopped } else { Phase::Idle };
        })
    }

    /// Ends a reservation whose write has an unknown outcome.
    pub(super) fn time_out(
        &self,
        state: &mut State,
        client: usize,
        is_applied: bool,
    ) -> Option<()> {
        let Phase::Writing(old) = state.clients[client].phase else { return None };
        let new = state.new_row(old.value + 1);
        if is_applied {
            (state.row == Some(old)).then(|| state.write(new))?;
        }
        if self.has(Flaw::UnknownRecorded) {
            self.record(state, client, Some(new));
        }
        state.clients[client].phase = Phase::Idle;
        state.clients[client].evidence = Watermark::default();
        Some(())
    }
}
