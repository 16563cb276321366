//! Fuzzes the Redis protocol decoder.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let _ = lamport_seq_serve::fuzzing::redis(bytes);
});
