//! Parses CSV sources exported by database clients and spreadsheets, or written by hand.
//!
//! Each row describes an ID column of a database that is not read directly: its table, name and
//! type, its largest stored ID (`max_id`) and the value of its `counter`.

use std::collections::BTreeMap;

use lamport_seq::__private::text::is_hidden;
use lamport_seq::__private::text::table::{
    Reader, Row, TableError, excerpt, normalize, number, separators,
};

use crate::source::bounds_of;

/// One ID column of the source database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) table: String,
    pub(super) column: String,
    /// The minimum and maximum of the column's type.
    pub(super) bounds: (i64, i64),
    pub(super) max_id: Option<i64>,
    pub(super) counter: Option<i64>,
}

const COLUMNS: [&str; 5] = ["table", "column", "type", "max_id", "counter"];

/// Parses a CSV source, skipping titles, blank rows, table borders and extra columns. Errors
/// include the line number.
pub(super) fn parse(text: &str) -> Result<Vec<Entry>, TableError> {
    // The file's separator is the first candidate with which some row reads as the header.
    let found = separators(text)?.into_iter().find_map(|separator| {
        let mut reader = Reader::new(separator);
        let index = reader.rows(text).map_while(Result::ok).position(|row| is_header(&row))?;
        Some((separator, index))
    });
    let Some((separator, index)) = found else {
        let problem = "missing header with the columns table, column and type";
        return Err(TableError::Table(problem.to_owned()));
    };

    let rows = Reader::new(separator).rows(text).collect::<Result<Vec<_>, _>>()?;
    let titles = &rows[..index];
    let header_row = &rows[index];
    let rows = &rows[index + 1..];
    // Rows above the header are skipped as titles. One that names an integer type is probably data,
    // and skipping it would leave an ID column out of the plan.
    for title in titles {
        if title.cells.iter().any(|cell| bounds_of(&normalize(cell)).is_some()) {
            return Err(title.problem("data row before the header"));
        }
    }

    let header = Header::new(header_row)?;
    let mut entries = Vec::new();
    let mut line_numbers = BTreeMap::new();
    // Database clients repeat the header on each page.
    for row in rows.iter().filter(|row| row.cells != header_row.cells) {
        let entry = header.entry(row)?;
        let column = [entry.table.clone(), entry.column.clone()];
        if let Some(earlier) = line_numbers.insert(column, row.line) {
            let table = &entry.table;
            let column = &entry.column;
            let number = row.line;
            return Err(TableError::Table(format!(
                "lines {earlier} and {number} both describe {table}.{column}: remove one of them"
            )));
        }
        entries.push(entry);
    }
    Ok(entries)
}

fn is_header(row: &Row<'_>) -> bool {
    let has = |heading| row.cells.iter().any(|cell| normalize(cell) == heading);
    has("table") && has("column")
}

/// The header row, with the position of each known column.
struct Header<'r> {
    names: &'r [String],
    indexes: [Option<usize>; COLUMNS.len()],
}

impl<'r> Header<'r> {
    fn new(row: &'r Row<'_>) -> Result<Self, TableError> {
        let mut indexes = [None; COLUMNS.len()];
        for (index, cell) in row.cells.iter().enumerate() {
            if let Some(known) = COLUMNS.iter().position(|heading| *heading == normalize(cell))
                && indexes[known].replace(index).is_some()
            {
                return Err(row.problem(format_args!("duplicate column `{cell}`")));
            }
        }
        Ok(Self { names: &row.cells, indexes })
    }

    /// Checks that ignoring the cells outside the known columns cannot lose an ID.
    fn check_extra_cells(&self, row: &Row<'_>) -> Result<(), TableError> {
        // These are the indexes of the two columns that hold IDs, if the header has them.
        let [.., max_id, counter] = self.indexes;
        for (index, cell) in row.cells.iter().enumerate().filter(|(_, cell)| !cell.is_empty()) {
            let name = self.names.get(index).map_or("", String::as_str);
            let is_numeric = cell.starts_with(|c: char| c.is_numeric());
            let follows_id = index > 0 && [max_id, counter].contains(&Some(index - 1));
            // An unquoted `12,345` is split into two cells, and the ID would be read as 12.
            let is_digit_group =
                follows_id && is_numeric && cell.len() == 3 && !row.cells[index - 1].is_empty();

            let problem = if is_digit_group && row.cells.len() > self.names.len() {
                "may be part of the preceding number: remove thousands separators and surplus cells"
            } else if self.indexes.contains(&Some(index)) {
                continue;
            } else if name.is_empty() && index > 0 {
                // An unnamed first column is a row index, as written by pandas and R.
                "is in a column without a header"
            } else if is_numeric && !name.is_empty() && max_id.and(counter).is_none() {
                "is in an unknown column that may be a misspelled max_id or counter: name both \
                 in the header"
            } else if is_numeric && follows_id && row.cells.len() != self.names.len() {
                "may be in the wrong column: the row and the header have different lengths"
            } else if cell.lines().skip(1).any(looks_like_entry) {
                "contains other rows: close its quotation mark"
            } else {
                continue;
            };
            return Err(row.problem(format_args!("`{}` {problem}", excerpt(cell))));
        }
        Ok(())
    }

    /// Parses a data row. It must have a table, a column, an integer type, and at least one of
    /// `max_id` and `counter`.
    fn entry(&self, row: &Row<'_>) -> Result<Entry, TableError> {
        self.check_extra_cells(row)?;

        let cells = self.indexes.map(|index| index.and_then(|at| row.cells.get(at)));
        let [table, column, kind, max_id, counter] =
            cells.map(|cell| cell.map_or("", String::as_str));

        for (heading, name) in [("table", table), ("column", column)] {
            if name.is_empty() {
                return Err(row.problem(format_args!("missing {heading} name")));
            }
            if name.chars().any(is_hidden) {
                let name = excerpt(name);
                return Err(row.problem(format_args!("`{name}` contains an invisible character")));
            }
        }

        let Some(bounds) = bounds_of(&normalize(kind)) else {
            let kind = excerpt(kind);
            return Err(row.problem(format_args!(
                "unsupported type `{kind}`: expected smallint, int or bigint"
            )));
        };

        let [max_id, counter] =
            [max_id, counter].map(|cell| number(cell).map_err(|why| row.problem(why)));
        let max_id = max_id?;
        let counter = counter?;
        if max_id.or(counter).is_none() {
            return Err(row.problem(
                "max_id and counter are both empty: use 0 for a table that never had a row",
            ));
        }

        Ok(Entry { table: table.to_owned(), column: column.to_owned(), bounds, max_id, counter })
    }
}

fn looks_like_entry(text: &str) -> bool {
    let mut cells = text.split(|c: char| c.is_ascii_punctuation() || c == '\t');
    cells.any(|cell| bounds_of(&normalize(cell.trim())).is_some())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const PLAIN: &str =
        "table,column,type,max_id,counter\norders,id,int,41,60\n\"a,b\",id,bigint,7,\n";

    fn entry(table: &str, bits: u32, max_id: Option<i64>, counter: Option<i64>) -> Entry {
        let bounds = (i64::MIN >> (64 - bits), i64::MAX >> (64 - bits));
        Entry { table: table.to_owned(), column: "id".to_owned(), bounds, max_id, counter }
    }

    fn expected() -> Vec<Entry> {
        vec![entry("orders", 32, Some(41), Some(60)), entry("a,b", 64, Some(7), None)]
    }

    #[test]
    fn common_export_formats_parse_identically() {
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
            format!("┌─┐\n{}└─┘\n(2 rows)\n\nTime: 0.895 ms\n", with("│")),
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
            assert_eq!(parse(&text), Ok(expected()), "{text}");
        }
        let reordered = "counter,max_id,type,column,table\n60,41,INTEGER,id,orders\n";
        assert_eq!(parse(reordered).unwrap(), expected()[..1]);
    }

    /// Using only the first row could hide a source that has crossed the boundary.
    #[test]
    fn duplicate_rows_are_rejected_with_both_line_numbers() {
        let twice = format!("{PLAIN}\n\nORDERS,id,int,1,\norders , id,int,99,");
        assert_eq!(
            parse(&twice).unwrap_err().to_string(),
            "lines 2 and 7 both describe orders.id: remove one of them"
        );
    }

    #[test]
    fn ambiguous_input_is_rejected_with_its_line_number() {
        let empty = "max_id and counter are both empty: use 0 for a table that never had a row";
        for (entry, problem) in [
            ("users,id,int,1.234,", "`1.234` is not a bigint"),
            ("users,id,int,\"1,234\",", "`1,234` is not a bigint"),
            ("users,id,bigint,1.23457E+12,", "`1.23457E+12` is not a bigint"),
            ("users,id,bigint,9007199254740994.0,", "`9007199254740994.0` is not a bigint"),
            ("users,id,bigint,9223372036854775808,", "`9223372036854775808` is not a bigint"),
            ("users,id,int,1,2,3", "`3` is in a column without a header"),
            ("users,id,int,1,234,", "`234` may be part of the preceding number"),
            ("users,id,int,,", empty),
            ("users,id,int", empty),
            ("users,id,number,1,", "unsupported type `number`"),
            (",id,int,1,", "missing table name"),
            ("users,\"\",int,1,", "missing column name"),
            ("us\u{200b}ers,id,int,1,", r"`us\u{200b}ers` contains an invisible character"),
            ("\"users,id,int,1,", "a quotation mark is not closed"),
        ] {
            let error = parse(&format!("{PLAIN}{entry}\n")).unwrap_err().to_string();
            assert!(error.starts_with("line 4: ") && error.contains(problem), "{entry}: {error}");
        }
        for (text, problem) in [
            ("", "missing header"),
            ("orders,id,int,41,60\n", "missing header"),
            ("table,column,type,max-id,countr\nt,id,int,5,90\n", "line 2: `90` is in an unknown"),
            ("table,column,type,max_id,counter,note\nt,id,int,1,234,5000,\n", "`234` may be part"),
            ("table,column,type,max_id,counter,note\nt,id,int,,7,5000,\n", "in the wrong column"),
            ("table,column,type,max_id,note\nt,id,int,5,\"a\nu,id,int,7,\"", "contains other rows"),
            ("table,column,type,max_id,Max ID\n", "line 1: duplicate column `Max ID`"),
            ("users,id,int,5,\ntable,column,type,max_id\n", "line 1: data row before the header"),
        ] {
            let error = parse(text).unwrap_err().to_string();
            assert!(error.contains(problem), "{text}: {error}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..ProptestConfig::default()
        })]

        #[test]
        fn corrupted_input_never_yields_an_invented_id(
            at in 0..PLAIN.len(),
            inserted in "[ -~\n\t]{0,2}",
        ) {
            let changed = [&PLAIN[..at], &inserted, &PLAIN[at..]].concat();
            match parse(&changed).map_err(|error| error.to_string()) {
                Ok(entries) => {
                    let ids = entries.iter().flat_map(|entry| [entry.max_id, entry.counter]);
                    for id in ids.flatten() {
                        prop_assert!(changed.contains(&id.to_string()), "{changed}: {id}");
                    }
                }
                Err(problem) => prop_assert!(!problem.contains('\n'), "{problem}"),
            }
        }
    }
}
