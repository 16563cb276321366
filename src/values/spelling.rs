//! The spellings of UUIDs, dates and integers in keys.
//!
//! The standard spelling of a value is the one that the data scan uses, which is also the result of
//! PostgreSQL's `::text`.

use std::ops::RangeInclusive;

use chrono::NaiveDate;
use uuid::Uuid;

/// The years whose dates PostgreSQL and the data scan spell alike.
pub const YEARS: RangeInclusive<i32> = 1..=9999;

/// Parses a UUID as PostgreSQL does: 32 digits in either case, with optional braces, and with an
/// optional hyphen between any two groups of four.
pub fn uuid(text: &str) -> Option<Uuid> {
    let text = text.strip_prefix('{').map_or(Some(text), |text| text.strip_suffix('}'))?;
    let is_grouped = text.split('-').all(|group| !group.is_empty() && group.len() % 4 == 0);
    let digits = text.replace('-', "");
    Uuid::try_parse(&digits).ok().filter(|_| is_grouped && digits.len() == 32)
}

/// A date in the form `YYYY-MM-DD`, with the time and the time zone that follow it.
#[derive(Clone, Copy, Debug)]
pub struct Timestamp<'a> {
    /// The date as written, whatever the time zone.
    pub date: NaiveDate,
    /// The time with its leading `T` or space, or nothing.
    time: &'a str,
    /// `Z`, an offset or nothing.
    zone: &'a str,
}

impl<'a> Timestamp<'a> {
    /// Parses the start of `text`, and returns the rest.
    pub fn parse(text: &'a str) -> Option<(Self, &'a str)> {
        let (year, rest) = number(text, "", 4, 9999).filter(|(year, _)| *year > 0)?;
        let (month, rest) = number(rest, "-", 2, 12)?;
        let (day, rest) = number(rest, "-", 2, 31)?;
        let date = NaiveDate::from_ymd_opt(year.cast_signed(), month, day)?;

        let (time, rest) = consumed(rest, skip_time(rest));
        // Without a time or a space, a minus sign would continue the date.
        let zone_start = match rest.strip_prefix(' ') {
            None if !time.is_empty() => Some(rest),
            after_space => after_space,
        };
        let (zone, rest) = consumed(rest, zone_start.and_then(skip_zone));
        Some((Self { date, time, zone: zone.trim_ascii_start() }, rest))
    }

    /// Returns the number of digits after the seconds.
    pub fn fraction_digits(&self) -> usize {
        self.time.split_once('.').map_or(0, |(_, digits)| digits.len())
    }

    /// Returns whether this is how a driver writes a date object. No driver writes the form
    /// `2027-01-31T10:00:00Z` without declaring its type.
    pub fn is_from_driver(&self) -> bool {
        match self.zone {
            "" => false,
            "Z" => self.time.starts_with(' '),
            _ => true,
        }
    }
}

/// Splits `text` before `rest`, which is a suffix of it, or at its start.
fn consumed<'a>(text: &'a str, rest: Option<&str>) -> (&'a str, &'a str) {
    text.split_at(rest.map_or(0, |rest| text.len() - rest.len()))
}

/// Reads `prefix` and a number with `width` digits.
fn number<'a>(text: &'a str, prefix: &str, width: usize, max: u32) -> Option<(u32, &'a str)> {
    let (digits, rest) = text.strip_prefix(prefix)?.split_at_checked(width)?;
    let number = digits.parse().ok().filter(|number| *number <= max)?;
    digits.bytes().all(|byte| byte.is_ascii_digit()).then_some((number, rest))
}

fn skip_time(text: &str) -> Option<&str> {
    let (_, rest) = number(text.strip_prefix([' ', 'T'])?, "", 2, 23)?;
    let (_, rest) = number(rest, ":", 2, 59)?;
    let Some((_, rest)) = number(rest, ":", 2, 59) else { return Some(rest) };
    let Some(fraction) = rest.strip_prefix('.') else { return Some(rest) };
    let after = fraction.trim_start_matches(|c: char| c.is_ascii_digit());
    Some(if after.len() < fraction.len() { after } else { rest })
}

fn skip_zone(text: &str) -> Option<&str> {
    let Some(offset) = text.strip_prefix(['+', '-']) else { return text.strip_prefix('Z') };
    let (_, rest) = number(offset, "", 2, 15)?;
    // Only the minutes of current time zones, because the next part of a key may be a number.
    let minutes = number(rest.strip_prefix(':').unwrap_or(rest), "", 2, 59);
    Some(match minutes {
        Some((0 | 30 | 45, after)) if !after.starts_with(|c: char| c.is_ascii_digit()) => after,
        _ => rest,
    })
}

/// The types of value that have several spellings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A UUID.
    Uuid,
    /// An integer, possibly with a sign, leading zeros or `.0`.
    Integer,
    /// A date with a time or an offset, which a driver has probably added.
    Timestamp,
    /// An ID in the form `ObjectId(...)`.
    ObjectId,
}

/// One of the colon-separated parts of a key.
#[derive(Debug)]
pub struct Part<'a> {
    /// The part as written.
    pub text: &'a str,
    /// The type and the standard spelling of the part, if that differs from `text`. This is a
    /// guess, because a key has no type.
    pub standard: Option<(Kind, String)>,
}

/// Splits a key at each colon that is not inside a time.
pub fn parts(key: &str) -> impl Iterator<Item = Part<'_>> {
    let mut rest = Some(key);
    std::iter::from_fn(move || {
        let (standard, after) = first_part(rest?);
        let (text, _) = consumed(rest?, Some(after));
        rest = after.strip_prefix(':');
        Some(Part { text, standard: standard.filter(|(_, standard)| standard != text) })
    })
}

/// Returns the value of the first part of `text` if it has one, and the rest from its colon on.
fn first_part<'a>(text: &'a str) -> (Option<(Kind, String)>, &'a str) {
    let split_at_colon = |text: &'a str| text.split_at(text.find(':').unwrap_or(text.len()));
    if let Some((timestamp, rest)) = Timestamp::parse(text) {
        let (suffix, rest) = split_at_colon(rest);
        // Go appends the name of the time zone. A time without seconds is probably a period.
        let is_complete = suffix.is_empty() || suffix.starts_with(' ');
        let has_seconds = suffix.is_empty() && timestamp.time.matches(':').count() == 2;
        let is_timestamp = has_seconds || (is_complete && !timestamp.zone.is_empty());
        return (is_timestamp.then(|| (Kind::Timestamp, timestamp.date.to_string())), rest);
    }

    let (part, rest) = split_at_colon(text);
    let integer = part.strip_suffix(".0").unwrap_or(part).parse::<i64>();
    let object_id = part.strip_prefix("ObjectId(").and_then(|part| part.strip_suffix(')'));
    let value = match (uuid(part), integer) {
        (Some(uuid), _) => Some((Kind::Uuid, uuid.to_string())),
        (None, Ok(integer)) => Some((Kind::Integer, integer.to_string())),
        _ => object_id.filter(|id| !id.is_empty()).map(|id| (Kind::ObjectId, id.to_owned())),
    };
    (value, rest)
}

/// What a key would be if each of its [`parts`] had the standard spelling.
#[derive(Debug, PartialEq, Eq)]
pub struct Standard {
    /// The key in the standard spelling.
    pub key: String,
    /// Whether a date has lost its time or offset.
    pub is_timestamp: bool,
}

impl Standard {
    /// Respells a key of `sequence`.
    pub fn of(sequence: &str, key: &str) -> Self {
        // An export from Redis repeats the sequence's name.
        let unprefixed = key.strip_prefix(sequence).and_then(|key| key.strip_prefix(':'));
        let key = unprefixed.filter(|key| !key.is_empty()).unwrap_or(key);
        let is_timestamp =
            parts(key).any(|part| matches!(part.standard, Some((Kind::Timestamp, _))));
        Self { key: respell(key, |_| true), is_timestamp }
    }
}

/// Gives the standard spelling to the parts of `key` whose type `is_selected`.
pub fn respell(key: &str, is_selected: impl Fn(Kind) -> bool) -> String {
    let parts = parts(key).map(|part| match part.standard {
        Some((kind, standard)) if is_selected(kind) => standard,
        _ => part.text.to_owned(),
    });
    parts.collect::<Vec<_>>().join(":")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const UUID: &str = "7c9e6679-7425-40de-944b-e07fc1f90ae7";

    #[test]
    fn known_spellings_have_one_standard_spelling() {
        for (key, standard) in [
            ("7C9E6679742540DE944BE07FC1F90AE7", UUID),
            ("{7c9e-6679-7425-40de-944b-e07f-c1f9-0ae7}", UUID),
            ("+007", "7"),
            ("42.0", "42"),
            ("2027-03-01 +00", "2027-03-01"),
            ("2027-03-01T10:00:00", "2027-03-01"),
            ("2027-03-01 23:00:00.5 -0800 PST m=+0.01", "2027-03-01"),
            ("a:2027-03-01T18:28:10.074+00:00:007", "a:2027-03-01:7"),
            ("2027-03-01 +00:42", "2027-03-01:42"),
            ("2027-03-01 +05:30:42", "2027-03-01:42"),
            ("tickets:acme", "acme"),
            ("ObjectId(65a0)", "65a0"),
        ] {
            assert_eq!(Standard::of("tickets", key).key, standard, "{key}");
        }
    }

    #[test]
    fn other_keys_are_left_alone() {
        for key in [UUID, "Acme", "tickets:", "a::b", "2027-03-01 10:00", "2027-03-01-05", "1.5"] {
            assert_eq!(Standard::of("tickets", key).key, key);
        }
    }

    proptest! {
        #[test]
        fn the_parts_of_any_key_add_up_to_it(key in "(2027-03-01|[T :.+Z{}-]|00|é|.){0,12}") {
            prop_assert_eq!(respell(&key, |_| false), key);
        }
    }
}
