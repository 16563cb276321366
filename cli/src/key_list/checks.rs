//! Recognizes keys that an exporter or a spreadsheet has probably changed. Importing such a key
//! would leave the real one to restart.

use lamport_seq::__private::spelling::{Kind, parts, respell, uuid};
use lamport_seq::__private::text::shell_word;
use lamport_seq::__private::text::table::{excerpt, is_placeholder};

use super::decode::{has_escape, unwrap};
use super::options::Check;

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
const TOTALS: [&str; 7] =
    ["total", "totals", "total:", "grand total", "subtotal", "sum", "(blank)"];
const SPREADSHEET_ERRORS: [&str; 6] = ["#ref!", "#name?", "#value!", "#div/0!", "#num!", "#null!"];
/// The number of significant digits that a spreadsheet keeps.
const SPREADSHEET_DIGITS: usize = 15;
const EXPORT_AGAIN: &str = "export the data again, and do not save it with a spreadsheet";

/// A failed check, which suggests that the export has changed the key.
pub(super) struct Doubt {
    pub(super) check: Check,
    pub(super) cause: String,
    /// What to do unless the key is correct as written.
    pub(super) advice: String,
    /// Whether applications use such keys so commonly that the doubt is only a warning.
    pub(super) is_mild: bool,
}

impl Doubt {
    fn new(check: Check, key: &str, cause: &str, advice: impl Into<String>) -> Self {
        let cause = format!("key `{}` {cause}", excerpt(key));
        Self { check, cause, advice: advice.into(), is_mild: false }
    }
}

/// Returns a doubt for each part of `key` that differs from its standard spelling, which is the one
/// that clients send for a typed value.
pub(super) fn check_spelling(key: &str) -> impl Iterator<Item = Doubt> {
    parts(key).filter_map(move |part| {
        let (kind, _) = part.standard?;
        let export = "export the keys in the standard spelling";
        let (check, advice) = match kind {
            Kind::Uuid => (Check::Uuids, "pass `--decode uuids` to use the standard spelling"),
            Kind::Integer => (Check::Numbers, export),
            Kind::Timestamp => (Check::Dates, export),
            Kind::ObjectId => (Check::Wrappers, export),
        };

        let cause = format!("differs from its standard spelling `{}`", respell(key, |_| true));
        // Postal codes, account codes and phone numbers have leading zeros or a plus sign.
        let is_mild = kind == Kind::Integer && !part.text.contains('.');
        Some(Doubt { is_mild, ..Doubt::new(check, key, &cause, advice) })
    })
}

/// Checks whether `key` is a combined name, possibly after a prefix that a framework added.
pub(super) fn check_prefix(key: &str, sequence: &str) -> Option<Doubt> {
    let prefix = key.match_indices(sequence).find_map(|(start, _)| {
        let end = start + sequence.len();
        let is_name = !key[..start].ends_with(char::is_alphanumeric) && key[end..].starts_with(':');
        is_name.then(|| &key[..=end])
    })?;
    let cause = format!("includes the sequence's name, so clients would need `{sequence}:{key}`");
    let advice = format!("pass `{}` to remove the name", option("--strip-prefix", prefix));
    Some(Doubt::new(Check::Prefix, key, &cause, advice))
}

/// Formats an option and its value for a shell.
pub(super) fn option(name: &str, value: &str) -> String {
    format!("{name}{}{}", if value.starts_with('-') { '=' } else { ' ' }, shell_word(value))
}

/// Returns the signs that an export has altered one cell of a key. An altered key would be imported
/// under the wrong name, and the real key would then repeat its IDs.
///
/// `has_dates` tells whether the column's heading suggests dates.
pub(super) fn check_cell(cell: &str, has_dates: bool) -> impl Iterator<Item = Doubt> {
    let mut doubts = Vec::new();
    let mut doubt =
        |check, cause: &str, advice: &str| doubts.push(Doubt::new(check, cell, cause, advice));

    if unwrap(cell).is_some() {
        doubt(
            Check::Wrappers,
            "is wrapped in a type or in quotation marks",
            "pass `--decode wrappers` to use the text inside",
        );
    }
    if has_prefixed_uuid(cell) {
        doubt(
            Check::Uuids,
            "looks like a UUID that was exported as binary data or as a URN",
            "export the UUIDs in their standard spelling, as `BIN_TO_UUID` does in MySQL",
        );
    }
    if has_escape(cell) {
        doubt(
            Check::Backslashes,
            "contains a backslash escape",
            "pass `--decode cqlsh-copy` for `COPY TO` in cqlsh, or `--decode backslashes` for a \
             cqlsh table, `mysql --batch`, `redis-cli --csv` or PostgreSQL's text format",
        );
    }
    if is_formatted_number(cell) {
        doubt(Check::Numbers, "looks like a number that was reformatted or rounded", EXPORT_AGAIN);
    }
    if is_formatted_date(cell) || (has_dates && is_date_serial(cell)) {
        doubt(
            Check::Dates,
            "looks like a date that was reformatted",
            "export the dates as your clients write them, such as 2027-01-31",
        );
    }
    if is_misdecoded(cell) {
        doubt(
            Check::Encoding,
            "looks like text that was read or saved in the wrong encoding",
            "export the data again as UTF-8",
        );
    }
    if is_missing_or_total(cell) {
        doubt(
            Check::Placeholders,
            "looks like a missing value or a total",
            "correct or remove the line",
        );
    }

    doubts.into_iter()
}

/// Returns whether `cell` has a UUID as a binary literal or a URN. These are not decoded, because
/// databases differ in the byte order of a binary UUID.
fn has_prefixed_uuid(cell: &str) -> bool {
    let cell = cell.to_ascii_lowercase();
    let prefixes = ["0x", r"\x", "x'", "urn:uuid:"].into_iter();
    let mut rests = prefixes.flat_map(|prefix| cell.split(prefix).skip(1));
    rests.any(|rest| rest.split([':', '\'']).next().and_then(uuid).is_some())
}

/// Detects long numbers whose last digits a spreadsheet has replaced with zeros. One such number
/// proves little, so this looks at all of them.
#[derive(Default)]
pub(super) struct LongNumbers {
    /// The line and the text of the first long number.
    first: Option<(usize, String)>,
    zeros: usize,
    has_exact_number: bool,
}

impl LongNumbers {
    pub(super) fn add(&mut self, line: usize, cell: &str) {
        if cell.len() > SPREADSHEET_DIGITS && is_digits(cell) {
            self.first.get_or_insert_with(|| (line, cell.to_owned()));
            self.zeros += cell.len() - SPREADSHEET_DIGITS;
            self.has_exact_number |= cell[SPREADSHEET_DIGITS..].contains(|c| c != '0');
        }
    }

    pub(super) fn check(&self) -> Option<(usize, Doubt)> {
        if self.zeros <= 1 || self.has_exact_number {
            return None;
        }

        let (line, key) = self.first.as_ref()?;
        let cause = "looks rounded: every long number has only zeros after its 15th digit";
        Some((*line, Doubt::new(Check::Numbers, key, cause, EXPORT_AGAIN)))
    }
}

pub(super) fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Matches `1.23457E+11`, `42.0`, `1,234,567` and full-width digits.
fn is_formatted_number(cell: &str) -> bool {
    if !cell.is_empty() && cell.chars().all(|c| matches!(c, '０'..='９')) {
        return true;
    }

    let cell = cell.strip_prefix('-').unwrap_or(cell);
    if let Some((mantissa, exponent)) = cell.split_once(['e', 'E']) {
        // Without a point or a sign, this could be a hexadecimal key such as `12e45`.
        let has_sign = exponent.starts_with(['+', '-']) && mantissa.len() == 1;
        return (has_sign || mantissa.contains(['.', ',']))
            && mantissa.splitn(2, ['.', ',']).all(is_digits)
            && is_digits(exponent.trim_start_matches(['+', '-']));
    }

    let groups: Vec<_> = cell.split(['.', ',', '\'', ' ']).collect();
    let is_ip_address = cell.matches('.').count() == 3;
    match groups[..] {
        _ if is_ip_address || !groups.iter().all(|group| is_digits(group)) => false,
        [] | [_] => false,
        [_, "0" | "00"] => cell.contains(['.', ',']),
        [first, ref rest @ ..] => first.len() <= 3 && rest.iter().all(|group| group.len() == 3),
    }
}

/// Returns whether `cell` looks like a date that an exporter has reformatted, such as `1/31/27`,
/// `31.01.2027`, `31-Jan-27` or `2027-01-31 00:00:00`. A plain `2027-01-31` does not count.
fn is_formatted_date(cell: &str) -> bool {
    let parts = cell.split(['/', '.', '-', ' ', ',', ':', 'T']).filter(|part| !part.is_empty());
    // Only the three parts of the date, the hour and the minute matter.
    let parts: Vec<_> = parts.take(5).collect();

    let is_short = |part: &str| part.len() <= 2 && is_digits(part);
    let is_year = |part: &str| {
        part.len() == 4 && is_digits(part) && (part.starts_with("19") || part.starts_with("20"))
    };
    let is_number = |part| is_short(part) || is_year(part);
    let is_month = |part: &str| {
        let name = part.to_ascii_lowercase();
        // Spreadsheets capitalize the month, so a lowercase word does not count.
        name != part && name.len() >= 3 && MONTHS.iter().any(|month| month.starts_with(&name))
    };

    match parts[..] {
        [year, month, day, ref time @ ..] if is_year(year) && is_short(month) && is_short(day) => {
            // Exporters add midnight to a plain date, which a 12-hour clock shows as 12:00.
            let has_midnight = matches!(time, ["0" | "00" | "12", "00"]);
            let is_iso = cell.starts_with(&format!("{year}-{month:0>2}-{day:0>2}"));
            // With a colon after the year, as in `2027:1:31`, this is a composite key, not a date.
            has_midnight || (!is_iso && !cell[..5].ends_with(':'))
        }
        // The day and the month come first, in either order.
        [first, second, year, ..] if is_short(first) && is_short(second) => {
            // A two-digit year needs slashes, or dots with padding, so that `1.2.3` is not a date.
            let is_padded = [first, second, year].iter().all(|part| part.len() == 2);
            let has_date_separator = cell.contains('/') || (is_padded && cell.contains('.'));
            let has_full_year = is_year(year) && !cell.contains(&format!(":{year}"));
            has_full_year || (is_short(year) && has_date_separator)
        }
        // The month is a word, as in `Jan-27` or `31 January 2027`.
        [first, second, ..] => {
            let names_month =
                (is_month(first) && is_number(second)) || (is_number(first) && is_month(second));
            names_month && parts.get(2).is_none_or(|part| is_number(part))
        }
        _ => false,
    }
}

/// Matches a spreadsheet's number for a day between 1982 and 2064.
fn is_date_serial(cell: &str) -> bool {
    cell.parse::<u32>().is_ok_and(|day| (30_000..60_000).contains(&day))
}

/// Matches the replacement character, the question mark that a spreadsheet saves for a character
/// outside its code page, and UTF-8 that was read as Latin-1, such as `mÃ¼ller`.
fn is_misdecoded(cell: &str) -> bool {
    let is_pair = |(a, b)| matches!((a, b), ('Â' | 'Ã', '\u{80}'..='\u{bf}'));
    let is_query = cell.contains('=');
    cell.contains('\u{fffd}')
        || (cell.contains('?') && !is_query)
        || cell.chars().zip(cell.chars().skip(1)).any(is_pair)
}

fn is_missing_or_total(cell: &str) -> bool {
    let text = cell.to_ascii_lowercase();
    // `NA` is also the code of a country and of a region.
    is_placeholder(cell) && text != "na"
        || TOTALS.contains(&text.as_str())
        || SPREADSHEET_ERRORS.contains(&text.as_str())
        || cell.len() > 2 && cell.bytes().all(|byte| byte == b'#')
}
