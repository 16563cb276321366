//! Reports an attempt's outcome to the history and to the store's reservation records.

use super::Protocol;
use super::handle::{RecordFields, RecordWriter};
use crate::recording::PendingWrite;
use crate::store::{Record, RecordKind, Row, Store, StoreErrorKind, StoreFuture, Swapped};
use crate::values::{LamportTimestamp, SequenceName};

/// An attempt whose outcome has not been reported yet.
pub(super) struct Pending<'a> {
    history: PendingWrite,
    records: &'a RecordWriter,
    /// `None` if the store does not support records.
    record: Option<Record>,
    increment: i64,
    /// Whether the store writes the record in the same transaction as the row.
    is_recorded: bool,
    /// Whether the write is known not to have been applied.
    has_failed: bool,
}

impl<'a> Pending<'a> {
    /// Reports that `protocol` is about to move the row from `old` to `new`.
    pub(super) fn begin(
        protocol: &'a Protocol,
        old: &Row,
        new: LamportTimestamp,
        fields: RecordFields,
    ) -> Self {
        let definition = old.definition();
        let records = &protocol.records;
        Self {
            history: protocol.recording.sent(&definition, old.timestamp.value, new),
            records,
            record: records.draft(fields, old.timestamp, new),
            increment: definition.increment_by(),
            is_recorded: false,
            has_failed: false,
        }
    }

    /// Writes the row and its record in one transaction. Returns `None` if that is unsupported, as
    /// on Cassandra.
    pub(super) fn swap_and_record<'b>(
        &'b mut self,
        store: &'b dyn Store,
        name: &'b SequenceName,
        row: &'b Row,
        deadline: tokio::time::Instant,
    ) -> Option<StoreFuture<'b, Swapped>> {
        // Strict sequences reserve too often for one record each, so their records are coalesced.
        let record = self.record.as_ref().filter(|record| record.kind != RecordKind::Among)?;
        let sent = store.records()?.swap_and_record(name, row, record, deadline)?;
        self.is_recorded = true;
        Some(sent)
    }

    /// Records that another client won the race.
    pub(super) fn conflict(&mut self) {
        self.history.conflict();
        self.has_failed = true;
    }

    pub(super) fn failed(&mut self, kind: StoreErrorKind) {
        self.history.failed(kind);
        // S3: an unknown outcome is not a failure.
        self.has_failed = !matches!(kind, StoreErrorKind::Unknown | StoreErrorKind::Gone);
    }

    /// Records the final outcome: the client either owns the range or abandons it (S1).
    pub(super) fn end(self, is_ours: bool) {
        self.history.end(is_ours);
        let Some(record) = self.record else { return };
        if !is_ours && !self.has_failed {
            self.records.write(Record { kind: RecordKind::Doubt, ..record }, self.increment);
        } else if is_ours && !self.is_recorded {
            self.records.write(record, self.increment);
        }
    }
}
