//! One attempt, and those who write down what becomes of it: a history, and the store's records.

use crate::recording::PendingWrite;
use crate::store::{
    Record, RecordKind, RecordWriter, Row, Store, StoreErrorKind, StoreFuture, Swapped,
};
use crate::values::SequenceName;

/// One attempt, until it ends.
pub(super) struct Pending<'a> {
    history: PendingWrite,
    notes: &'a RecordWriter,
    /// `None`: the store keeps no records.
    record: Option<Record>,
    increment: i64,
    /// Whether the store writes the record with the row.
    is_recorded: bool,
    /// Whether it is certain that nothing was changed.
    has_failed: bool,
}

impl<'a> Pending<'a> {
    pub(super) fn new(
        history: PendingWrite,
        notes: &'a RecordWriter,
        record: Option<Record>,
        increment: i64,
    ) -> Self {
        Self { history, notes, record, increment, is_recorded: false, has_failed: false }
    }

    /// The write together with its record, in one transaction. `None`: the store can't, as on Cassandra.
    pub(super) fn swap_and_record<'b>(
        &'b mut self,
        store: &'b dyn Store,
        name: &'b SequenceName,
        row: &'b Row,
        deadline: tokio::time::Instant,
    ) -> Option<StoreFuture<'b, Swapped>> {
        // The records of a strict sequence are drawn together: there is one for each reservation.
        let record = self.record.as_ref().filter(|record| record.kind != RecordKind::Among)?;
        let sent = store.records()?.swap_and_record(name, row, record, deadline)?;
        self.is_recorded = true;
        Some(sent)
    }

    /// Another client was first.
    pub(super) fn conflict(&mut self) {
        self.history.conflict();
        self.has_failed = true;
    }

    pub(super) fn failed(&mut self, kind: StoreErrorKind) {
        self.history.failed(kind);
        // S3: unknown is not failed.
        self.has_failed = !matches!(kind, StoreErrorKind::Unknown | StoreErrorKind::Gone);
    }

    /// The end: what was reserved is this client's own, or is never used (S1).
    pub(super) fn end(self, is_ours: bool) {
        self.history.end(is_ours);
        let Some(record) = self.record else { return };
        if !is_ours && !self.has_failed {
            self.notes.write(Record { kind: RecordKind::Doubt, ..record }, self.increment);
        } else if is_ours && !self.is_recorded {
            self.notes.write(record, self.increment);
        }
    }
}
