//! UTC timestamp formatting.

use std::time::{Duration, UNIX_EPOCH};

/// The end of year 9999, the latest time that RFC 3339 can represent.
const MAX_TIME: Duration = Duration::from_secs(253_402_300_799);

/// Formats a Unix time as `2026-12-20T10:02:11Z`.
pub(super) fn rfc3339(at: Duration) -> String {
    humantime::format_rfc3339_seconds(UNIX_EPOCH + at.min(MAX_TIME)).to_string()
}

/// Formats a Unix time as `2026-12-20 10:02:11`.
pub(super) fn utc(at: Duration) -> String {
    rfc3339(at).trim_end_matches('Z').replace('T', " ")
}

/// Formats an interval, omitting the second date if it equals the first.
pub(super) fn between(from: Duration, until: Duration) -> String {
    let from = utc(from);
    let until = utc(until);
    if from == until {
        return from;
    }

    let until = match (from.split_once(' '), until.split_once(' ')) {
        (Some((day, _)), Some((same, time))) if day == same => time,
        _ => &until,
    };
    format!("{from} to {until}")
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 24 * 3600;

    fn of(seconds: u64) -> String {
        utc(Duration::from_secs(seconds))
    }

    #[test]
    fn formats_known_timestamps() {
        for (seconds, expected) in [
            (0, "1970-01-01 00:00:00"),
            (951_782_400, "2000-02-29 00:00:00"),
            (1_709_251_199, "2024-02-29 23:59:59"),
            (1_709_251_200, "2024-03-01 00:00:00"),
            (1_797_760_931, "2026-12-20 10:02:11"),
            (4_107_542_400, "2100-03-01 00:00:00"),
            (u64::MAX, "9999-12-31 23:59:59"),
        ] {
            assert_eq!(of(seconds), expected);
        }
    }

    #[test]
    fn consecutive_days_sort_in_order() {
        let mut last = String::new();
        for day in 0..200_000 {
            let this = of(day * DAY);
            assert!(this > last, "{this} comes after {last}");
            last = this;
        }
        assert_eq!(last, "2517-07-31 00:00:00");
    }

    #[test]
    fn interval_omits_a_repeated_date() {
        let at = |seconds| Duration::from_secs(1_797_760_931 + seconds);
        assert_eq!(between(at(0), at(0)), "2026-12-20 10:02:11");
        assert_eq!(between(at(0), at(10)), "2026-12-20 10:02:11 to 10:02:21");
        assert_eq!(between(at(0), at(DAY)), "2026-12-20 10:02:11 to 2026-12-21 10:02:11");
    }
}
