//! Fuzzes the column list parser of the `csv:FILE` migration source.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Ok(text) = lamport_seq::__private::text::saved(bytes) {
        drop(lamport_seq_migrate::fuzzing::list(&text));
    }
});
