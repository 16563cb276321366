//! Judges a run by the IDs and errors that callers receive.
//!
//! IDs are compared by magnitude, since every simulated sequence moves away from zero.
//!
//! A *location* keeps watermarks, and *protects* the IDs that its clients have issued from being
//! repeated. A *mark* is a change of the sequence's own row that stops every client after a key has
//! lost writes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use lamport_seq::__private::lock;
use lamport_seq::__private::simulation::is_awaiting_recovery;
use lamport_seq::store::Row;
use lamport_seq::{Definition, Stop};

use super::parent_name;
use crate::SimulatedStore;
use crate::location::Snapshot;

pub(super) struct Monitor {
    store: SimulatedStore,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    keys: BTreeMap<u64, KeyState>,
    is_data_lost: bool,
    is_recovery_started: bool,
    violations: Vec<String>,
}

#[derive(Default)]
struct KeyState {
    issued: BTreeSet<u64>,
    /// The calls that were abandoned, saw an unknown outcome or are still in progress.
    unresolved: u32,
    has_lost_writes: bool,
    is_ordinary: bool,
}

/// What was true when a call began.
pub(super) struct Call {
    key: u64,
    furthest: u64,
    was_stopped: bool,
    /// The parent row, if it was marked.
    mark: Option<Row>,
    /// Captured no later than the start of the reservation that serves the call.
    snapshot: Snapshot,
}

impl Monitor {
    pub(super) fn new(store: SimulatedStore) -> Self {
        Self { store, state: Mutex::default() }
    }

    /// Returns every key that has been requested.
    pub(super) fn keys(&self) -> Vec<u64> {
        lock(&self.state).keys.keys().copied().collect()
    }

    pub(super) fn truncated(&self) {
        lock(&self.state).is_data_lost = true;
    }

    pub(super) fn lost_writes(&self, key: u64) {
        let mut state = lock(&self.state);
        state.is_data_lost = true;
        state.keys.entry(key).or_default().has_lost_writes = true;
    }

    pub(super) fn recovery_started(&self) {
        lock(&self.state).is_recovery_started = true;
    }

    fn mark(&self) -> Option<Row> {
        self.store.servers().current(&parent_name()).filter(is_awaiting_recovery)
    }

    /// Checks that a client which has finished publishing the rollback of a key has stopped all
    /// others (S19).
    pub(super) fn published(&self) {
        let is_unmarked =
            self.store.servers().current(&parent_name()).is_some() && self.mark().is_none();
        let mut state = lock(&self.state);
        if is_unmarked && !state.is_recovery_started {
            state
                .violations
                .push("a key was found behind, but the parent is not marked".to_owned());
        }
    }

    /// Begins a call. `was_stopped` is whether its process has already reported a stop.
    pub(super) fn begin(&self, key: u64, was_stopped: bool, snapshot: Snapshot) -> Call {
        let mut state = lock(&self.state);
        let known = state.keys.entry(key).or_default();
        known.unresolved += 1;
        let furthest = known.issued.last().copied().unwrap_or(0);
        Call { key, furthest, was_stopped, mark: self.mark(), snapshot }
    }

    /// Records that a call has ended without a reason to leave a gap.
    pub(super) fn resolved(&self, call: &Call) {
        lock(&self.state).keys.entry(call.key).or_default().unresolved -= 1;
    }

    /// Records that `call` has returned `id`, and reports a violation if it should not have.
    pub(super) fn issued(&self, call: &Call, id: i64) {
        let state = &mut *lock(&self.state);
        let known = state.keys.entry(call.key).or_default();
        let is_duplicate = !known.issued.insert(id.unsigned_abs());

        // From now on, the client's watermark locations must prevent a repetition of this ID. The
        // check below uses what they had to prevent before the call began.
        call.snapshot.protect(id.unsigned_abs());

        let problem = if call.was_stopped && !state.is_recovery_started {
            "after a stop"
        } else if call.mark.is_some() && call.mark == self.mark() {
            "while the sequence awaited recovery"
        } else if id.unsigned_abs() <= call.snapshot.protected() {
            "despite the evidence in a location"
        } else if known.is_ordinary {
            "although an ordinary sequence has the name"
        } else if known.has_lost_writes {
            // The key has lost writes, and this client could see no evidence of the ID. The
            // guarantee allows a duplicate in that case.
            if is_duplicate {
                self.store.servers().count("duplicate without evidence");
            }
            return;
        } else if is_duplicate {
            "twice"
        } else if id.unsigned_abs() < call.furthest {
            "after a later one"
        } else {
            return;
        };
        state.violations.push(format!("key {}: ID {id} was issued {problem}", call.key));
    }

    /// Records that an ordinary sequence was created with the name of `key`.
    pub(super) fn created_ordinary(&self, key: u64) {
        let state = &mut *lock(&self.state);
        let known = state.keys.entry(key).or_default();
        known.is_ordinary = true;
        if !known.issued.is_empty() {
            state.violations.push(format!("key {key} also became an ordinary sequence"));
        }
    }

    pub(super) fn stopped(&self, stop: &Stop) {
        let mut state = lock(&self.state);
        if !state.is_data_lost {
            state.violations.push(format!("false alarm: {stop}"));
        }
    }

    /// Checks that every key whose calls were all resolved has consecutive IDs.
    pub(super) fn check_gaps(&self, definition: Definition) {
        let state = &mut *lock(&self.state);
        let step = definition.increment_by().unsigned_abs();
        for (key, known) in state.keys.iter().filter(|(_, known)| known.unresolved == 0) {
            self.store.servers().count("key checked for gaps");
            if (0..).zip(&known.issued).any(|(index, id)| *id != 1 + index * step) {
                state.violations.push(format!("key {key} has a gap: {:?}", known.issued));
            }
        }
    }

    pub(super) fn report(&self, message: String) {
        lock(&self.state).violations.push(message);
    }

    pub(super) fn violations(&self) -> Vec<String> {
        lock(&self.state).violations.clone()
    }
}
