//! Fuzzes the decoder and list parser of `lseq recover --from`.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| lamport_seq_cli::fuzz_saved_list(bytes));
