//! Fuzzes the parsers of host names, server versions and table descriptions.
#![no_main]

use lamport_seq::__private::server::{Product, Version, accord};

libfuzzer_sys::fuzz_target!(|text: &str| {
    assert_eq!(Product::from_host(text), Product::from_host(&text.to_ascii_uppercase()));
    let version = Version::parse(text);
    assert_eq!(Version::parse(&version.text), version);
    assert!(accord::unsupported_option(text).is_some() || text.contains(accord::PAXOS_OPTION));
});
