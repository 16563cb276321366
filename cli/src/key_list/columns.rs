//! Chooses the key columns and the value column from the options and the first row.
//!
//! The first row is either a header, such as `tenant,last_id`, or an entry, such as `acme,41`.

use std::collections::HashSet;

use lamport_seq::__private::text::table::{self, Row, excerpt, is_heading, normalize};

use super::checks::option;
use super::options::KeyListArgs;
use super::problem::Problem;

/// Headings that identify the value column in any position.
const VALUE_HEADINGS: [&str; 6] = ["value", "last_value", "last", "last_id", "max", "max_id"];
/// Words that suggest a column of IDs, as in `max(id)`.
const VALUE_WORDS: [&str; 10] =
    ["value", "last", "max", "min", "counter", "number", "seq", "next", "nextval", "increment"];
/// Headings of columns that are not part of a key.
const REMARKS: [&str; 9] = [
    "note",
    "notes",
    "remark",
    "remarks",
    "comment",
    "comments",
    "description",
    "created_at",
    "updated_at",
];

/// The most choices of columns that a hint lists.
const MAX_CHOICES: usize = 4;

/// The indexes of the columns that a list is read from.
pub(super) struct Columns {
    pub(super) keys: Vec<usize>,
    pub(super) value: usize,
    pub(super) has_header: bool,
}

impl Columns {
    /// Chooses the key columns and the value column, which holds each key's last ID.
    ///
    /// Columns that the options do not name are guessed from the `first` row, which may be a
    /// header, and some of the `rest`. Fails if the guess would be ambiguous.
    pub(super) fn choose(
        first: &Row<'_>,
        rest: &[Row<'_>],
        args: &KeyListArgs,
    ) -> Result<Self, Problem> {
        let mut keys = Vec::new();
        for name in &args.key_column {
            keys.push(find(first, name)?);
        }
        let named_value = args.value_column.as_ref().map(|name| find(first, name)).transpose()?;
        if named_value.is_some_and(|value| keys.contains(&value)) {
            let hint = "name different columns with --key-column and --value-column";
            return Err(Problem::new(first.line, "the value column is also a key column", hint));
        }

        // The first row is a header if an option names a column by its heading, or if the row has
        // no number where an entry would have its value.
        let has_number = match named_value {
            Some(value) => is_number(first.cell(value)),
            None => is_entry(first),
        };
        let has_header = headings(args).next().is_some() || !has_number;

        let cells_except = |taken: &[usize]| -> Vec<_> {
            first.filled().filter(|(index, _)| !taken.contains(index)).collect()
        };
        let value = named_value.or_else(|| match cells_except(&keys)[..] {
            // The key columns were named, and only one other column is left.
            [(only, _)] if !keys.is_empty() => Some(only),
            // Two columns without a header are the key and the value, in that order.
            [_, (second, _)] if keys.is_empty() && !has_header => Some(second),
            ref cells if has_header => guess_value(cells, !keys.is_empty(), rest.first()),
            _ => None,
        });
        let Some(value) = value else {
            return Err(ambiguous(first, rest, &keys, None));
        };

        if keys.is_empty() {
            let Some(key) = guess_key(&cells_except(&[value]), has_header) else {
                return Err(ambiguous(first, rest, &[], named_value));
            };
            if named_value.is_none() && may_be_swapped(first, rest, key, value) {
                // No column is settled, so the error offers choices for both key and value.
                return Err(ambiguous(first, rest, &[], None));
            }
            keys.push(key);
        }

        let columns = Self { keys, value, has_header };
        columns.check_header(first, rest, args)?;
        Ok(columns)
    }

    /// Checks that an entry with a damaged value is not mistaken for a header.
    ///
    /// A first row without a number is taken for a header, which would silently omit its key. It is
    /// therefore accepted only if the options name its headings, or if they are familiar.
    fn check_header(
        &self,
        first: &Row<'_>,
        rest: &[Row<'_>],
        args: &KeyListArgs,
    ) -> Result<(), Problem> {
        let is_named_by_options = headings(args).next().is_some();
        if !self.has_header || is_named_by_options {
            return Ok(());
        }

        let value = first.cell(self.value);
        let keys = || self.keys.iter().map(|&index| first.cell(index));
        // A heading that merely suggests IDs is not enough if that of the guessed key does so too.
        let has_rival = args.key_column.is_empty() && keys().any(suggests_value);
        let is_recognized = is_value_heading(value)
            || keys().any(is_key_heading)
            || (suggests_value(value) && !has_rival);
        if is_recognized && is_heading(value) {
            return Ok(());
        }

        // Report the row as an invalid entry, and add a hint if it could be a header after all.
        let key = excerpt(&keys().collect::<Vec<_>>().join(":"));
        let cause = match table::number(value) {
            Ok(_) => format!("key `{key}` has no value"),
            Err(error) => error.to_string(),
        };
        if !is_heading(value) && !suggests_value(value) {
            return Err(first.problem(cause).into());
        }

        let named_keys = if args.key_column.is_empty() { &[][..] } else { &self.keys };
        let named_value = args.value_column.is_some().then_some(self.value);
        let advice = advice(&choices(first, rest, named_keys, named_value));
        let hint = format!("if this line is a header, {advice}");
        Err(Problem::new(first.line, cause, hint))
    }
}

/// Returns whether the guessed columns could be the other way around. In `current,account_number`,
/// only a key that is not a number would settle the order.
fn may_be_swapped(header: &Row<'_>, rest: &[Row<'_>], key: usize, value: usize) -> bool {
    suggests_key(header.cell(value))
        && !is_key_heading(header.cell(key))
        && rest.first().is_some_and(|entry| is_number(entry.cell(key)))
}

/// Returns the columns that the options name by heading instead of by number.
pub(super) fn headings(args: &KeyListArgs) -> impl Iterator<Item = &str> {
    let names = args.key_column.iter().chain(&args.value_column).map(String::as_str);
    names.filter(|name| name.parse::<usize>().is_err())
}

/// Returns the indexes of the cells that equal `heading`, ignoring case.
pub(super) fn positions(row: &Row<'_>, heading: &str) -> Vec<usize> {
    let heading = normalize(heading.trim());
    row.filled().filter(|(_, cell)| normalize(cell) == heading).map(|(index, _)| index).collect()
}

fn find(row: &Row<'_>, name: &str) -> Result<usize, Problem> {
    let found = match name.parse::<usize>() {
        Ok(number) => {
            let index = number.checked_sub(1).map(|index| index + first_column(row));
            index.filter(|index| *index < row.cells.len()).into_iter().collect()
        }
        Err(_) => positions(row, name),
    };

    let cause = match found[..] {
        [index] => return Ok(index),
        [] => format!("there is no column `{}`", excerpt(name)),
        _ => format!("several columns are named `{}`", excerpt(name)),
    };
    let hint = format!("pass a number from 1, or a heading; this line has {}", list(row));
    Err(Problem::new(row.line, cause, hint))
}

/// Returns the index of column 1. The left border of a table produces an empty cell before it.
fn first_column(row: &Row<'_>) -> usize {
    usize::from(row.text.trim_start().starts_with(['|', '│']) && row.cell(0).is_empty())
}

/// Guesses which column holds the IDs, or returns `None` if that is ambiguous.
///
/// `cells` are the index and heading of each candidate, `has_key` tells whether the options have
/// named the key columns, and `entry` is the first row below the header.
fn guess_value(cells: &[(usize, &str)], has_key: bool, entry: Option<&Row<'_>>) -> Option<usize> {
    let may_hold_ids = |index| entry.is_none_or(|entry| is_number(entry.cell(index)));

    // Of two columns, one is the key and the other is the value.
    if !has_key && let [(left, left_heading), (right, right_heading)] = *cells {
        if is_key_heading(left_heading) {
            return Some(right);
        }
        if is_key_heading(right_heading) {
            return Some(left);
        }
        if !is_value_heading(left_heading) {
            if suggests_value(right_heading) || !may_hold_ids(left) {
                return Some(right);
            }
            if !may_hold_ids(right) {
                return Some(left);
            }
            // In `last_ticket,project` and `account_number,invoices`, either may be the key.
            return if suggests_value(left_heading) { None } else { Some(right) };
        }
    }

    // Prefer a well-known heading to one that only contains a suggestive word. Give up if another
    // numeric column has such a word too.
    let value = only(cells, is_value_heading).or_else(|| only(cells, suggests_value))?;
    let mut others = cells.iter().filter(|(index, _)| *index != value);
    let has_rival = others.any(|(index, cell)| suggests_value(cell) && may_hold_ids(*index));
    if has_rival { None } else { Some(value) }
}

fn guess_key(cells: &[(usize, &str)], has_header: bool) -> Option<usize> {
    match *cells {
        [(index, _)] => Some(index),
        _ if !has_header => None,
        _ if cells.iter().any(|(_, cell)| is_key_heading(cell)) => only(cells, is_key_heading),
        _ => only(cells, |cell| !is_remark(cell)),
    }
}

/// Returns the index of the cell that `matches`, if exactly one does.
fn only(cells: &[(usize, &str)], matches: fn(&str) -> bool) -> Option<usize> {
    let mut found = cells.iter().filter(|(_, cell)| matches(cell));
    let (index, _) = found.next()?;
    if found.next().is_none() { Some(*index) } else { None }
}

/// Describes columns that only the user can choose. A heading proves little, so the hint offers
/// every column of numbers as the value, and shows what each choice makes of the first entry.
pub(super) fn ambiguous(
    first: &Row<'_>,
    rest: &[Row<'_>],
    keys: &[usize],
    value: Option<usize>,
) -> Problem {
    let advice = advice(&choices(first, rest, keys, value));
    let hint = format!(
        "{advice}. Several key columns are joined with colons. Name only those that your clients \
         send, because any other key starts again"
    );
    let cause = format!("cannot tell which of {} hold the key and its last ID", list(first));
    Problem::new(first.line, cause, hint)
}

fn advice(choices: &[String]) -> String {
    if (1..=MAX_CHOICES).contains(&choices.len()) {
        format!("name the columns: {}", choices.join(", or "))
    } else {
        "name the columns with --key-column and --value-column".to_owned()
    }
}

/// Describes each way to choose the columns that the options have not named.
///
/// Each description gives the options to pass, and shows how they would read the first entry, so
/// that the user can pick one when the columns are ambiguous.
fn choices(
    first: &Row<'_>,
    rest: &[Row<'_>],
    named_keys: &[usize],
    named_value: Option<usize>,
) -> Vec<String> {
    let has_header = !is_entry(first);
    let mut entries = if has_header { Vec::new() } else { vec![first] };
    entries.extend(rest);
    let Some(example) = entries.first() else { return Vec::new() };

    let columns = first.filled().filter(|(_, cell)| !is_remark(cell));
    let columns: Vec<_> = columns.map(|(index, _)| index).collect();
    let holds_ids = |index: &usize| !named_keys.contains(index) && is_number(example.cell(*index));
    let value_columns = match named_value {
        Some(named) => vec![named],
        None => columns.iter().copied().filter(holds_ids).collect(),
    };

    let mut choices = Vec::new();
    for value in value_columns {
        let key_groups = if named_keys.is_empty() {
            possible_keys(&columns, value, &entries)
        } else {
            vec![named_keys.to_vec()]
        };
        for keys in key_groups {
            let options = options(first, &keys, value, has_header);
            let parts: Vec<_> = keys.iter().map(|&index| excerpt(example.cell(index))).collect();
            let last_id = excerpt(example.cell(value));
            choices.push(format!("`{options}` if the key {} is at {last_id}", parts.join(":")));
        }
    }
    choices
}

/// Returns the groups of `columns` that may form the key: the first column of text if it tells the
/// `entries` apart, and the columns before `value`, or after it if it comes first.
fn possible_keys(columns: &[usize], value: usize, entries: &[&Row<'_>]) -> Vec<Vec<usize>> {
    let others = || columns.iter().copied().filter(|index| *index != value);
    let text = others().find(|&index| entries.iter().any(|row| !is_number(row.cell(index))));
    let text = text.filter(|&index| {
        let mut seen = HashSet::new();
        entries.iter().all(|row| seen.insert(row.cell(index)))
    });

    let mut groups = Vec::from_iter(text.map(|index| vec![index]));
    if text.is_none() || columns.last() == Some(&value) {
        let is_first = columns.first() == Some(&value);
        groups.push(others().filter(|index| is_first || *index < value).collect());
    }

    groups.dedup();
    groups.retain(|group| !group.is_empty());
    groups
}

/// Formats the options that select these columns.
pub(super) fn options(row: &Row<'_>, keys: &[usize], value: usize, has_header: bool) -> String {
    let name = |index: usize| {
        let heading = row.cell(index);
        let is_usable = has_header && !heading.contains([',', '`']) && !is_number(heading);
        if is_usable && excerpt(heading) == heading && positions(row, heading).len() == 1 {
            heading.to_owned()
        } else {
            (index + 1 - first_column(row)).to_string()
        }
    };

    let keys: Vec<_> = keys.iter().map(|&index| name(index)).collect();
    let keys = option("--key-column", &keys.join(","));
    format!("{keys} {}", option("--value-column", &name(value)))
}

fn list(row: &Row<'_>) -> String {
    let cells = row.filled().take(12).map(|(_, cell)| format!("`{}`", excerpt(cell)));
    cells.collect::<Vec<_>>().join(", ")
}

/// Returns whether a heading contains one of `words`, as `system.max(id)` contains `max`.
pub(super) fn has_word(heading: &str, words: &[&str]) -> bool {
    let mut spaced = String::new();
    for c in heading.chars() {
        if c.is_uppercase() && spaced.ends_with(char::is_lowercase) {
            spaced.push(' ');
        }
        spaced.push(c);
    }
    spaced.to_lowercase().split(|c: char| !c.is_alphanumeric()).any(|word| words.contains(&word))
}

/// Returns whether `row` is a header with `key` or a heading such as `value`.
pub(super) fn is_named_header(row: &Row<'_>) -> bool {
    let is_name = |(_, cell)| is_key_heading(cell) || is_value_heading(cell);
    row.filled().count() > 1 && !is_entry(row) && row.filled().any(is_name)
}

/// Returns whether `row` has several headings, one of which suggests IDs, as `last_number` does.
pub(super) fn is_likely_header(row: &Row<'_>) -> bool {
    let cells = || row.filled().map(|(_, cell)| cell);
    cells().count() > 1 && cells().all(is_heading) && cells().any(suggests_value)
}

/// Returns whether `row` has a number in the value column, as far as the options determine it.
pub(super) fn has_value(row: &Row<'_>, args: &KeyListArgs) -> bool {
    match args.value_column.as_deref().filter(|name| name.parse::<usize>().is_ok()) {
        Some(number) => find(row, number).is_ok_and(|index| is_number(row.cell(index))),
        None => is_entry(row),
    }
}

/// Returns whether a number follows the first cell.
fn is_entry(row: &Row<'_>) -> bool {
    row.filled().skip(1).any(|(_, cell)| table::number(cell).is_ok())
}

fn is_number(cell: &str) -> bool {
    matches!(table::number(cell), Ok(Some(_)))
}

fn is_key_heading(cell: &str) -> bool {
    ["key", "lseq_key"].iter().any(|heading| cell.eq_ignore_ascii_case(heading))
}

pub(super) fn is_value_heading(cell: &str) -> bool {
    VALUE_HEADINGS.contains(&normalize(cell).as_str())
}

fn suggests_value(cell: &str) -> bool {
    has_word(cell, &VALUE_WORDS)
}

/// Returns whether a heading could name a numeric key, as `account_number` and `counter_id` do.
fn suggests_key(cell: &str) -> bool {
    has_word(cell, &["number", "num", "no", "nr", "id", "code", "key", "name"])
        && !has_word(cell, &["last", "max", "min", "next"])
}

pub(super) fn is_remark(cell: &str) -> bool {
    REMARKS.contains(&normalize(cell).as_str())
}
