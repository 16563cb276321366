//! Fuzzes the SQL parser of the PostgreSQL endpoint.
#![no_main]

libfuzzer_sys::fuzz_target!(|text: &str| {
    drop(lamport_seq_serve::fuzzing::sql(text));
});
