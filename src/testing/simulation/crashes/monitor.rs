//! Judges a run by the IDs that callers receive.

use std::collections::BTreeSet;
use std::sync::Mutex;

use crate::runtime::lock;

#[derive(Default)]
pub(super) struct Monitor(Mutex<State>);

#[derive(Default)]
struct State {
    /// Each ID with its sequence and key.
    issued: BTreeSet<(&'static str, u64, i64)>,
    /// A dropped sequence, and the magnitude of its final value.
    dropped: Option<(&'static str, u64)>,
    is_healed: bool,
    violations: Vec<String>,
}

impl Monitor {
    /// Checks an ID. An ordinary sequence is treated as key 0.
    pub(super) fn issued(&self, name: &'static str, key: u64, id: i64) {
        let mut state = lock(&self.0);
        if !state.issued.insert((name, key, id)) {
            state.violations.push(format!("ID {id} of {name} was issued twice"));
        }
        if state.dropped.is_some_and(|(dropped, last)| dropped == name && id.unsigned_abs() > last)
        {
            state.violations.push(format!("ID {id} of {name} was reserved after its drop"));
        }
    }

    pub(super) fn dropped(&self, name: &'static str, value: i64) {
        lock(&self.0).dropped = Some((name, value.unsigned_abs()));
    }

    pub(super) fn heal(&self) {
        lock(&self.0).is_healed = true;
    }

    pub(super) fn is_healed(&self) -> bool {
        lock(&self.0).is_healed
    }

    pub(super) fn report(&self, message: String) {
        lock(&self.0).violations.push(message);
    }

    pub(super) fn violations(&self) -> Vec<String> {
        lock(&self.0).violations.clone()
    }
}
