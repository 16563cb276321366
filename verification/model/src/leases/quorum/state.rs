//! What there is at one moment.

use super::super::state::{CLIENTS, Condition, Row, Write};

/// The stores, of which two make a quorum.
pub(super) const STORES: usize = 3;

/// Everything.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct State {
    pub(super) rows: [Option<Row>; STORES],
    pub(super) clients: [Client; CLIENTS],
    /// Writes that are under way though nobody waits for them, by store; in order.
    pub(super) late: Vec<(usize, Write)>,
    pub(super) grants: u8,
    pub(super) renewals: u8,
    pub(super) losses: u8,
    /// How many uuids there are.
    pub(super) made: u8,
    /// A store has lost its row.
    pub(super) forgot: bool,
    pub(super) violation: Option<Violation>,
}

/// What a client has seen of the stores, and what it is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Client {
    pub(super) seen: [Option<Sight>; STORES],
    pub(super) role: Role,
}

/// A row that a client watches, and for how long it has not changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Sight {
    pub(super) row: Option<Row>,
    pub(super) watched: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Role {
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

/// What was sent to several stores at once, and what has come back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Sent<T> {
    /// The stores that have not answered yet.
    pub(super) to: [Option<T>; STORES],
    /// How many have applied it.
    pub(super) applied: u8,
    /// How long ago it was.
    pub(super) waited: u8,
}

impl<T> Sent<T> {
    /// Whether a quorum can still come together.
    pub(super) fn may_succeed(&self) -> bool {
        usize::from(self.applied) + self.to.iter().flatten().count() > STORES / 2
    }

    /// Whether more than half of the stores have applied it.
    pub(super) fn has_quorum(&self) -> bool {
        usize::from(self.applied) > STORES / 2
    }
}

/// What must never be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Violation {
    TwoHolders,
    OneToken,
}

/// One step of somebody.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// A client looks at all stores.
    Look(usize),
    /// A client sends a grant to all stores where the lease can be had.
    Acquire(usize),
    /// A store answers a client.
    Answer(usize, usize),
    /// A holder sends a renewal to all stores.
    Renew(usize),
    /// A client gives up, or is through, and sends a release to all stores.
    Release(usize),
    /// A write lands for which nobody waits any more.
    Land(usize),
    /// Time passes.
    Tick,
    /// A store loses its row.
    Lose(usize),
}
