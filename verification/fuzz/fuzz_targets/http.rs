//! Fuzzes the parsing of HTTP paths, queries and `Authorization` headers.

#![no_main]

use lamport_seq_serve::fuzzing;

libfuzzer_sys::fuzz_target!(|request: (&str, &str, &[u8])| {
    let (path, query, authorization) = request;
    fuzzing::http(path, query, authorization);
    fuzzing::http(&format!("/v1/sequences/{path}/ids"), &format!("count={query}"), authorization);
});
