//! A line of a history, behind the first two that every history has.
#![no_main]

use lamport_seq::history::{Options, Source, check};

const BEGIN: &str = r#"{"process":{"format":1,"client":"a","run":"00000000-0000-0000-0000-000000000001","boot_id":"b","time_namespace":"n"}}
{"open":{"g":1,"h":1,"sequence":"orders","definition":{"start_value":1,"increment_by":1,"min_value":1,"max_value":9},"value":0,"t":5}}
"#;

libfuzzer_sys::fuzz_target!(|line: &[u8]| {
    let lines = [BEGIN.as_bytes(), line].concat();
    drop(check(&[Source::bytes("history", lines)], Options::default()));
});
