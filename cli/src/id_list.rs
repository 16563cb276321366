//! Parses a single column of IDs, as exported by database clients and spreadsheets.

use std::collections::BTreeMap;

use lamport_seq::__private::text::visible;

/// Placeholders for a missing value, which must not be mistaken for a header.
const NULLS: [&str; 9] = ["null", "\\n", "nan", "n/a", "#n/a", "na", "none", "nil", "-"];
const VERTICAL_BORDERS: [char; 2] = ['|', '│'];

/// Returns how often each ID within `range` occurs in `text`.
///
/// Skips table borders, row counts, empty rows and columns, a header, and titles that are followed
/// by an empty row. Anything else is an error, because a skipped ID would be reported as missing.
pub(crate) fn parse(text: &str, range: [i64; 2]) -> Result<BTreeMap<i64, u32>, String> {
    let range = range[0].min(range[1])..=range[0].max(range[1]);
    let mut ids = BTreeMap::new();
    let mut id_column = None;
    let (mut has_ids, mut below_header) = (false, false);
    for (index, line) in text.lines().map(str::trim).enumerate() {
        if is_border(line) || is_row_count(line) || matches!(line, "sep=," | "sep=;") {
            continue;
        }
        let mut cells = cells(line).enumerate().filter(|(_, cell)| !cell.is_empty());
        let Some((column, cell)) = cells.next() else {
            below_header = false;
            continue;
        };
        match cell.parse::<i64>() {
            Ok(id) if cells.next().is_none() && id_column.is_none_or(|known| known == column) => {
                has_ids = true;
                if range.contains(&id) {
                    *ids.entry(id).or_default() += 1;
                }
            }
            Err(_) if !has_ids && !below_header && is_header(line) => below_header = true,
            _ => {
                let excerpt: String = line.chars().take(40).collect();
                return Err(format!("line {}: `{}` is not an ID", index + 1, visible(&excerpt)));
            }
        }
        id_column = Some(column);
    }
    // A failed export produces an empty list, which would make every ID look missing.
    if !has_ids {
        return Err("the list contains no IDs".to_owned());
    }
    Ok(ids)
}

/// Splits a row into cells without borders, padding or quotes.
fn cells(line: &str) -> impl Iterator<Item = &str> {
    strip_pair(line, &VERTICAL_BORDERS)
        .split([',', ';'])
        .map(|cell| strip_pair(cell.trim(), &['"']).trim())
}

/// Removes one pair of enclosing `delimiters`, if present.
fn strip_pair<'a>(text: &'a str, delimiters: &[char]) -> &'a str {
    text.strip_prefix(delimiters).and_then(|text| text.strip_suffix(delimiters)).unwrap_or(text)
}

/// Returns whether `line` has neither a digit nor a placeholder for a missing value.
pub(crate) fn is_header(line: &str) -> bool {
    let is_null = |cell: &str| NULLS.iter().any(|null| cell.eq_ignore_ascii_case(null));
    !line.contains(char::is_numeric) && !cells(line).any(is_null)
}

/// Matches horizontal rules made of ASCII or box-drawing characters.
fn is_border(line: &str) -> bool {
    line.len() > 1 && line.chars().all(|c| matches!(c, '-' | '=' | '+' | '|' | '─'..='╿'))
}

/// Matches `(2 rows)` from psql and cqlsh, and `2 rows in set (0.00 sec)` from mysql.
fn is_row_count(line: &str) -> bool {
    line.trim_start_matches('(').split_once(" row").is_some_and(|(count, rest)| {
        let rest = rest.trim_start_matches('s');
        count.parse::<u64>().is_ok() && (rest == ")" || rest.starts_with(" in set"))
    })
}

#[cfg(test)]
mod tests {
    use lamport_seq::__private::text;
    use proptest::prelude::*;

    use super::*;

    fn read(bytes: &[u8]) -> Result<Vec<i64>, String> {
        let text = text::saved(bytes).map_err(|error| error.to_string())?;
        Ok(parse(&text, [1, 100])?.into_keys().collect())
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
            prop_assert_eq!(parse(&text, [9, -9]), Ok(expected));
        }

        #[test]
        fn arbitrary_text_parses_or_fails_clearly(text in "[0-9a-z\"(),;|│１. \n-]{0,60}") {
            if let Err(error) = parse(&text, [0, 9]) {
                prop_assert!(error.starts_with("line ") || error.ends_with("no IDs"), "{error}");
            }
        }
    }
}
