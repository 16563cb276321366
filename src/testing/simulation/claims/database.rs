//! A database that can go back to an earlier state, or split in two.

use std::sync::Mutex;

use crate::runtime::lock;
use crate::testing::MemoryStore;
use crate::testing::memory::Tables;
use crate::testing::simulation::{Chance, SimulatedStore};

pub(super) struct Database {
    pub(super) network: SimulatedStore,
    /// Oldest first.
    backups: Mutex<Vec<Tables>>,
}

impl Database {
    pub(super) fn new(rng: &Chance) -> Self {
        let network = SimulatedStore::new(rng.clone());
        network.enable_slow_responses();
        Self { network, backups: Mutex::default() }
    }

    pub(super) fn memory(&self) -> &MemoryStore {
        &self.network.servers().memory
    }

    pub(super) fn back_up(&self) {
        lock(&self.backups).push(self.memory().backup());
    }

    pub(super) fn restore_first(&self) {
        self.memory().restore(lock(&self.backups)[0].clone());
    }

    /// Restores the latest backup or any other, even one that an earlier restore has undone.
    pub(super) fn restore_any(&self) {
        let (backups, rng) = (lock(&self.backups), &self.network.servers().rng);
        let backup = if rng.happens(400) { backups.last() } else { rng.choose(&backups) };
        self.memory().restore(backup.expect("a backup was taken").clone());
    }

    pub(super) fn change_instance(&self) {
        let servers = self.network.servers();
        *lock(&servers.instance) = servers.rng.uuid();
    }

    pub(super) fn split(&self) {
        let copy = MemoryStore::new();
        copy.restore(self.memory().backup());
        *lock(&self.network.servers().copy) = Some(copy);
    }

    /// Ends the network faults, and discards the second copy.
    pub(super) fn heal(&self) {
        self.network.heal();
        *lock(&self.network.servers().copy) = None;
    }
}
