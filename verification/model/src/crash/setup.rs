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
    /// S26: automatic recovery ignores the record of a drop.
    DropRecordIgnored,
    /// S32: the declaration returns before the first record of the start times is on disk.
    DeclarationUnsynced,
    /// S32: the second client does not take part in the skip.
    DeclarationIgnored,
    /// S33: a client compares only its own range with the margin.
    BurstUncounted,
    /// S33: a value counts as on disk as soon as it is confirmed.
    CheckpointUnsynced,
}

/// Bounds of an exploration with two servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "independent options")]
pub struct Setup {
    /// Total number of IDs that the servers may reserve.
    pub reservations: u8,
    /// Maximum number of crashes of the cluster.
    pub crashes: u8,
    /// Maximum number of reserved IDs that one crash loses.
    pub lost_ids: u8,
    /// Maximum number of server restarts, with or without the host directory.
    pub restarts: u8,
    /// Whether a watermark store is configured.
    pub independent: bool,
    /// Whether the operator drops the sequence.
    pub drop: bool,
    /// Whether too few IDs remain for a skip.
    pub bounded: bool,
    /// Whether no start times are recorded yet.
    pub first_use: bool,
    /// Whether the store declares skipping, so that IDs beyond the margin wait for the disk.
    pub declared: bool,
}

impl Setup {
    pub(super) const BASE: Self = Self {
        reservations: 2,
        crashes: 1,
        lost_ids: MARGIN - 1,
        restarts: 0,
        independent: false,
        drop: false,
        bounded: false,
        first_use: false,
        declared: false,
    };

    /// A declared store, in which a crash can lose every reservation.
    pub(super) const DECLARED: Self =
        Self { declared: true, reservations: MARGIN + 2, lost_ids: MARGIN + 2, ..Self::BASE };

    /// Returns whether the servers must recover from every crash without an operator.
    pub(super) fn is_within_bound(self) -> bool {
        self.independent || (self.lost_ids < MARGIN && !self.bounded)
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
        if self.independent {
            f.write_str("; a watermark store")?;
        } else {
            write!(f, "; a margin of {MARGIN}")?;
        }
        let options = [
            (self.declared, "; the store declares skipping"),
            (self.drop, "; the operator drops the sequence"),
            (self.bounded, "; too few IDs remain for a skip"),
            (self.first_use, "; no start times are recorded yet"),
        ];
        options.iter().filter(|(is_set, _)| *is_set).try_for_each(|(_, text)| f.write_str(text))
    }
}
