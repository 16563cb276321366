use proptest::prelude::*;

use super::*;

fn read(text: &str, separator: char) -> Result<Vec<Vec<String>>, TableError> {
    Reader::new(separator).rows(text).map(|row| row.map(|row| row.cells)).collect()
}

#[test]
fn borders_and_client_messages_are_skipped() {
    for text in [
        "sep=|\na|1",
        "---+---\n a | 1\n\n(1 rows)\n\nWarnings :\nAggregation query used without partition key\n",
        "WARNING: cqlsh was built against 5.0.0, but this server is 5.0.9.  It may not work!\na|1",
        "Timing is on.\n a | 1\n(1 row)\n\nTime: 0,895 ms\nTime: 1200.1 ms (00:01.200)\n",
        "+---+\na|1\n+---+\n1 row in set, 1 warning (0.00 sec)\nEmpty set (0.00 sec)\n",
        "┌─┬─┐\na|1\n└─┴─┘\n|:-|-:|\n\"(1 rows affected)\"||\n1 row selected.\n",
        "(0 rows)\nWarnings :\nSome text\na | 1\n",
    ] {
        assert_eq!(read(text, '|').unwrap(), [["a", "1"]], "{text}");
    }
}

#[test]
fn rows_that_resemble_decorations_are_kept() {
    for text in ["-", "| - |", "---,5", "2 rows in set,5", "Time: 1 ms,5", "Warnings :"] {
        assert_eq!(read(text, ',').unwrap().len(), 1, "{text}");
    }
}

#[test]
fn quotation_marks_are_removed_only_around_a_whole_cell() {
    for (text, cell) in [
        (r#""a,""b" ,1"#, r#"a,"b"#),
        (r#""a,\",1"#, r"a,\"),
        (r#""a, 5\" b",1"#, r#"a, 5\" b"#),
        (r#""a" b,1"#, r#""a" b"#),
        (r#"5" pipes,1"#, r#"5" pipes"#),
        ("\"a\nb\",1\n", "a\nb"),
    ] {
        assert_eq!(read(text, ',').unwrap(), [[cell, "1"]], "{text}");
    }
    let unclosed = read("\"a\nb\",1\n\"c,2\n\"d\",3\n", ',');
    assert_eq!(unclosed.unwrap_err().to_string(), "line 3: a quotation mark is not closed");
}

#[test]
fn json_is_refused_by_name() {
    for text in ["{\"_id\":\"a\",\"seq\":1}", "[\n  {\"a\": 1}\n]"] {
        assert!(separators(text).unwrap_err().to_string().starts_with("line 1: JSON"), "{text}");
    }
    assert_eq!(separators("{a},1").unwrap(), SEPARATORS);
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn quoted_rows_round_trip(
        cells in prop::collection::vec(r#"[aé,;|│"\\=-]{0,5}"#, 1..8),
        separator in prop::sample::select(SEPARATORS.to_vec()),
    ) {
        let quote = |cell: &String| format!("\"{}\"{separator}1\n", cell.replace('"', "\"\""));
        let text: String = cells.iter().map(quote).collect();
        let expected: Vec<_> = cells.into_iter().map(|cell| vec![cell, "1".to_owned()]).collect();
        prop_assert_eq!(read(&text, separator), Ok(expected));
    }

    #[test]
    fn no_digit_is_lost_and_line_numbers_are_exact(
        text in "[1é,│\"\\\\ \n-]{0,30}",
        separator in prop::sample::select(vec![',', '│', ' ', '"']),
    ) {
        if let Ok(rows) = Reader::new(separator).rows(&text).collect::<Result<Vec<_>, _>>() {
            let cells = rows.iter().flat_map(|row| &row.cells);
            let digits: usize = cells.map(|cell| cell.matches('1').count()).sum();
            prop_assert_eq!(digits, text.matches('1').count());
            for row in rows {
                prop_assert_eq!(text.split('\n').nth(row.line - 1), row.text.split('\n').next());
            }
        }
    }
}
