//! A generator's statistics, health and non-blocking errors.

use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::error::{Error, FORK_HINT, Stop};
use crate::store::StoreError;

/// A generator's counters since it was opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Statistics {
    /// IDs issued, including those held by [local](crate::Sequence::local) handles.
    pub given: u64,
    /// IDs reserved.
    pub reserved: u64,
    /// IDs known to be reserved that will never be issued.
    pub burned: u64,
    /// IDs currently buffered.
    pub buffered: u64,
    /// Successful reservations.
    pub reservations: u64,
    /// Writes that conflicted with another client.
    pub conflicts: u64,
    /// Writes that timed out or could not be confirmed. Each may have left a gap.
    pub unknown: u64,
    /// The size of the latest block, or 0 before the first.
    pub block_size: u64,
    /// How long the buffered IDs last at the recent rate, or at one ID per second if that is more.
    /// `None` unless the buffer is [filled in the background](crate::SequenceBuilder::ahead).
    pub reserve_time: Option<Duration>,
}

/// The error returned by [`Sequence::try_next_id`](crate::Sequence::try_next_id).
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TryNextError {
    /// No ID is buffered. Use [`Sequence::next_id`](crate::Sequence::next_id) to wait for one.
    #[error("no ID is buffered")]
    Empty,
    /// The sequence has no IDs left.
    #[error("the sequence is exhausted")]
    Exhausted,
    /// The sequence has stopped permanently.
    #[error(transparent)]
    Stopped(Arc<Stop>),
    /// The generator was closed.
    #[error("the sequence was closed")]
    Closed,
    /// The generator was inherited from the parent process. See [`Error::Forked`].
    #[error("a forked process cannot use a sequence of its parent; {FORK_HINT}")]
    Forked,
}

impl TryNextError {
    /// Converts an error from locking the buffer.
    pub(crate) fn of(error: Error) -> Self {
        match error {
            Error::Stopped(stop) => Self::Stopped(stop),
            Error::Recovering { .. } => Self::Empty,
            Error::Forked => Self::Forked,
            _ => Self::Closed,
        }
    }
}

/// The health of a generator, for use in readiness probes.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum State {
    /// The last store request succeeded, and no reservation is in flight.
    Ready,
    /// A reservation is in flight.
    Refilling,
    /// Store requests or a background task are failing. Buffered IDs are still issued.
    Degraded {
        /// When the outage began.
        since: Instant,
        /// The store's last error, or the failure of the task.
        cause: StoreError,
    },
    /// The sequence has stopped. That of a [`Client`](crate::Client) continues after an operator's
    /// recovery.
    Stopped {
        /// The details of the stop.
        cause: Arc<Stop>,
    },
    /// The generator was closed, or this process has inherited it through `fork`.
    Closed,
    /// A sequence of a [`Client`](crate::Client) has lost writes, and will continue without an
    /// operator.
    Recovering,
}
