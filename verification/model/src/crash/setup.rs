//! Bounds and rule variants of the crash model.

use std::fmt;

use crate::checker::trace::quantity;

/// The number of IDs that a skip leaves out.
pub(super) const MARGIN: u8 = 2;

/// A deviation from the rules in `docs/design.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// S24: the nodes are not checked between the read of the row and the write.
    UncheckedBeforeWrite,
    /// S24: the nodes are not checked after the write.
    UncheckedAfterWrite,
    /// S24: the nodes are checked before the watermarks are raised.
    CheckedBeforeRaising,
    /// S24: a new process accepts the current start times.
    StartTimesInMemory,
    /// S24: a new process assumes a loss.
    SkipOnStart,
    /// S25: a server reserves while its skip is still due.
    ReservedBeforeSkip,
    /// S25: a server does not wait until the skip is on disk.
    SkipUnsynced,
    /// S25: the start times are recorded before the skip.
    RecordedBeforeSkip,
    /// S25: a server records the start times that it sees after the wait.
    LatestStartTimesRecorded,
    /// S25: a skip for an earlier restart counts as the skip for this one.
    OldSkipAccepted,
    /// S25: the recorded start times are read before the row.
    StartTimesReadFirst,
    /// S25: the watermark of a lost skip counts as lost IDs.
    LostSkipCounted,
    /// S25: a sequence whose skip is refused continues without it.
    RefusedSkipResumed,
    /// S32: the declaration returns before the first record of the start times is on disk.
    DeclarationUnsynced,
    /// S32: the second client does not take part in the skip.
    DeclarationIgnored,
    /// S32: a server copies the declaration back to a store that has lost it.
    DeclarationCopiedBack,
    /// S32: a recovery restores the declaration before the row.
    DeclaredBeforeRows,
    /// S33: a client never waits for the disk before it issues an ID.
    RangeUnsynced,
    /// S33: a client compares only its own range with the margin.
    BurstUncounted,
    /// S33: a value counts as on disk as soon as it is confirmed.
    CheckpointUnsynced,
    /// S36: a drop returns before it is on disk.
    DropUnsynced,
}

/// Bounds of an exploration with two servers, in a store whose protection is `skip-ahead`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    /// Total number of IDs that the servers may reserve.
    pub reservations: u8,
    /// Maximum number of crashes of the cluster.
    pub crashes: u8,
    /// Maximum number of reserved IDs that one crash loses.
    pub lost_ids: u8,
    /// Maximum number of server restarts, with or without the host directory.
    pub restarts: u8,
    /// Whether the operator drops the sequence.
    pub drop: bool,
    /// Whether too few IDs remain for a skip.
    pub bounded: bool,
    /// Whether a `TRUNCATE` empties the store, and an operator then recovers it.
    pub truncate: bool,
}

impl Setup {
    pub(super) const BASE: Self = Self {
        reservations: 2,
        crashes: 1,
        lost_ids: MARGIN - 1,
        restarts: 0,
        drop: false,
        bounded: false,
        truncate: false,
    };

    /// A setup in which a crash can lose every reservation that is not on disk.
    pub(super) const LARGE_LOSS: Self =
        Self { reservations: MARGIN + 2, lost_ids: MARGIN + 2, ..Self::BASE };

    /// Returns whether the servers must recover from every crash without an operator.
    pub(super) fn is_within_bound(self) -> bool {
        self.lost_ids < MARGIN && !self.bounded && !self.truncate
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reservations = quantity(self.reservations, "reservation");
        let restarts = quantity(self.restarts, "server restart");
        write!(f, "2 servers, {reservations}, {restarts}; ")?;
        let lost = quantity(self.lost_ids, "ID");
        match self.crashes {
            0 => f.write_str("no crash")?,
            1 => write!(f, "1 crash that loses up to {lost}")?,
            crashes => write!(f, "{crashes} crashes that each lose up to {lost}")?,
        }
        write!(f, "; a margin of {MARGIN}")?;
        let options = [
            (self.drop, "; the operator drops the sequence"),
            (self.bounded, "; too few IDs remain for a skip"),
            (self.truncate, "; a `TRUNCATE` empties the store"),
        ];
        options.iter().filter(|(is_set, _)| *is_set).try_for_each(|(_, text)| f.write_str(text))
    }
}
