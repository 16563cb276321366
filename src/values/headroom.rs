//! The user's choice of how many IDs a sequence may skip after a crash.

use std::num::NonZeroU32;

/// How far a sequence's ceiling is kept ahead of its last reserved ID, with `skip-ahead`.
///
/// After a crash of the cluster, the sequence continues from its ceiling. A small headroom
/// therefore leaves a small gap, but a sudden burst that exceeds it must wait for the cluster's
/// disks. While clients take more IDs in a minute than the headroom, it grows to that number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Headroom {
    /// A thousandth of the remaining IDs, but at least 100 and at most 1,000,000.
    #[default]
    Automatic,
    /// This many IDs.
    Ids(NonZeroU32),
}

impl Headroom {
    /// Returns the chosen number of IDs, if there is one.
    pub const fn ids(self) -> Option<NonZeroU32> {
        match self {
            Self::Automatic => None,
            Self::Ids(ids) => Some(ids),
        }
    }
}
