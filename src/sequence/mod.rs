//! [`Sequence`], the public ID generator.
//!
//! A call of [`Sequence::next_id`] goes only as far down this list as it must:
//!
//! 1. `buffer/dispenser.rs` issues a buffered ID without locking.
//! 2. `supervisor.rs` finds the current generator, which a recovery may have replaced.
//!    `generator.rs` locks its buffer, checks that the IDs are still valid, and takes one.
//! 3. `refill.rs` waits for a reservation, which concurrent callers share (`in_flight.rs`).
//! 4. `block_size.rs` and `demand.rs` choose the size of the block.
//! 5. `protocol/mod.rs` reserves the block with the store's conditional write, `swap`.
//!
//! A *prefetch* reserves the next block before the buffer is empty. With `skip-ahead`, a
//! reservation that does not fit below the ceiling first raises it, and waits.

mod block_size;
mod buffer;
mod builder;
mod call_queue;
mod demand;
mod generator;
mod in_flight;
mod local;
mod metrics;
mod outage_buffer;
mod per_key;
mod range;
mod refill;
mod state;
mod supervisor;
mod timeout;

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

pub use self::block_size::{Adaptive, BlockPolicy, MAX_BLOCK_TIME, Usage};
use self::buffer::Blocks;
pub(crate) use self::builder::check_ahead;
pub use self::builder::{SequenceBuilder, open_sequence};
pub use self::call_queue::{Call, CallQueue};
pub(crate) use self::demand::MIN_LOOKAHEAD;
use self::generator::{Generator, Shortfall};
pub use self::local::LocalSequence;
pub use self::per_key::{PerKeySequence, PerKeySequenceBuilder, open_per_key};
pub use self::state::{State, Statistics, TryNextError};
pub(crate) use self::supervisor::Supervisor;
use crate::error::{Error, invalid};
use crate::runtime;
use crate::values::{Definition, IdRange, LamportTimestamp, SMALL_JUMP, SequenceName};

/// A generator of unique IDs from one sequence. Open it once with
/// [`Client::sequence`](crate::Client::sequence), and clone it.
///
/// A generator reserves blocks of IDs from the store and issues them from memory. Clones are cheap,
/// share one buffer, and can be used concurrently from any number of tasks, threads and runtimes.
///
/// The IDs of one generator are monotonic. IDs from different generators never collide, but are not
/// ordered by time unless the sequence is [strict](crate::DefinitionBuilder::strict).
///
/// IDs still buffered when the last clone is dropped or the process exits are burned, leaving a
/// gap. In a process that has inherited the generator through `fork`, calls fail with
/// [`Error::Forked`].
///
/// # Panics
///
/// The async methods need a Tokio runtime with timers enabled, and panic without one. Synchronous
/// code can use [`blocking_next_id`](Self::blocking_next_id).
///
/// # Examples
///
#[cfg_attr(feature = "testing", doc = "```")]
#[cfg_attr(not(feature = "testing"), doc = "```ignore")]
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), lamport_seq::Error> {
/// let client = lamport_seq::Client::in_memory();
/// let orders = client.sequence("orders").block_size(100).await?;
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
    fn current(&self) -> &Arc<Generator> {
        self.generator.current()
    }

    /// Returns the next ID, waiting for a reservation if none is buffered.
    ///
    /// A reservation costs one conditional write and one read, and another write for each
    /// conflict. It also reads the [durable watermarks](crate::store::WatermarkOptions) before the
    /// write, and raises them beside the read. Reservations within 100 ms of each other share the
    /// reads of Cassandra's `watermarks` table.
    ///
    /// With a watermark store, a reservation also takes a conditional write there. With skip-ahead,
    /// a very large one [waits for the cluster's disks](SequenceBuilder::timeout).
    ///
    /// Concurrent callers share a reservation, and prefetching keeps a steady load from waiting. On
    /// a strict sequence, every call waits for a reservation that is sent after the call starts.
    ///
    /// # Errors
    ///
    /// - [`Error::TimedOut`] if no ID is available by the deadline. A reservation still in flight
    ///   serves later calls.
    /// - [`Error::Recovering`] while a sequence of a [`Client`](crate::Client) is being recovered.
    /// - [`Error::Exhausted`], [`Error::Stopped`], [`Error::Closed`], [`Error::Forked`] or
    ///   [`Error::Refused`]: retrying does not help, and nothing was changed.
    ///
    /// # Cancel safety
    ///
    /// This method is cancel safe: the reservation continues in its own task, and no ID is lost. On
    /// a strict sequence, the ID reserved for the canceled call is burned.
    #[inline]
    pub fn next_id(&self) -> impl Future<Output = Result<i64, Error>> + Send + '_ {
        NextId { generator: &self.generator, waiting: None }
    }

    /// Returns the next buffered ID without waiting.
    ///
    /// If the buffer is low, this starts a prefetch on the current Tokio runtime, or on the
    /// library's background thread if there is none.
    ///
    /// # Errors
    ///
    /// [`TryNextError::Empty`] if no ID is buffered, which is always the case for a strict
    /// sequence; use [`next_id`](Self::next_id) to wait. The other variants are permanent.
    #[inline]
    pub fn try_next_id(&self) -> Result<i64, TryNextError> {
        match self.generator.next_of_current() {
            Some(id) => Ok(id),
            None => self.current().try_next_id(),
        }
    }

    /// Returns a handle that issues IDs to one task or thread without contention.
    ///
    /// Use it when several threads allocate in tight loops. Each handle's IDs are monotonic, but
    /// there is no order between handles.
    pub fn local(&self) -> LocalSequence {
        LocalSequence::new(self.current().clone())
    }

    /// Returns exactly `count` IDs as a list of ranges. `count` may be 0.
    ///
    /// # Errors
    ///
    /// In addition to the errors of [`next_id`](Self::next_id):
    ///
    /// - [`Error::Exhausted`] if fewer than `count` IDs remain. They stay available for smaller
    ///   requests.
    /// - [`Error::JumpTooFar`] if `count` fails [`check_jump`](Self::check_jump).
    ///
    /// # Cancel safety
    ///
    /// See [`next_id`](Self::next_id).
    pub async fn next_ids(&self, count: u64) -> Result<Vec<IdRange>, Error> {
        self.generator.ready().await?;
        self.check_jump(count)?;
        if self.current().is_strict() {
            return if count == 0 { Ok(vec![]) } else { Ok(vec![self.reserve(count).await?]) };
        }

        let take_or_shortfall = |blocks: &mut Blocks| {
            blocks.next_many(count).ok_or_else(|| Shortfall(count.saturating_sub(blocks.len())))
        };
        let mut taken = self.current().take(take_or_shortfall).await;
        if let Err(Error::Exhausted { left, wanted, .. }) = &mut taken {
            // Report this caller's request and the buffered IDs, not the shared reservation's
            // figures.
            *left = self.remaining();
            *wanted = count;
        }
        taken
    }

    /// Returns `count` contiguous IDs, from the buffer where possible. This suits clients that
    /// receive one ID and count up from it.
    ///
    /// Buffered IDs before the first long enough run are [burned](Self::burned). Requests for more
    /// than 1,000,000 IDs bypass the buffer, like [`reserve`](Self::reserve).
    ///
    /// # Errors
    ///
    /// [`Error::InvalidOption`] if `count` is 0. Otherwise see [`next_ids`](Self::next_ids).
    ///
    /// # Cancel safety
    ///
    /// See [`next_id`](Self::next_id).
    pub async fn next_range(&self, count: u64) -> Result<IdRange, Error> {
        self.generator.ready().await?;
        self.check_jump(count)?;

        // A block is only guaranteed to fit a small jump (S12), because other clients may advance
        // the row. Strict sequences have no blocks (S15).
        if count == 0 || count > SMALL_JUMP || self.current().is_strict() {
            return self.reserve(count).await;
        }

        let take_or_shortfall = |blocks: &mut Blocks| {
            blocks.next_range(count).ok_or_else(|| self.range_shortfall(blocks, count))
        };
        let mut taken = self.current().take(take_or_shortfall).await;
        if let Err(Error::Exhausted { left, wanted, .. }) = &mut taken {
            // Report this caller's full request, not the shared reservation's shortfall.
            let value = self.current().known_row().timestamp.value;
            *left = left.saturating_add(self.current().peek().run_up_to(value));
            *wanted = count;
        }

        let range = span_of(&taken?);
        Ok(range.unwrap_or_else(|| unreachable!("the parts are contiguous")))
    }

    /// Returns how many IDs to reserve so that `blocks` holds `count` contiguous ones.
    fn range_shortfall(&self, blocks: &mut Blocks, count: u64) -> Shortfall {
        let known_row = self.current().known_row();
        let value = known_row.timestamp.value;

        // Near the end, the range must include the buffered IDs. Elsewhere, request the full
        // count, because another client may reserve the adjacent IDs.
        let is_near_the_end = known_row.definition().remaining(value) < count;
        Shortfall(if is_near_the_end { count - blocks.run_up_to(value) } else { count })
    }

    /// Reserves exactly `count` contiguous IDs directly from the store.
    ///
    /// The range is durable and exclusive. To keep this generator's IDs monotonic, its buffered IDs
    /// are burned, so use a separate generator for bulk ranges. Each call makes one reservation,
    /// whose cost is described under [`next_id`](Self::next_id).
    ///
    /// In a store that skips ahead after a crash, a range that exceeds the sequence's
    /// [headroom](crate::Headroom) first waits for the cluster's disks. Other callers continue
    /// meanwhile.
    ///
    /// # Errors
    ///
    /// - [`Error::InvalidOption`] if `count` is 0, [`Error::Exhausted`] or [`Error::JumpTooFar`]:
    ///   nothing was changed.
    /// - [`Error::Contended`], [`Error::Unavailable`], or [`Error::TimedOut`] while queued behind
    ///   other calls: nothing was changed; try again.
    /// - [`Error::Unknown`]: a range may have been reserved and burned.
    /// - [`Error::Stopped`] or [`Error::Closed`]: the generator is permanently unusable.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future may burn one range. It never causes a duplicate.
    pub async fn reserve(&self, count: u64) -> Result<IdRange, Error> {
        if count == 0 {
            return Err(invalid("cannot reserve a range of 0 IDs"));
        }
        self.generator.ready().await?.reserve(count).await
    }

    /// Returns the next ID, blocking the current thread if none is buffered.
    ///
    /// Reservations run on the library's background thread, so no async runtime is needed. Calling
    /// this from async code blocks the executor thread for up to the timeout.
    ///
    /// # Errors
    ///
    /// See [`next_id`](Self::next_id).
    ///
    /// # Panics
    ///
    /// Panics if the background thread cannot be started.
    pub fn blocking_next_id(&self) -> Result<i64, Error> {
        if let Some(id) = self.generator.next_of_current() {
            return Ok(id);
        }
        // The caller's runtime, if any, is blocked by this call and cannot run the reservation.
        let sequence = self.clone();
        runtime::block_on(async move { sequence.next_id().await })
    }

    /// Like [`next_range`](Self::next_range), but blocks as
    /// [`blocking_next_id`](Self::blocking_next_id) does.
    pub fn blocking_next_range(&self, count: u64) -> Result<IdRange, Error> {
        let sequence = self.clone();
        runtime::block_on(async move { sequence.next_range(count).await })
    }

    /// Ensures that all further IDs lie beyond `seen`, an ID or another generator's timestamp.
    ///
    /// This is Lamport's rule for receiving a message. It performs no I/O, but buffered IDs
    /// up to `seen` are [burned](Self::burned), so the next call may need a reservation.
    ///
    /// # Errors
    ///
    /// [`Error::JumpTooFar`] if the distance fails [`check_jump`](Self::check_jump),
    /// [`Error::Stopped`] or [`Error::Closed`]. Nothing was changed.
    pub fn observe(&self, seen: impl Into<LamportTimestamp>) -> Result<(), Error> {
        self.generator.creator.check()?;

        let began = self.current().protocol.recording.now();
        let seen = seen.into();
        let known_row = self.current().known_row();
        let definition = known_row.definition();
        let value = known_row.timestamp.value;
        let after = definition.furthest(seen.value, value);
        self.check_jump(definition.remaining(value) - definition.remaining(after))?;

        let generator = self.current();
        generator.observe(seen, began).map_err(|error| generator.classify(error))
    }

    /// Returns the latest timestamp that this generator has issued or observed.
    ///
    /// Initially this is the row's timestamp at opening. IDs held by [local](Self::local) handles
    /// count as issued.
    ///
    /// Attach it to a message so that the receiver can [`observe`](Self::observe) it.
    pub fn timestamp(&self) -> LamportTimestamp {
        self.current().peek().last()
    }

    /// Returns the number of IDs buffered here or, as of the last read, not reserved by any client.
    pub fn remaining(&self) -> u64 {
        self.current().remaining()
    }

    /// Returns the number of buffered IDs.
    pub fn buffered(&self) -> u64 {
        self.current().peek().len()
    }

    /// Returns the number of IDs that this generator is known to have reserved but will never
    /// issue.
    pub fn burned(&self) -> u64 {
        self.current().peek().burned()
    }

    /// Returns this generator's counters. Performs no I/O.
    pub fn statistics(&self) -> Statistics {
        self.current().statistics()
    }

    /// Returns the sequence's name.
    #[inline]
    pub fn name(&self) -> &SequenceName {
        self.generator.protocol.name()
    }

    /// Returns whether this is the generator of one [key](PerKeySequence::key).
    #[inline]
    pub fn is_key(&self) -> bool {
        self.generator.protocol.parent.is_some()
    }

    /// Returns the sequence's definition as of the last read.
    pub fn definition(&self) -> Definition {
        self.current().known_row().definition()
    }

    /// Returns this generator's health, for use in readiness probes. Performs no I/O.
    pub fn state(&self) -> State {
        let generator = self.current();
        if generator.creator.is_ancestor() {
            return State::Closed;
        }
        if let Err(cause) = generator.protocol.check_stop() {
            return match generator.explain(cause.clone().into()) {
                Error::Recovering { .. } => State::Recovering,
                Error::Stopped(cause) => State::Stopped { cause },
                _ => State::Stopped { cause },
            };
        }

        if generator.is_closed() {
            return State::Closed;
        }
        if let Some((since, cause)) = generator.protocol.degradation() {
            return State::Degraded { since: since.into_std(), cause };
        }
        if generator.in_flight.is_busy() { State::Refilling } else { State::Ready }
    }

    /// Returns whether the sequence has stopped and was since found to be recovered, but its client
    /// has yet to reopen it. Performs no I/O.
    #[inline]
    pub fn can_reopen(&self) -> bool {
        self.current().protocol.state.is_superseded()
    }

    /// Reserves a block so that the next call need not wait. Does nothing if an ID is already
    /// buffered or the sequence is strict.
    ///
    /// # Errors
    ///
    /// See [`next_id`](Self::next_id).
    ///
    /// # Cancel safety
    ///
    /// See [`next_id`](Self::next_id).
    pub async fn warm_up(&self) -> Result<(), Error> {
        let generator = self.generator.ready().await?;
        if generator.is_strict() {
            return generator.lock().map(drop).map_err(|error| generator.classify(error));
        }
        generator.take(|blocks| if blocks.len() > 0 { Ok(()) } else { Err(Shortfall(1)) }).await
    }

    /// Closes this generator and all its clones. Buffered IDs are burned, and further calls fail
    /// with [`Error::Closed`].
    pub fn close(&self) {
        self.generator.close_all();
    }

    /// Checks whether this generator may consume `count` IDs at once. Performs no I/O.
    ///
    /// Use it to validate the total before allocating many IDs in small batches.
    ///
    /// # Errors
    ///
    /// [`Error::JumpTooFar`] if `count` exceeds 1,000,000, 1% of the remaining IDs, and any
    /// [`max_jump`](SequenceBuilder::max_jump).
    pub fn check_jump(&self, count: u64) -> Result<(), Error> {
        let known_row = self.current().known_row();
        let max_jump = self.current().policy.max_jump;
        let state = &self.current().protocol.state;
        state.check_jump(&known_row.definition(), known_row.timestamp.value, count, max_jump)
    }
}

/// Returns the range from the start of the first part to the end of the last.
fn span_of(parts: &[IdRange]) -> Option<IdRange> {
    let head = parts.first()?;
    let tail = parts.last()?;
    IdRange::new(head.first(), tail.last(), head.increment())
}

/// The future of [`Sequence::next_id`]. An `async fn` would slow down the buffered case.
struct NextId<'a> {
    generator: &'a Arc<Generator>,
    /// The slow path, boxed to keep the future small.
    waiting: Option<runtime::BoxFuture<'a, Result<i64, Error>>>,
}

impl Future for NextId<'_> {
    type Output = Result<i64, Error>;

    #[inline]
    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        if self.waiting.is_none()
            && let Some(id) = self.generator.next_of_current()
        {
            return Poll::Ready(Ok(id));
        }
        self.poll_slowly(context)
    }
}

impl NextId<'_> {
    /// A separate function, so that callers inline only the buffered case.
    #[cold]
    fn poll_slowly(&mut self, context: &mut Context<'_>) -> Poll<Result<i64, Error>> {
        let generator = self.generator;
        let wait = || Box::pin(async move { generator.ready().await?.next_id().await }) as _;
        self.waiting.get_or_insert_with(wait).as_mut().poll(context)
    }
}

impl fmt::Debug for Sequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sequence").field("name", self.name()).finish_non_exhaustive()
    }
}
