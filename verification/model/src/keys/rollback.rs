//! Client transitions for the watermarks of keys: check (S17), raise (S18) and publish (S19).

use super::model::KeyModel;
use super::property::Event;
use super::setup::Flaw;
use super::state::{Location, Phase, Row, State, Violation, Write, ids_through, raise, value_of};

impl KeyModel {
    pub(super) fn has_host(&self, index: usize) -> bool {
        self.setup.locations(index).contains(&Location::HOSTS[index])
    }

    /// S17: a key is compared with its durable watermarks by value only.
    pub(super) fn is_behind(&self, row: Option<Row>, watermark: Option<Row>) -> bool {
        value_of(row) < value_of(watermark)
            || self.has(Flaw::NodeCompared)
                && value_of(row) == value_of(watermark)
                && row != watermark
    }

    /// Reads the watermarks of the current key, which precedes every attempt (S17).
    pub(super) fn read_watermarks(&self, state: &mut State, index: usize) {
        let locations = self.setup.locations(index);
        let furthest = state.furthest(locations, state.clients[index].key);
        let client = &mut state.clients[index];
        for location in locations {
            client.ghost.protected |= state.ghost.protected[*location as usize];
        }
        if !(self.has(Flaw::CheckedOnlyOnLoad) && client.cached[client.key].is_some()) {
            raise(&mut client.evidence, furthest);
        }
    }

    /// Compares the key that the client's host raised last with its watermark (S17).
    pub(super) fn sample(&self, state: &mut State, index: usize) -> Phase {
        let key = state.recent[index];
        let watermark = state.furthest(&[Location::HOSTS[index]], key);
        let client = &mut state.clients[index];
        client.ghost.must_refuse |= state.ghost.is_host_ahead[index];
        if self.has(Flaw::RecentUnchecked) || !self.is_behind(state.rows[key], watermark) {
            return Phase::Idle;
        }
        client.key = key;
        client.evidence = watermark;
        self.detect(state, index)
    }

    /// Returns the next phase of a confirmed write, given the locations that have been raised.
    pub(super) fn raising(&self, index: usize, write: Write, raised: u8) -> Phase {
        let is_raised = |location: &Location| raised & (1 << *location as u8) != 0;
        if self.has(Flaw::Unraised) || self.setup.locations(index).iter().all(is_raised) {
            Phase::Issuing(write.first_id())
        } else {
            Phase::Raising(write, raised)
        }
    }

    pub(super) fn raise(&self, state: &mut State, index: usize, location: Location) -> Option<()> {
        let Phase::Raising(write, raised) = state.clients[index].phase else { return None };
        let bit = 1 << location as u8;
        (raised & bit == 0).then(|| {
            state.raise(location, write.key, Some(write.new));
            state.clients[index].phase = self.raising(index, write, raised | bit);
        })
    }

    /// Stops a client that has found its current key behind (S19, S23).
    pub(super) fn detect(&self, state: &mut State, index: usize) -> Phase {
        self.observe_stop(state, index);
        let client = &mut state.clients[index];
        raise(&mut client.evidence, client.cached[client.key]);
        client.ghost.reported |=
            state.ghost.issued & ids_through(client.key, value_of(client.evidence));
        if self.setup.is_unprotected(index) {
            Phase::Stopped
        } else if self.has(Flaw::Unpublished) {
            Phase::Marking
        } else {
            Phase::Publishing
        }
    }

    pub(super) fn publish(&self, state: &mut State, index: usize) -> Phase {
        let client = state.clients[index];
        for location in self.setup.locations(index) {
            state.raise(*location, client.key, client.evidence);
        }
        self.protect(state, index, client.ghost.reported);
        Phase::Marking
    }

    /// Marks the parent if it is the one that the client knew before it read the key (S19).
    pub(super) fn mark(&self, state: &mut State, index: usize) -> Phase {
        let known = state.clients[index].call_identity;
        if let Some(parent) = &mut state.parent
            && (parent.identity == known || self.has(Flaw::MarkedLate))
        {
            self.coverage.record(Event::Marked);
            parent.is_marked = !self.has(Flaw::Unmarked);
            state.ghost.is_reported = true;
            if self.has(Flaw::Unpublished) {
                self.protect(state, index, state.clients[index].ghost.reported);
            }
            if state.ghost.is_repaired {
                state.violation = Some(Violation::FalseAlarm);
            }
        }
        Phase::Stopped
    }
}
