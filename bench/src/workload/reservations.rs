//! Reservation counters.

use lamport_seq::Statistics;
use serde::{Deserialize, Serialize};

/// A client's reservation attempts, by outcome.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
pub(crate) struct Reservations {
    pub(crate) applied: u64,
    pub(crate) conflicts: u64,
    pub(crate) unknown: u64,
    /// The size of the latest block.
    pub(crate) block: u64,
}

impl Reservations {
    /// Returns the increase since `before`.
    pub(crate) fn since(self, before: Self) -> Self {
        Self {
            applied: self.applied - before.applied,
            conflicts: self.conflicts - before.conflicts,
            unknown: self.unknown - before.unknown,
            block: self.block,
        }
    }

    /// Adds the counters of another client.
    pub(crate) fn and(self, other: Self) -> Self {
        Self {
            applied: self.applied + other.applied,
            conflicts: self.conflicts + other.conflicts,
            unknown: self.unknown + other.unknown,
            block: self.block,
        }
    }
}

impl From<Statistics> for Reservations {
    fn from(all: Statistics) -> Self {
        let Statistics { reservations, conflicts, unknown, block_size, .. } = all;
        Self { applied: reservations, conflicts, unknown, block: block_size }
    }
}
