//! The recording hooks used with the `__history` feature.

use std::sync::{Mutex, OnceLock};

use crate::error::{StopCause, StoreErrorKind};
use crate::history::{How, Incarnation, Operation, Recorder};
use crate::runtime::lock;
use crate::values::{Definition, IdRange, LamportTimestamp, Reservation, SequenceName};

/// The application's recorder, if it supplied one.
#[derive(Clone, Debug, Default)]
pub(crate) struct MaybeRecorder(Option<Recorder>);

impl From<&Recorder> for MaybeRecorder {
    fn from(recorder: &Recorder) -> Self {
        Self(Some(recorder.clone()))
    }
}

impl MaybeRecorder {
    pub(crate) fn now(&self) -> u64 {
        self.0.as_ref().map_or(0, Recorder::now)
    }

    /// Records that bounds are about to be widened.
    pub(crate) fn alter(&self, sequence: &SequenceName, wanted: &Definition) {
        if let Some(recorder) = &self.0 {
            recorder.alter(sequence.as_str(), wanted);
        }
    }
}

/// Recording state shared by all incarnations of a sequence on one store handle.
#[derive(Debug, Default)]
pub(crate) struct SharedRecording(OnceLock<First>);

/// The first recorded incarnation, whose handle number later ones reuse.
#[derive(Debug)]
struct First {
    recorder: Recorder,
    handle: u32,
    incarnation: Incarnation,
}

impl SharedRecording {
    /// Records that an open call, started at `began`, found `value` in the row.
    ///
    /// Each such call begins an `Incarnation` in the history. The result records its later events,
    /// or nothing if the application has no recorder.
    pub(crate) fn start(
        &self,
        recorder: &MaybeRecorder,
        sequence: &SequenceName,
        definition: &Definition,
        value: i64,
        began: u64,
    ) -> Recording {
        let MaybeRecorder(Some(recorder)) = recorder else { return Recording::default() };
        let open = |handle| recorder.open(handle, sequence.as_str(), definition, value, began);

        // `own` is set only if this call is the first for the sequence on this store handle.
        let mut own = None;
        let first = self.0.get_or_init(|| {
            let handle = recorder.handle();
            let incarnation = open(handle);
            own = Some(incarnation.clone());
            First { recorder: recorder.clone(), handle, incarnation }
        });

        // Later incarnations share the first one's handle number, if they share its recorder.
        let incarnation = match own {
            Some(incarnation) => incarnation,
            None if first.recorder.is(recorder) => open(first.handle),
            None => open(recorder.handle()),
        };
        Recording(Some(Active {
            incarnation,
            recorder: recorder.clone(),
            sequence: sequence.clone(),
            definition: Mutex::new(*definition),
        }))
    }

    /// Records a stop. Call this once the stop is visible to all callers, because no later call may
    /// issue an ID (S5).
    pub(crate) fn stopped(&self, cause: &StopCause) {
        if let Some(first) = self.0.get() {
            first.incarnation.stop(cause.into());
        }
    }
}

/// The recording hooks of one incarnation.
#[derive(Debug, Default)]
pub(crate) struct Recording(Option<Active>);

#[derive(Debug)]
struct Active {
    incarnation: Incarnation,
    recorder: Recorder,
    sequence: SequenceName,
    /// The most recently recorded definition.
    definition: Mutex<Definition>,
}

impl Active {
    /// Records widened bounds. The client that widened them may have no recorder, and IDs beyond
    /// the old bounds would otherwise look like violations (S10).
    fn learn(&self, found: Definition) {
        let mut known = lock(&self.definition);
        if *known != found {
            self.recorder.alter(self.sequence.as_str(), &found);
            *known = found;
        }
    }
}

impl Recording {
    #[inline]
    pub(crate) fn is_on(&self) -> bool {
        self.0.is_some()
    }

    pub(crate) fn now(&self) -> u64 {
        self.0.as_ref().map_or(0, |own| own.incarnation.now())
    }

    /// Records an attempt to advance the row from `value` to `target`, just before it is sent.
    pub(crate) fn sent(
        &self,
        found: &Definition,
        value: i64,
        target: LamportTimestamp,
    ) -> PendingWrite {
        PendingWrite(self.0.as_ref().map(|own| {
            own.learn(*found);
            own.incarnation.reserve(value, target)
        }))
    }

    /// Records issued IDs. Call this with the buffer locked, so that events are in ID order.
    pub(crate) fn issued(&self, ids: &impl Recorded, began: u64) {
        if let Some(own) = &self.0 {
            ids.record(&own.incarnation, began);
        }
    }

    /// Records an ID issued by a local handle. Call this with the buffer locked.
    pub(crate) fn issued_locally(&self, id: i64, handle: u32, began: u64) {
        if let Some(own) = &self.0 {
            own.incarnation.give_locally(id, handle, began);
        }
    }

    /// Records that the buffer gives only IDs beyond `seen` from now on. Call it while the buffer
    /// is locked.
    pub(crate) fn observed(&self, seen: LamportTimestamp, began: u64) {
        if let Some(own) = &self.0 {
            own.incarnation.observe(seen, began);
        }
    }

    /// Records a floor that all generators of the handle share. Call it when all callers can see
    /// the floor.
    pub(crate) fn advanced(&self, id: i64) {
        if let Some(own) = &self.0 {
            own.incarnation.advance(id);
        }
    }

    /// Records that the generator is closed. Call it while the buffer is locked.
    pub(crate) fn closed(&self) {
        if let Some(own) = &self.0 {
            own.incarnation.close();
        }
    }
}

/// A recorded attempt in progress. Dropping it, as when its task dies, leaves the outcome unknown
/// (S3).
#[derive(Debug)]
pub(crate) struct PendingWrite(Option<Operation>);

impl PendingWrite {
    /// Records that the write was not applied because another client won the race.
    pub(crate) fn conflict(&mut self) {
        if let Some(operation) = self.0.take() {
            operation.fail("conflict");
        }
    }

    /// Records a failure, if `kind` guarantees that nothing was changed.
    pub(crate) fn failed(&mut self, kind: StoreErrorKind) {
        let why = match kind {
            // S3: an unknown outcome is not a failure.
            StoreErrorKind::Unknown | StoreErrorKind::Gone => return,
            StoreErrorKind::NotApplied => "not applied",
            StoreErrorKind::Refused => "refused",
            StoreErrorKind::Corrupt => "corrupt",
        };
        if let Some(operation) = self.0.take() {
            operation.fail(why);
        }
    }

    /// Records success if the client owns the range, and an unknown outcome otherwise (S1).
    pub(crate) fn end(self, is_ours: bool) {
        match self.0 {
            Some(operation) if is_ours => operation.ok(),
            Some(operation) => operation.info("unknown"),
            None => {}
        }
    }
}

/// A value taken from the buffer that can be written to a history.
pub(crate) trait Recorded {
    fn record(&self, own: &Incarnation, began: u64);
}

impl Recorded for i64 {
    fn record(&self, own: &Incarnation, began: u64) {
        own.give(*self, began);
    }
}

impl Recorded for Vec<IdRange> {
    fn record(&self, own: &Incarnation, began: u64) {
        own.give_ranges(How::NextIds, self, began);
    }
}

impl Recorded for IdRange {
    fn record(&self, own: &Incarnation, began: u64) {
        own.give_ranges(How::Reserve, &[*self], began);
    }
}

/// Warming up the buffer issues no IDs.
impl Recorded for () {
    fn record(&self, _: &Incarnation, _: u64) {}
}

/// IDs lent to a local handle are recorded when the handle issues them.
impl Recorded for Reservation {
    fn record(&self, _: &Incarnation, _: u64) {}
}
