//! Judges a run by the IDs and errors that callers receive, never by the stored watermarks.
//!
//! IDs are compared by magnitude, since every simulated sequence moves away from zero.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use crate::error::Stop;
use crate::runtime::lock;
use crate::testing::MemoryStore;

/// A watermark location and the protection that it owes its clients. Clones share both.
#[derive(Clone, Default)]
pub(super) struct Location {
    pub(super) storage: MemoryStore,
    protection: Arc<Mutex<Protection>>,
}

#[derive(Clone, Copy, Default)]
struct Protection {
    /// The furthest ID that the location must have evidence of.
    through: u64,
    /// How often the location has lost its data.
    losses: u32,
}

impl Location {
    pub(super) fn new(storage: MemoryStore) -> Self {
        Self { storage, ..Self::default() }
    }

    pub(super) fn lose_data(&self) {
        self.storage.clear_watermarks();
        let mut protection = lock(&self.protection);
        *protection = Protection { through: 0, losses: protection.losses + 1 };
    }
}

/// The protection of a client's locations, captured before a reservation begins.
pub(super) struct Snapshot(Vec<(Location, Protection)>);

impl Snapshot {
    pub(super) fn of(locations: &[Location]) -> Self {
        let capture = |location: &Location| (location.clone(), *lock(&location.protection));
        Self(locations.iter().map(capture).collect())
    }

    /// Returns the locations that have lost no data since the snapshot.
    fn intact(&self) -> impl Iterator<Item = &(Location, Protection)> {
        self.0.iter().filter(|(location, then)| lock(&location.protection).losses == then.losses)
    }

    /// Returns the furthest ID that the reservation must not repeat.
    pub(super) fn protected(&self) -> u64 {
        self.intact().map(|(_, then)| then.through).max().unwrap_or(0)
    }

    /// Requires the locations to protect all IDs up to `id` from now on.
    pub(super) fn protect(&self, id: u64) {
        for (location, _) in self.intact() {
            let mut protection = lock(&location.protection);
            protection.through = protection.through.max(id);
        }
    }
}

#[derive(Default)]
pub(super) struct Monitor(Mutex<State>);

#[derive(Default)]
struct State {
    issued: BTreeSet<i64>,
    is_rolled_back: bool,
    violations: Vec<String>,
}

impl Monitor {
    pub(super) fn rolled_back(&self) {
        lock(&self.0).is_rolled_back = true;
    }

    /// Checks an ID whose reservation began after `snapshot`.
    pub(super) fn issued(&self, id: i64, snapshot: &Snapshot) {
        let (mut state, protected) = (lock(&self.0), snapshot.protected());
        if id.unsigned_abs() <= protected {
            let problem =
                format!("ID {id} was issued despite evidence up to magnitude {protected}");
            state.violations.push(problem);
        }
        if !state.issued.insert(id) && !state.is_rolled_back {
            state.violations.push(format!("ID {id} was issued twice without data loss"));
        }
        snapshot.protect(id.unsigned_abs());
    }

    pub(super) fn stopped(&self, stop: &Stop) {
        let mut state = lock(&self.0);
        if !state.is_rolled_back {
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
