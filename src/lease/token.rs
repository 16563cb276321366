//! Fencing token generation.

use std::ops::RangeInclusive;
use std::time::Duration;

/// Plausible Unix times in milliseconds: the years 2026 to 2200.
const PLAUSIBLE_MS: RangeInclusive<i64> = 1_767_225_600_000..=7_258_118_400_000;

/// Returns the token that follows `old`, or `None` on overflow.
///
/// L8: a token is at least the Unix time in milliseconds, so losing or restoring the row does not
/// reissue one.
pub(super) fn next(old: Option<i64>, time_of_day: Duration) -> Option<i64> {
    let after_old = old.map_or(Some(1), |old| old.checked_add(1))?;
    let clock_ms = i64::try_from(time_of_day.as_millis()).unwrap_or(i64::MAX);
    // S12: a clock far in the future would exhaust the tokens.
    if !PLAUSIBLE_MS.contains(&clock_ms) {
        tracing::warn!(
            clock_ms,
            "ignoring an implausible system clock for this fencing token; this is safe unless \
             the lease row is lost"
        );
        return Some(after_old);
    }
    Some(after_old.max(clock_ms))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW_MS: i64 = 1_800_000_000_000;

    fn at(ms: i64) -> Duration {
        Duration::from_millis(ms.unsigned_abs())
    }

    #[test]
    fn l8_a_token_exceeds_the_last_and_is_at_least_the_unix_time() {
        assert_eq!(next(None, at(NOW_MS)), Some(NOW_MS));
        assert_eq!(next(Some(7), at(NOW_MS)), Some(NOW_MS));
        assert_eq!(next(Some(NOW_MS), at(NOW_MS)), Some(NOW_MS + 1));
        assert_eq!(next(Some(NOW_MS + 500), at(NOW_MS)), Some(NOW_MS + 501));
    }

    #[test]
    fn s12_an_implausible_clock_is_ignored() {
        for clock in [Duration::ZERO, at(1_700_000_000_000), at(8_000_000_000_000), Duration::MAX] {
            assert_eq!(next(None, clock), Some(1));
            assert_eq!(next(Some(NOW_MS), clock), Some(NOW_MS + 1));
        }
        assert_eq!(next(Some(i64::MAX), at(NOW_MS)), None);
    }
}
