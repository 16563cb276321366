//! Fuzzes the history checker with input appended to a valid header.
#![no_main]

use lamport_seq::__private::history::{Options, Source, check};

const HEADER: &str = concat!(
    r#"{"process":{"format":1,"client":"a","run":"00000000-0000-0000-0000-000000000001","#,
    r#""boot_id":"b","time_namespace":"n"}}"#,
    "\n",
    r#"{"open":{"g":1,"h":1,"sequence":"orders","definition":{"start_value":1,"increment_by":1,"#,
    r#""min_value":1,"max_value":9},"value":0,"t":5}}"#,
    "\n",
);

libfuzzer_sys::fuzz_target!(|line: &[u8]| {
    let lines = [HEADER.as_bytes(), line].concat();
    drop(check(&[Source::bytes("history", lines)], Options::default()));
});
