//! The protocol state of one client for one sequence.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

use super::contention::Contention;
use super::handle::{RecordWriter, SequenceState, StoreHandle};
use super::keys::Parent;
use super::outage::OutageTracker;
use crate::error::Error;
use crate::evidence::Locations;
use crate::recording::{MaybeRecorder, Recording};
use crate::runtime::ClientRng;
use crate::store::{Row, Store};
use crate::values::{Key, SequenceName};

/// Runs the reservation protocol for one sequence, one attempt at a time.
#[derive(Debug)]
pub(crate) struct Protocol {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) state: Arc<SequenceState>,
    pub(crate) locations: Arc<Locations>,
    pub(crate) handle: StoreHandle,
    pub(crate) rng: ClientRng,
    /// Shared by the keys of a sequence, so that an outage is logged once.
    pub(crate) outage: Arc<OutageTracker>,
    pub(super) contention: Contention,
    pub(crate) counts: Counts,
    pub(crate) recording: Recording,
    pub(crate) records: RecordWriter,
    pub(super) warned_of_clock_skew: AtomicBool,
    /// The per-key sequence, if this is one of its keys.
    pub(crate) parent: Option<Arc<Parent>>,
    /// Whether an ordinary sequence has been found under this key's name.
    pub(crate) is_name_taken: AtomicBool,
    /// Whether an operator's change leaves the watermarks to its caller, which raises them once the
    /// change is on disk (S33).
    pub(crate) defers_watermarks: bool,
}

impl Protocol {
    pub(crate) fn new(store: &StoreHandle, name: &SequenceName, rng: ClientRng) -> Self {
        let (state, records) = store.track(name);
        Self { records, ..Self::with_state(store, state, rng) }
    }

    /// Creates a protocol that keeps no reservation records.
    fn with_state(store: &StoreHandle, state: Arc<SequenceState>, rng: ClientRng) -> Self {
        Self {
            store: store.store().clone(),
            records: RecordWriter::disabled(state.clone()),
            state,
            locations: store.locations().clone(),
            handle: store.clone(),
            rng,
            outage: Arc::new(OutageTracker::new(store.latest_failure())),
            contention: Contention::default(),
            counts: Counts::default(),
            recording: Recording::default(),
            warned_of_clock_skew: AtomicBool::new(false),
            parent: None,
            is_name_taken: AtomicBool::new(false),
            defers_watermarks: false,
        }
    }

    /// Returns the protocol for one key. The store handle does not track its state, so dropping
    /// the protocol frees all of the key's memory (S23).
    pub(crate) fn for_key(parent: &Arc<Parent>, key: &Key) -> Result<Self, Error> {
        let shared = &parent.protocol;
        let state = SequenceState::for_key(&shared.state, key.row_name(shared.name())?);
        Ok(Self {
            outage: shared.outage.clone(),
            contention: Contention::of_key(),
            parent: Some(parent.clone()),
            ..Self::with_state(&shared.handle, state, shared.rng.clone())
        })
    }

    /// Returns the protocol of the whole sequence: the parent's for a key, and otherwise this one.
    pub(crate) fn root(&self) -> &Self {
        self.parent.as_ref().map_or(self, |parent| &parent.protocol)
    }

    /// Starts recording this incarnation in the history. `began` is when the open call started.
    pub(crate) fn start_history(&mut self, recorder: &MaybeRecorder, opened: &Row, began: u64) {
        let definition = opened.definition();
        let value = opened.timestamp.value;
        let SequenceState { sequence, recording, .. } = &*self.state;
        self.recording = recording.start(recorder, sequence, &definition, value, began);
    }

    #[inline]
    pub(crate) fn name(&self) -> &SequenceName {
        &self.state.sequence
    }
}

/// Counters for the outcomes of one client's writes.
#[derive(Debug, Default)]
pub(crate) struct Counts {
    pub(crate) reservations: AtomicU64,
    pub(crate) conflicts: AtomicU64,
    /// Writes with an unknown outcome (S3).
    pub(crate) unknown: AtomicU64,
}
