//! Intervals and timeouts derived from a lease's TTL.

use std::ops::RangeInclusive;
use std::time::Duration;

pub(super) const DEFAULT_TTL: Duration = Duration::from_secs(30);
pub(super) const TTL_RANGE: RangeInclusive<Duration> =
    Duration::from_secs(3)..=Duration::from_secs(600);

/// Returns how long a contender must see an unchanged row before taking over.
///
/// L10: 10% longer than the TTL, because the holder's clock may run slower.
pub(super) fn takeover_delay(ttl: Duration) -> Duration {
    ttl + ttl / 10
}

pub(super) fn renewal_interval(ttl: Duration) -> Duration {
    ttl / 3
}

/// Returns the timeout of one renewal, short enough to retry on another replica before expiry.
pub(super) fn request_timeout(ttl: Duration) -> Duration {
    (ttl / 6).min(Duration::from_secs(3))
}

/// Returns the average interval between a waiting client's polls.
pub(super) fn poll_interval(ttl: Duration) -> Duration {
    (ttl / 10).min(Duration::from_secs(1))
}
