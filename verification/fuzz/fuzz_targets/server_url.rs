//! Fuzzes the parser of PostgreSQL and MySQL URLs.
#![no_main]

libfuzzer_sys::fuzz_target!(|text: &str| lamport_seq_migrate::fuzzing::server_url(text));
