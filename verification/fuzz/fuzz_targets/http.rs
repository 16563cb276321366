//! The path, the query and the password of a request: what a client sends never panics.

#![no_main]

use lamport_seq_serve::fuzzing;

libfuzzer_sys::fuzz_target!(|request: (&str, &str, &[u8])| {
    let (path, query, authorization) = request;
    fuzzing::http(path, query, authorization);
    fuzzing::http(&format!("/v1/sequences/{path}/ids"), &format!("count={query}"), authorization);
});
