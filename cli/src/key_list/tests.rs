use clap::Parser as _;
use lamport_seq::__private::spelling::Standard;
use proptest::prelude::*;

use super::*;

type List = Vec<(String, i64)>;

#[derive(clap::Parser)]
struct Command {
    #[command(flatten)]
    list: KeyListArgs,
}

/// Reads a list for the sequence `tickets`, and also returns the warnings.
fn read(bytes: &[u8], options: &str) -> Result<(List, Vec<String>), Problem> {
    let words = options.split_whitespace().map(|word| word.trim_matches('\''));
    let args = Command::parse_from(["lseq"].into_iter().chain(words)).list;
    let mut parser = Parser::new(bytes, args.format("tickets", Definition::default()));
    let mut all = Vec::new();
    while let Some(entries) = parser.next_batch()? {
        all.extend(entries.iter().map(|entry| (entry.key.to_string(), entry.value)));
    }
    Ok((all, parser.finish()?))
}

fn parse(bytes: impl AsRef<[u8]>) -> Result<List, String> {
    read(bytes.as_ref(), "").map(|(list, _)| list).map_err(|problem| problem.message)
}

/// Formats a line in the earlier format of `lseq keys`, which must still be read.
fn released_line(key: &str, value: i64) -> String {
    if key.contains([',', '"']) {
        format!("\"{}\",{value}\n", key.replace('"', "\"\""))
    } else {
        format!("{key},{value}\n")
    }
}

fn encodings(text: &str) -> [Vec<u8>; 4] {
    let with_bom = format!("\u{feff}{text}");
    let utf16 = |bytes: fn(u16) -> [u8; 2]| with_bom.encode_utf16().flat_map(bytes).collect();
    [text.into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes), with_bom.into()]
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
        "tenant,max,Remarks\nacme,41,new\n007,5,\n",
        "┌─┬─┐\n│ key │ max │\n├─┼─┤\n│ acme │ 41 │\n│ 007 │ 5 │\n└─┴─┘\n",
        "\n t | max(n)\n--+--\n acme | 41\n 007 | 5\n\n(2 rows)\n\nWarnings :\nAggregation query\n",
        "Timing is on.\nacme|41\n007|5\nTime: 0.895 ms\n",
        "sep=~\nacme~41\n007~5\n",
        "Tickets, by tenant\n\nkey;value\nacme;41\n007;5\n",
        " tenant | max\n--------+-----\n acme | 41\n 007 | 5\n(2 rows)\n",
        "+--+\n| t | last_n |\n+--+\n| acme | 41 |\n| 007 | 5 |\n+--+\n2 rows in set (0.00 sec)\n",
    ] {
        for bytes in encodings(text) {
            assert_eq!(parse(bytes), Ok(vec![("acme".into(), 41), ("007".into(), 5)]), "{text}");
        }
    }
    assert_eq!(parse("last_ticket,project\n41,acme"), Ok(vec![("acme".into(), 41)]));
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
        ("last_ticket,project\n41,7", "line 1: cannot tell which of"),
        ("acme,1E+12", "line 1: `1E+12` is not a bigint"),
        ("acme;1,234", "line 1: the separator is ambiguous"),
        ("key,value,next_value\nacme,5,6", "line 1: cannot tell which of"),
        ("acme\n41\n", "line 1: expected a key and its last value, but found no separator"),
        ("{\"_id\":\"acme\",\"seq\":41}", "line 1: JSON is not supported"),
        ("PK\x03\x04", "line 1 starts a workbook"),
        (&format!("a,1\nb,{}", "x".repeat(60_000)), &format!("line 2: `{}...` ", "x".repeat(40))),
        ("tenant,last_number\na,\"1,041\"\nb,17", "line 2: `1,041` is not a bigint"),
        ("tenant;last_number\na;1,041\nb;17", "line 2: `1,041` is not a bigint"),
        ("tenant,last_number\na,\nb,n/a\nc,17", "line 2: key `a` has no value"),
        ("Invoices\ntenant,last_number\na,none\nb,17", "line 3: `none` is not a bigint"),
        ("Last number, by tenant\ntenant,last_number\na,1", "line 1: expected a key"),
        ("a,1 041\ntenant,last_number\nb,x\nc,17", "line 1: expected a key"),
        ("a,1\nkey,value\nb,2", "line 2: `value` is not a bigint"),
        ("a,1\n\nb,1,234", "line 3: unexpected cell `234`"),
        ("key,value,note\nb,1,234,", "line 2: unexpected cell `234`"),
        ("a,1\nb;2", "line 2: key `b;2` has no value"),
        ("a,1\n,2", "line 2: key is empty"),
        ("a,1\n \"b\",2", "line 2: key `\"b\"` is wrapped"),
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
fn advice_for_a_refused_list_gives_the_right_counter() {
    let uuid = "7c9e6679-7425-40de-944b-e07fc1f90ae7";
    for (text, line, options, key) in [
        ("tickets:acme,41", 1, "--strip-prefix tickets:", "acme"),
        ("tickets:tickets:a,41", 1, "--strip-prefix tickets:", "tickets:a"),
        ("shop_tickets:acme,41", 1, "--strip-prefix shop_tickets:", "acme"),
        ("tickets:acme,41", 1, "--allow prefix", "tickets:acme"),
        ("t,key,value\n1,a,41\n2,a,7", 3, "--key-column t,key --value-column value", "1:a"),
        ("t,key,value\n1,a,41\n2,a,7", 3, "--allow merged-rows", "a"),
        ("t,year,max\na,2027,41", 1, "--key-column t,year --value-column max", "a:2027"),
        ("a,2027,41", 1, "--key-column 1,2 --value-column 3", "a:2027"),
        ("| a | b | 41 |", 1, "--key-column 1,2 --value-column 3", "a:b"),
        ("tenant,invoices\na,41", 1, "--key-column tenant --value-column invoices", "a"),
        ("last_n,project\n41,7", 1, "--key-column project --value-column last_n", "7"),
        ("t,min,max\na,1,41", 1, "--key-column t --value-column max", "a"),
        ("t,min(n)\na,41", 1, "--value-column 'min(n)'", "a"),
        ("code,number_next\na,42", 1, "--value-is next", "a"),
        ("code,NextId\na,41", 1, "--value-is last", "a"),
        (r"CORP\\\\ann,41", 1, "--decode cqlsh-copy", r"CORP\ann"),
        (r#""a, 5\" b",41"#, 1, "--decode cqlsh-copy", r#"a, 5" b"#),
        ("CORP\\\\ann\t41", 1, "--decode backslashes", r"CORP\ann"),
        (r#""m\xc3\xbcller","41""#, 1, "--decode backslashes", "müller"),
        ("key,value\n5\\\" pipes,41", 2, "--decode cqlsh-copy", "5\" pipes"),
        (r"\\host,41", 1, "--allow backslashes", r"\\host"),
        ("_id,seq\nObjectId(65a0),41", 2, "--decode wrappers", "65a0"),
        ("t\tmax\n\"a\"\t41", 2, "--allow wrappers", "\"a\""),
        ("b'acme',41", 1, "--decode wrappers", "acme"),
        ("=\"7\",41", 1, "--decode wrappers", "7"),
        (&format!("{},41", uuid.replace('-', "")), 1, "--decode uuids", uuid),
        (&format!("a:{{{uuid}}},41"), 1, "--decode uuids", &format!("a:{uuid}")),
        (&format!("{},41", "f".repeat(32)), 1, "--allow uuids", &"f".repeat(32)),
        ("biz_tag,max_id,step\na,41,2000", 1, "--key-column biz_tag --value-column max_id", "a"),
        ("key,last_seen,id\na,1700000000,41", 1, "--key-column key --value-column id", "a"),
        ("key,max,issued\na,9,41", 1, "--key-column key --value-column issued", "a"),
        (&format!("{},41", uuid.to_uppercase()), 1, "--decode uuids", uuid),
        ("1.23457E+11,41", 1, "--allow numbers", "1.23457E+11"),
        ("1234567890123450000,41", 1, "--allow numbers", "1234567890123450000"),
        ("lseq_key,value\n1.2E+11,41\n1.2E+11,7", 3, "--allow numbers", "1.2E+11"),
        ("day,max\n46418,41", 2, "--allow dates", "46418"),
        ("1/31/2027,41", 1, "--allow dates", "1/31/2027"),
        ("?ód?,41", 1, "--allow encoding", "?ód?"),
        ("mÃ¼ller,41", 1, "--allow encoding", "mÃ¼ller"),
        ("key,value\ntickets:acme,41", 2, "--strip-prefix tickets:", "acme"),
        ("key,value\ntickets:acme,41", 2, "--allow prefix", "tickets:acme"),
        ("Grand Total,41", 1, "--allow placeholders", "Grand Total"),
    ] {
        let Problem { message, hint } = read(text.as_bytes(), "").expect_err(text);
        assert!(message.starts_with(&format!("line {line}: ")), "{text}: {message}");
        assert!(hint.contains(&format!("`{options}`")), "{text}: {hint}");
        let (list, warnings) = read(text.as_bytes(), options).expect(text);
        assert_eq!((&list[0], warnings.len()), (&(key.to_owned(), 41), 0), "{text}");
    }
}

#[test]
fn no_key_that_differs_from_its_standard_spelling_is_taken_silently() {
    let parts = "7c9e6679742540de944be07fc1f90ae7|{7C9E-6679-7425-40DE-944B-E07F-C1F9-0AE7}|007|+7|\
        42.0|2027-03-01 +00|2027-03-01T10:00:00|ObjectId(65a0)";
    let keys = parts.split('|').flat_map(|part| [part.to_owned(), format!("a:{part}:b")]);
    for key in keys.chain(["tickets:a".to_owned()]) {
        assert_ne!(Standard::of("tickets", &key).key, key);
        for (text, options) in [
            (format!("tenant,max\n{key},1"), ""),
            (format!("{HEADER}{key},1"), ""),
            (format!("app:{key},1"), "--strip-prefix app:"),
            (format!("'{key}',1"), "--decode wrappers"),
        ] {
            let result = read(text.as_bytes(), options);
            assert!(!result.is_ok_and(|(_, warnings)| warnings.is_empty()), "{text}");
        }
    }
    let (list, warnings) = read(b"007,1", "").unwrap();
    assert!(list[0].0 == "007" && warnings[0].contains("standard spelling `7`"), "{warnings:?}");
    assert!(read(b"007,1", "--allow numbers").unwrap().1.is_empty());
    assert!(parse("007:42.0,1").is_err());
}

#[test]
fn hints_offer_the_columns_that_the_entries_support() {
    let choices = |text: &str| {
        let hint = read(text.as_bytes(), "").unwrap_err().hint;
        let options = hint.split('`').skip(1).step_by(2);
        let columns =
            options.map(|it| it.replace("--key-column ", "").replace("--value-column", "="));
        columns.collect::<Vec<_>>()
    };
    let cosid = "name,last_max_id,last_fetch_time\norder,41,1700000000";
    assert_eq!(choices(cosid)[..2], ["name = last_max_id", "name = last_fetch_time"]);
    assert_eq!(choices("t,region,max\na,eu,41\nb,eu,7"), ["t = max", "t,region = max"]);
    assert_eq!(choices("t,region,max\na,eu,41\na,us,7"), ["t,region = max"]);
    let unfamiliar = "latest_invoice,store\n41,7";
    assert_eq!(choices(unfamiliar), ["store = latest_invoice", "latest_invoice = store"]);
    // The wrong choice would only leave a gap.
    assert_eq!(parse("key,max,count\na,41,40"), Ok(vec![("a".into(), 41)]));
}

#[test]
fn reformatted_keys_are_refused_and_ordinary_keys_are_not() {
    let list = |key: &str| parse(format!("tenant\tmax\n{key}\t1\n"));
    let damaged = "42.0|４２|1,234|1.234.567|1E+15|1,5E+11|31.01.2027|31.01.27|1/31/27|2027/01/31|\
        31-Jan-27|Jan 31, 2027|31 January 2027|Jan-27|2027-01-31 00:00:00|2027-1-31|NULL|\\N|#REF!";
    for key in damaged.split('|') {
        assert!(list(key).is_err_and(|problem| problem.starts_with("line 2: key")), "{key}");
    }
    let ordinary = "007|-5|12e45|1.2.3|10.100.200.250|2027-01-31|2027-01|20270131|order:2027-01-01|\
        1:2:2027|2027:1:2|2027-01-31T10|NA|may-1|o'brien|CORP\\ann|mytickets:a|1234567890123456789";
    for key in ordinary.split('|') {
        assert_eq!(list(key), Ok(vec![(key.to_owned(), 1)]));
    }
}

#[test]
fn doubtful_keys_in_a_saved_list_cause_one_warning_for_each_check() {
    let text = "lseq_key,value\ntickets:a,1\ntickets:b,2\nNULL,3\n";
    let (list, warnings) = read(text.as_bytes(), "").unwrap();
    assert_eq!((list[0].0.as_str(), list.len(), warnings.len()), ("tickets:a", 3, 2));
    assert!(warnings[0].contains("`--strip-prefix tickets:`"), "{warnings:?}");
    assert_eq!(read(text.as_bytes(), "--strip-prefix tickets:").unwrap().0[0].0, "a");
}

#[test]
fn printed_keys_are_never_formulas() {
    for (key, printed) in [
        ("=1+1", "'\u{a0}=1+1"),
        ("+4930123", "'\u{a0}+4930123"),
        ("@SUM(1,2)", "\"'\u{a0}@SUM(1,2)\""),
        ("-a1", "'\u{a0}-a1"),
        ("a;=1", "\"a;=1\""),
        ("'=1+1", "'=1+1"),
        ("-5", "-5"),
    ] {
        assert_eq!(line(&Key::new(key).unwrap(), 1), format!("{printed},1\n"));
    }
}

/// Parses a list with `padding` empty lines between its two entries, in every encoding.
fn assert_parses_with_padding(padding: usize) {
    // In UTF-16, U+010A contains the byte of a line feed.
    let key = "\u{10a}😀";
    let text = format!("a,1\n{}{key},2\r\n", "\n".repeat(padding));
    for bytes in encodings(&text) {
        assert_eq!(parse(bytes), Ok(vec![("a".into(), 1), (key.into(), 2)]));
    }
    for bytes in encodings(&(text + "\0")) {
        assert!(parse(bytes).unwrap_err().starts_with(&format!("line {} ", padding + 3)));
    }
}

#[test]
fn chunk_boundaries_preserve_entries_and_line_numbers() {
    // In UTF-16, this puts the boundary inside the emoji.
    assert_parses_with_padding(CHUNK_BYTES / 2 - 7);
}

#[test]
#[ignore = "exhaustive: parses many long lists"]
fn exhaustive_chunk_boundaries_preserve_entries_and_line_numbers() {
    // These put the boundary inside the CRLF and the emoji in UTF-8, and inside the CRLF in UTF-16.
    for padding in [CHUNK_BYTES - 13, CHUNK_BYTES - 8, CHUNK_BYTES / 2 - 11] {
        assert_parses_with_padding(padding);
    }
}

/// Keys with special characters, and keys that resemble footers, headings or damage.
const KEYS: &str = concat!(
    r#"[a1é注,;|│":=+@'\\-]{1,6}|'?=a,1|' =1|key|2 rows|Time: 1 ms|tickets:a|NULL|Total|"#,
    r"1\.2E\+11|1/31/27|ObjectId\(1\)|1234567890123450000",
);

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        cases: 512,
        ..ProptestConfig::default()
    })]

    #[test]
    fn lists_of_every_release_round_trip_with_the_current_header(
        entries in prop::collection::btree_map(KEYS, any::<i64>(), 0..9).prop_map(Vec::from_iter),
        ending in prop::sample::select(vec!["\n", "\r\n", "\r"]),
        encoding in 0..4_usize,
    ) {
        let current = entries.iter().map(|(key, value)| line(&Key::new(key).unwrap(), value));
        let released = entries.iter().map(|(key, value)| released_line(key, *value));
        for lines in [current.collect::<String>(), released.collect()] {
            let text = (HEADER.to_owned() + &lines).replace('\n', ending);
            prop_assert_eq!(parse(&encodings(&text)[encoding]), Ok(entries.clone()));
        }
    }

    #[test]
    fn other_csv_readers_see_the_key_and_no_formula(key in KEYS) {
        let printed = line(&Key::new(&key).unwrap(), 1);
        let mut reader = csv::ReaderBuilder::new().has_headers(false).from_reader(printed.as_bytes());
        let record = reader.records().next().unwrap().unwrap();
        prop_assert_eq!((formula::unmark(&record[0]), &record[1]), (key.as_str(), "1"));
        prop_assert!(!record[0].starts_with(['=', '+', '-', '@']) || key.parse::<i64>().is_ok());
    }

    #[test]
    fn escaped_keys_are_decoded_or_refused(key in r#"[a1é,"\\x]{1,6}"#, is_cqlsh: bool) {
        let (doubled, option) = if is_cqlsh {
            (key.replace('\\', r"\\"), "--decode cqlsh-copy")
        } else {
            (key.clone(), "--decode backslashes")
        };
        let escaped = doubled.replace('\\', r"\\").replace('"', "\\\"");
        let text = format!("tenant\tmax\n{escaped}\t41\n");
        let allow = "--allow wrappers,numbers";
        let list = read(text.as_bytes(), allow)
            .or_else(|_| read(text.as_bytes(), &format!("{allow} {option}")));
        prop_assert_eq!(list.unwrap().0, [(key, 41)]);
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
