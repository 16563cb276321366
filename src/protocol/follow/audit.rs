//! Samples rows for losses that no client has reported.
//!
//! Restoring a backup that is newer than the last notice leaves the token that followers poll
//! unchanged. If the restore lost any of this handle's reservations, it lost the latest one, so
//! that sequence is sampled in every round. The others take turns.

use std::collections::{BTreeSet, VecDeque};

use futures_util::{StreamExt as _, stream};
use tokio::time::Instant;

use super::{CONCURRENCY, POLL_TIMEOUT};
use crate::protocol::handle::StoreHandle;
use crate::store::{DurableWatermark, Row, StoreErrorKind};
use crate::values::SequenceName;

/// How many sequences a sweep samples per round, so that it does not delay notices.
const SWEEP_BATCH: usize = 256;

#[derive(Debug, Default)]
pub(super) struct Audit {
    /// The sequences that have not had their turn yet.
    queue: VecDeque<SequenceName>,
    is_sweeping: bool,
    /// Whether the next pass through the sequences is a sweep.
    is_sweep_requested: bool,
}

impl Audit {
    /// Samples all sequences soon, because a crash or a restore rarely affects only one.
    pub(super) fn sweep(&mut self) {
        // Restarting a sweep for every loss that it finds would starve the end of the queue.
        if !self.is_sweeping {
            self.queue.clear();
        }
        self.is_sweep_requested = true;
    }

    /// Samples this round's sequences, and returns those that appear to be rolled back.
    pub(super) async fn suspects(&mut self, store: &StoreHandle) -> Vec<SequenceName> {
        if self.queue.is_empty() {
            self.queue = store.tracked_names().into();
            self.is_sweeping = std::mem::take(&mut self.is_sweep_requested);
        }

        let count = self.queue.len().min(if self.is_sweeping { SWEEP_BATCH } else { 1 });
        let sample: BTreeSet<_> =
            self.queue.drain(..count).chain(store.locations().last_raised()).collect();
        stream::iter(sample)
            .map(|name| async move { is_suspect(store, &name).await.then_some(name) })
            .buffer_unordered(CONCURRENCY)
            .filter_map(std::future::ready)
            .collect()
            .await
    }
}

/// Returns whether a cheap read suggests that a running sequence has lost writes or is damaged.
/// That read may be stale, so the caller must confirm it with a serial read before a stop (S4).
async fn is_suspect(handle: &StoreHandle, name: &SequenceName) -> bool {
    // A sequence that this handle has never read offers nothing to compare with, and one that has
    // stopped already needs no further check.
    let Some(state) = handle.tracked(name) else { return false };
    if state.check().is_err() {
        return false;
    }
    let Some(row) = state.row() else { return false };

    // The row of a per-key sequence never moves, so the key that was used last is read instead.
    let last_key = state.watermarks.last_key();
    let (name, known) = match &last_key {
        Some(key) => (&key.name, key.watermark.row),
        None => (name, row),
    };

    let store = handle.store();
    let deadline = Instant::now() + POLL_TIMEOUT;
    // A peek is the cheapest read, but not every store has one, and it returns only the timestamp.
    let found = match store.peek(name, deadline) {
        Some(peek) => peek.await.map(|found| found.map(|timestamp| Row { timestamp, ..known })),
        None => store.read(name, deadline).await,
    };

    // Keep the sample, so that reports also show the progress of other clients.
    if last_key.is_none()
        && let Ok(Some(row)) = &found
    {
        state.set_sampled(row.timestamp);
    }

    match found {
        Ok(Some(row)) if row.is_awaiting_recovery() => true,
        // Treat the known row as a watermark. Its store instance plays no part in the comparison.
        Ok(row) => DurableWatermark::new(known, uuid::Uuid::nil()).contradicts(row.as_ref()),
        Err(error) => matches!(error.kind(), StoreErrorKind::Corrupt | StoreErrorKind::Gone),
    }
}
