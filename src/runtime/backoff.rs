//! Exponential backoff with full jitter, bounded by the caller's deadline (S13).

use std::time::Duration;

use tokio::time::Instant;

use super::rng::ClientRng;
use crate::runtime::boxed;

/// The upper bound of the first delay. It doubles with each retry.
const INITIAL_DELAY: Duration = Duration::from_millis(5);
/// Caps the bound at 640 ms, roughly the time a server needs to resolve a contended write.
const MAX_DOUBLINGS: u32 = 7;

/// The backoff state of one operation.
#[derive(Debug, Default)]
pub(crate) struct Backoff {
    waits: u32,
    /// Replaces the upper bound of the next delay, if it is higher.
    next_bound: Duration,
}

impl Backoff {
    /// Raises the upper bound of the next delay to `bound`.
    pub(crate) fn extend_next(&mut self, bound: Duration) {
        self.next_bound = bound;
    }

    /// Sleeps for a random delay, at most until `deadline`. Returns whether any time remains.
    #[boxed]
    pub(crate) async fn wait(&mut self, rng: &ClientRng, deadline: Instant) -> bool {
        let bound = INITIAL_DELAY * (1 << self.waits.min(MAX_DOUBLINGS));
        let bound = bound.max(std::mem::take(&mut self.next_bound));
        self.waits = self.waits.saturating_add(1);

        let until = Instant::now() + bound.mul_f64(rng.fraction());
        tokio::time::sleep_until(until.min(deadline)).await;
        Instant::now() < deadline
    }
}
