//! Duration arguments.

use std::ops::RangeInclusive;
use std::time::Duration;

/// The timeouts that the library accepts.
const TIMEOUTS: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::from_secs(3600);

/// Parses a duration such as `500ms`, `1.5s` or `1m30s`, including zero.
pub(crate) fn of_any_length(text: &str) -> Result<Duration, String> {
    lamport_seq::__private::text::duration(text).map_err(|error| error.to_string())
}

/// Parses a timeout between 1 ms and 1 h.
pub(crate) fn parse(text: &str) -> Result<Duration, String> {
    let duration = of_any_length(text)?;
    if !TIMEOUTS.contains(&duration) {
        return Err("duration must be between 1ms and 1h".to_owned());
    }
    Ok(duration)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_units_fractions_and_sums() {
        for (text, millis) in [
            ("1ms", 1),
            ("500ms", 500),
            ("10s", 10_000),
            ("1.5s", 1500),
            ("2m", 120_000),
            ("1m30s", 90_000),
            ("1m 30s", 90_000),
            ("1h", 3_600_000),
            ("10S", 10_000),
        ] {
            assert_eq!(parse(text), Ok(Duration::from_millis(millis)), "{text}");
        }
    }

    #[test]
    fn rejects_malformed_and_out_of_range_durations() {
        for text in
            ["", " ", "10", "s", "-1s", "1d", "1.2.3s", "ten s", "0s", "2h", "1e400s", "1 2s"]
        {
            assert!(parse(text).is_err(), "{text}");
        }
        let long = "9".repeat(400) + "s";
        assert!(parse(&long).is_err());
    }
}
