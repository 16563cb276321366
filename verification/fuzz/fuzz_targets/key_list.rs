//! Fuzzes the decoder and CSV parser of `lseq import` and `lseq recover --keys`.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| lamport_seq_cli::fuzz_key_list(bytes));
