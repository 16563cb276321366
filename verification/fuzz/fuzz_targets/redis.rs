//! What Redis clients send to `lseq serve`.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let _ = lamport_seq_serve::fuzzing::redis(bytes);
});
