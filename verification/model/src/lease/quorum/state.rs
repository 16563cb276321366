//! The state and actions of the quorum model.

use crate::lease::state::{CLIENTS, Condition, Row, Write};

pub(super) const STORES: usize = 3;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct State {
    pub(super) rows: [Option<Row>; STORES],
    pub(super) clients: [Client; CLIENTS],
    /// Writes in flight that no client is waiting for, sorted by target store.
    pub(super) delayed: Vec<(usize, Write)>,
    pub(super) grants: u8,
    pub(super) renewals: u8,
    pub(super) losses: u8,
    /// Number of UUIDs generated so far.
    pub(super) uuid_count: u8,
    /// A store has lost its row.
    pub(super) row_lost: bool,
    pub(super) violation: Option<Violation>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Client {
    pub(super) seen: [Option<Observation>; STORES],
    pub(super) phase: Phase,
}

/// An observed row and the number of ticks for which it has been unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Observation {
    pub(super) row: Option<Row>,
    pub(super) watched: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Phase {
    Idle,
    Acquiring { grant: Row, sent: Sent<Condition> },
    Holding { grant: Row, left: u8, renewing: Option<Renewing> },
}

/// A renewal that was sent to all stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Renewing {
    pub(super) write: Write,
    pub(super) sent: Sent<()>,
}

/// The progress of a write that was sent to several stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Sent<T> {
    /// The stores that have not responded yet.
    pub(super) to: [Option<T>; STORES],
    /// Number of stores that applied the write.
    pub(super) applied: u8,
    /// Ticks since the write was sent.
    pub(super) waited: u8,
}

impl<T> Sent<T> {
    /// Returns whether a quorum is still possible.
    pub(super) fn may_succeed(&self) -> bool {
        usize::from(self.applied) + self.to.iter().flatten().count() > STORES / 2
    }

    pub(super) fn has_quorum(&self) -> bool {
        usize::from(self.applied) > STORES / 2
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Violation {
    TwoHolders,
    SharedToken,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// A client reads all stores.
    Poll(usize),
    /// A client sends a grant to every store in which the lease is available.
    Acquire(usize),
    /// A client (first index) receives a response from a store (second index).
    Respond(usize, usize),
    /// A holder sends a renewal to all stores.
    Renew(usize),
    /// A client sends a release to all stores.
    Release(usize),
    /// A store applies a write that no client is waiting for.
    ApplyDelayed(usize),
    /// Time passes.
    Tick,
    /// A store loses its row.
    Lose(usize),
}
