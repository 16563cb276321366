//! Fuzzes the list parser of `lseq explain --used`.
#![no_main]

libfuzzer_sys::fuzz_target!(|text: &str| lamport_seq_cli::fuzz_id_list(text));
