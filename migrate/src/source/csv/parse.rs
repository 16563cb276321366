//! The list itself, as database clients write it, spreadsheets save it and people type it.

use std::collections::BTreeMap;

use ::csv::{ReaderBuilder, StringRecord};
use lamport_seq::text::{is_hidden, visible_name};

use crate::source::bounds_of;

/// One column that takes ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) table: String,
    pub(super) column: String,
    /// The smallest and the largest id that it holds.
    pub(super) bounds: (i64, i64),
    pub(super) max_id: Option<i64>,
    pub(super) counter: Option<i64>,
}

const HEADINGS: [&str; 5] = ["table", "column", "type", "max_id", "counter"];

/// What may stand between cells, unless the first line names another sign, as `sep=;` does.
const SEPARATORS: [u8; 4] = *b",;\t|";

/// The lines of a list; or what is wrong with it, and on which line.
///
/// What stands above the headings is a title. Empty rows and empty columns are passed over.
pub(super) fn parse(text: &str) -> Result<Vec<Line>, String> {
    // Lines are counted by their ends.
    let text = &format!("{}\n", text.trim_end_matches('\n'));
    let named = text.lines().next().and_then(separator);
    let separators = named.map_or(SEPARATORS.to_vec(), |named| vec![named]);
    let skipped = usize::from(named.is_some());
    let rows = separators.into_iter().find_map(|separator| {
        let rows = Rows::new(text, separator).skip(skipped);
        let mut rows = rows.skip_while(|row| !row.has_headings()).peekable();
        rows.peek().is_some().then_some((separator, rows))
    });
    let Some((separator, mut rows)) = rows else {
        return Err("no line names the columns table, column and type".to_owned());
    };
    let Some(first) = rows.next() else { unreachable!("it was seen") };
    for title in Rows::new(text, separator).take_while(|row| row.number < first.number) {
        if title.cells.iter().any(|cell| bounds_of(&plain(cell)).is_some()) {
            return Err(title.problem("it stands above the line that names the columns"));
        }
    }
    let headings = Headings::new(&first)?;
    let mut lines = Vec::new();
    let mut numbers: BTreeMap<[String; 2], usize> = BTreeMap::new();
    // Database clients repeat the header on each page.
    for row in rows.filter(|row| row.cells != first.cells) {
        let line = headings.line(&row)?;
        let column = [line.table.clone(), line.column.clone()];
        if let Some(earlier) = numbers.insert(column, row.number) {
            let (table, column) = (&line.table, &line.column);
            let number = row.number;
            return Err(format!(
                "lines {earlier} and {number} are both for {table}.{column}: which one is true? keep that"
            ));
        }
        lines.push(line);
    }
    Ok(lines)
}

/// The sign that a first line as `sep=;` names, which spreadsheets write and read.
fn separator(line: &str) -> Option<u8> {
    let line = line.trim_matches('"');
    let (name, sign) = line.split_at_checked(4)?;
    match sign.as_bytes() {
        [sign] if name.eq_ignore_ascii_case("sep=") && sign.is_ascii() => Some(*sign),
        _ => None,
    }
}

/// A row that has something in it.
struct Row {
    /// The line on which it ends, from 1.
    number: usize,
    cells: Vec<String>,
}

impl Row {
    fn has_headings(&self) -> bool {
        let has = |heading| self.cells.iter().any(|cell| plain(cell) == heading);
        has("table") && has("column")
    }

    fn problem(&self, problem: impl std::fmt::Display) -> String {
        format!("line {}: {problem}", self.number)
    }
}

struct Rows<'t>(::csv::Reader<&'t [u8]>);

impl<'t> Rows<'t> {
    fn new(text: &'t str, separator: u8) -> Self {
        let mut reader = ReaderBuilder::new();
        let reader = reader.has_headers(false).flexible(true).delimiter(separator);
        Self(reader.from_reader(text.as_bytes()))
    }
}

impl Iterator for Rows<'_> {
    type Item = Row;

    fn next(&mut self) -> Option<Row> {
        let mut record = StringRecord::new();
        loop {
            // Reading from memory does not fail, and what is read is a text.
            if !self.0.read_record(&mut record).unwrap_or(false) {
                return None;
            }
            let cells: Vec<String> = record.iter().map(|cell| cell.trim().to_owned()).collect();
            if !is_decoration(&cells) {
                let line = self.0.position().line();
                // The reader stands on the next line.
                let number = usize::try_from(line).unwrap_or(usize::MAX).saturating_sub(1).max(1);
                return Some(Row { number, cells });
            }
        }
    }
}

/// Returns whether a row is blank, a table border, or a footer such as `(2 rows)`.
fn is_decoration(cells: &[String]) -> bool {
    let mut content = cells.iter().filter(|cell| !cell.chars().all(|c| "-+=: ".contains(c)));
    let Some(first) = content.next() else { return true };
    let mut words = first.trim_matches(['(', ')']).split(' ');
    content.next().is_none()
        && words.next().is_some_and(|count| count.parse::<u64>().is_ok())
        && matches!(words.next(), Some("row" | "rows"))
}

/// A heading or a type in whatever letters it is written.
fn plain(cell: &str) -> String {
    cell.to_ascii_lowercase().replace([' ', '-'], "_")
}

/// The header row, with the position of each known column.
struct Headings<'r> {
    names: &'r [String],
    places: [Option<usize>; HEADINGS.len()],
}

impl<'r> Headings<'r> {
    fn new(row: &'r Row) -> Result<Self, String> {
        let mut places = [None; HEADINGS.len()];
        for (place, cell) in row.cells.iter().enumerate() {
            if let Some(known) = HEADINGS.iter().position(|heading| *heading == plain(cell))
                && places[known].replace(place).is_some()
            {
                return Err(row.problem(format_args!("duplicate column `{cell}`")));
            }
        }
        Ok(Self { names: &row.cells, places })
    }

    /// Checks that ignoring the cells outside the known columns cannot lose an ID.
    fn check_extra_cells(&self, row: &Row) -> Result<(), String> {
        let [.., max_id, counter] = self.places;
        for (place, cell) in row.cells.iter().enumerate().filter(|(_, cell)| !cell.is_empty()) {
            let name = self.names.get(place).map_or("", String::as_str);
            let is_numeric = cell.starts_with(|c: char| c.is_numeric());
            let follows_id = place > 0 && [max_id, counter].contains(&Some(place - 1));
            let is_digit_group =
                follows_id && is_numeric && cell.len() == 3 && !row.cells[place - 1].is_empty();
            let problem = if is_digit_group && row.cells.len() > self.names.len() {
                "may be part of the preceding number: remove thousands separators and surplus cells"
            } else if self.places.contains(&Some(place)) {
                continue;
            } else if name.is_empty() && place > 0 {
                // An unnamed first column is a row index, as written by pandas and R.
                "is in a column without a header"
            } else if is_numeric && !name.is_empty() && max_id.and(counter).is_none() {
                "is in an unknown column that may be a misspelled max_id or counter: name both in the header"
            } else if is_numeric && follows_id && row.cells.len() != self.names.len() {
                "may be in the wrong column: the row and the header have different lengths"
            } else if cell.lines().skip(1).any(looks_like_entry) {
                "contains other rows: close its quotation mark"
            } else {
                continue;
            };
            return Err(row.problem(format_args!("`{}` {problem}", visible_name(cell))));
        }
        Ok(())
    }

    fn line(&self, row: &Row) -> Result<Line, String> {
        self.check_extra_cells(row)?;
        let cells = self.places.map(|place| place.and_then(|at| row.cells.get(at)));
        let [table, column, kind, max_id, counter] =
            cells.map(|cell| cell.map_or("", String::as_str));
        for (heading, name) in [("table", table), ("column", column)] {
            if name.is_empty() {
                return Err(row.problem(format_args!("its {heading} is not named")));
            }
            if name.chars().any(is_hidden) {
                let name = visible_name(name);
                return Err(row.problem(format_args!("`{name}` holds what can't be seen")));
            }
        }
        let Some(bounds) = bounds_of(&plain(kind)) else {
            let kind = visible_name(kind);
            return Err(row.problem(format_args!("`{kind}` is none of smallint, int and bigint")));
        };
        let [max_id, counter] =
            [max_id, counter].map(|cell| number(cell).map_err(|why| row.problem(why)));
        let (max_id, counter) = (max_id?, counter?);
        if max_id.or(counter).is_none() {
            return Err(row.problem(
                "it has neither max_id nor counter: write 0 for a table that never had a row",
            ));
        }
        Ok(Line { table: table.to_owned(), column: column.to_owned(), bounds, max_id, counter })
    }
}

fn looks_like_entry(text: &str) -> bool {
    let mut cells = text.split(|c: char| c.is_ascii_punctuation() || c == '\t');
    cells.any(|cell| bounds_of(&plain(cell.trim())).is_some())
}

/// Up to here every whole number can be kept as a floating-point one.
const EXACT: u64 = 1 << 53;

/// A number, or none where a database client has written that there is none. Spreadsheets shorten long numbers and part their
/// digits in many ways, and a wrong id would be a duplicate: those are refused.
fn number(cell: &str) -> Result<Option<i64>, String> {
    if cell.is_empty() || cell == r"\N" || cell.eq_ignore_ascii_case("null") {
        return Ok(None);
    }
    // As tools write them that keep a column with gaps as floating-point numbers.
    let whole = cell.strip_suffix(".0").and_then(|whole| whole.parse::<i64>().ok());
    let number = whole.filter(|whole| whole.unsigned_abs() <= EXACT).or(cell.parse().ok());
    number.map(Some).ok_or_else(|| {
        let cell = visible_name(cell);
        format!("`{cell}` is no bigint: write all its digits, and nothing else")
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const PLAIN: &str =
        "table,column,type,max_id,counter\norders,id,int,41,60\n\"a,b\",id,bigint,7,\n";

    fn line(table: &str, bits: u32, max_id: Option<i64>, counter: Option<i64>) -> Line {
        let bounds = (i64::MIN >> (64 - bits), i64::MAX >> (64 - bits));
        Line { table: table.to_owned(), column: "id".to_owned(), bounds, max_id, counter }
    }

    fn both() -> Vec<Line> {
        vec![line("orders", 32, Some(41), Some(60)), line("a,b", 64, Some(7), None)]
    }

    #[test]
    fn a_list_is_read_however_it_was_saved() {
        let with = |separator: &str| {
            PLAIN.replace("\"a,b\"", "@").replace(',', separator).replace('@', "\"a,b\"")
        };
        for text in [
            PLAIN.to_owned(),
            PLAIN.trim_end().to_owned(),
            PLAIN.replace('\n', ",note\n"),
            PLAIN.replace('\n', ",\"two\nlines\",2026\n"),
            PLAIN.replace("60\n", "60\ntable,column,type,max_id,counter\n"),
            format!(",{}", PLAIN.trim_end().replace('\n', "\n0,")),
            with("|").replacen('\n', "\n---+---\n", 1) + "(2 rows)\n",
            format!("+--+\n|{}|\n+--+\n2 rows in set (0.00 sec)", with("|").replace('\n', "|\n|")),
            with(";"),
            with("\t"),
            with("|"),
            with("~").replacen("table", "sep=~\ntable", 1),
            format!("sep=;\n{}", with(";")),
            format!("\"SEP=,\"\n\n{PLAIN}"),
            PLAIN
                .to_ascii_uppercase()
                .replace("ORDERS", "orders")
                .replace("ID,", "id,")
                .replace("A,B", "a,b")
                .replace("MAX_id", "Max ID"),
            PLAIN.replace('\n', ",,\n"),
            PLAIN.replace('\n', "\n,,,,\n\n"),
            PLAIN.replace(',', " , ").replace("a , b", "a,b"),
            PLAIN.replace("7,", "7.0,NULL").replace("41", "\"41\""),
            format!("Columns of the shop, as of today\n\n{PLAIN}"),
        ] {
            assert_eq!(parse(&text), Ok(both()), "{text}");
        }
        let turned = "counter,max_id,type,column,table\n60,41,INTEGER,id,orders\n";
        assert_eq!(parse(turned).unwrap(), both()[..1]);
    }

    /// The first of two counted, and `verify` was content with a source that was past the line.
    #[test]
    fn two_lines_for_one_column_are_refused_with_both_numbers() {
        let twice = format!("{PLAIN}\n\nORDERS,id,int,1,\norders , id,int,99,");
        assert_eq!(
            parse(&twice).unwrap_err(),
            "lines 2 and 7 are both for orders.id: which one is true? keep that"
        );
    }

    #[test]
    fn what_is_in_doubt_is_refused_with_its_line() {
        for (line, problem) in [
            ("users,id,int,1.234,", "`1.234` is no bigint"),
            ("users,id,int,\"1,234\",", "`1,234` is no bigint"),
            ("users,id,bigint,1.23457E+12,", "`1.23457E+12` is no bigint"),
            ("users,id,bigint,9007199254740994.0,", "`9007199254740994.0` is no bigint"),
            ("users,id,bigint,9223372036854775808,", "`9223372036854775808` is no bigint"),
            ("users,id,int,1,2,3", "`3` is in a column without a header"),
            ("users,id,int,1,234,", "`234` may be part of the preceding number"),
            (
                "users,id,int,,",
                "it has neither max_id nor counter: write 0 for a table that never had a row",
            ),
            (
                "users,id,int",
                "it has neither max_id nor counter: write 0 for a table that never had a row",
            ),
            ("users,id,number,1,", "`number` is none of smallint, int and bigint"),
            (",id,int,1,", "its table is not named"),
            ("users,\"\",int,1,", "its column is not named"),
            ("us\u{200b}ers,id,int,1,", r"`us\u{200b}ers` holds what can't be seen"),
            ("\"users,id,int,1,", "its column is not named"),
        ] {
            let error = parse(&format!("{PLAIN}{line}\n")).unwrap_err();
            assert!(error.starts_with("line 4: ") && error.contains(problem), "{line}: {error}");
        }
        for (text, problem) in [
            ("", "no line names the columns"),
            ("orders,id,int,41,60\n", "no line names the columns"),
            ("table,column,type,max-id,countr\nt,id,int,5,90\n", "line 2: `90` is in an unknown"),
            ("table,column,type,max_id,counter,note\nt,id,int,1,234,5000,\n", "`234` may be part"),
            ("table,column,type,max_id,counter,note\nt,id,int,,7,5000,\n", "in the wrong column"),
            ("table,column,type,max_id,note\nt,id,int,5,\"a\nu,id,int,7,\n", "contains other rows"),
            ("table,column,type,max_id,Max ID\n", "line 1: duplicate column `Max ID`"),
            ("users,id,int,5,\ntable,column,type,max_id\n", "line 1: it stands above the line"),
        ] {
            let error = parse(text).unwrap_err();
            assert!(error.contains(problem), "{text}: {error}");
        }
    }

    proptest! {
        /// Whatever is changed in a list, no number is read that is not there.
        #[test]
        fn a_changed_list_has_the_same_ids_or_is_refused(at in 0..PLAIN.len(), with in "[ -~\n\t]{0,2}") {
            let changed = [&PLAIN[..at], &with, &PLAIN[at..]].concat();
            match parse(&changed) {
                Ok(lines) => for number in lines.iter().flat_map(|line| [line.max_id, line.counter]).flatten() {
                    prop_assert!(changed.contains(&number.to_string()), "{changed}: {number}");
                },
                Err(problem) => prop_assert!(!problem.contains('\n'), "{problem}"),
            }
        }
    }
}
