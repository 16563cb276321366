//! The ID source for each benchmark mode.

use std::hint::black_box;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use lamport_seq::__private::open_sequence;
use lamport_seq::{Definition, Error, IdRange, LocalSequence, Sequence, StoreHandle};

use super::{IdTracker, Naive, Reservations, Trial};
use crate::mode::Mode;

/// The minimum adaptive block size, unless the ceiling is lower.
const MIN_BLOCK: u64 = 100;

/// A caller's source of IDs.
pub(crate) enum Source {
    Buffered(Sequence),
    Local(Sequence, LocalSequence),
    Strict(Sequence),
    /// Direct reservations of the given block size.
    Reserve(Sequence, u64),
    Naive(Naive),
    /// A plain counter that holds the last number returned.
    Noop(i64),
}

/// The IDs returned by one call.
pub(crate) struct Taken {
    pub(crate) first: i64,
    pub(crate) last: i64,
    pub(crate) ids: u64,
}

impl Source {
    /// Opens the generator for one client.
    pub(crate) async fn open(trial: &Trial, store: &StoreHandle) -> Result<Self, Error> {
        // Use a separate handle, so that clients share no more state than separate processes do.
        let store = store.fresh();
        let mut builder = open_sequence(&store, trial.sequence.as_str()).timeout(trial.timeout);

        // A strict sequence has no blocks, so these options apply only to the other modes.
        let has_blocks = trial.mode != Mode::Strict;
        if has_blocks && let Some(block) = trial.block {
            builder = builder.block_size(block);
        }
        if has_blocks && let Some(ceiling) = trial.ceiling {
            builder = builder.block_sizes(MIN_BLOCK.min(ceiling)..=ceiling);
        }
        // An in-memory store starts empty. In other stores, the sequence already exists.
        if trial.mode == Mode::Memory {
            builder = builder.create_if_missing(Definition::default());
        }

        let sequence = builder.await?;
        Ok(match trial.mode {
            Mode::Local => {
                let local = sequence.local();
                Self::Local(sequence, local)
            }
            Mode::Strict => Self::Strict(sequence),
            Mode::Reserve => Self::Reserve(sequence, trial.block.unwrap_or(1)),
            _ => Self::Buffered(sequence),
        })
    }

    /// Returns this client's source for caller `number`.
    pub(crate) fn for_caller(&self, number: u64) -> Self {
        match self {
            Self::Buffered(sequence) => Self::Buffered(sequence.clone()),
            Self::Local(sequence, _) => Self::Local(sequence.clone(), sequence.local()),
            Self::Strict(sequence) => Self::Strict(sequence.clone()),
            Self::Reserve(sequence, block) => Self::Reserve(sequence.clone(), *block),
            Self::Naive(naive) => Self::Naive(naive.clone()),
            // Use disjoint ranges so that the duplicate check passes.
            Self::Noop(_) => Self::Noop((number << 40).cast_signed()),
        }
    }

    /// Passes up to `max` buffered IDs to `tracker`, and returns how many there were.
    pub(crate) fn take_buffered(&mut self, max: u64, tracker: &mut IdTracker) -> u64 {
        match self {
            Self::Buffered(sequence) => tracker.add_each(max, || if_ready(sequence.next_id())),
            Self::Local(_, local) => tracker.add_each(max, || local.try_next_id().ok()),
            Self::Noop(number) => tracker.add_each(max, || {
                *number = black_box(*number + 1);
                Some(*number)
            }),
            Self::Strict(_) | Self::Reserve(..) | Self::Naive(_) => 0,
        }
    }

    /// Returns the next IDs, waiting for the store if necessary.
    pub(crate) async fn wait(&mut self) -> Result<Taken, Error> {
        match self {
            Self::Buffered(sequence) | Self::Strict(sequence) => {
                sequence.next_id().await.map(Taken::from)
            }
            Self::Local(_, local) => local.next_id().await.map(Taken::from),
            Self::Reserve(sequence, block) => sequence.reserve(*block).await.map(Taken::from),
            Self::Naive(naive) => {
                let (first, last) = naive.reserve().await?;
                Ok(Taken { first, last, ids: last.abs_diff(first) + 1 })
            }
            Self::Noop(_) => unreachable!("noop mode never waits"),
        }
    }

    pub(crate) fn sequence(&self) -> Option<&Sequence> {
        match self {
            Self::Buffered(sequence)
            | Self::Local(sequence, _)
            | Self::Strict(sequence)
            | Self::Reserve(sequence, _) => Some(sequence),
            Self::Naive(_) | Self::Noop(_) => None,
        }
    }

    pub(crate) fn increment(&self) -> i64 {
        self.sequence().map_or(1, |sequence| sequence.definition().increment_by())
    }

    pub(crate) fn reservations(&self) -> Reservations {
        match self {
            Self::Naive(naive) => naive.reservations(),
            _ => self.sequence().map_or_default(|sequence| sequence.statistics().into()),
        }
    }
}

/// Returns the result of `call` unless it has to wait. A later call reports any error.
fn if_ready(call: impl Future<Output = Result<i64, Error>>) -> Option<i64> {
    match pin!(call).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(Ok(id)) => Some(id),
        Poll::Ready(Err(_)) | Poll::Pending => None,
    }
}

impl From<i64> for Taken {
    fn from(id: i64) -> Self {
        Self { first: id, last: id, ids: 1 }
    }
}

impl From<IdRange> for Taken {
    fn from(range: IdRange) -> Self {
        Self { first: range.first(), last: range.last(), ids: range.len() }
    }
}
