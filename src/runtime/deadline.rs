//! Timeouts and deadlines (S13).

use std::ops::RangeInclusive;
use std::time::Duration;

use tokio::time::Instant;

use crate::error::{Error, invalid};

/// The default timeout of a call.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);
const TIMEOUT_RANGE: RangeInclusive<Duration> =
    Duration::from_millis(1)..=Duration::from_secs(3600);

/// Returns the deadline of a call that starts now, or an error if `timeout` is out of range.
pub(crate) fn deadline(timeout: Duration) -> Result<Instant, Error> {
    if TIMEOUT_RANGE.contains(&timeout) {
        return Ok(Instant::now() + timeout);
    }
    Err(invalid(format!("timeout {timeout:?} is not between 1 ms and 1 h")))
}

/// Returns the end of a wait of any length that starts now, or an error on overflow.
pub(crate) fn end_of(wait: Duration) -> Result<Instant, Error> {
    Instant::now().checked_add(wait).ok_or_else(|| invalid("the wait is too long"))
}

/// How far a store may overrun a deadline before the call is abandoned.
pub(crate) const GRACE: Duration = Duration::from_secs(1);

/// Returns the deadline of a step that must leave half of the remaining time to later ones.
pub(crate) fn halfway_to(deadline: Instant) -> Instant {
    Instant::now() + deadline.saturating_duration_since(Instant::now()) / 2
}
