//! Detects the separator and the header of a list, and checks each row against them.
//!
//! A skipped or misread line would restart a key, so anything ambiguous is an error.

use lamport_seq::__private::text::table::{self, Reader, Row, SEPARATORS, TableError, excerpt};

use super::checks::option;
use super::columns::{self, Columns, has_word, is_named_header, is_remark, is_value_heading};
use super::options::KeyListArgs;
use super::problem::Problem;
use super::{Format, HEADER};

/// The number of rows to search for a header.
const SAMPLE_ROWS: usize = 20;
const EXPECTED: &str = "expected a key and its last value";

pub(super) struct Layout {
    pub(super) separator: char,
    /// The header, or the first entry if there is none.
    pub(super) first: Row<'static>,
    pub(super) columns: Columns,
    /// Whether the list starts like the output of `lseq keys`.
    pub(super) is_saved_list: bool,
    /// Whether the exporter may write keys without quoting them, as database clients do.
    may_be_unquoted: bool,
}

impl Layout {
    /// Detects the separator, the header and the columns from the start of a list, by reading it
    /// with each possible separator.
    pub(super) fn detect(text: &str, args: &KeyListArgs) -> Result<Self, Problem> {
        let separators = table::separators(text)?;
        let samples: Vec<_> = separators.iter().map(|&sign| Sample::read(text, sign)).collect();
        let Some((sample, index)) = find_first_row(&samples, args) else {
            // No separator yields a table. Read the first row only to name its line in the error.
            let row = Reader::new(separators[0]).rows(text).next();
            let row = row.ok_or_else(|| Problem::malformed("it is empty"))??;
            let cause = format!("{EXPECTED}, but found no separator between two cells");
            let hint = "put each key and its value on one line, separated by a comma, a \
                semicolon, a tab or `|`; docs/guides/import.md has commands for common databases";
            return Err(Problem::new(row.line, cause, hint));
        };

        // If the first entries are damaged, one of them has been taken for the header, and the real
        // header for a title. Start at that header instead, so that the error names the entry.
        let has_valid_titles =
            check_titles(&sample.rows[..index], &sample.rows[index], args).is_ok();
        let (sample, index) = match find_header_up_to(&samples, sample.rows[index].line) {
            Some(header) if !has_valid_titles => header,
            _ => (sample, index),
        };

        let Sample { separator, ref rows } = *sample;
        let first = &rows[index];
        check_titles(&rows[..index], first, args)?;
        let columns = Columns::choose(first, &rows[index + 1..], args)?;

        // Without a header, a key that contains another separator is ambiguous: `a;1,234` is either
        // the key `a` at 1,234, or the key `a;1` at 234.
        let is_other = |sign| sign != separator && SEPARATORS.contains(&sign);
        let has_other = columns.keys.iter().any(|&key| first.cell(key).contains(is_other));
        if !columns.has_header && separators.len() > 1 && has_other {
            let hint = "add a header, or a first line that declares the separator, such as `sep=;`";
            return Err(Problem::new(first.line, "the separator is ambiguous", hint));
        }

        Ok(Self {
            separator,
            first: Row {
                line: first.line,
                // The layout outlives the input, so it keeps the cells but not the borrowed text.
                text: "",
                cells: first.cells.clone(),
                follows_empty_row: false,
            },
            // Unlike CSV writers, database clients print their tables without quoting the keys.
            may_be_unquoted: columns.has_header
                && !matches!(separator, ',' | ';')
                && !first.text.contains('"'),
            columns,
            is_saved_list: text.starts_with(HEADER),
        })
    }

    /// Checks that the heading of the value column can mean the last ID issued.
    pub(super) fn check_meaning(&self, args: &KeyListArgs, ascends: bool) -> Result<(), Problem> {
        let Self { first, columns, .. } = self;
        let heading = first.cell(columns.value);
        let name = table::normalize(heading);

        let is_next = name.contains("next") || name == "auto_increment";
        if columns.has_header && is_next && args.value_is.is_none() {
            let cause = format!("column `{}` may hold the next ID, not the last", excerpt(heading));
            let hint = "pass `--value-is next` if these IDs have not been issued yet, or \
                `--value-is last` if they have";
            return Err(Problem::new(first.line, cause, hint));
        }

        // A column such as `min(id)` holds the first ID of an ascending sequence, not the last.
        // Importing it would repeat IDs, so the user must name such a column explicitly.
        let wrong = if ascends { "min" } else { "max" };
        let right = if ascends { "largest" } else { "smallest" };
        if columns.has_header && has_word(heading, &[wrong]) && args.value_column.is_none() {
            let cause = format!(
                "the last ID of this sequence is its {right}, but the column is `{}`",
                excerpt(heading)
            );
            let option = option("--value-column", heading);
            let hint = format!("export the {right} ID, or pass `{option}` if the column holds it");
            return Err(Problem::new(first.line, cause, hint));
        }
        Ok(())
    }

    /// Checks that the value column was not chosen by its heading alone. If an ignored column has a
    /// number, the heading must be an exact one, and the wrong choice must only leave a gap.
    pub(super) fn check_value(
        &self,
        row: &Row<'_>,
        value: i64,
        format: Format<'_>,
    ) -> Result<(), Problem> {
        let Self { first, columns, .. } = self;
        let heading = first.cell(columns.value);
        if format.args.value_column.is_some() || heading.eq_ignore_ascii_case("value") {
            return Ok(());
        }

        let is_rival = |index: &usize| match table::number(row.cell(*index)) {
            Ok(Some(other)) if !is_remark(first.cell(*index)) => {
                let is_further = if format.ascends { other > value } else { other < value };
                is_further || !is_value_heading(heading)
            }
            _ => false,
        };
        if !self.ignored().any(|index| is_rival(&index)) {
            return Ok(());
        }
        Err(columns::ambiguous(first, std::slice::from_ref(row), &columns.keys, None))
    }

    /// Returns whether the heading of a column suggests that it holds dates.
    pub(super) fn has_dates(&self, index: usize) -> bool {
        self.columns.has_header && has_word(self.first.cell(index), &["date", "day"])
    }

    /// Returns a key cell. Quotation marks that may be part of the key are kept.
    pub(super) fn key_cell<'a>(&self, row: &'a Row<'_>, index: usize) -> &'a str {
        let cell = row.cell(index);
        let needs_quotes = cell.contains(['"', ',', self.separator]);
        let is_quoted_cell = |written: &&str| {
            written.strip_prefix('"').and_then(|text| text.strip_suffix('"')) == Some(cell)
        };
        if self.may_be_unquoted && !needs_quotes {
            row.text.split(self.separator).nth(index).filter(is_quoted_cell).unwrap_or(cell)
        } else {
            cell
        }
    }

    /// Returns whether `row` is a title or a header. Clients repeat the header on each page.
    pub(super) fn is_above_entries(&self, row: &Row<'_>) -> bool {
        row.line < self.first.line || self.columns.has_header && row.cells == self.first.cells
    }

    /// Returns the columns that are neither part of the key nor the value. An unnamed first column
    /// is a row index, as written by pandas and R.
    pub(super) fn ignored(&self) -> impl Iterator<Item = usize> {
        let Self { first, columns, .. } = self;
        let named = (0..first.cells.len()).filter(|&index| !first.cell(index).is_empty());
        named.filter(|index| *index != columns.value && !columns.keys.contains(index))
    }

    /// Checks that the cells of `row` are in the columns of the first row.
    pub(super) fn check_cells(&self, row: &Row<'_>) -> Result<(), TableError> {
        let Self { first, columns, .. } = self;
        if row.text.contains('\n') {
            return Err(row.problem("a quotation mark is not closed on this line"));
        }

        let is_aligned = row.cells.len() == first.cells.len();
        let is_known = |index| !first.cell(index).is_empty() || index == 0 && columns.has_header;
        let is_expected = |index| {
            index == columns.value || columns.keys.contains(&index) || is_aligned && is_known(index)
        };
        match row.filled().find(|(index, _)| !is_expected(*index)) {
            None => Ok(()),
            Some((_, cell)) => Err(row.problem(format!(
                "unexpected cell `{}`: quote keys that contain the separator, and write numbers \
                 without separators",
                excerpt(cell)
            ))),
        }
    }
}

/// The first rows of a list, as one of its possible separators splits them.
struct Sample<'a> {
    separator: char,
    rows: Vec<Row<'a>>,
}

impl<'a> Sample<'a> {
    fn read(text: &'a str, separator: char) -> Self {
        let rows =
            Reader::new(separator).rows(text).take(SAMPLE_ROWS).map_while(Result::ok).collect();
        Self { separator, rows }
    }
}

/// Returns the sample in which the table starts earliest, and the index of its header or, if it has
/// none, of its first entry.
///
/// Each sample is the same text, split with a different separator. Titles may precede the table.
fn find_first_row<'s, 'a>(
    samples: &'s [Sample<'a>],
    args: &KeyListArgs,
) -> Option<(&'s Sample<'a>, usize)> {
    let is_entry = |row: &Row<'_>| columns::has_value(row, args);
    let earliest = |is_wanted: &dyn Fn(&Row<'_>) -> bool| {
        let found = samples
            .iter()
            .filter_map(|sample| Some((sample, sample.rows.iter().position(is_wanted)?)));
        // On the same line, prefer the separator that yields an entry.
        found.min_by_key(|(sample, index)| {
            let row = &sample.rows[*index];
            (row.line, !is_entry(row))
        })
    };

    // Look for the most reliable sign first: the headings that the options name, then an entry or a
    // familiar header, and finally any row with several cells.
    let (sample, mut index) = earliest(&|row| has_given_headings(row, args))
        .or_else(|| earliest(&|row| is_entry(row) || is_named_header(row)))
        .or_else(|| earliest(&has_several_cells))?;

    // If an entry was found, the row above it, if any, is taken for a header with unfamiliar names.
    let row = &sample.rows[index];
    if is_entry(row) && !has_given_headings(row, args) {
        index = index.saturating_sub(1);
    }
    Some((sample, index))
}

/// Returns the sample and the index of the last row up to `line` that looks like a header.
fn find_header_up_to<'s, 'a>(
    samples: &'s [Sample<'a>],
    line: usize,
) -> Option<(&'s Sample<'a>, usize)> {
    let is_wanted = |row: &Row<'_>| row.line <= line && columns::is_likely_header(row);
    let found = samples
        .iter()
        .filter_map(|sample| Some((sample, sample.rows.iter().rposition(is_wanted)?)));
    found.max_by_key(|(sample, index)| sample.rows[*index].line)
}

/// Checks that no entry is skipped as one of the `titles`, and that `first` has several cells.
fn check_titles(titles: &[Row<'_>], first: &Row<'_>, args: &KeyListArgs) -> Result<(), Problem> {
    let is_known_header = has_given_headings(first, args) || is_named_header(first);
    let may_be_entry = |row: &&Row<'_>| {
        columns::has_value(row, args) || (!is_known_header && has_several_cells(row))
    };

    let line = match titles.iter().find(may_be_entry) {
        Some(title) => title.line,
        None if has_several_cells(first) => return Ok(()),
        None => first.line,
    };
    let hint = "add the missing value, or remove the line if it is a title. If it is a header, \
                name its columns with --key-column and --value-column";
    Err(Problem::new(line, format!("{EXPECTED}, or a header"), hint))
}

/// Returns whether the options name columns by their headings, and `row` has all of those.
fn has_given_headings(row: &Row<'_>, args: &KeyListArgs) -> bool {
    let is_present = |heading| !columns::positions(row, heading).is_empty();
    columns::headings(args).next().is_some() && columns::headings(args).all(is_present)
}

fn has_several_cells(row: &Row<'_>) -> bool {
    row.filled().count() > 1
}
