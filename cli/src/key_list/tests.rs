use proptest::prelude::*;

use super::chunks::CHUNK_BYTES;
use super::*;

fn parse(bytes: impl AsRef<[u8]>) -> Result<Vec<(String, i64)>, String> {
    let (mut parser, mut all) = (Parser::new(bytes.as_ref()), Vec::new());
    while let Some(entries) = parser.next_batch()? {
        all.extend(entries.iter().map(|entry| (entry.key.to_string(), entry.value)));
    }
    Ok(all)
}

fn encodings(text: &str) -> [Vec<u8>; 4] {
    let marked = format!("\u{feff}{text}");
    let utf16 = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect();
    [text.into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes), marked.into()]
}

#[test]
fn common_export_formats_parse_identically() {
    for text in [
        "acme,41\n007,5",
        "acme;41\r\n\r\n007;5\r\n",
        "acme\t41.0\r007\t5.0\r",
        "\"acme\",\"41\",\n,,\n 007 , 5 ,\n",
        "key,value\nacme,41\n\u{feff}key,value\n007,5\n",
        "tenant,system.max(id)\nacme,41\n007,5\n",
        "Last Value;Tenant\n41;acme\n5;007\n",
        "note,value,key\n\"a, b\",41,acme\n,5,007\n",
        ",key,value\n0,acme,41\n1,007,5\n",
        "sep=~\nacme~41\n007~5\n",
        "Tickets, by tenant\n\nkey;value\nacme;41\n007;5\n",
        " tenant | max\n--------+-----\n acme | 41\n 007 | 5\n(2 rows)\n",
        "+--+\n| t | last_n |\n+--+\n| acme | 41 |\n| 007 | 5 |\n+--+\n2 rows in set (0.00 sec)\n",
    ] {
        for bytes in encodings(text) {
            assert_eq!(parse(bytes), Ok(vec![("acme".into(), 41), ("007".into(), 5)]), "{text}");
        }
    }
    assert_eq!(parse(HEADER), Ok(Vec::new()));
    assert_eq!(parse("value,7"), Ok(vec![("value".into(), 7)]));
}

#[test]
fn ambiguous_input_is_rejected_with_its_line_number() {
    for (text, expected) in [
        ("", "it is empty"),
        ("\n,\n", "it is empty"),
        ("acme\nb,5", "line 1: expected a key"),
        ("acme,\nb,5", "line 1: expected a key"),
        ("acme,NULL\nb,5", "line 1: key `acme` has no value"),
        ("acme,n/a\nb,5", "line 1: `n/a` is not a bigint"),
        ("acme,1.234\nb,5", "line 1: `1.234` is not a bigint"),
        ("acme,inf\nb,5", "line 1: `inf` is not a bigint"),
        ("last_ticket,project\n41,7", "line 1: `project` is not a bigint"),
        ("acme,1E+12", "line 1: `1E+12` is not a bigint"),
        ("acme;1,234", "line 1: the separator is ambiguous"),
        ("tenant,year,max\nacme,2027,5", "line 1: expected a key"),
        ("a,1\nkey,value\nb,2", "line 2: `value` is not a bigint"),
        ("a,1\n\nb,1,234", "line 3: unexpected cell `234`"),
        ("key,value,note\nb,1,234,", "line 2: unexpected cell `234`"),
        ("a,1\nb;2", "line 2: key `b;2` has no value"),
        ("a,1\n,2", "line 2: key is empty"),
        ("a,1\n \"b\",2", "line 2: remove the space"),
        ("key,value,note\na,1,\"x\nb,2,\n", "line 2: a quotation mark"),
        ("a,1\nb,9223372036854775808", "line 2: `9223372036854775808` is not"),
        (&format!("a,1\n{INCOMPLETE}"), "line 2: `lseq keys` failed"),
        (&format!("a,1\n{}", "b".repeat(CHUNK_BYTES)), "line 2 is longer"),
    ] {
        let result = parse(text);
        assert!(result.as_ref().is_err_and(|e| e.starts_with(expected)), "{text}: {result:?}");
    }
}

#[test]
fn chunk_boundaries_preserve_entries_and_line_numbers() {
    // In UTF-16, U+010A contains the byte of a line feed.
    let key = "\u{10a}😀";
    // These put the boundary inside the CRLF and inside the emoji, in UTF-8 and then in UTF-16.
    for padding in [CHUNK_BYTES - 13, CHUNK_BYTES - 8, CHUNK_BYTES / 2 - 11, CHUNK_BYTES / 2 - 7] {
        let text = format!("a,1\n{}{key},2\r\n", "\n".repeat(padding));
        for bytes in encodings(&text) {
            assert_eq!(parse(bytes), Ok(vec![("a".into(), 1), (key.into(), 2)]));
        }
        for bytes in encodings(&(text + "\0")) {
            assert!(parse(bytes).unwrap_err().starts_with(&format!("line {} ", padding + 3)));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        cases: 128,
        ..ProptestConfig::default()
    })]

    #[test]
    fn printed_lists_round_trip(
        entries in prop::collection::vec(("[a1é注,;|\":=-]{1,6}|key|2 rows", any::<i64>()), 0..9),
        ending in prop::sample::select(vec!["\n", "\r\n", "\r"]),
        encoding in 0..4_usize,
    ) {
        let lines = entries.iter().map(|(key, value)| line(&Key::new(key).unwrap(), value));
        let text = (HEADER.to_owned() + &lines.collect::<String>()).replace('\n', ending);
        prop_assert_eq!(parse(&encodings(&text)[encoding]), Ok(entries));
    }

    #[test]
    fn damage_never_hides_an_entry(at in 0..15_usize, junk in "[a1,;|\" \t\n.-]{1,2}") {
        let mut text = "a,11\nb,22\nc,33\n".to_owned();
        text.insert_str(at, &junk);
        match parse(&text) {
            Ok(entries) => prop_assert_eq!(entries.len(), 3, "{}", text),
            Err(problem) => prop_assert!(problem.starts_with("line "), "{}", problem),
        }
    }
}
