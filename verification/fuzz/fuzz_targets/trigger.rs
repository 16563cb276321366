//! Fuzzes the trigger and routine analysis of `lseq migrate`.
#![no_main]

libfuzzer_sys::fuzz_target!(|text: &str| {
    let _ = lamport_seq_migrate::fuzzing::trigger(text);
});
