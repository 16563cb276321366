//! Judges a run by the IDs that callers receive.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use lamport_seq::__private::lock;
use lamport_seq::{SequenceInfo, StopCause};

use super::{Counter, DROPPED, PER_KEY};

#[derive(Default)]
pub(super) struct Monitor(Mutex<State>);

/// IDs are kept by magnitude, since every sequence moves away from zero.
#[derive(Default)]
struct State {
    issued: BTreeMap<Counter, BTreeSet<u64>>,
    /// The final value that the first successful drop has reported.
    last: Option<u64>,
    violations: Vec<String>,
}

impl Monitor {
    pub(super) fn issued(&self, counter: Counter, id: i64) {
        let is_new = lock(&self.0).issued.entry(counter).or_default().insert(id.unsigned_abs());
        if !is_new {
            self.report(format!("ID {id} of {counter:?} was issued twice"));
        }
    }

    pub(super) fn dropped(&self, info: &SequenceInfo) {
        let last = match info.rollback {
            Some(StopCause::RolledBack { seen, .. }) => seen.value,
            _ => info.timestamp.value,
        };
        // The value of an unused sequence can be on the other side of zero.
        let magnitude = (last * info.definition.increment_by().signum()).max(0).unsigned_abs();
        lock(&self.0).last.get_or_insert(magnitude);
    }

    pub(super) fn check_consecutive(&self) {
        let State { issued, violations, .. } = &mut *lock(&self.0);
        for (counter, ids) in issued {
            if counter.0 == PER_KEY && ids.last() != Some(&(ids.len() as u64)) {
                violations.push(format!("{counter:?} has a gap: {ids:?}"));
            }
        }
    }

    pub(super) fn report(&self, message: String) {
        lock(&self.0).violations.push(message);
    }

    pub(super) fn violations(&self) -> Vec<String> {
        let state = lock(&self.0);
        let furthest = state.issued.get(&DROPPED).and_then(BTreeSet::last).copied();
        let late = furthest.zip(state.last).filter(|(id, last)| id > last);
        let late = late.map(|(id, last)| format!("ID {id} was issued despite a drop at {last}"));
        state.violations.iter().cloned().chain(late).collect()
    }
}
