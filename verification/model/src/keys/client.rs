//! Client transitions: reserve (S21), check the parent (S22) and evict (S23).

use super::model::KeyModel;
use super::property::Event;
use super::setup::Flaw;
use super::state::{Node, Phase, Row, State, Violation, Write};

impl KeyModel {
    pub(super) fn step(&self, state: &mut State, index: usize) -> Option<()> {
        let client = state.clients[index];
        state.clients[index].phase = match client.phase {
            Phase::Opening => {
                state.clients[index].identity = state.parent?;
                Phase::Idle
            }
            Phase::Idle if state.calls < self.setup.calls => self.begin(state, index),
            Phase::Reading if self.has(Flaw::CreationRecord) && state.row.is_none() => {
                self.create(state, index)?
            }
            Phase::Reading | Phase::Confirming(_) | Phase::ReadingBack(_) => {
                self.read(state, index)
            }
            Phase::Writing(write) => self.write(state, index, write),
            Phase::CheckingParent(write) if state.parent == Some(client.call_identity) => {
                let id = write.first_id();
                state.clients[index].buffered = Some(write.new.value).filter(|last| *last > id);
                Phase::Issuing(id)
            }
            Phase::CheckingParent(_) => self.stop(state, index),
            Phase::Issuing(id) => {
                let ghost = std::mem::take(&mut state.clients[index].ghost);
                self.observe_issue(state, ghost, id);
                Phase::Idle
            }
            Phase::Idle | Phase::Stopped => return None,
        };
        Some(())
    }

    fn begin(&self, state: &mut State, index: usize) -> Phase {
        state.calls += 1;
        let client = &mut state.clients[index];
        client.ghost.floor = state.ghost.highest;
        client.call_identity = client.identity;
        if self.has(Flaw::ParentReadEarly) && state.parent != Some(client.identity) {
            self.stop(state, index)
        } else if let Some(id) = client.buffered.take() {
            Phase::Issuing(id)
        } else if client.cached.is_some() {
            self.attempt(state, index)
        } else {
            Phase::Reading
        }
    }

    /// Sends a write from the cached row, or an insert if there is none (S21).
    fn attempt(&self, state: &mut State, client: usize) -> Phase {
        let expected = state.clients[client].cached;
        state.attempts[client] += 1;
        let node = if expected.is_none() && self.has(Flaw::AnonymousInsert) {
            Node::Nil
        } else {
            Node::Attempt { client, number: state.attempts[client] }
        };
        let count = if self.has(Flaw::Buffered) { 2 } else { 1 };
        let value = expected.map_or(0, |row| row.value) + count;
        Phase::Writing(Write { expected, new: Row { value, node } })
    }

    fn write(&self, state: &mut State, index: usize, write: Write) -> Phase {
        if !self.execute(state, write) {
            return Phase::Reading;
        }
        state.ghost.owed |= write.ids();
        state.clients[index].cached = Some(write.new);
        Phase::Confirming(write)
    }

    /// Reads the key row serially, checks it against the watermark (S4) and acts on it.
    fn read(&self, state: &mut State, index: usize) -> Phase {
        let (client, row) = (state.clients[index], state.row);
        let is_behind = |seen: Row| row.is_none_or(|row| row.value <= seen.value && row != seen);
        if client.cached.is_some_and(is_behind) {
            return self.stop(state, index);
        }
        if row.is_some_and(|row| row.node == Node::Legacy) {
            self.coverage.record(Event::NotAKey);
            return Phase::Idle;
        }
        state.clients[index].cached = row;
        match (client.phase, row) {
            (Phase::Confirming(write), _) => self.claim(write),
            (Phase::ReadingBack(write), Some(row)) if row == write.new => self.claim(write),
            (Phase::ReadingBack(write), None) if self.has(Flaw::InsertPresumed) => {
                self.claim(write)
            }
            (Phase::Reading, Some(Row { value, node: Node::Attempt { client: writer, .. } }))
                if self.has(Flaw::ClaimedOnReload)
                    && client.cached.is_none()
                    && writer == index =>
            {
                Phase::Issuing(value)
            }
            _ => self.attempt(state, index),
        }
    }

    /// Continues with a write that the client owns (S1).
    fn claim(&self, write: Write) -> Phase {
        let skips_check = self.has(Flaw::ParentUnchecked)
            || self.has(Flaw::ParentReadEarly)
            || self.has(Flaw::OnlyInsertsChecked) && !write.is_insert();
        if skips_check { Phase::Issuing(write.first_id()) } else { Phase::CheckingParent(write) }
    }

    /// Creates the key as S6 would, waiting for any creator that is still running.
    fn create(&self, state: &mut State, index: usize) -> Option<Phase> {
        if !std::mem::replace(&mut state.has_record, true) {
            return Some(self.attempt(state, index));
        }
        let mut phases = state.clients.iter().map(|client| client.phase);
        let waits = phases.any(|phase| matches!(phase, Phase::Writing(_) | Phase::ReadingBack(_)));
        (!waits).then(|| self.stop(state, index))
    }

    fn stop(&self, state: &mut State, index: usize) -> Phase {
        self.coverage.record(Event::Stopped);
        state.clients[index].ghost.has_stopped = true;
        if !state.ghost.is_data_lost {
            state.violation = Some(Violation::FalseAlarm);
        }
        Phase::Stopped
    }

    /// Removes the key from the client's cache, unless it is in use (S23).
    pub(super) fn evict(&self, state: &mut State, index: usize) -> Option<()> {
        let client = &mut state.clients[index];
        client.phase = match client.phase {
            Phase::Stopped if self.has(Flaw::StopEvicted) => Phase::Idle,
            Phase::Confirming(_) if self.has(Flaw::EvictedInFlight) => Phase::Reading,
            Phase::Idle | Phase::Stopped => client.phase,
            _ => return None,
        };
        client.cached.take()?;
        client.buffered = None;
        let node = Node::Attempt { client: index, number: state.attempts[index] };
        if state.delayed.iter().any(|write| write.new.node == node) {
            self.coverage.record(Event::EvictedWhileUnknown);
        }
        Some(())
    }

    /// Adopts the identity of a restored parent, even while a reservation is in flight.
    pub(super) fn resume(&self, state: &mut State, index: usize) -> Option<()> {
        let client = &mut state.clients[index];
        client.identity = state.parent.filter(|identity| *identity != client.identity)?;
        if self.has(Flaw::IdentityRefreshed) {
            client.call_identity = client.identity;
        }
        if client.phase == Phase::Stopped {
            (client.phase, client.cached, client.ghost.has_stopped) = (Phase::Idle, None, false);
        }
        Some(())
    }
}
