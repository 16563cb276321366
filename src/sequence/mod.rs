//! Ids for applications: [`Sequence`], and what stands behind it. With nothing at hand, `next_id` goes on in `refill.rs`
//! and `protocol/mod.rs`, and ends in the store's `swap`.

mod block_size;
mod buffer;
mod builder;
mod generator;
mod in_flight;
mod local;
mod metrics;
mod refill;
mod state;
mod timeout;

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

pub use self::block_size::{Adaptive, BlockPolicy, Usage};
use self::buffer::Blocks;
pub use self::builder::SequenceBuilder;
use self::generator::Generator;
pub use self::local::LocalSequence;
pub use self::state::{State, Statistics, TryNextError};
use crate::error::{Error, invalid};
use crate::runtime;
use crate::values::{Definition, IdRange, LamportTimestamp, SMALL_JUMP, SequenceName};

/// A generator of one sequence's ids.
///
/// Ids are reserved from the store in blocks and handed out from memory. Clones share one generator: its buffer,
/// its order and its one reservation in flight; they are cheap, and can be used from any number of tasks,
/// threads and runtimes at once. Ids of one generator only move in the sequence's direction. Ids of two
/// generators never meet, and say nothing about which was given first.
///
/// What is buffered when the last clone is dropped, or the process ends, is burned: a gap, never a duplicate. A process that
/// forks has to open it after that: both sides would give what is buffered.
///
/// The async methods run on a tokio runtime with time enabled, and panic elsewhere; code without one has
/// [`blocking_next_id`](Self::blocking_next_id).
///
/// # Example: ids without a server
///
#[cfg_attr(feature = "testing", doc = "```")]
#[cfg_attr(not(feature = "testing"), doc = "```ignore")]
/// use lamport_seq::{Definition, Sequence, StoreHandle, testing::MemoryStore};
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), lamport_seq::Error> {
/// let store = StoreHandle::new(MemoryStore::new());
/// let orders = Sequence::open(&store, "orders")
///     .block_size(100)
///     .create_if_missing(Definition::default())
///     .await?;
/// assert_eq!(orders.next_id().await?, 1);
/// assert_eq!(orders.try_next_id().unwrap(), 2);
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Sequence {
    generator: Arc<Generator>,
}

impl Sequence {
    /// The next id. From memory as long as there are buffered ids; otherwise it waits for a reservation.
    ///
    /// A reservation costs one conditional write and one serial read, and one more of each for every conflict.
    /// Callers that wait at the same time share one. It begins ahead of need, so that a steady caller does not wait.
    /// A strict sequence buffers nothing: every call waits for a reservation that begins after it.
    ///
    /// # Errors
    ///
    /// [`Error::Exhausted`], [`Error::Stopped`], [`Error::Closed`], [`Error::Refused`]: for good; nothing was
    /// changed. [`Error::TimedOut`] at this caller's deadline: no id was given; what is being reserved goes to the
    /// next caller.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future loses no id and repeats none: the reservation goes on in a task of its own. In a strict
    /// sequence, the id that was reserved for this caller is burned.
    #[inline]
    pub fn next_id(&self) -> impl Future<Output = Result<i64, Error>> + Send + '_ {
        NextId { generator: &self.generator, waiting: None }
    }

    /// The next id, if there is one in memory. Never waits.
    ///
    /// If few are left it begins a reservation in the background, on the caller's tokio runtime or, where there is none,
    /// on a thread of the library's own.
    ///
    /// # Errors
    ///
    /// [`TryNextError::Empty`]: none is buffered, as always of a strict sequence; [`next_id`](Self::next_id) waits for
    /// one. The other variants are for good. Nothing was changed.
    #[inline]
    pub fn try_next_id(&self) -> Result<i64, TryNextError> {
        match self.generator.next() {
            Some(id) => Ok(id),
            None => self.generator.try_next_id(),
        }
    }

    /// A handle for one task or thread, which takes ids from this generator some at a time and gives them without
    /// touching anything that others write.
    ///
    /// Its ids only move in the sequence's direction; there is no order between them and those of other handles.
    pub fn local(&self) -> LocalSequence {
        LocalSequence::new(self.generator.clone())
    }

    /// The next `count` ids, as few ranges as the buffered blocks allow; all or none. `count` may be 0.
    ///
    /// # Errors
    ///
    /// As [`next_id`](Self::next_id); [`Error::Exhausted`] also if some ids are left, but fewer than `count`: they
    /// stay for smaller calls of all clients. [`Error::JumpTooFar`] for a `count` over 1,000,000 ids that is more than a hundredth
    /// of what is left, unless [`max_jump`](SequenceBuilder::max_jump) allows it (S12).
    ///
    /// # Cancel safety
    ///
    /// As [`next_id`](Self::next_id).
    pub async fn next_ids(&self, count: u64) -> Result<Vec<IdRange>, Error> {
        self.consent(count)?;
        if self.generator.is_strict() {
            return if count == 0 { Ok(vec![]) } else { Ok(vec![self.reserve(count).await?]) };
        }
        let lacking = |blocks: &mut Blocks| {
            blocks.next_many(count).ok_or_else(|| count.saturating_sub(blocks.len()))
        };
        let mut taken = self.generator.take(lacking).await;
        if let Err(Error::Exhausted { left, wanted, .. }) = &mut taken {
            // The reservation may have been for others too, and this caller could have had what is buffered.
            (*left, *wanted) = (self.remaining(), count);
        }
        taken
    }

    /// The next `count` ids as one range without a hole, from memory as a rule: for a program that is told one id and
    /// counts on by itself.
    ///
    /// What is buffered before the first range that is long enough is burned; [`burned`](Self::burned) counts it.
    /// [`reserve`](Self::reserve) gives a range too, at the price of a transaction for each. Over 1,000,000 ids
    /// cost one here too.
    ///
    /// # Errors
    ///
    /// As [`next_ids`](Self::next_ids), and [`Error::InvalidOption`] for 0 ids.
    ///
    /// # Cancel safety
    ///
    /// As [`next_id`](Self::next_id).
    pub async fn next_range(&self, count: u64) -> Result<IdRange, Error> {
        self.consent(count)?;
        // A block can always be as long as a small jump (S12), however far others have moved the row. A strict sequence has no
        // blocks (S15).
        if count == 0 || count > SMALL_JUMP || self.generator.is_strict() {
            return self.reserve(count).await;
        }
        let lacking = |blocks: &mut Blocks| {
            blocks.next_range(count).ok_or_else(|| {
                let mark = self.generator.mark();
                let value = mark.timestamp.value;
                // The last ids of the sequence are needed together with the buffered ones. Anywhere else a whole range is
                // reserved, since other clients may come between.
                let is_near_the_end = mark.definition().remaining(value) < count;
                if is_near_the_end { count - blocks.run_up_to(value) } else { count }
            })
        };
        let mut taken = self.generator.take(lacking).await;
        if let Err(Error::Exhausted { left, wanted, .. }) = &mut taken {
            // The reservation may have been for others too, and was for what this caller lacked.
            let value = self.generator.mark().timestamp.value;
            *left = left.saturating_add(self.generator.peek().run_up_to(value));
            *wanted = count;
        }
        let parts = taken?;
        let range = parts
            .first()
            .zip(parts.last())
            .and_then(|(first, last)| IdRange::new(first.first(), last.last(), first.increment()));
        Ok(range.unwrap_or_else(|| unreachable!("the parts have no hole")))
    }

    /// Reserves exactly `count` ids as one range, straight from the store, all or nothing.
    ///
    /// The range is durable and no other client ever gets it. It lies beyond what this generator has buffered,
    /// which is burned, so that its ids go on moving in one direction: use a generator of its own for bulk
    /// ranges. Costs one conditional write and one serial read, and one more of each for every conflict.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidOption`] for 0 ids, [`Error::Exhausted`], [`Error::JumpTooFar`], [`Error::Contended`],
    /// [`Error::Unavailable`], [`Error::TimedOut`] if its turn has not come: nothing was changed. [`Error::Unknown`]: a range may have been reserved; it is
    /// burned, never handed out. [`Error::Stopped`] and [`Error::Closed`] are for good.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future may burn one range. It never causes a duplicate.
    pub async fn reserve(&self, count: u64) -> Result<IdRange, Error> {
        if count == 0 {
            return Err(invalid("cannot reserve a range of 0 IDs"));
        }
        self.generator.reserve(count).await
    }

    /// [`next_id`](Self::next_id) for code without a runtime: blocks this thread.
    ///
    /// An id that is buffered is given at once. Otherwise the wait is done on a thread that the library starts
    /// for itself. Inside a runtime it blocks the executor's thread, for as long as the timeout allows.
    ///
    /// # Errors
    ///
    /// As [`next_id`](Self::next_id).
    ///
    /// # Panics
    ///
    /// If the operating system has no thread to give.
    pub fn blocking_next_id(&self) -> Result<i64, Error> {
        if let Some(id) = self.generator.next() {
            return Ok(id);
        }
        // Not on the caller's runtime, if there is one: this call blocks it.
        let sequence = self.clone();
        runtime::block_on(async move { sequence.next_id().await })
    }

    /// Makes sure that every id given from now on lies beyond `seen`: a timestamp of another generator, or an id.
    ///
    /// This is Lamport's rule for a received message, and orders this generator after the other (S14). Nothing is
    /// sent. What is buffered up to `seen` is burned, so it may cost up to a block and the next call a
    /// reservation; [`burned`](Self::burned) counts it.
    ///
    /// # Errors
    ///
    /// [`Error::JumpTooFar`] if it would use up over 1,000,000 ids and a hundredth of what is left, unless
    /// [`max_jump`](SequenceBuilder::max_jump) allows it (S12). [`Error::Stopped`], [`Error::Closed`]. Nothing was
    /// changed.
    pub fn observe(&self, seen: impl Into<LamportTimestamp>) -> Result<(), Error> {
        let began = self.generator.protocol.recording.now();
        let seen = seen.into();
        let mark = self.generator.mark();
        let definition = mark.definition();
        let value = mark.timestamp.value;
        let after = definition.furthest(seen.value, value);
        self.consent(definition.remaining(value) - definition.remaining(after))?;
        self.generator.observe(seen, began)
    }

    /// The furthest timestamp that this generator has given or observed; before that, the row's when it was opened.
    /// What a [local](Self::local) handle holds counts as given.
    ///
    /// Send it along with a message, and let the receiver [`observe`](Self::observe) it.
    pub fn timestamp(&self) -> LamportTimestamp {
        self.generator.peek().last()
    }

    /// How many ids this sequence has left, by what this client knows: not yet reserved by any client, or buffered here.
    pub fn remaining(&self) -> u64 {
        self.generator.remaining()
    }

    /// How many ids are in memory.
    pub fn buffered(&self) -> u64 {
        self.generator.peek().len()
    }

    /// How many ids this generator has reserved that will never be given, as far as it knows.
    pub fn burned(&self) -> u64 {
        self.generator.peek().burned()
    }

    /// What this generator has done until now. Sends nothing.
    pub fn statistics(&self) -> Statistics {
        self.generator.statistics()
    }

    /// What the sequence is named.
    pub fn name(&self) -> &SequenceName {
        self.generator.protocol.name()
    }

    /// What the sequence is, as it was read last.
    pub fn definition(&self) -> Definition {
        self.generator.mark().definition()
    }

    /// How this generator is, for a readiness probe. Sends nothing.
    pub fn state(&self) -> State {
        if let Err(stop) = self.generator.protocol.watermark.check() {
            return State::Stopped { cause: stop };
        }
        if self.generator.is_closed() {
            return State::Closed;
        }
        if let Some(trouble) = self.generator.protocol.outage.current() {
            return State::Degraded { since: trouble.since.into_std(), cause: trouble.cause };
        }
        if self.generator.in_flight.is_busy() { State::Refilling } else { State::Ready }
    }

    /// Fills the buffer, so that the next call need not wait. Does nothing if there is an id in it, or if the sequence
    /// is strict and has none.
    ///
    /// # Errors
    ///
    /// As [`next_id`](Self::next_id).
    ///
    /// # Cancel safety
    ///
    /// As [`next_id`](Self::next_id).
    pub async fn warm_up(&self) -> Result<(), Error> {
        if self.generator.is_strict() {
            return self.generator.lock().map(drop);
        }
        self.generator.take(|blocks| if blocks.len() > 0 { Ok(()) } else { Err(1) }).await
    }

    /// Closes this generator and all its clones: every further call is [`Error::Closed`], what is buffered is burned.
    pub fn close(&self) {
        self.generator.close();
    }

    /// Whether this generator may use up `count` ids at once: always up to 1,000,000 or a hundredth of what is left,
    /// beyond that if [`max_jump`](SequenceBuilder::max_jump) allows it (S12). Sends nothing.
    ///
    /// For a caller that takes many ids in small reservations, and has to consent once to all of them.
    ///
    /// # Errors
    ///
    /// [`Error::JumpTooFar`]: consent is needed. Nothing was changed.
    pub fn consent(&self, count: u64) -> Result<(), Error> {
        let (mark, max_jump) = (self.generator.mark(), self.generator.policy.max_jump);
        let watermark = &self.generator.protocol.watermark;
        watermark.check_jump(&mark.definition(), mark.timestamp.value, count, max_jump)
    }
}

/// [`Sequence::next_id`]. Written by hand: an `async fn` would slow down the common case, an id that is ready at once.
struct NextId<'a> {
    generator: &'a Arc<Generator>,
    waiting: Option<Waiting<'a>>,
}

/// In a box, so that the future is small in the common case.
type Waiting<'a> = Pin<Box<dyn Future<Output = Result<i64, Error>> + Send + 'a>>;

impl Future for NextId<'_> {
    type Output = Result<i64, Error>;

    #[inline]
    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        if self.waiting.is_none()
            && let Some(id) = self.generator.next()
        {
            return Poll::Ready(Ok(id));
        }
        let generator = self.generator;
        let waiting = self.waiting.get_or_insert_with(|| Box::pin(generator.next_id()));
        waiting.as_mut().poll(context)
    }
}

impl fmt::Debug for Sequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sequence").field("name", self.name()).finish_non_exhaustive()
    }
}
