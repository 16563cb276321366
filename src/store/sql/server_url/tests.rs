use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::{mysql, postgres};

const HARMLESS: &[&str] = &[
    "charset=utf8",
    "connect_timeout=5",
    "application_name=tls",
    "target_session_attrs=read-write",
    "useSSL=false",
    "channel_binding=prefer",
    "allowPublicKeyRetrieval=true",
    "ssl-ca=",
    "options=-c%20search_path=certs",
];
const ASKING: &[&str] = &[
    "sslmode=require",
    "ssl-mode=REQUIRED",
    "sslMode=VERIFY_IDENTITY",
    "ssl_mode=on",
    "slmode=verify-full",
    "%73sl=true",
    "tls=skip-verify",
    "requireSSL=true",
    "Encrypt=yes",
    "channel_binding=require",
    "sslrootcert=ca.pem",
    "sslca=ca.pem",
    "sslcert=me.pem",
];

/// Returns the PostgreSQL and the MySQL mode for the end of a URL.
fn modes(end: &str) -> [String; 2] {
    let rest = format!("//db1/shop{end}");
    [
        postgres(&rest).map(|options| format!("{:?}", options.get_ssl_mode())),
        mysql(&rest).map(|options| format!("{:?}", options.get_ssl_mode())),
    ]
    .map(|mode| mode.unwrap_or_else(|_| "rejected".to_owned()))
}

#[test]
fn parameters_choose_the_mode() {
    for (end, expected) in [
        ("?ssl-ca=ca.pem", ["VerifyCa", "VerifyCa"]),
        ("?sslmode=require&sslrootcert=ca.pem", ["VerifyCa", "rejected"]),
        ("?sslrootcert=system", ["VerifyFull", "rejected"]),
        ("?sslmode=disable&sslrootcert=ca.pem", ["Disable", "rejected"]),
        ("?sslmode=require&sslmode=disable", ["rejected", "rejected"]),
        ("?ssl-mode=REQUIRED&useSSL=true", ["rejected", "Required"]),
        ("?sslmode=require&channel_binding=require", ["rejected", "rejected"]),
        ("?sslmode=verify-full&channel_binding=require", ["VerifyFull", "rejected"]),
    ] {
        assert_eq!(modes(end), expected, "{end}");
    }
}

#[test]
fn harmless_parameters_and_trailing_slashes_are_ignored() {
    let end = format!("/?{}", HARMLESS.join("&"));
    assert_eq!(modes(&end), ["Prefer", "Preferred"]);
    assert_eq!(mysql(&format!("//db1/shop{end}")).unwrap().get_database(), Some("shop"));
    assert_eq!(postgres("//a,b@db1/shop/").unwrap().get_database(), Some("shop"));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn url_that_asks_for_tls_never_allows_plaintext(
        before in vec(select(HARMLESS), 0..3),
        separator in select(&["&", "?", ";", "#"][..]),
        asking in vec(select(ASKING), 1..3),
        after in vec(select(HARMLESS), 0..3),
    ) {
        let start = if before.is_empty() { "" } else { "?" };
        let (before, rest) = (before.join("&"), [asking, after].concat().join("&"));
        for mode in modes(&format!("{start}{before}{separator}{rest}")) {
            prop_assert!(["rejected", "Require", "Verify"].iter().any(|it| mode.starts_with(it)));
        }
    }
}
