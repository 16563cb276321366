//! Configuration by flags, environment variables and file.

use std::net::TcpListener;

use insta::assert_snapshot;

use super::Served;
use crate::env::{TestEnv, exists};

#[test]
fn invalid_options_are_rejected_before_binding() {
    let env = TestEnv::embedded();
    env.ok(&["init"]);
    assert_snapshot!(env.run(&["serve", "--redis", "0.0.0.0:0"]), @"
    --- exit 2
    error: 0.0.0.0:0 is not a loopback address, and no password is set

    hint: set one with --password-file FILE, or disable authentication with --no-password
    ");
    env.write("password", "secret");
    assert_snapshot!(env.run(&["serve", "--http", "0.0.0.0:0", "--password-file", "password"]), @"
    --- exit 2
    error: 0.0.0.0:0 is not a loopback address, and no TLS certificate is set to protect the password

    hint: set one with --tls-cert FILE and --tls-key FILE, or pass --no-tls if you trust the network
    ");
    assert_snapshot!(env.run(&["serve", "--redis", "127.0.0.1:0", "--password-file", "absent"]), @"
    --- exit 2
    error: the password file absent cannot be read
    caused by: No such file or directory (os error 2)

    hint: the file must contain only the password
    ");
    assert_snapshot!(env.run(&["serve", "--view", "orders=orders:50"]), @"
    --- exit 2
    error: the block view orders has the name of its sequence

    hint: see `lseq serve --help` for the accepted values
    ");
    assert_snapshot!(env.run(&["serve", "--tls-cert", "cert.pem", "--tls-key", "key.pem"]), @"
    --- exit 2
    error: cert.pem: No such file or directory (os error 2)

    hint: --tls-cert and --tls-key must be a matching pair of PEM files
    ");
    env.fails(1, "", &["serve", "--store", "sqlite:absent.db"]);
}

/// Otherwise the first start would create the sequence, and every later start would fail.
#[test]
fn create_with_the_name_of_a_view_fails_on_the_first_start() {
    let env = TestEnv::embedded();
    // Use an occupied port so that the server exits even if it wrongly accepts the options.
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let names = ["--create=orders", "--view=orders=invoices:50"];
    let start = [&["serve", "--redis", &address][..], &names].concat();
    let refused = env.run(&start);
    assert_snapshot!(refused, @"
    --- exit 2
    error: `orders` cannot be both a new sequence and a view of `invoices`; rename the view

    hint: see `lseq serve --help` for the accepted values
    ");
    assert!(!exists(&env.path("ids.db")), "nothing was created");
    env.ok(&["create", "orders"]);
    assert_eq!(env.run(&start), refused);
}

#[test]
fn bind_error_names_the_address() {
    let env = TestEnv::embedded();
    env.ok(&["init"]);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = listener.local_addr().unwrap();
    let shown = env.run(&["serve", "--http", &taken.to_string()]);
    assert_snapshot!(shown.replace(&taken.port().to_string(), "[PORT]"), @"
    --- exit 1
    error: cannot listen on 127.0.0.1:[PORT]
    caused by: Address already in use (os error 98)

    hint: check for another server on this port, or use port 0 to pick a free one
    ");
}

#[test]
fn password_precedence_is_flag_then_environment_then_file() {
    let env = TestEnv::embedded().with("LSEQ_CONFIG", "lseq.toml");
    env.write("lseq.toml", "store = 'sqlite:ids.db'\n[serve]\npassword = 'of-the-file'\n");
    env.write("option", "of-the-option\n");
    let requires = |env: &TestEnv, options: &[&str], password: &str| {
        let served = Served::start(env, options);
        let mut client = served.client();
        assert!(client.request("INCR orders").starts_with("-NOAUTH"), "{password}");
        assert!(client.request("AUTH wrong").starts_with("-WRONGPASS"), "{password}");
        assert_eq!(client.request(&format!("AUTH {password}")), "+OK");
        client.id();
    };
    requires(&env, &[], "of-the-file");
    let env = env.with("LSEQ_SERVE_PASSWORD", "of-the-environment");
    requires(&env, &[], "of-the-environment");
    requires(&env, &["--password-file", "option"], "of-the-option");
    let open = Served::start(&env, &["--no-password"]);
    open.client().id();
    let env = env.with("LSEQ_SERVE_PASSWORD_FILE", "option");
    assert_snapshot!(env.run(&["serve"]), @"
    --- exit 2
    error: both LSEQ_SERVE_PASSWORD and LSEQ_SERVE_PASSWORD_FILE are set

    hint: unset one of them
    ");
}

#[test]
fn serve_table_accepts_the_command_line_options() {
    let env = TestEnv::bare();
    let start = |table: &str| {
        env.write("lseq.toml", &format!("store = 'sqlite:ids.db'\n[serve]\n{table}"));
        env.run(&["serve", "--config", "lseq.toml"])
    };
    // Failing on the password file shows that every key was parsed.
    assert_snapshot!(start(
        "redis = '127.0.0.1:0'\npostgres = '[::1]:0'\nhttp = 'localhost:0'\n\
         password_file = 'absent'\nno_password = false\nno_tls = true\nonly = ['orders', 'invoices']\n\
         view = ['orders_seq=orders:50']\ncreate = 'orders'\nids_per_call = 100\n\
         connections = 10\nwait = '1s'\nlinger = '1s'\n"
    ), @"
    --- exit 2
    error: the password file absent cannot be read
    caused by: No such file or directory (os error 2)

    hint: the file must contain only the password
    ");
    assert_snapshot!(start("only = [['orders']]\n"), @"
    --- exit 2
    error: lseq.toml, line 3: `only` must be a string, integer or boolean, or an array of those

    hint: `lseq --help` lists the valid entries
    ");
    assert_snapshot!(start("\nredi = '127.0.0.1:0'\n"), @"
    --- exit 2
    error: lseq.toml, line 4: `redi`: unknown option

    hint: [serve] accepts the options of `lseq serve --help`, with _ for -
    ");
    for wrong in
        ["redis = 'S3cret'", "view = 'S3cret'", "ids_per_call = 'S3cret'", "no_password = 'S3cret'"]
    {
        let shown = start(wrong);
        assert!(shown.starts_with("--- exit 2\nerror: lseq.toml, line 3: `"), "{shown}");
        assert!(!shown.contains("S3cret"), "{shown}");
    }
}

#[test]
fn oversized_certificates_and_keys_are_refused() {
    let env = TestEnv::embedded();
    std::fs::File::create(env.path("big.pem")).unwrap().set_len(5 << 20).unwrap();
    let valid = concat!(env!("CARGO_MANIFEST_DIR"), "/../serve/tests/serve/tls/certificate.pem");

    for certificate in ["big.pem", valid] {
        let tls = ["--tls-cert", certificate, "--tls-key", "big.pem"];
        let serve = ["serve", "--create=orders", "--http=127.0.0.1:0"];
        env.fails(2, "big.pem: it is larger than 4 MiB", &[&serve[..], &tls].concat());
    }
}
