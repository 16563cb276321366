//! The state shared by all clones of a [`Sequence`](crate::Sequence), and the checks that guard its
//! buffer. See `refill.rs` for the slow path.
//!
//! A stop burns the IDs in the buffer.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use uuid::Uuid;

use super::block_size::{BlockPolicy, Fixed};
use super::buffer::{Blocks, Buffer, BufferGuard};
use super::demand::DemandTracker;
use super::in_flight::InFlight;
use super::metrics::Metrics;
use super::outage_buffer::OutageBuffer;
use super::state::{Statistics, TryNextError};
use super::supervisor::{Successor, Supervisor};
use crate::error::Error;
use crate::protocol::Protocol;
use crate::recording::Recorded;
use crate::runtime::{self, BoxFuture, Creator, lock};
use crate::store::{RecordKind, Row};
use crate::values::LamportTimestamp;

/// A generator's validated options.
#[derive(Clone, Debug)]
pub(crate) struct Policy {
    pub(crate) blocks: Arc<dyn BlockPolicy>,
    /// The size to which a block may be cut if there is little room below the ceiling (S33), or
    /// `None` if `blocks` alone decides.
    pub(crate) min_block: Option<u64>,
    /// Whether to reserve before a caller has to wait.
    pub(crate) prefetch: bool,
    /// How long prefetched IDs should last, apart from an outage buffer.
    pub(crate) ahead: Duration,
    pub(crate) timeout: Duration,
    /// The largest jump that the application has confirmed (S12).
    pub(crate) max_jump: Option<u64>,
    /// Whether metrics are labeled with the sequence name.
    pub(crate) is_labeled: bool,
    /// Present if a client has opened the sequence.
    pub(crate) supervisor: Option<Arc<Supervisor>>,
}

impl Policy {
    /// Starts a reservation. That of a client does not depend on the caller's runtime.
    pub(super) fn spawn(&self, task: BoxFuture<'static, ()>) {
        match self.supervisor.as_ref().and_then(|supervisor| supervisor.runtime.as_ref()) {
            Some(runtime) => drop(runtime.spawn(task)),
            None => runtime::spawn(task),
        }
    }
}

/// The number of IDs that must be reserved before a caller can be served.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shortfall(pub(crate) u64);

/// The buffer and protocol state behind an open sequence.
#[derive(Debug)]
pub(crate) struct Generator {
    pub(crate) protocol: Protocol,
    pub(crate) policy: Policy,
    /// S15: nothing is buffered, and each ID goes to the caller that it was reserved for.
    is_strict: bool,
    /// A forked process has a copy of the buffer, but only the creator may issue its IDs.
    pub(super) creator: Creator,
    buffer: Buffer,
    tracker: Mutex<DemandTracker>,
    pub(crate) in_flight: Arc<InFlight>,
    closed: AtomicBool,
    /// The number of local handles created so far.
    locals: AtomicU32,
    pub(crate) metrics: Metrics,
    /// Present if a background task keeps the buffer filled for a long outage.
    pub(super) outage_buffer: Option<Box<OutageBuffer>>,
    /// Present for an ordinary sequence of a client.
    pub(super) successor: Option<Box<Successor>>,
}

impl Generator {
    /// Creates a generator with an empty buffer, for a sequence whose row was `opened`.
    pub(crate) fn new(protocol: Protocol, policy: Policy, opened: &Row) -> Self {
        let definition = opened.definition();
        let buffer = Buffer::new(opened.timestamp, definition, protocol.records.clone());

        // A strict sequence reserves exactly one ID for each caller that is waiting when the write
        // is sent (S15).
        let is_strict = definition.is_strict();
        let policy = if is_strict {
            Policy { blocks: Arc::new(Fixed(1)), min_block: Some(1), ..policy }
        } else {
            policy
        };

        let metrics = Metrics::new(&protocol, policy.is_labeled);
        Self {
            creator: protocol.handle.creator().clone(),
            protocol,
            policy,
            is_strict,
            buffer,
            tracker: Mutex::new(DemandTracker::new()),
            in_flight: Arc::default(),
            closed: AtomicBool::new(false),
            locals: AtomicU32::new(0),
            metrics,
            outage_buffer: None,
            successor: None,
        }
    }

    /// Takes the next ID if that is possible without locking.
    #[inline]
    pub(crate) fn next(&self) -> Option<i64> {
        // Recording needs the lock to keep events in order.
        if self.protocol.recording.is_on() || self.creator.is_ancestor() {
            return None;
        }
        // S5, S14: every event that invalidates the published IDs starts a new generation.
        self.buffer.next(self.protocol.state.generation())
    }

    /// Takes the next buffered ID under the lock.
    #[cold]
    pub(crate) fn try_next_id(self: &Arc<Self>) -> Result<i64, TryNextError> {
        let began = self.protocol.recording.now();
        if let Some(id) = self.next_recorded(began) {
            return Ok(id);
        }
        let taken = self.try_take(|blocks| blocks.next().ok_or(Shortfall(1)), began);
        self.or_refill(taken)
    }

    /// Like [`next`](Self::next), but records the ID before another can be taken. Returns `None` if
    /// recording is off.
    pub(super) fn next_recorded(&self, began: u64) -> Option<i64> {
        let recording = &self.protocol.recording;
        if !recording.is_on() || self.creator.is_ancestor() {
            return None;
        }

        let generation = self.protocol.state.generation();
        self.buffer.next_in_order(generation, |id| recording.issued(&id, began))
    }

    /// Applies `take` to the buffer without waiting, and prefetches if it is low.
    pub(crate) fn try_take<T: Recorded>(
        self: &Arc<Self>,
        take: impl Fn(&mut Blocks) -> Result<T, Shortfall>,
        began: u64,
    ) -> Result<Result<T, Shortfall>, Error> {
        let mut buffer = self.lock()?;
        let taken = take(&mut buffer);
        if let Ok(taken) = &taken {
            self.protocol.recording.issued(taken, began);
        }

        let is_low = buffer.is_low();
        drop(buffer);
        if is_low {
            self.prefetch();
        }
        Ok(taken)
    }

    /// Converts the result for a non-blocking caller, and starts a prefetch if the buffer was
    /// empty.
    pub(crate) fn or_refill<T>(
        self: &Arc<Self>,
        taken: Result<Result<T, Shortfall>, Error>,
    ) -> Result<T, TryNextError> {
        if let Ok(taken) = taken.map_err(|error| TryNextError::of(self.classify(error)))? {
            return Ok(taken);
        }

        // The final IDs may still be in flight: a reservation raises the watermark before it fills
        // the buffer, and stays busy until both are done.
        if !self.in_flight.is_busy() && self.remaining() == 0 {
            return Err(TryNextError::Exhausted);
        }
        if self.prefetches() {
            self.prefetch();
        }
        Err(TryNextError::Empty)
    }

    /// Locks the buffer for issuing IDs. Fails if the generator is stopped (S5) or closed, or if
    /// this process has inherited it.
    pub(crate) fn lock(&self) -> Result<BufferGuard<'_>, Error> {
        self.creator.check()?;
        let mut buffer = self.buffer.lock();
        let state = &self.protocol.state;
        // Callers take IDs without this lock for as long as the state's generation stays the same.
        // Read it before the checks, so that a stop or a new floor after them ends that permission.
        let generation = state.generation();

        if self.is_closed() {
            let sequence = state.sequence.clone();
            return Err(Error::Closed { sequence });
        }
        if let Err(stop) = state.check() {
            // S5: a stop burns all buffered IDs.
            buffer.burn_all(RecordKind::Stopped);
            return Err(stop.into());
        }

        // All further IDs must lie beyond the floor, which an operator's advance can raise (S14).
        if let Some(floor) = state.floor() {
            buffer.observe(LamportTimestamp::new(floor, Uuid::nil()));
        }

        // The last `low_water` IDs need the lock, so that their caller can start a prefetch.
        let low_water =
            if self.prefetches() { self.tracker().low_water(self.policy.ahead) } else { 0 };
        buffer.allow(generation, low_water);
        Ok(buffer)
    }

    /// Locks the buffer, even if the generator is stopped or closed.
    pub(crate) fn peek(&self) -> BufferGuard<'_> {
        self.lock().unwrap_or_else(|_| self.buffer.lock())
    }

    /// Ensures that all further IDs lie beyond `seen` (S14).
    pub(crate) fn observe(&self, seen: LamportTimestamp, began: u64) -> Result<(), Error> {
        let mut buffer = self.lock()?;
        buffer.observe(seen);
        // Make local handles revalidate their IDs before issuing another.
        self.protocol.state.begin_generation();
        self.protocol.recording.observed(seen, began);
        Ok(())
    }

    pub(crate) fn close(&self) {
        // The parent still issues these IDs, so they must not be recorded as burned.
        if self.creator.is_ancestor() {
            return;
        }

        self.closed.store(true, Ordering::Release);
        let mut buffer = self.buffer.lock();
        buffer.burn_all(RecordKind::Closed);
        self.protocol.recording.closed();
        self.protocol.state.begin_generation();
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    pub(crate) fn is_strict(&self) -> bool {
        self.is_strict
    }

    /// Returns whether to prefetch. S15: strict sequences never do.
    fn prefetches(&self) -> bool {
        self.policy.prefetch && !self.is_strict
    }

    pub(crate) fn tracker(&self) -> MutexGuard<'_, DemandTracker> {
        lock(&self.tracker)
    }

    /// Allocates a number for a new local handle.
    pub(crate) fn number_local(&self) -> u32 {
        self.locals.fetch_add(1, Ordering::Relaxed).wrapping_add(1)
    }

    /// Returns the most advanced row seen on this store handle.
    pub(crate) fn known_row(&self) -> Row {
        self.protocol.state.row().expect("opening a sequence reads its row")
    }

    /// Returns the number of IDs buffered here or not known to be reserved.
    pub(crate) fn remaining(&self) -> u64 {
        let known_row = self.known_row();
        let buffer = self.peek();
        let definition = known_row.definition();
        let base = definition.furthest(known_row.timestamp.value, buffer.last().value);
        definition.remaining(base).saturating_add(buffer.len())
    }

    pub(crate) fn statistics(&self) -> Statistics {
        let counts = &self.protocol.counts;
        let block_size = self.tracker().last_block();
        let buffer = self.peek();
        Statistics {
            given: buffer.issued(),
            reserved: buffer.reserved(),
            burned: buffer.burned(),
            buffered: buffer.len(),
            reservations: counts.reservations.load(Ordering::Relaxed),
            conflicts: counts.conflicts.load(Ordering::Relaxed),
            unknown: counts.unknown.load(Ordering::Relaxed),
            block_size,
            reserve_time: self.outage_buffer.as_ref().map(|outage| outage.time_of(buffer.len())),
        }
    }
}

impl Drop for Generator {
    fn drop(&mut self) {
        if self.creator.is_ancestor() {
            return;
        }

        // Report the IDs issued since the last reservation.
        self.metrics.report(self.statistics(), self.remaining());
        self.buffer.lock().burn_all(RecordKind::Closed);
    }
}
