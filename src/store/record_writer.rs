//! What one generator writes down about its ids.

use std::sync::Arc;

use super::record_queue::RecordQueue;
use super::{Record, RecordKind, Watermark};
use crate::runtime::process;
use crate::values::{LamportTimestamp, Reservation};

/// Writes records about one sequence. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct RecordWriter {
    queue: Arc<RecordQueue>,
    watermark: Arc<Watermark>,
}

/// What the record of a write says beside the row before and after it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RecordFields {
    pub(crate) kind: RecordKind,
    /// The first id that the write takes.
    pub(crate) first: i64,
    /// How far the generator has given ids, or does with this write.
    pub(crate) given: i64,
}

impl RecordWriter {
    pub(super) fn new(queue: Arc<RecordQueue>, watermark: Arc<Watermark>) -> Self {
        Self { queue, watermark }
    }

    /// The record of a write that moves the row from `before` to `after`. `None`: the store keeps no records.
    pub(crate) fn draft(
        &self,
        note: RecordFields,
        before: LamportTimestamp,
        after: LamportTimestamp,
    ) -> Option<Record> {
        let RecordFields { kind, first, given } = note;
        self.queue.is_on().then(|| Record {
            kind,
            first,
            last: after.value,
            attempt: after.node,
            before,
            given,
            client: process::client().to_owned(),
            at: self.queue.now(),
        })
    }

    /// Writes a record, soon. The next one may continue it if it goes on by `increment`.
    pub(crate) fn write(&self, record: Record, increment: i64) {
        self.queue.push(&self.watermark.sequence, record, increment);
    }

    /// Writes that reserved ids were not given.
    pub(crate) fn write_unused(&self, kind: RecordKind, ids: Reservation, given: i64) {
        let Reservation { range, node } = ids;
        let note = RecordFields { kind, first: range.first(), given };
        let record = self.draft(note, given.into(), LamportTimestamp::new(range.last(), node));
        if let Some(record) = record {
            self.write(record, range.increment());
        }
    }
}
