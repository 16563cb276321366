//! The kinds of fault that a setup can enable.

/// A network or client fault, a disaster that damages the row, or an operator action.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A write times out because the request or response is lost or delayed (S3).
    Timeout,
    /// A client's deadline expires before its write is confirmed (S13).
    GiveUp,
    /// A driver retry, speculative execution or coordinator delivers a write twice (S8).
    Duplicate,
    /// A process crashes and may restart.
    Crash,
    /// The row reverts to an earlier version, as after a restore or data loss on a replica.
    Restore,
    /// A plain write resets the row's value to the start.
    Reset,
    /// A plain write with a future timestamp hides later writes to the value or the whole row.
    Shadow,
    /// Like `Shadow`, but the clock can catch up with the timestamp during the run.
    BriefShadow,
    /// `DELETE`, `TRUNCATE` or a TTL removes the row while no insert is in flight.
    Lose,
    /// Like `Lose`, but also while an insert is in flight.
    LoseEarly,
    /// A node's clock runs ahead, so transactions get future write times.
    Skew,
    /// An operator drops the sequence.
    Drop,
    /// An operator recreates the sequence.
    Recreate,
    /// An operator forcibly releases a held lease.
    Break,
}

/// A set of [`Kind`]s.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Kinds(u16);

impl Kinds {
    /// Network and client faults, all of which the protocol must tolerate.
    pub const NETWORK: Self =
        Self::of(&[Kind::Timeout, Kind::GiveUp, Kind::Duplicate, Kind::Crash]);
    /// Disasters that roll the row back and so end an epoch.
    pub const ROLLBACK: Self = Self::of(&[Kind::Restore, Kind::Reset]);
    /// Disasters that roll back, shadow or remove the row.
    pub const DISASTERS: Self = Self::ROLLBACK.union(Self::of(&[Kind::Shadow, Kind::Lose]));
    /// Operator actions on a sequence.
    pub const OPERATORS: Self = Self::of(&[Kind::Drop, Kind::Recreate]);

    /// Creates a set from a list of kinds.
    pub const fn of(kinds: &[Kind]) -> Self {
        let mut set = 0;
        let mut at = 0;
        while at < kinds.len() {
            set |= 1 << kinds[at] as u16;
            at += 1;
        }
        Self(set)
    }

    /// Returns the union of both sets.
    #[must_use]
    pub const fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Returns whether the set contains `kind`.
    pub const fn contains(self, kind: Kind) -> bool {
        self.0 & (1 << kind as u16) != 0
    }

    /// Returns whether the set is empty.
    pub const fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Returns whether the sets have a kind in common.
    pub const fn intersects(self, others: Self) -> bool {
        self.0 & others.0 != 0
    }

    pub(crate) fn describe_faults(self) -> String {
        self.describe(&[
            (Kind::Timeout, "timeout"),
            (Kind::GiveUp, "expired deadline"),
            (Kind::Duplicate, "duplicate delivery"),
            (Kind::Crash, "crash"),
        ])
    }

    pub(crate) fn describe_disasters(self) -> String {
        self.describe(&[
            (Kind::Restore, "restore"),
            (Kind::Reset, "value reset"),
            (Kind::Shadow, "shadow"),
            (Kind::BriefShadow, "brief shadow"),
            (Kind::Lose, "lost row"),
            (Kind::LoseEarly, "row lost during insert"),
            (Kind::Skew, "clock skew"),
            (Kind::Drop, "drop"),
            (Kind::Recreate, "recreate"),
            (Kind::Break, "forced release"),
        ])
    }

    fn describe(self, labels: &[(Kind, &str)]) -> String {
        let enabled = labels.iter().filter(|(kind, _)| self.contains(*kind));
        enabled.map(|(_, label)| *label).collect::<Vec<_>>().join(", ")
    }
}
