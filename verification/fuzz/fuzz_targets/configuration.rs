//! Fuzzes the `--config` file parser.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Ok(text) = lamport_seq::__private::text::saved(bytes) {
        lamport_seq_cli::fuzz_configuration(&text);
    }
});
