//! Duration parsing for arguments, store URLs and server settings.

use std::time::Duration;

/// The error returned by [`duration`]. It omits the input, which may be a misplaced password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid duration: expected a number and a unit, such as 500ms, 10s, 1m30s or 1h")]
#[non_exhaustive]
pub struct InvalidDuration;

/// Parses a duration such as `500ms`, `1.5s`, `2m`, `1h` or `1m 30s`.
///
/// The units are `ms`, `s`, `sec`, `m`, `min` and `h`, in any letter case. Zero is accepted;
/// callers apply their own limits.
pub fn duration(text: &str) -> Result<Duration, InvalidDuration> {
    let text = text.trim();
    let mut rest = text.strip_prefix('+').unwrap_or(text);
    let mut total = Duration::ZERO;
    loop {
        let (term, tail) = split_term(rest).ok_or(InvalidDuration)?;
        total = total.checked_add(term).ok_or(InvalidDuration)?;
        rest = tail.trim_start();
        if rest.is_empty() {
            return Ok(total);
        }
    }
}

/// Parses one number and its unit, and returns the remaining text with it.
fn split_term(text: &str) -> Option<(Duration, &str)> {
    let (number, rest) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.')?);
    let unit_end = rest.find(|c: char| !c.is_ascii_alphabetic()).unwrap_or(rest.len());
    let (unit, rest) = rest.split_at(unit_end);
    let unit_seconds = match unit.to_ascii_lowercase().as_str() {
        "ms" => 0.001,
        "s" | "sec" => 1.0,
        "m" | "min" => 60.0,
        "h" => 3600.0,
        _ => return None,
    };
    let term = Duration::try_from_secs_f64(number.parse::<f64>().ok()? * unit_seconds).ok()?;
    Some((term, rest))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    #[test]
    fn accepts_fractions_sums_and_any_letter_case() {
        for (text, millis) in [
            ("0s", 0),
            ("1ms", 1),
            ("+500ms", 500),
            ("1.5s", 1500),
            (".5sec", 500),
            (" 10S\n", 10_000),
            ("2Min", 120_000),
            ("1m30s", 90_000),
            ("1m 30s", 90_000),
            ("1h", 3_600_000),
        ] {
            assert_eq!(duration(text), Ok(Duration::from_millis(millis)), "{text}");
        }
    }

    #[test]
    fn rejects_malformed_and_overflowing_input() {
        let (huge, huge_sum) = ("9".repeat(400) + "s", "9999999999999999999s".repeat(2));
        for text in
            ["", " ", "10", "s", "-1s", "1d", "1.2.3s", "ten s", "1e400s", "1 2s", &huge, &huge_sum]
        {
            assert_eq!(duration(text), Err(InvalidDuration), "{text}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn terms_add_up_exactly(h in 0..999u64, m in 0..999u64, ms in 0..100_000_000u64) {
            let expected = Duration::from_millis((h * 60 + m) * 60_000 + ms);
            prop_assert_eq!(duration(&format!("{h}h{m}m {ms}ms")), Ok(expected));
        }

        #[test]
        fn letter_case_never_changes_the_result(text in "([0-9.+é]{0,3}(ms|s|min|h|µ| )){0,3}") {
            prop_assert_eq!(duration(&text), duration(&text.to_ascii_uppercase()));
        }
    }
}
