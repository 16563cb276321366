//! No-op versions of the hooks in `enabled.rs`, used without the `__history` feature.
#![expect(clippy::unused_self, reason = "the signatures must match the real hooks")]

use crate::error::{StopCause, StoreErrorKind};
use crate::values::{Definition, LamportTimestamp, SequenceName};

#[derive(Clone, Debug, Default)]
pub(crate) struct MaybeRecorder {}

impl MaybeRecorder {
    pub(crate) fn now(&self) -> u64 {
        0
    }

    pub(crate) fn alter(&self, _: &SequenceName, _: &Definition) {}
}

#[derive(Debug, Default)]
pub(crate) struct SharedRecording {}

impl SharedRecording {
    pub(crate) fn start(
        &self,
        _: &MaybeRecorder,
        _: &SequenceName,
        _: &Definition,
        _value: i64,
        _began: u64,
    ) -> Recording {
        Recording {}
    }

    pub(crate) fn stopped(&self, _: &StopCause) {}
}

#[derive(Debug, Default)]
pub(crate) struct Recording {}

impl Recording {
    pub(crate) const fn is_on(&self) -> bool {
        false
    }

    pub(crate) fn now(&self) -> u64 {
        0
    }

    pub(crate) fn sent(
        &self,
        _: &Definition,
        _value: i64,
        _target: LamportTimestamp,
    ) -> PendingWrite {
        PendingWrite {}
    }

    pub(crate) fn issued(&self, _: &impl Recorded, _began: u64) {}

    pub(crate) fn issued_locally(&self, _id: i64, _handle: u32, _began: u64) {}

    pub(crate) fn observed(&self, _seen: LamportTimestamp, _began: u64) {}

    pub(crate) fn advanced(&self, _id: i64) {}

    pub(crate) fn closed(&self) {}
}

#[derive(Debug)]
pub(crate) struct PendingWrite {}

impl PendingWrite {
    pub(crate) fn conflict(&mut self) {}

    pub(crate) fn failed(&mut self, _: StoreErrorKind) {}

    pub(crate) fn end(self, _is_ours: bool) {}
}

pub(crate) trait Recorded {}

impl<T> Recorded for T {}
