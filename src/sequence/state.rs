//! What a generator reports about itself.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Instant;

use super::generator::Generator;
use crate::error::{Error, Stop};
use crate::store::StoreError;

/// What a generator has done since it was opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Statistics {
    /// Ids that were given. What a [local](crate::Sequence::local) handle holds counts as given.
    pub given: u64,
    /// Ids that were reserved.
    pub reserved: u64,
    /// Ids that were reserved and will never be given, as far as is known.
    pub burned: u64,
    /// Ids that are in memory.
    pub buffered: u64,
    /// Reservations that were done.
    pub reservations: u64,
    /// How often another client was first.
    pub conflicts: u64,
    /// How often it was not known whether a write had been applied.
    pub unknown: u64,
    /// How many ids the last reservation asked for; 0 before the first.
    pub block_size: u64,
}

impl Generator {
    /// How many ids there are, by what this client knows: not yet reserved by any client, or buffered here.
    pub(crate) fn remaining(&self) -> u64 {
        let mark = self.mark();
        let buffer = self.peek();
        let definition = mark.definition();
        let base = definition.furthest(mark.timestamp.value, buffer.last().value);
        definition.remaining(base).saturating_add(buffer.len())
    }

    pub(crate) fn statistics(&self) -> Statistics {
        let counts = &self.protocol.counts;
        let block_size = self.gauge().last_block();
        let buffer = self.peek();
        Statistics {
            given: buffer.given(),
            reserved: buffer.reserved(),
            burned: buffer.burned(),
            buffered: buffer.len(),
            reservations: counts.reservations.load(Ordering::Relaxed),
            conflicts: counts.conflicts.load(Ordering::Relaxed),
            unknown: counts.unknown.load(Ordering::Relaxed),
            block_size,
        }
    }
}

/// Why [`Sequence::try_next_id`](crate::Sequence::try_next_id) gave no id. Nothing was changed.
#[derive(Clone, Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TryNextError {
    /// None is in memory; [`Sequence::next_id`](crate::Sequence::next_id) reserves more.
    #[error("no ID is buffered")]
    Empty,
    /// The sequence has none left.
    #[error("the sequence is exhausted")]
    Exhausted,
    /// The sequence has stopped for good (S5).
    #[error(transparent)]
    Stopped(Arc<Stop>),
    /// The generator was closed.
    #[error("the sequence was closed")]
    Closed,
}

impl TryNextError {
    /// The error of a call that does not wait: only a stop or a close can end it.
    pub(crate) fn from_final(error: Error) -> Self {
        match error {
            Error::Stopped(stop) => Self::Stopped(stop),
            _ => Self::Closed,
        }
    }
}

/// How a generator is, for a readiness probe.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum State {
    /// The last statement succeeded, and none is under way.
    Ready,
    /// A reservation is under way.
    Refilling,
    /// The store does not answer as it should. Buffered ids are given all the same.
    Degraded {
        /// Since when.
        since: Instant,
        /// What it said last.
        cause: StoreError,
    },
    /// It has stopped for good (S5).
    Stopped {
        /// Why.
        cause: Arc<Stop>,
    },
    /// It was closed.
    Closed,
}
