//! Fuzzes the PostgreSQL wire protocol decoder.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    // Every message takes at least five bytes: a type and a length.
    assert!(lamport_seq_serve::fuzzing::postgres(bytes) <= bytes.len() / 5);
});
