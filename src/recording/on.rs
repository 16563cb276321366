//! What the core tells a recorder, if it has one.

use std::sync::{Mutex, OnceLock};

use crate::error::{StopCause, StoreErrorKind};
use crate::history::{How, Incarnation, Operation, Recorder};
use crate::runtime::lock;
use crate::values::{Definition, IdRange, LamportTimestamp, Reservation, SequenceName};

/// The recorder that an application has given, if it has.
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

/// What the incarnations of one sequence on one store handle share in a history.
#[derive(Debug, Default)]
pub(crate) struct SharedRecording(OnceLock<First>);

/// The first incarnation that was recorded, and what later ones share with it.
#[derive(Debug)]
struct First {
    recorder: Recorder,
    handle: u32,
    incarnation: Incarnation,
}

impl SharedRecording {
    /// Records that an incarnation was opened, by a call that began at `began`, and found `value` in the row.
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
        let mut own = None;
        let first = self.0.get_or_init(|| {
            let handle = recorder.handle();
            let incarnation = open(handle);
            own = Some(incarnation.clone());
            First { recorder: recorder.clone(), handle, incarnation }
        });
        let shared = first.recorder.is(recorder);
        let another = || open(if shared { first.handle } else { recorder.handle() });
        Recording(Some(Own {
            incarnation: own.unwrap_or_else(another),
            recorder: recorder.clone(),
            sequence: sequence.clone(),
            definition: Mutex::new(*definition),
        }))
    }

    /// Records a stop. Call it when all callers can see the stop: a call that begins after this gives nothing (S5).
    pub(crate) fn stopped(&self, cause: &StopCause) {
        if let Some(first) = self.0.get() {
            first.incarnation.stop(cause.into());
        }
    }
}

/// What one incarnation records.
#[derive(Debug, Default)]
pub(crate) struct Recording(Option<Own>);

#[derive(Debug)]
struct Own {
    incarnation: Incarnation,
    recorder: Recorder,
    sequence: SequenceName,
    /// The last one that was recorded.
    definition: Mutex<Definition>,
}

impl Own {
    /// Records wider bounds. The client that widened them may not have a recorder, and ids beyond the old bounds would
    /// look wrong (S10).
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

    /// Records that an attempt is about to be sent, to move a row of this definition from `value` to `target`.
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

    /// Records what a caller is about to get. Call it while the buffer is locked, so that lines have the order of ids.
    pub(crate) fn gave(&self, gift: &impl Recorded, began: u64) {
        if let Some(own) = &self.0 {
            gift.record(&own.incarnation, began);
        }
    }

    /// Records an id that a caller is about to get from a local handle. Call it as [`gave`](Self::gave).
    pub(crate) fn gave_locally(&self, id: i64, handle: u32, began: u64) {
        if let Some(own) = &self.0 {
            own.incarnation.give_locally(id, handle, began);
        }
    }

    /// Records that the buffer gives only ids beyond `seen` from now on. Call it while the buffer is locked.
    pub(crate) fn observed(&self, seen: LamportTimestamp, began: u64) {
        if let Some(own) = &self.0 {
            own.incarnation.observe(seen, began);
        }
    }

    /// Records a floor that all generators of the handle share. Call it when all callers can see the floor.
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

/// One attempt, until it ends. Dropping it leaves its outcome unknown, as when its task is gone (S3).
#[derive(Debug)]
pub(crate) struct PendingWrite(Option<Operation>);

impl PendingWrite {
    /// Records the clean answer "not applied": another client was first.
    pub(crate) fn conflict(&mut self) {
        if let Some(operation) = self.0.take() {
            operation.fail("conflict");
        }
    }

    /// Records an error of the store, if its kind says that nothing was changed.
    pub(crate) fn failed(&mut self, kind: StoreErrorKind) {
        let why = match kind {
            // S3: unknown is not failed.
            StoreErrorKind::Unknown | StoreErrorKind::Gone => return,
            StoreErrorKind::NotApplied => "not applied",
            StoreErrorKind::Refused => "refused",
            StoreErrorKind::Corrupt => "corrupt",
        };
        if let Some(operation) = self.0.take() {
            operation.fail(why);
        }
    }

    /// Records the end: the range is this client's own, or the outcome is unknown (S1).
    pub(crate) fn end(self, is_ours: bool) {
        match self.0 {
            Some(operation) if is_ours => operation.ok(),
            Some(operation) => operation.info("unknown"),
            None => {}
        }
    }
}

/// What a caller is given.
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

/// The buffer was filled, and no caller got an id.
impl Recorded for () {
    fn record(&self, _: &Incarnation, _: u64) {}
}

/// A local handle got ids, and has not given one yet.
impl Recorded for Reservation {
    fn record(&self, _: &Incarnation, _: u64) {}
}
