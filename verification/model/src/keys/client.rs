//! Client transitions: reserve (S21), check the parent (S22) and evict (S23).

use super::model::KeyModel;
use super::property::Event;
use super::setup::Flaw;
use super::state::{Node, Parent, Phase, Row, State, Write, single_id, value_of};

impl KeyModel {
    pub(super) fn step(&self, state: &mut State, index: usize) -> Option<()> {
        let client = state.clients[index];
        state.clients[index].phase = match client.phase {
            Phase::Opening => self.open(state, index)?,
            Phase::Sampling => self.sample(state, index),
            Phase::Reading if self.has(Flaw::CreationRecord) && state.rows[0].is_none() => {
                self.create(state, index)?
            }
            Phase::Reading | Phase::Confirming(_) | Phase::ReadingBack(_) => {
                self.read(state, index)
            }
            Phase::Writing(write) => self.write(state, index, write),
            Phase::CheckingParent(write) if self.accepts(state, client.call_identity) => {
                let id = write.first_id();
                state.clients[index].buffered = Some(write.new.value).filter(|last| *last > id);
                self.raising(index, write, 0)
            }
            Phase::CheckingParent(_) => self.stop(state, index),
            Phase::Issuing(id) => {
                self.observe_issue(state, client.ghost, client.key, id);
                self.protect(state, index, single_id(client.key, id));
                state.clients[index].finish()
            }
            Phase::Publishing => self.publish(state, index),
            Phase::Marking => self.mark(state, index),
            Phase::Idle | Phase::Raising(..) | Phase::Stopped => return None,
        };
        Some(())
    }

    /// Returns whether the parent row allows a client that knows `identity` to issue IDs (S22).
    fn accepts(&self, state: &State, identity: u8) -> bool {
        state.parent.is_some_and(|parent| {
            parent == Parent::unmarked(identity)
                || self.has(Flaw::MarkIgnored) && parent.identity == identity
        })
    }

    fn open(&self, state: &mut State, index: usize) -> Option<Phase> {
        let identity = state.parent?.identity;
        self.accepts(state, identity).then(|| {
            let client = &mut state.clients[index];
            client.identity = identity;
            client.call_identity = identity;
            if self.has_host(index) { Phase::Sampling } else { Phase::Idle }
        })
    }

    /// Starts a call for an ID of `key`.
    pub(super) fn begin(&self, state: &mut State, index: usize, key: usize) -> Option<()> {
        let client = &mut state.clients[index];
        if client.phase != Phase::Idle || state.calls == self.setup.calls {
            return None;
        }
        state.calls += 1;
        client.key = key;
        client.ghost.floor = state.ghost.highest[key];
        client.adopt_identity();
        self.read_watermarks(state, index);
        let client = state.clients[index];
        let cached = client.cached[key];
        state.clients[index].phase =
            if self.has(Flaw::ParentReadEarly) && !self.accepts(state, client.identity) {
                self.stop(state, index)
            } else if let Some(id) = state.clients[index].buffered.take() {
                Phase::Issuing(id)
            } else if cached.is_some() && !self.is_behind(cached, client.evidence) {
                self.attempt(state, index)
            } else {
                Phase::Reading
            };
        Some(())
    }

    /// Sends a write from the cached row, or an insert if there is none (S21).
    fn attempt(&self, state: &mut State, client: usize) -> Phase {
        let key = state.clients[client].key;
        let expected = state.clients[client].cached[key];
        state.clients[client].ghost.wrote_after_mark = false;
        state.attempts[client] += 1;
        let node = if expected.is_none() && self.has(Flaw::AnonymousInsert) {
            Node::Nil
        } else {
            Node::Attempt { client, number: state.attempts[client] }
        };
        let count = if self.has(Flaw::Buffered) { 2 } else { 1 };
        let value = value_of(expected) + count;
        Phase::Writing(Write { key, expected, new: Row { value, node } })
    }

    fn write(&self, state: &mut State, index: usize, write: Write) -> Phase {
        if !self.execute(state, write) {
            self.read_watermarks(state, index);
            return Phase::Reading;
        }
        state.ghost.owed |= write.ids();
        state.clients[index].cached[write.key] = Some(write.new);
        Phase::Confirming(write)
    }

    /// Reads the key row serially, checks it against the watermarks (S4, S17) and acts on it.
    fn read(&self, state: &mut State, index: usize) -> Phase {
        let client = state.clients[index];
        let cached = client.cached[client.key];
        let row = state.rows[client.key];

        let compares_node =
            !self.has(Flaw::CachedNodeIgnored) || matches!(client.phase, Phase::Confirming(_));
        let contradicts_row = |seen: Row| match row {
            None => true,
            Some(row) if row.value == seen.value => compares_node && row != seen,
            Some(row) => row.value < seen.value,
        };
        if cached.is_some_and(contradicts_row) || self.is_behind(row, client.evidence) {
            return self.detect(state, index);
        }

        if row.is_some_and(|row| row.node == Node::Legacy) {
            self.coverage.record(Event::NotAKey);
            return state.clients[index].finish();
        }

        state.clients[index].cached[client.key] = row;
        match (client.phase, row) {
            (Phase::Confirming(write), _) => self.claim(write),
            (Phase::ReadingBack(write), Some(row)) if row == write.new => self.claim(write),
            (Phase::ReadingBack(write), None) if self.has(Flaw::InsertPresumed) => {
                self.claim(write)
            }
            (Phase::Reading, Some(Row { value, node: Node::Attempt { client: writer, .. } }))
                if self.has(Flaw::ClaimedOnReload) && cached.is_none() && writer == index =>
            {
                Phase::Issuing(value)
            }
            (Phase::ReadingBack(_), _) => {
                self.read_watermarks(state, index);
                if self.is_behind(row, state.clients[index].evidence) {
                    Phase::Reading
                } else {
                    self.attempt(state, index)
                }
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

    /// Stops the client without reporting a key.
    fn stop(&self, state: &mut State, index: usize) -> Phase {
        self.observe_stop(state, index);
        state.clients[index].finish();
        Phase::Stopped
    }

    /// Removes `key` from the client's cache, unless it is in use (S23).
    pub(super) fn evict(&self, state: &mut State, index: usize, key: usize) -> Option<()> {
        let client = &mut state.clients[index];
        client.phase = match client.phase {
            Phase::Stopped if self.has(Flaw::StopEvicted) => client.finish(),
            Phase::Confirming(_) if self.has(Flaw::EvictedInFlight) => Phase::Reading,
            Phase::Idle | Phase::Stopped => client.phase,
            phase if key != client.key => phase,
            _ => return None,
        };
        client.cached[key].take()?;
        client.buffered = None;
        let node = Node::Attempt { client: index, number: state.attempts[index] };
        if state.delayed.iter().any(|write| write.new.node == node) {
            self.coverage.record(Event::EvictedWhileUnknown);
        }
        Some(())
    }

    /// Adopts the identity of a recovered parent, even while a reservation is in flight (S20).
    pub(super) fn resume(&self, state: &mut State, index: usize) -> Option<()> {
        let client = &mut state.clients[index];
        let parent = state.parent.filter(|it| !it.is_marked && it.identity != client.identity)?;
        let is_key_behind = value_of(state.rows[client.key]) < value_of(client.evidence);
        match client.phase {
            Phase::Opening => return None,
            Phase::Stopped if is_key_behind && !self.has(Flaw::ResumedUnchecked) => return None,
            _ => client.identity = parent.identity,
        }
        if self.has(Flaw::IdentityRefreshed) {
            client.call_identity = client.identity;
        }
        if client.phase == Phase::Stopped {
            self.coverage.record(Event::Resumed);
            client.ghost.must_refuse = false;
            client.phase = client.finish();
        }
        Some(())
    }
}
