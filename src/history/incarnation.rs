//! Per-generator recording.

use super::event::{Advance, Close, Event, Give, How, Observe, Open, Reserve, Stop};
use super::fault::Cause;
use super::recorder::{Operation, Recorder};
use crate::values::{Definition, IdRange, LamportTimestamp};

/// Records the events of one generator. Created by [`Recorder::open`].
#[derive(Clone, Debug)]
pub struct Incarnation {
    recorder: Recorder,
    generator: u32,
}

impl Recorder {
    /// Records an open call that started at `began` and read `value` from the row.
    pub fn open(
        &self,
        handle: u32,
        sequence: &str,
        definition: &Definition,
        value: i64,
        began: u64,
    ) -> Incarnation {
        let generator = self.generator();
        self.write(|time| {
            Event::Open(Open {
                generator,
                handle,
                sequence: sequence.into(),
                definition: definition.into(),
                value,
                duration: time.saturating_sub(began),
                time,
            })
        });
        Incarnation { recorder: self.clone(), generator }
    }
}

impl Incarnation {
    /// Returns the current time, to pass as `began` when recording a call.
    pub fn now(&self) -> u64 {
        self.recorder.now()
    }

    /// Records an attempt to move the row from `old` to `target`.
    ///
    /// Call this before sending the write. Call [`Operation::ok`] only if this generator owns the
    /// range, and before issuing any of its IDs.
    pub fn reserve(&self, old: i64, target: LamportTimestamp) -> Operation {
        let generator = self.generator;
        let LamportTimestamp { value, node: attempt } = target;
        self.recorder.begin(|operation, time| {
            Event::Reserve(Reserve { generator, operation, attempt, old, value, time })
        })
    }

    /// Records one issued ID. Call this before returning the ID.
    ///
    /// The caller must have exclusive access to the generator, so that events are in ID order.
    pub fn give(&self, id: i64, began: u64) {
        self.recorder.write(|time| Event::Give(self.given(How::NextId, id, None, began, time)));
    }

    /// Records one ID issued by the nonzero local `handle`. See [`give`](Self::give).
    pub fn give_locally(&self, id: i64, handle: u32, began: u64) {
        self.recorder.write(|time| {
            let given = self.given(How::NextId, id, None, began, time);
            Event::Give(Give { local: handle, ..given })
        });
    }

    /// Records the ranges issued by one call, each from one reservation. See [`give`](Self::give).
    pub fn give_ranges(&self, how: How, ranges: &[IdRange], began: u64) {
        self.recorder.write_all(|time| {
            let given = move |range: &IdRange| {
                let to = (range.len() > 1).then_some(range.last());
                Event::Give(self.given(how, range.first(), to, began, time))
            };
            ranges.iter().map(given)
        });
    }

    fn given(&self, how: How, id: i64, to: Option<i64>, began: u64, time: u64) -> Give {
        let duration = time.saturating_sub(began);
        Give { generator: self.generator, local: 0, id, to, how, duration, time }
    }

    /// Records that only IDs beyond `seen` will be issued. Requires exclusive access to the
    /// generator.
    pub fn observe(&self, seen: LamportTimestamp, began: u64) {
        let generator = self.generator;
        let attempt = (!seen.node.is_nil()).then_some(seen.node);
        self.recorder.write(|time| {
            let duration = time.saturating_sub(began);
            Event::Observe(Observe { generator, id: seen.value, attempt, duration, time })
        });
    }

    /// Records that later calls on this handle will get only IDs beyond `id`.
    pub fn advance(&self, id: i64) {
        let generator = self.generator;
        self.recorder.write(|time| Event::Advance(Advance { generator, id, time }));
    }

    /// Records that the sequence has stopped on this handle.
    pub fn stop(&self, cause: Cause) {
        let generator = self.generator;
        self.recorder.write(|time| Event::Stop(Stop { generator, cause, time }));
    }

    /// Records that the generator was closed. Requires exclusive access to the generator.
    pub fn close(&self) {
        let generator = self.generator;
        self.recorder.write(|time| Event::Close(Close { generator, time }));
    }
}
