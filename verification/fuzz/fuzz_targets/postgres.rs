//! What PostgreSQL clients send.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    // A message has a kind and a length.
    assert!(lamport_seq_serve::fuzzing::postgres(bytes) <= bytes.len() / 5);
});
