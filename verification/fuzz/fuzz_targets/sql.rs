//! SQL of PostgreSQL clients.
#![no_main]

libfuzzer_sys::fuzz_target!(|text: &str| {
    drop(lamport_seq_serve::fuzzing::sql(text));
});
