//! Determines which clients are interchangeable.

use super::rules::{Rules, SerialConsistency, UuidPer};
use super::setup::{MAX_CLIENTS, Setup};

pub(crate) const PERMUTATIONS: [[u8; MAX_CLIENTS]; 6] =
    [[0, 1, 2], [1, 0, 2], [0, 2, 1], [1, 2, 0], [2, 0, 1], [2, 1, 0]];

/// Describes which clients and UUIDs are interchangeable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Symmetry {
    /// Bit set of the entries of [`PERMUTATIONS`] that preserve client roles.
    pub(crate) orders: u8,
    pub(crate) clients: u8,
    pub(crate) handles: [u8; MAX_CLIENTS],
    pub(crate) uuid: UuidPer,
}

impl Symmetry {
    pub(crate) fn of(setup: &Setup, rules: &Rules) -> Self {
        let mut orders = 0;
        for (bit, order) in PERMUTATIONS.iter().enumerate() {
            if preserves_roles(setup, rules, *order) {
                orders |= 1 << bit;
            }
        }
        Self { orders, clients: setup.clients, handles: setup.handles, uuid: rules.uuid }
    }
}

#[cfg(test)]
impl Symmetry {
    /// Allows only the identity permutation.
    pub(crate) fn disabled(self) -> Self {
        Self { orders: 1, ..self }
    }
}

/// Returns whether `order` maps every client to one with the same configuration.
fn preserves_roles(setup: &Setup, rules: &Rules, order: [u8; MAX_CLIENTS]) -> bool {
    let moved = |at: usize| usize::from(order[at]);
    (0..MAX_CLIENTS).all(|a| {
        let absent = a >= usize::from(setup.clients);
        let local = rules.serial_consistency == SerialConsistency::FirstIsLocal && a == 0;
        let together = |b| {
            let before = setup.handles[a] == setup.handles[b];
            before == (setup.handles[moved(a)] == setup.handles[moved(b)])
        };
        let same_block = setup.blocks[a] == setup.blocks[moved(a)];
        (!(absent || local) || moved(a) == a) && same_block && (0..MAX_CLIENTS).all(together)
    })
}
