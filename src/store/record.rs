//! Reservation records: the audit trail that `lseq explain` reads.
//!
//! Records are informational. They may be lost, and no reservation waits for one.

use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use super::{Row, StoreFuture, Swapped};
use crate::values::{Definition, LamportTimestamp, SequenceName};

/// A generator's report of what happened to a range of IDs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    /// What happened to the IDs.
    pub kind: RecordKind,
    /// The first ID of the range.
    pub first: i64,
    /// The last ID of the range.
    pub last: i64,
    /// The attempt that reserved the range. The UUID starts with the generator's tag.
    pub attempt: Uuid,
    /// The timestamp that the write replaced. For a record without a write, holds the last issued
    /// ID.
    pub before: LamportTimestamp,
    /// The last ID that the generator had issued at the time.
    pub given: i64,
    /// A human-readable description of the host, process and program.
    pub client: String,
    /// The Unix time of the event, according to the client's clock.
    pub at: Duration,
}

/// What happened to the IDs of a [`Record`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum RecordKind {
    /// The generator reserved the whole range.
    Reserved,
    /// The generator reserved some IDs in the range. A strict generator merges each second's
    /// reservations into one record.
    Among,
    /// An operator advanced the sequence past the range.
    Advanced,
    /// The reservation's outcome is unknown, so the generator burned the range.
    Doubt,
    /// Unused when the generator was closed.
    Closed,
    /// The generator was closed after issuing all of this range, its last block.
    Done,
    /// Unused when the sequence stopped.
    Stopped,
    /// Unused because the generator observed a later ID or reserved a contiguous range.
    Skipped,
    /// A kind introduced by a later version.
    Unknown,
}

impl RecordKind {
    const ALL: [(Self, &str); 9] = [
        (Self::Reserved, "reserved"),
        (Self::Among, "among"),
        (Self::Advanced, "advanced"),
        (Self::Doubt, "doubt"),
        (Self::Closed, "closed"),
        (Self::Done, "done"),
        (Self::Stopped, "stopped"),
        (Self::Skipped, "skipped"),
        (Self::Unknown, "unknown"),
    ];

    /// Returns the value stored in the `kind` column.
    pub fn as_str(self) -> &'static str {
        Self::ALL.iter().find(|(kind, _)| *kind == self).map_or("", |(_, word)| word)
    }

    /// Parses a value of the `kind` column. Unrecognized values become [`Unknown`](Self::Unknown).
    pub fn of(word: &str) -> Self {
        Self::ALL.iter().find(|(_, known)| *known == word).map_or(Self::Unknown, |(kind, _)| *kind)
    }

    /// Returns whether the IDs were reserved but never issued.
    pub(crate) fn is_unused(self) -> bool {
        matches!(self, Self::Closed | Self::Stopped | Self::Skipped)
    }

    /// Returns whether this kind describes a write to the sequence's row.
    pub(crate) fn is_write(self) -> bool {
        matches!(self, Self::Reserved | Self::Among | Self::Advanced | Self::Doubt)
    }
}

/// Selects a page of records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RecordPage {
    /// The UTC day the records were written, counted from 1970-01-01.
    pub day: u32,
    /// Selects records whose last ID is at or past this one.
    pub from: i64,
    /// Whether the sequence ascends. Records are returned in the sequence's direction.
    pub is_rising: bool,
    /// The maximum number of records.
    pub limit: u32,
}

impl RecordPage {
    /// Selects the furthest records of a day, by reading against the sequence's direction.
    pub(crate) fn furthest(day: u32, definition: Definition, limit: u32) -> Self {
        let is_rising = definition.increment_by() < 0;
        Self { day, from: if is_rising { i64::MIN } else { i64::MAX }, is_rising, limit }
    }
}

/// The reservation record storage of a [`Store`](super::Store).
pub trait Records: Send + Sync {
    /// Writes a record. Must be idempotent.
    fn write_record<'a>(
        &'a self,
        name: &'a SequenceName,
        record: &'a Record,
        deadline: Instant,
    ) -> StoreFuture<'a, ()>;

    /// Moves the row from `expected` to the record's last ID and attempt, like
    /// [`Store::swap`](super::Store::swap), and writes the record in the same transaction. Returns
    /// `None` if unsupported, in which case the caller writes them separately.
    fn swap_and_record<'a>(
        &'a self,
        name: &'a SequenceName,
        expected: &'a Row,
        record: &'a Record,
        deadline: Instant,
    ) -> Option<StoreFuture<'a, Swapped>> {
        let _ = (name, expected, record, deadline);
        None
    }

    /// Returns the earliest day that may have records for the sequence.
    fn first_day<'a>(&'a self, name: &'a SequenceName, deadline: Instant) -> StoreFuture<'a, u32>;

    /// Reads the records of one day.
    fn read_records<'a>(
        &'a self,
        name: &'a SequenceName,
        page: RecordPage,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Record>>;
}

const DAY: Duration = Duration::from_hours(24);

/// How long records are kept by default.
pub(crate) const RECORD_RETENTION: Duration = Duration::from_secs(90 * DAY.as_secs());

/// Converts a Unix time to days since 1970-01-01.
pub(crate) fn day(at: Duration) -> u32 {
    u32::try_from(at.as_secs() / DAY.as_secs()).unwrap_or(u32::MAX)
}

/// Converts a Unix time to the milliseconds stored in tables.
#[cfg(any(feature = "cassandra", feature = "sqlite"))]
pub(super) fn millis(at: Duration) -> i64 {
    i64::try_from(at.as_millis()).unwrap_or(i64::MAX)
}

/// Converts stored milliseconds to a Unix time.
#[cfg(any(feature = "cassandra", feature = "sqlite"))]
pub(super) fn time(millis: i64) -> Duration {
    Duration::from_millis(u64::try_from(millis).unwrap_or(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_round_trip() {
        for (kind, word) in RecordKind::ALL {
            assert_eq!((kind.as_str(), RecordKind::of(word)), (word, kind));
        }
        assert_eq!(RecordKind::of("of a later version"), RecordKind::Unknown);
    }
}
