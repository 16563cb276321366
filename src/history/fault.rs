//! Injected faults and the stop causes that they explain.

use std::borrow::Cow;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::error::StopCause;

/// A fault injected by a nemesis. Only faults that affect the checker have their own variant.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Fault<'a> {
    /// The row is rolled back by a restore, a lost write or a replaced file. Starts a new epoch.
    Restore,
    /// The row is written without a condition. Starts a new epoch.
    PlainWrite,
    /// The row is deleted, truncated or expires.
    RowDeleted,
    /// An operator drops the sequence.
    Drop,
    /// An operator recreates the sequence with a new identity.
    Recreate,
    /// Any other fault, such as `kill`, `pause` or `partition`. All guarantees must still hold.
    #[serde(untagged, borrow)]
    Other(Cow<'a, str>),
}

impl Fault<'_> {
    /// Converts this fault to one that owns its name.
    pub fn into_owned(self) -> Fault<'static> {
        match self {
            Self::Restore => Fault::Restore,
            Self::PlainWrite => Fault::PlainWrite,
            Self::RowDeleted => Fault::RowDeleted,
            Self::Drop => Fault::Drop,
            Self::Recreate => Fault::Recreate,
            Self::Other(name) => Fault::Other(Cow::Owned(name.into_owned())),
        }
    }

    /// Returns whether this fault can roll back the row, so that uniqueness does not hold across
    /// it.
    pub fn begins_epoch(&self) -> bool {
        matches!(self, Self::Restore | Self::PlainWrite)
    }

    /// Returns whether this fault justifies a stop with `cause`.
    pub fn explains(&self, cause: Cause) -> bool {
        match self {
            Self::Restore => true,
            Self::PlainWrite => cause != Cause::Gone,
            Self::RowDeleted => matches!(cause, Cause::Missing | Cause::Corrupt | Cause::Gone),
            Self::Drop => cause == Cause::Retired,
            Self::Recreate => cause == Cause::Recreated,
            Self::Other(_) => false,
        }
    }
}

impl fmt::Display for Fault<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// Why a sequence stopped: a [`StopCause`] without its details.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Cause {
    /// The row is missing.
    Missing,
    /// The row is behind the watermark.
    Regressed,
    /// The sequence was recreated.
    Recreated,
    /// The sequence was dropped.
    Retired,
    /// An applied write is not visible.
    Shadowed,
    /// The write timestamps reveal an unconditional write.
    PlainWrite,
    /// The definition changed in a way that `alter` does not allow.
    Redefined,
    /// The row is invalid.
    Corrupt,
    /// The store no longer exists.
    Gone,
}

impl From<&StopCause> for Cause {
    fn from(cause: &StopCause) -> Self {
        match cause {
            StopCause::Missing => Self::Missing,
            StopCause::Regressed { .. }
            | StopCause::RolledBack { .. }
            | StopCause::KeyRolledBack { .. }
            | StopCause::IdInUse { .. }
            | StopCause::AwaitingRecovery => Self::Regressed,
            StopCause::Recreated { .. } => Self::Recreated,
            StopCause::Retired => Self::Retired,
            StopCause::Shadowed { .. } => Self::Shadowed,
            StopCause::PlainWrite(_) => Self::PlainWrite,
            StopCause::Redefined { .. } => Self::Redefined,
            StopCause::Corrupt(_) => Self::Corrupt,
            StopCause::Gone(_) => Self::Gone,
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}
