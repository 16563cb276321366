//! Bounds and rule variants of the model of drops and moves.

use std::fmt;

use crate::checker::trace::quantity;

/// A deviation from the rules in `docs/design.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// S27: a client does not read the journal before it reserves.
    JournalUnread,
    /// S27: an entry applies only to the store instance that it was written in.
    EntryKeptToInstance,
    /// S27: a client does not read the row after an applied write.
    DropUnread,
    /// S28: a move does not read the locks again after it has written its own.
    LockUnchecked,
    /// S28: a move gives up as soon as it has withdrawn its lock.
    LockAbandoned,
}

/// Bounds of an exploration with two moves, one client and one restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    /// Total number of IDs that the client may reserve.
    pub reservations: u8,
}

impl Setup {
    pub(super) const BASE: Self = Self { reservations: 2 };
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "2 moves, 1 client, {}; 1 restore", quantity(self.reservations, "reservation"))
    }
}
