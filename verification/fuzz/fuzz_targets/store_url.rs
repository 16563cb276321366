//! `--store` and `LSEQ_STORE`.
#![no_main]

use lamport_seq::store::{address, cql::CqlOptions};
use lamport_seq::text::is_hidden;

libfuzzer_sys::fuzz_target!(|text: &str| {
    if let Ok(meant) = address(text) {
        // No file has such a name where this runs, so that nothing is taken but what can be seen.
        assert!(!meant.chars().any(is_hidden), "{meant:?}");
        drop(CqlOptions::from_url(&meant));
    }
});
