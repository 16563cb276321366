//! Fuzzes the format of host watermark files.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| lamport_seq::store::check_compaction(bytes));
