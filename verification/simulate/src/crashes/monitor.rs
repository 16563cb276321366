//! Judges a run by the IDs that callers receive.

use std::collections::BTreeMap;
use std::sync::Mutex;

use lamport_seq::__private::lock;
use lamport_seq::IdRange;

#[derive(Default)]
pub(super) struct Monitor(Mutex<State>);

#[derive(Default)]
struct State {
    /// The highest ID of each range, by its sequence, key and lowest ID.
    issued: BTreeMap<(&'static str, u64, i64), i64>,
    /// A dropped sequence, and the magnitude of its final value.
    dropped: Option<(&'static str, u64)>,
    is_healed: bool,
    violations: Vec<String>,
}

impl State {
    fn add(&mut self, name: &'static str, key: u64, low: i64, high: i64) {
        let previous = self.issued.range((name, key, i64::MIN)..=(name, key, high)).next_back();
        if let Some((_, end)) = previous.filter(|(_, end)| **end >= low) {
            self.violations.push(format!("ID {} of {name} was issued twice", high.min(*end)));
        }
        self.issued.insert((name, key, low), high);
    }
}

impl Monitor {
    pub(super) fn issued_range(&self, name: &'static str, range: IdRange) {
        let first = range.first();
        let last = range.last();
        lock(&self.0).add(name, 0, first.min(last), first.max(last));
    }

    /// Checks an ID. An ordinary sequence is treated as key 0.
    pub(super) fn issued(&self, name: &'static str, key: u64, id: i64) {
        let mut state = lock(&self.0);
        state.add(name, key, id, id);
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
