//! Watermark locations as a monitor sees them: by the IDs that their clients have issued, never by
//! the stored watermarks.
//!
//! IDs are compared by magnitude, since every simulated sequence moves away from zero. An ordinary
//! sequence is treated as key 0.
//!
//! A *location* is the store's own table, a directory on a host, or a watermark store
//! (`independent`). *Upkeep* says whether every reservation raises its watermark, or several share
//! one background write (`Coalesced`).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use lamport_seq::__private::lock;
use lamport_seq::StoreHandle;
use lamport_seq::store::{Upkeep, WatermarkOptions};
use lamport_seq::testing::MemoryStore;

use super::SimulatedConnection;
use super::watermarks::{RecentKeys, SimulatedWatermarks};

/// A watermark location and the protection that it owes its clients. Clones share both.
#[derive(Clone, Default)]
pub(super) struct Location {
    storage: MemoryStore,
    pub(super) recent: RecentKeys,
    protection: Arc<Mutex<Protection>>,
}

#[derive(Default)]
struct Protection {
    /// The furthest ID of each key that the location must have evidence of.
    through: BTreeMap<u64, u64>,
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
        protection.through.clear();
        protection.losses += 1;
    }

    /// Returns the furthest ID of `key` that the location must have evidence of.
    pub(super) fn protected(&self, key: u64) -> u64 {
        lock(&self.protection).through.get(&key).copied().unwrap_or(0)
    }

    fn losses(&self) -> u32 {
        lock(&self.protection).losses
    }
}

/// Returns a handle for `connection`, and the locations that every reservation through it must read
/// and raise. `upkeep` applies to the store's `own` location.
pub(super) fn attach(
    connection: &SimulatedConnection,
    own: &Location,
    upkeep: Upkeep,
    host: Option<&Location>,
    independent: Option<&Location>,
) -> (StoreHandle, Vec<Location>) {
    connection.enable_watermarks(upkeep);
    // The client reaches each location through its own connection, and so with the same faults.
    let reach = |location: &Location| {
        Arc::new(SimulatedWatermarks {
            connection: connection.clone(),
            storage: location.storage.clone(),
            recent: location.recent.clone(),
            upkeep: Upkeep::Immediate,
        })
    };

    let mut options = WatermarkOptions::default();
    if let Some(host) = host {
        options = options.host(reach(host));
    }
    if let Some(independent) = independent {
        options = options.independent(reach(independent));
    }

    // A coalesced location may lag, so a monitor does not rely on it.
    let own = (upkeep != Upkeep::Coalesced).then_some(own);
    let locations = [own, host, independent].into_iter().flatten().cloned().collect();
    (StoreHandle::new(connection.clone()).with_watermarks(options), locations)
}

/// The protection of one key in a client's locations, captured before a reservation begins.
#[derive(Clone)]
pub(super) struct Snapshot {
    key: u64,
    captured: Vec<Captured>,
}

#[derive(Clone)]
struct Captured {
    location: Location,
    through: u64,
    losses: u32,
}

impl Snapshot {
    pub(super) fn of(locations: &[Location], key: u64) -> Self {
        let capture = |location: &Location| Captured {
            location: location.clone(),
            through: location.protected(key),
            losses: location.losses(),
        };
        Self { key, captured: locations.iter().map(capture).collect() }
    }

    /// Returns the locations that have lost no data since the snapshot.
    fn intact(&self) -> impl Iterator<Item = &Captured> {
        self.captured.iter().filter(|then| then.location.losses() == then.losses)
    }

    /// Returns the furthest ID that the reservation must not repeat.
    pub(super) fn protected(&self) -> u64 {
        self.intact().map(|then| then.through).max().unwrap_or(0)
    }

    /// Requires the locations to protect all IDs up to `id` from now on.
    pub(super) fn protect(&self, id: u64) {
        for then in self.intact() {
            let mut protection = lock(&then.location.protection);
            let through = protection.through.entry(self.key).or_default();
            *through = id.max(*through);
        }
    }
}
