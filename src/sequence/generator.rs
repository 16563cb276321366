//! What all clones of a [`Sequence`](crate::Sequence) share: the buffer, and whether its ids may be given. `refill.rs` has
//! what a caller does when it is empty, and how it is filled.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use uuid::Uuid;

use super::block_size::{BlockPolicy, Fixed, Gauge};
use super::buffer::{Blocks, Buffer, BufferGuard};
use super::in_flight::InFlight;
use super::metrics::Metrics;
use super::state::TryNextError;
use crate::error::Error;
use crate::protocol::Protocol;
use crate::recording::Recorded;
use crate::runtime::lock;
use crate::store::{RecordKind, Row};
use crate::values::LamportTimestamp;

/// How one generator reserves.
#[derive(Clone, Debug)]
pub(crate) struct Policy {
    /// How many ids a refill asks for.
    pub(crate) blocks: Arc<dyn BlockPolicy>,
    /// Whether to reserve before a caller has to wait.
    pub(crate) prefetch: bool,
    /// For how long ids should be at hand.
    pub(crate) ahead: Duration,
    /// How long a call may take.
    pub(crate) timeout: Duration,
    /// The largest jump that the application consents to (S12).
    pub(crate) max_jump: Option<u64>,
    /// Whether metrics name the sequence.
    pub(crate) is_labelled: bool,
}

/// One incarnation of one generator.
#[derive(Debug)]
pub(crate) struct Generator {
    pub(crate) protocol: Protocol,
    pub(crate) policy: Policy,
    /// S15: nothing is buffered, and each id goes to the caller that it was reserved for.
    is_strict: bool,
    buffer: Buffer,
    gauge: Mutex<Gauge>,
    pub(crate) in_flight: Arc<InFlight>,
    closed: AtomicBool,
    /// How many local handles there were.
    locals: AtomicU32,
    pub(crate) metrics: Metrics,
}

impl Generator {
    pub(crate) fn new(protocol: Protocol, policy: Policy, opened: &Row) -> Self {
        let definition = opened.definition();
        let buffer = Buffer::new(opened.timestamp, definition, protocol.notes.clone());
        let (in_flight, closed) = (Arc::default(), AtomicBool::new(false));
        let is_strict = definition.is_strict();
        let (gauge, locals) = (Mutex::new(Gauge::new()), AtomicU32::new(0));
        // S15: an id for each caller that waits when the write is sent, and no more.
        let policy =
            if is_strict { Policy { blocks: Arc::new(Fixed(1)), ..policy } } else { policy };
        let metrics = Metrics::new(protocol.name(), policy.is_labelled);
        Self { protocol, policy, is_strict, buffer, gauge, in_flight, closed, locals, metrics }
    }

    /// The next id, if it can be had without a lock.
    #[inline]
    pub(crate) fn next(&self) -> Option<i64> {
        // A history has an order, and so a lock.
        if self.protocol.recording.is_on() {
            return None;
        }
        // S5, S14: every event that ends the right to the published ids begins a generation.
        self.buffer.next(self.protocol.watermark.generation())
    }

    /// The next id, if one is buffered.
    #[cold]
    pub(crate) fn try_next_id(self: &Arc<Self>) -> Result<i64, TryNextError> {
        let began = self.protocol.recording.now();
        if let Some(id) = self.next_recorded(began) {
            return Ok(id);
        }
        let taken = self.try_take(|blocks| blocks.next().ok_or(1), began);
        self.or_refill(taken)
    }

    /// What [`next`](Self::next) gives, for a recorder that has to write it down before the next id is taken.
    pub(super) fn next_recorded(&self, began: u64) -> Option<i64> {
        let recording = &self.protocol.recording;
        let generation = recording.is_on().then(|| self.protocol.watermark.generation())?;
        self.buffer.next_in_order(generation, |id| recording.gave(&id, began))
    }

    /// Takes from the buffer as it is, or says how many ids it lacks. Begins a reservation if few are left.
    pub(crate) fn try_take<T: Recorded>(
        self: &Arc<Self>,
        take: impl Fn(&mut Blocks) -> Result<T, u64>,
        began: u64,
    ) -> Result<Result<T, u64>, Error> {
        let mut buffer = self.lock()?;
        let taken = take(&mut buffer);
        if let Ok(taken) = &taken {
            self.protocol.recording.gave(taken, began);
        }
        let is_low = buffer.is_low();
        drop(buffer);
        if is_low {
            self.refill_ahead();
        }
        Ok(taken)
    }

    /// The answer to a caller that does not wait. If the buffer was empty, a reservation begins.
    pub(crate) fn or_refill<T>(
        self: &Arc<Self>,
        taken: Result<Result<T, u64>, Error>,
    ) -> Result<T, TryNextError> {
        if let Ok(taken) = taken.map_err(TryNextError::from_final)? {
            return Ok(taken);
        }
        // The last ids may be on their way: first the mark is raised, then the ids are buffered, then the reservation
        // ends.
        if !self.in_flight.is_busy() && self.remaining() == 0 {
            return Err(TryNextError::Exhausted);
        }
        if self.reserves_ahead() {
            self.refill_ahead();
        }
        Err(TryNextError::Empty)
    }

    /// Locks the buffer, if ids may be given: not stopped (S5), not closed, and beyond the shared floor (S14).
    pub(crate) fn lock(&self) -> Result<BufferGuard<'_>, Error> {
        let mut buffer = self.buffer.lock();
        let watermark = &self.protocol.watermark;
        // First: a change after this begins another generation, and nothing is published in that one.
        let generation = watermark.generation();
        if self.is_closed() {
            let sequence = watermark.sequence.clone();
            return Err(Error::Closed { sequence });
        }
        if let Err(stop) = watermark.check() {
            // S5: what is buffered is burned.
            buffer.burn_all(RecordKind::Stopped);
            return Err(stop.into());
        }
        if let Some(floor) = watermark.floor() {
            buffer.observe(LamportTimestamp::new(floor, Uuid::nil()));
        }
        let low_water =
            if self.reserves_ahead() { self.gauge().low_water(self.policy.ahead) } else { 0 };
        buffer.allow(generation, low_water);
        Ok(buffer)
    }

    /// Locks the buffer to look at it, whatever its state.
    pub(crate) fn peek(&self) -> BufferGuard<'_> {
        self.lock().unwrap_or_else(|_| self.buffer.lock())
    }

    /// Gives no id up to `seen` from now on (S14).
    pub(crate) fn observe(&self, seen: LamportTimestamp, began: u64) -> Result<(), Error> {
        let mut buffer = self.lock()?;
        buffer.observe(seen);
        // Local handles look here before they give another id.
        self.protocol.watermark.begin_generation();
        self.protocol.recording.observed(seen, began);
        Ok(())
    }

    pub(crate) fn close(&self) {
        self.closed.store(true, Ordering::Release);
        let mut buffer = self.buffer.lock();
        buffer.burn_all(RecordKind::Closed);
        self.protocol.recording.closed();
        self.protocol.watermark.begin_generation();
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    pub(crate) fn is_strict(&self) -> bool {
        self.is_strict
    }

    /// S15: of a strict sequence nothing is reserved before a caller waits for it.
    fn reserves_ahead(&self) -> bool {
        self.policy.prefetch && !self.is_strict
    }

    pub(crate) fn gauge(&self) -> MutexGuard<'_, Gauge> {
        lock(&self.gauge)
    }

    /// A number for another local handle.
    pub(crate) fn number_local(&self) -> u32 {
        self.locals.fetch_add(1, Ordering::Relaxed).wrapping_add(1)
    }

    /// The furthest row that was seen.
    pub(crate) fn mark(&self) -> Row {
        self.protocol.watermark.row().expect("opening a sequence reads its row")
    }
}

impl Drop for Generator {
    fn drop(&mut self) {
        // What was given since the last reservation.
        self.metrics.tell(self.statistics(), self.remaining());
        self.buffer.lock().burn_all(RecordKind::Closed);
    }
}
