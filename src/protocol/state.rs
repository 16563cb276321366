//! One client of one sequence: what it needs for the algorithm, and what it remembers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

use super::outage::Outage;
use super::turns::Turns;
use crate::recording::{MaybeRecorder, Recording};
use crate::runtime::ClientRng;
use crate::store::{RecordWriter, Row, Store, StoreHandle, Watermark};
use crate::values::SequenceName;

/// One client of one sequence: it carries out the protocol, one attempt at a time.
#[derive(Debug)]
pub(crate) struct Protocol {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) watermark: Arc<Watermark>,
    pub(crate) rng: ClientRng,
    pub(super) verify: Verify,
    pub(crate) outage: Outage,
    pub(super) turns: Turns,
    pub(crate) counts: Counts,
    pub(crate) recording: Recording,
    pub(crate) notes: RecordWriter,
    pub(super) warned_of_clocks: AtomicBool,
}

/// Whether an applied write is confirmed by a read (S7).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Verify {
    /// Every write is confirmed by a serial read: a plain write or a roll-back of the row is noticed before an
    /// id is given.
    #[default]
    Always,
    /// Only a write of unknown outcome is followed by a read. This saves one serial read per reservation and gives
    /// up the cross-check: if something writes the row without a condition, or a replica loses its state, ids are
    /// given twice and nobody is told. Safe only where neither can happen. Nor is it noticed that the sequence was
    /// dropped: stop such clients first.
    OnDoubt,
}

impl Protocol {
    pub(crate) fn new(
        store: &StoreHandle,
        name: &SequenceName,
        rng: ClientRng,
        verify: Verify,
    ) -> Self {
        let (watermark, notes) = store.track(name);
        Self {
            store: store.store().clone(),
            watermark,
            rng,
            verify,
            outage: Outage::default(),
            turns: Turns::default(),
            counts: Counts::default(),
            recording: Recording::default(),
            notes,
            warned_of_clocks: AtomicBool::new(false),
        }
    }

    /// Records what this incarnation does, from now on; `began` is when opening it began.
    pub(crate) fn record(&mut self, recorder: &MaybeRecorder, opened: &Row, began: u64) {
        let (definition, value) = (opened.definition(), opened.timestamp.value);
        let Watermark { sequence, recording, .. } = &*self.watermark;
        self.recording = recording.start(recorder, sequence, &definition, value, began);
    }

    pub(crate) fn name(&self) -> &SequenceName {
        &self.watermark.sequence
    }
}

/// What became of one client's writes.
#[derive(Debug, Default)]
pub(crate) struct Counts {
    /// How many ranges were reserved.
    pub(crate) reservations: AtomicU64,
    /// How often another client was first.
    pub(crate) conflicts: AtomicU64,
    /// How often the outcome was not known (S3).
    pub(crate) unknown: AtomicU64,
}
