//! Duration arguments.

pub(crate) use lamport_seq::__private::settings::parse_timeout as parse;
pub(crate) use lamport_seq::__private::text::duration as of_any_length;

#[cfg(test)]
mod tests {
    use std::time::Duration;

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
