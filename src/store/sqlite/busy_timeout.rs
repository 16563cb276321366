//! Waiting for other connections' locks, within the caller's deadline (S13).

use std::thread;
use std::time::{Duration, Instant};

use super::failure::Failure;

/// The delay does not grow. A lock is held for only one or two disk syncs, and a busy process soon
/// takes it again, so exponential backoff would starve the waiter.
const MAX_RETRY_DELAY: Duration = Duration::from_millis(2);

/// How long a call may wait for a lock.
///
/// SQLite's busy handler is not used, because it is skipped when switching to WAL mode and when
/// waiting could deadlock. Retrying covers all cases.
#[derive(Clone, Copy, Debug)]
pub(super) struct BusyTimeout {
    until: Instant,
}

impl BusyTimeout {
    /// Converts `deadline` to the system clock, which keeps running when a test pauses Tokio's
    /// clock.
    pub(super) fn until(deadline: tokio::time::Instant) -> Self {
        let left = deadline.saturating_duration_since(tokio::time::Instant::now());
        let now = Instant::now();
        Self { until: now.checked_add(left).unwrap_or(now) }
    }

    /// Retries `work` while the database is locked, until the deadline.
    pub(super) fn retry<T>(
        self,
        mut work: impl FnMut() -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        loop {
            let result = work();
            let is_busy = result.as_ref().is_err_and(Failure::is_busy);
            let left = self.until.saturating_duration_since(Instant::now());
            if !is_busy || left.is_zero() {
                return result;
            }

            thread::sleep(MAX_RETRY_DELAY.mul_f64(jitter()).min(left));
        }
    }
}

/// Returns a random factor from 0 to 1 that prevents repeated collisions, or 1 if no entropy is
/// available.
fn jitter() -> f64 {
    f64::from(getrandom::u32().unwrap_or(u32::MAX)) / f64::from(u32::MAX)
}
