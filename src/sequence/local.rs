//! A per-task or per-thread handle that issues IDs without contention.

use std::fmt;
use std::sync::Arc;

use super::buffer::Blocks;
use super::generator::{Generator, Shortfall};
use super::state::TryNextError;
use crate::error::Error;
use crate::protocol::handle::SequenceState;
use crate::runtime::Creator;
use crate::values::{IdRange, Reservation};

/// A contention-free handle for one task or thread. Created by
/// [`Sequence::local`](crate::Sequence::local).
///
/// The handle takes IDs from its generator in growing batches of up to 65,536. When it is dropped,
/// its unused IDs pass to other local handles of the same generator. A call to
/// [`observe`](crate::Sequence::observe), an advance or a stop takes effect before its next ID.
///
/// # Examples
///
/// ```
/// # #[cfg(feature = "testing")]
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), lamport_seq::Error> {
/// # let client = lamport_seq::Client::in_memory();
/// let orders = client.sequence("orders").await?;
/// let mut local = orders.local();
/// assert_eq!((local.next_id().await?, local.next_id().await?), (1, 2));
/// # Ok(())
/// # }
/// # #[cfg(not(feature = "testing"))]
/// # fn main() {}
/// ```
pub struct LocalSequence {
    /// The next ID of the current batch, valid if `left` is not 0.
    next: i64,
    left: u64,
    increment: i64,
    /// The generation in which the batch is valid (S5, S14).
    generation: u64,
    /// A copy of the generator's, which saves a pointer access for each ID.
    creator: Creator,
    state: Arc<SequenceState>,
    generator: Arc<Generator>,
    lent: Option<Reservation>,
    batch_size: u64,
    /// Identifies this handle in a history.
    number: u32,
}

/// The IDs that a handle asks its generator for.
struct BatchRequest {
    size: u64,
    /// The end of the previous batch. The next must lie beyond it, to keep the IDs in order.
    after: Option<i64>,
}

impl BatchRequest {
    fn take_from(&self, blocks: &mut Blocks) -> Result<Reservation, Shortfall> {
        blocks.lend(self.size, self.after).ok_or(Shortfall(1))
    }
}

/// The size of the first batch. Each later batch doubles.
const MIN_BATCH: u64 = 16;
const MAX_BATCH: u64 = 1 << 16;
/// A generation that never matches, so that every recorded ID is issued under the buffer's lock.
const RECORDED: u64 = u64::MAX;

impl LocalSequence {
    pub(crate) fn new(generator: Arc<Generator>) -> Self {
        Self {
            next: 0,
            left: 0,
            increment: generator.known_row().definition().increment_by(),
            generation: 0,
            creator: generator.creator.clone(),
            state: generator.protocol.state.clone(),
            lent: None,
            batch_size: MIN_BATCH,
            number: generator.number_local(),
            generator,
        }
    }

    /// Returns the next ID, waiting for a reservation if none is buffered.
    ///
    /// # Errors
    ///
    /// See [`Sequence::next_id`](crate::Sequence::next_id).
    ///
    /// # Cancel safety
    ///
    /// See [`Sequence::next_id`](crate::Sequence::next_id).
    #[inline]
    pub async fn next_id(&mut self) -> Result<i64, Error> {
        match self.next() {
            Some(id) => Ok(id),
            None => Box::pin(self.wait()).await,
        }
    }

    /// Returns the next buffered ID without waiting.
    ///
    /// # Errors
    ///
    /// See [`Sequence::try_next_id`](crate::Sequence::try_next_id).
    #[inline]
    pub fn try_next_id(&mut self) -> Result<i64, TryNextError> {
        match self.next() {
            Some(id) => Ok(id),
            None => self.try_more(),
        }
    }

    #[inline]
    fn next(&mut self) -> Option<i64> {
        if self.generation != self.state.generation() || self.creator.is_ancestor() {
            return None;
        }
        self.advance()
    }

    #[inline]
    fn advance(&mut self) -> Option<i64> {
        self.left = self.left.checked_sub(1)?;
        let id = self.next;
        // This can wrap only after the last ID, when the result is never used.
        self.next = id.wrapping_add(self.increment);
        Some(id)
    }

    /// Starts over if a recovery has replaced the generator.
    fn follow_successor(&mut self) {
        let current = self.generator.current();
        if !Arc::ptr_eq(current, &self.generator) {
            *self = Self::new(current.clone());
        }
    }

    async fn wait(&mut self) -> Result<i64, Error> {
        self.generator.ready().await?;
        self.follow_successor();
        if self.generator.is_strict() {
            return self.generator.next_id().await;
        }
        let began = self.generator.protocol.recording.now();
        loop {
            if let Some(id) = self.next_checked(began)? {
                return Ok(id);
            }

            let request = self.next_batch();
            let lent = self.generator.take(|blocks| request.take_from(blocks)).await?;
            self.accept(lent);
        }
    }

    #[cold]
    fn try_more(&mut self) -> Result<i64, TryNextError> {
        self.follow_successor();
        let began = self.generator.protocol.recording.now();
        loop {
            if let Some(id) = self.next_checked(began).map_err(TryNextError::of)? {
                return Ok(id);
            }

            let request = self.next_batch();
            let lent = self.generator.try_take(|blocks| request.take_from(blocks), began);
            let lent = self.generator.or_refill(lent)?;
            self.accept(lent);
        }
    }

    /// Revalidates the batch under the buffer's lock, and takes its next ID.
    fn next_checked(&mut self, began: u64) -> Result<Option<i64>, Error> {
        let generator = self.generator.clone();
        let mut buffer = generator.lock().map_err(|error| generator.classify(error))?;

        let rest = self.rest().and_then(|rest| buffer.keep_lent(rest));
        self.next = rest.map_or(0, |rest| rest.range.first());
        self.left = rest.map_or(0, |rest| rest.range.len());
        let recording = &generator.protocol.recording;
        self.generation = if recording.is_on() { RECORDED } else { buffer.generation() };

        let id = self.advance();
        if let Some(id) = id {
            recording.issued_locally(id, self.number, began);
        }
        Ok(id)
    }

    fn next_batch(&mut self) -> BatchRequest {
        let size = self.batch_size;
        self.batch_size = (size * 2).min(MAX_BATCH);
        BatchRequest { size, after: self.lent.map(|lent| lent.range.last()) }
    }

    fn accept(&mut self, lent: Reservation) {
        self.lent = Some(lent);
        self.next = lent.range.first();
        self.left = lent.range.len();
    }

    /// Returns the unissued part of the batch.
    fn rest(&self) -> Option<Reservation> {
        let lent = self.lent.filter(|_| self.left > 0)?;
        let range = IdRange::new(self.next, lent.range.last(), self.increment)?;
        Some(Reservation { range, ..lent })
    }
}

impl Drop for LocalSequence {
    fn drop(&mut self) {
        if let Some(rest) = self.rest()
            && !self.creator.is_ancestor()
        {
            self.generator.peek().give_back(rest);
        }
    }
}

impl fmt::Debug for LocalSequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LocalSequence")
            .field("name", self.generator.protocol.name())
            .finish_non_exhaustive()
    }
}
