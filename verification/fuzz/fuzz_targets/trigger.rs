//! What `lseq migrate` reads of the triggers in a source.
#![no_main]

libfuzzer_sys::fuzz_target!(|text: &str| {
    let _ = lamport_seq_migrate::fuzzing::trigger(text);
});
