use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::{InvalidUrl, ServerUrl};
use crate::text::has_password;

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

fn parse(url: &str) -> Result<ServerUrl, InvalidUrl> {
    ServerUrl::parse_in(url, &|_| None)
}

fn address(url: &str) -> String {
    parse(url).unwrap_or_else(|why| panic!("{url}: {why}")).address
}

/// Returns the PostgreSQL and the MySQL mode for the end of a URL.
fn modes(end: &str) -> [&'static str; 2] {
    ["postgres", "mysql"].map(|scheme| {
        parse(&format!("{scheme}://db1/shop{end}")).map_or("rejected", |it| it.tls.mode)
    })
}

#[test]
fn parameters_choose_the_mode() {
    for (end, expected) in [
        ("?ssl-ca=ca.pem", ["verify-full", "VERIFY_IDENTITY"]),
        ("?ssl-ca=ca.pem&ssl-ca=", ["verify-full", "VERIFY_IDENTITY"]),
        ("?sslcert=me.pem&ssl-cert=", ["require", "REQUIRED"]),
        ("?sslkey=me.key&sslkey=", ["require", "REQUIRED"]),
        ("?sslrootcert=system&ssl-ca=", ["verify-full", "rejected"]),
        ("?sslmode=require&sslrootcert=ca.pem", ["verify-ca", "rejected"]),
        ("?ssl=true", ["require", "rejected"]),
        ("?ssl=true&sslmode=disable", ["rejected", "rejected"]),
        ("?sslrootcert=system", ["verify-full", "rejected"]),
        ("?sslmode=disable&sslrootcert=ca.pem", ["disable", "rejected"]),
        ("?sslmode=require&sslmode=disable", ["rejected", "rejected"]),
        ("?ssl-mode=REQUIRED&useSSL=true", ["rejected", "REQUIRED"]),
        ("?sslmode=require&channel_binding=require", ["rejected", "rejected"]),
        ("?sslmode=verify-full&channel_binding=require", ["verify-full", "rejected"]),
    ] {
        assert_eq!(modes(end), expected, "{end}");
    }
    assert_eq!(parse("jdbc:postgresql://db1/shop?ssl=true").unwrap().tls.mode, "verify-full");
}

#[test]
fn password_beyond_loopback_needs_a_verified_server_or_an_explicit_mode() {
    let mode = |url: &str, password| {
        let server = parse(url).unwrap();
        if url.starts_with("mysql") {
            format!("{:?}", server.mysql(password).unwrap().options.get_ssl_mode())
        } else {
            format!("{:?}", server.postgres(password).unwrap().options.get_ssl_mode())
        }
    };
    for (url, expected) in [
        ("postgres://db1/shop", "VerifyFull"),
        ("postgres://a%2Fb@[fd00::1]/shop?ssl=true", "VerifyFull"),
        ("postgres://localhost/shop?hostaddr=10.0.0.1", "VerifyFull"),
        ("postgres://localhost/shop?host=db1", "VerifyFull"),
        ("postgres://db1/shop?sslmode=prefer", "Prefer"),
        ("postgres://db1/shop?sslmode=require", "Require"),
        ("postgres://db1/shop?sslmode=disable", "Disable"),
        ("postgres://localhost/shop", "Prefer"),
        ("postgres://[::1]/shop", "Prefer"),
        ("postgres://db1/shop?hostaddr=127.0.0.1", "Prefer"),
        ("postgres:///shop?host=/run/postgresql", "Prefer"),
        ("mysql://10.0.0.1/shop", "VerifyIdentity"),
        ("mysql://db1/shop?ssl-mode=PREFERRED", "Preferred"),
        ("mysql://127.0.0.1/shop", "Preferred"),
        ("mysql://db1/shop?socket=/run/mysqld.sock", "Preferred"),
    ] {
        assert_eq!(mode(url, Some("secret")), expected, "{url}");
    }

    assert_eq!(mode("postgres://shop:secret@db1/shop", None), "VerifyFull");
    assert_eq!(mode("mysql://shop:secret@db1/shop", None), "VerifyIdentity");
    assert_eq!(mode("mysql://db1/shop", None), "Preferred");

    let environment = |name: &str| (name == "PGSSLMODE").then(|| "prefer".to_owned());
    let chosen = ServerUrl::parse_in("postgres://db1/shop", &environment).unwrap();
    assert_eq!(chosen.tls_with_password.mode, "prefer");
}

#[test]
fn harmless_parameters_and_trailing_slashes_are_ignored() {
    let end = format!("/?{}", HARMLESS.join("&"));
    assert_eq!(modes(&end), ["prefer", "PREFERRED"]);
    assert_eq!(address(&format!("mysql://db1/shop{end}")), address("mysql://db1/shop"));
}

#[test]
fn only_spellings_of_one_address_share_an_identity() {
    let groups: &[&[&str]] = &[
        &[
            "postgres://lseq@db1/shop",
            "PostgreSQL://a,b@DB1:5432/sh%6Fp/?sslmode=require&connect_timeout=5",
            "postgresql+psycopg://shop@db1",
            "jdbc:postgresql://db1/shop?user=lseq&options=-c%20statement_timeout=5",
            "postgres://other:1/other?host=db1&port=5432&dbname=shop&user=lseq",
        ],
        &["postgres://lseq@db1/shop?port=6432"],
        &["postgres://lseq@db1/shop?dbname=Shop"],
        &["postgres://lseq@db1/shop?hostaddr=127.0.0.2"],
        &[
            "postgres://lseq@db1/shop?options=-c+search_path%3Dcopy",
            "postgres://lseq@db1/shop?options[search_path]=copy",
        ],
        &["postgres://lseq@[0:0::1]/shop", "postgres://lseq@/shop?hostaddr=::1"],
        &[
            "postgres://lseq@/shop?host=/cloudsql/p:r:a",
            "postgres://lseq@%2Fcloudsql%2Fp%3Ar%3Aa%2F/shop",
        ],
        &["postgres://lseq@/shop?host=/cloudsql/p:r:b"],
        &["postgres://lseq.one@aws-0-eu-west-1.pooler.supabase.com:6543/postgres?pgbouncer=true"],
        &["postgres://lseq.two@aws-0-eu-west-1.pooler.supabase.com:6543/postgres?pgbouncer=true"],
        &["postgres://lseq@one@db1/shop", "postgres://db1:5432/shop?user=lseq@one"],
        &[
            "mysql://lseq@db1/shop",
            "mysql2://lseq@db1:3306/shop",
            "jdbc:mariadb://db1/shop?user=lseq",
        ],
        &["mysql://other@db1/shop"],
        &["mysql://lseq@localhost:1/shop?socket=/a", "mysql+pymysql://lseq@/shop?unix_socket=/a"],
        &["mysql://lseq@localhost:1/shop?socket=/b"],
    ];

    let mut seen = std::collections::BTreeSet::new();
    for group in groups {
        assert!(seen.insert(address(group[0])), "{}", group[0]);
        for url in &group[1..] {
            assert_eq!(address(url), address(group[0]), "{url}");
        }
    }
}

/// Stores hold the checksums of these texts.
#[test]
fn recorded_forms_do_not_change() {
    let url = parse("PostgreSQL://a.b@DB1/shop/?options=-csearch_path=s#note").unwrap();
    assert_eq!(url.location, "postgresql://DB1/shop/");
    assert_eq!(url.address, "postgres\0db1:5432\0\0shop\0a.b\0search_path=s");
    assert!(url.other_spellings.contains(&"postgres://db1:5432/shop".to_owned()));

    let url = parse("postgres:///shop?host=/run&user=a").unwrap();
    assert_eq!(url.location, "postgres:///shop");
    assert_eq!(url.address, "postgres\0/run/.s.PGSQL.5432\0\0shop\0\0");
}

#[test]
fn variables_of_libpq_complete_only_a_postgresql_url() {
    let with = |url, variable: &str, value: &str| {
        let environment = |name: &str| (name == variable).then(|| value.to_owned());
        ServerUrl::parse_in(url, &environment).ok().map(|url| url.address)
    };
    for (url, variable, value, expected) in [
        ("postgres:///shop", "PGHOST", "db1", Some("postgres://db1/shop")),
        ("postgres://db1/shop", "PGPORT", "1", Some("postgres://db1:1/shop")),
        ("postgres://db1:2/shop", "PGPORT", "1", Some("postgres://db1:2/shop")),
        ("mysql://db1/shop", "PGPORT", "1", Some("mysql://db1/shop")),
        ("postgres://db1/shop", "PGSSLMODE", "required", None),
        ("postgres:///shop", "PGSERVICE", "shop", None),
    ] {
        assert_eq!(with(url, variable, value), expected.map(address), "{url} {variable}");
    }
}

#[test]
fn parameters_that_select_the_server_or_its_security_are_never_ignored() {
    for (end, why) in [
        ("service=other", "`service` is not supported"),
        ("cloudSqlInstance=p:r:i", "?host=PATH"),
        ("Host=db2", "`Host` is not supported"),
        ("host=db1,db2", "several hosts"),
        ("host=", "is empty"),
        ("a=1?port=2", "separated by `&`"),
        ("target_session_attrs=standby", "name the host"),
        ("passfile=/a", "PGPASSFILE"),
        ("sslcrl=/a", "`sslcrl` is not supported"),
        ("require_auth=scram-sha-256", "`require_auth` is not supported"),
        ("user=a%00database%00other", "zero byte"),
    ] {
        let error =
            parse(&format!("postgres://db1/shop?sslmode=verify-full&{end}")).err().expect(end);
        assert!(error.to_string().contains(why), "{end}: {error}");
    }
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
            let mode = mode.to_lowercase();
            prop_assert!(["rejected", "require", "verify"].iter().any(|it| mode.starts_with(it)));
        }
    }

    #[test]
    fn encoded_parts_reach_the_driver_unchanged(user in "[ -~é]{1,8}", name in "[ -~é]{1,8}") {
        let encode = |text| utf8_percent_encode(text, NON_ALPHANUMERIC);
        let rest = format!("//{}:secret@db1/{}", encode(&user), encode(&name));

        let options = parse(&format!("postgres:{rest}")).unwrap().postgres(None).unwrap().options;
        prop_assert_eq!((options.get_username(), options.get_database()), (&*user, Some(&*name)));
        let options = parse(&format!("mysql:{rest}")).unwrap().mysql(None).unwrap().options;
        prop_assert_eq!((options.get_username(), options.get_database()), (&*user, Some(&*name)));
    }

    #[test]
    fn unencoded_password_is_found_and_never_quoted(end in "[a1:/?#@&=%,;é]{0,8}") {
        let url = format!("postgres://lseq:secret{end}@db1/shop");
        prop_assert!(has_password(&url));
        let shown = parse(&url).map_or_else(|why| why.to_string(), |url| url.location);
        prop_assert!(!shown.contains("secret"), "{shown}");
    }
}
