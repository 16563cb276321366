//! Rate limiting for warnings that clients can trigger.

use std::sync::Mutex;
use std::time::Duration;

use lamport_seq::__private::lock;
use tokio::time::Instant;

const INTERVAL: Duration = Duration::from_secs(10);

/// Allows one event every ten seconds.
#[derive(Default)]
pub(super) struct Throttle(Mutex<Option<Instant>>);

impl Throttle {
    pub(super) fn allow(&self) -> bool {
        let mut last = lock(&self.0);
        let is_due = last.is_none_or(|last| last.elapsed() >= INTERVAL);
        if is_due {
            *last = Some(Instant::now());
        }
        is_due
    }
}
