//! Fuzzes the input forms and casts of PostgreSQL parameters.
#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    if let Some((types, value)) = bytes.split_first_chunk() {
        lamport_seq_serve::fuzzing::parameter(*types, value);
    }
});
