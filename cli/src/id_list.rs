//! Parses a single column of IDs, as exported by database clients and spreadsheets.

use std::collections::BTreeMap;

use lamport_seq::__private::text::table::{self, Reader, TableError, excerpt, is_heading};

/// The most IDs within the range that are kept in memory, where each takes about 40 bytes.
const MAX_IDS: usize = 10_000_000;
/// A line is split into cells, which can take many times its size.
const MAX_LINE_BYTES: usize = 64 * 1024;

/// Returns how often each ID within `range` occurs in `text`.
///
/// Skips table borders, row counts, empty rows and columns, a header, and titles that are followed
/// by an empty row. Anything else is an error, because a skipped ID would be reported as missing.
pub(crate) fn parse(text: &str, range: [i64; 2]) -> Result<BTreeMap<i64, u32>, TableError> {
    parse_at_most(text, range, MAX_IDS)
}

fn parse_at_most(
    text: &str,
    range: [i64; 2],
    max_ids: usize,
) -> Result<BTreeMap<i64, u32>, TableError> {
    if let Some(index) = text.lines().position(|line| line.len() > MAX_LINE_BYTES) {
        let problem = format!("it is longer than {} KiB", MAX_LINE_BYTES / 1024);
        return Err(TableError::Line(index + 1, problem));
    }

    let range = range[0].min(range[1])..=range[0].max(range[1]);
    let mut ids = BTreeMap::new();
    let mut id_column = None;
    let mut has_ids = false;
    let mut below_header = false;

    for row in Reader::new(separator(text)?).rows(text) {
        let row = row?;
        let mut cells = row.filled();
        let Some((column, cell)) = cells.next() else { continue };
        if row.follows_empty_row {
            // What looked like the header was a title, so the real header may still follow.
            below_header = false;
        }

        // An ID must be the only cell of its row, and be in the same column as the rows above.
        let is_alone = cells.next().is_none() && id_column.is_none_or(|known| known == column);
        // The reader does not remove quotation marks that follow spaces, so remove them here.
        let quoted = cell.strip_prefix('"').and_then(|cell| cell.strip_suffix('"'));
        match table::number(quoted.unwrap_or(cell)) {
            Ok(Some(id)) if is_alone => {
                has_ids = true;
                if range.contains(&id) {
                    *ids.entry(id).or_default() += 1;
                }
            }
            // One row of headings may precede the first ID.
            _ if !has_ids && !below_header && row.filled().all(|(_, cell)| is_heading(cell)) => {
                below_header = true;
            }
            _ => return Err(row.problem(format!("`{}` is not an ID", excerpt(row.text.trim())))),
        }
        id_column = Some(column);

        if ids.len() > max_ids {
            return Err(TableError::Table(format!(
                "the list has more than {max_ids} IDs in the range; check one part of the range at \
                 a time"
            )));
        }
    }

    // A failed export produces an empty list, which would make every ID look missing.
    if !has_ids {
        return Err(TableError::Table("the list contains no IDs".to_owned()));
    }
    Ok(ids)
}

/// Returns the first separator on a line that has one, apart from titles and borders.
fn separator(text: &str) -> Result<char, TableError> {
    let separators = table::separators(text)?;
    let is_padding = |c: char| c.is_whitespace() || c == '"' || separators.contains(&c);
    let entries = text.lines().filter(|line| {
        line.trim_start_matches(is_padding).trim_start_matches('-').starts_with(char::is_numeric)
    });
    let found = entries.flat_map(str::chars).find(|c| separators.contains(c));
    Ok(found.unwrap_or(separators[0]))
}

#[cfg(test)]
mod tests {
    use lamport_seq::__private::text;
    use proptest::prelude::*;

    use super::*;

    fn read(bytes: &[u8]) -> Result<Vec<i64>, String> {
        let text = text::saved(bytes).map_err(|error| error.to_string())?;
        Ok(parse(&text, [1, 100]).map_err(|error| error.to_string())?.into_keys().collect())
    }

    #[test]
    fn accepts_common_export_formats() {
        for list in [
            "5\n7\n",
            "5\n7",
            "number,\n5,\n,\n7,\n",
            ";\"number\";\"\"\n;\"5\";\"\"\n;7;\n",
            "sep=;\nInvoices;\n;\nnumber;\n5;\n7;\n",
            "+----+\n| id |\n+----+\n|  5 |\n|  7 |\n+----+\n2 rows in set (0.00 sec)\n",
            "┌────┐\n│ id │\n├────┤\n│ 5  │\n│ 7  │\n└────┘\n",
            "\u{feff}5\r\n7\r\n",
            "\n 7 \n\n5\n5\n\n",
            "\"5\"\n\"7\"\n",
            "number\n5\n7\n",
            "number\t\n5.0\t\n7.0\t\n",
            "Timing is on.\n number\n---\n 5\n 7\n(2 rows)\n\nTime: 0.895 ms\n",
            " number \n--------\n      5\n      7\n(2 rows)\n\n",
            "+----+\n| id |\n+----+\n5\n7\n1000\n-5\n",
        ] {
            assert_eq!(read(list.as_bytes()), Ok(vec![5, 7]), "{list:?}");
        }
        let wide: Vec<u8> = "\u{feff}5\r\n7".encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(read(&wide), Ok(vec![5, 7]));
    }

    #[test]
    fn rejects_ambiguous_lines() {
        for (list, expected) in [
            ("5\nnumber\n7", "line 2: `number` is not an ID"),
            ("5,2026-12-20", "line 1: `5,2026-12-20` is not an ID"),
            ("5\n\n1.234", "line 3: `1.234` is not an ID"),
            ("5E+03", "line 1: `5E+03` is not an ID"),
            ("99999999999999999999", "line 1: `99999999999999999999` is not an ID"),
            ("5\u{200b}", r"line 1: `5\u{200b}` is not an ID"),
            ("number\n１\n2", "line 2: `１` is not an ID"),
            ("١\n2", "line 1: `١` is not an ID"),
            ("number\nn/a\n2", "line 2: `n/a` is not an ID"),
            ("number\n\nNaN\n2", "line 3: `NaN` is not an ID"),
            ("NULL\n2", "line 1: `NULL` is not an ID"),
            ("number\n----\nvoid\n2", "line 3: `void` is not an ID"),
            ("number,total\n,5", "line 2: `,5` is not an ID"),
            ("1,\n,5", "line 2: `,5` is not an ID"),
            ("| 1 | 2 |", "line 1: `| 1 | 2 |` is not an ID"),
            ("", "the list contains no IDs"),
            ("number\n\n", "the list contains no IDs"),
            ("ERROR:  relation \"invoices\" does not exist\n", "the list contains no IDs"),
        ] {
            assert_eq!(read(list.as_bytes()), Err(expected.to_owned()), "{list:?}");
        }
    }

    #[test]
    fn only_distinct_ids_in_the_range_count_toward_the_limit() {
        let list = "1\n2\n2\n3\n";
        assert_eq!(parse_at_most(list, [1, 2], 2).unwrap().len(), 2);

        let error = parse_at_most(list, [1, 3], 2).unwrap_err().to_string();
        assert!(error.starts_with("the list has more than 2 IDs in the range"), "{error}");
    }

    #[test]
    fn long_lines_are_refused_before_they_are_split() {
        let list = format!("1\n{}", "2,".repeat(MAX_LINE_BYTES));
        assert_eq!(read(list.as_bytes()), Err("line 2: it is longer than 64 KiB".to_owned()));
    }

    proptest! {
        #![proptest_config(proptest::test_runner::Config {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..Default::default()
        })]

        #[test]
        fn every_format_preserves_the_counts(
            ids in prop::collection::vec(-9..9i64, 1..30),
            format in prop::sample::select(vec!["X\n", " X \r\n", "\"X\",\n", ";X;\n", "| X |\n"]),
        ) {
            let rows = ids.iter().map(|id| format.replace('X', &id.to_string()));
            let text = format.replace('X', "id") + &rows.collect::<String>();
            let mut expected = BTreeMap::new();
            for id in ids {
                *expected.entry(id).or_default() += 1;
            }
            prop_assert_eq!(parse(&text.replace('\r', ""), [9, -9]), Ok(expected));
        }

        #[test]
        fn arbitrary_text_parses_or_fails_clearly(text in "[0-9a-z\"(),;|│１. \n-]{0,60}") {
            if let Err(error) = parse(&text, [0, 9]).map_err(|error| error.to_string()) {
                prop_assert!(error.starts_with("line ") || error.ends_with("no IDs"), "{error}");
            }
        }
    }
}
