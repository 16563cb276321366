//! Fuzzes the parsers for store URLs and durations.
#![no_main]

use lamport_seq::__private::address;
use lamport_seq::__private::text::is_hidden;
use lamport_seq::store::cql::CqlOptions;

libfuzzer_sys::fuzz_target!(|text: &str| {
    let _ = lamport_seq::__private::text::duration(text);
    if let Ok(url) = address(text) {
        // Invisible characters are only accepted in the name of an existing file.
        assert!(!url.chars().any(is_hidden), "{url:?}");
        drop(CqlOptions::from_url(&url));
    }
});
