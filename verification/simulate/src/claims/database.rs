//! A database that can go back to an earlier state, or split in two.

use std::sync::Mutex;

use crate::{Chance, Servers, SimulatedStore};
use lamport_seq::__private::lock;
use lamport_seq::testing::MemoryStore;

pub(super) struct Database {
    pub(super) network: SimulatedStore,
    /// Oldest first.
    backups: Mutex<Vec<MemoryStore>>,
}

impl Database {
    pub(super) fn new(rng: &Chance) -> Self {
        let network = SimulatedStore::new(rng.clone());
        network.servers().enable_slow_responses();
        Self { network, backups: Mutex::default() }
    }

    pub(super) fn servers(&self) -> &Servers {
        self.network.servers()
    }

    pub(super) fn back_up(&self) {
        lock(&self.backups).push(self.servers().backup());
    }

    pub(super) fn restore_first(&self) {
        self.servers().restore(&lock(&self.backups)[0]);
    }

    /// Restores the latest backup or any other, even one that an earlier restore has undone.
    pub(super) fn restore_any(&self) {
        let backups = lock(&self.backups);
        let rng = &self.servers().rng;
        let backup = if rng.happens(400) { backups.last() } else { rng.choose(&backups) };
        self.servers().restore(backup.expect("a backup was taken"));
    }

    /// Breaks the connections to a SQL server.
    pub(super) fn disconnect(&self) {
        *lock(&self.servers().epoch) += 1;
    }

    pub(super) fn change_instance(&self) {
        let servers = self.servers();
        *lock(&servers.instance) = servers.rng.uuid();
    }

    pub(super) fn split(&self) {
        *lock(&self.servers().copy) = Some(self.servers().backup());
    }

    /// Ends the network faults, and discards the second copy.
    pub(super) fn heal(&self) {
        self.network.heal();
        *lock(&self.servers().copy) = None;
    }
}
