//! A range of IDs owned by one client.

use uuid::Uuid;

use super::range::IdRange;
use super::timestamp::LamportTimestamp;

/// A range that this client owns, and the attempt that reserved it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Reservation {
    pub(crate) range: IdRange,
    pub(crate) node: Uuid,
}

impl Reservation {
    /// Returns the timestamp of the last ID.
    pub(crate) fn end(&self) -> LamportTimestamp {
        LamportTimestamp::new(self.range.last(), self.node)
    }
}
