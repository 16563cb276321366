//! Judges a run by the IDs and errors that callers receive.

use std::collections::BTreeSet;
use std::sync::Mutex;

use lamport_seq::__private::lock;
use lamport_seq::Stop;

use crate::location::Snapshot;

#[derive(Default)]
pub(super) struct Monitor(Mutex<State>);

#[derive(Default)]
struct State {
    issued: BTreeSet<i64>,
    has_lost_writes: bool,
    violations: Vec<String>,
}

impl Monitor {
    pub(super) fn lost_writes(&self) {
        lock(&self.0).has_lost_writes = true;
    }

    /// Checks an ID whose reservation began after `snapshot`.
    pub(super) fn issued(&self, id: i64, snapshot: &Snapshot) {
        let mut state = lock(&self.0);
        let protected = snapshot.protected();
        if id.unsigned_abs() <= protected {
            let problem =
                format!("ID {id} was issued despite evidence up to magnitude {protected}");
            state.violations.push(problem);
        }
        if !state.issued.insert(id) && !state.has_lost_writes {
            state.violations.push(format!("ID {id} was issued twice without data loss"));
        }
        snapshot.protect(id.unsigned_abs());
    }

    pub(super) fn stopped(&self, stop: &Stop) {
        let mut state = lock(&self.0);
        if !state.has_lost_writes {
            state.violations.push(format!("false alarm: {stop}"));
        }
    }

    pub(super) fn report(&self, message: String) {
        lock(&self.0).violations.push(message);
    }

    pub(super) fn violations(&self) -> Vec<String> {
        lock(&self.0).violations.clone()
    }
}
