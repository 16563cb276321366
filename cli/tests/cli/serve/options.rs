//! What a server is told, by options, environment and file, and what it refuses.

use std::net::TcpListener;

use insta::assert_snapshot;

use super::Served;
use crate::env::{TestEnv, exists};

#[test]
fn what_it_can_not_use_is_refused_before_anything_listens() {
    let env = TestEnv::embedded();
    env.done(&["init"]);
    assert_snapshot!(env.run(&["serve", "--redis", "0.0.0.0:0"]), @"
    --- exit 2
    error: 0.0.0.0:0 can be reached from elsewhere, and there is no password

    hint: --password-file FILE asks clients for one; --no-password answers everybody
    ");
    assert_snapshot!(env.run(&["serve", "--redis", "127.0.0.1:0", "--password-file", "absent"]), @"
    --- exit 2
    error: the password file absent can't be read
    caused by: No such file or directory (os error 2)

    hint: the file must contain only the password
    ");
    assert_snapshot!(env.run(&["serve", "--view", "orders=orders:50"]), @"
    --- exit 2
    error: the block view orders has the name of its sequence

    hint: `lseq serve --help` says what each option takes
    ");
    assert_snapshot!(env.run(&["serve", "--tls-cert", "cert.pem", "--tls-key", "key.pem"]), @"
    --- exit 2
    error: cert.pem: I/O error: No such file or directory (os error 2)

    hint: --tls-cert and --tls-key name PEM files that belong together
    ");
    env.refuses(1, "", &["serve", "--store", "sqlite:absent.db"]);
}

/// The first start made the sequence and served the view, and the second refused it.
#[test]
fn a_sequence_to_be_created_with_the_name_of_a_view_is_refused_at_the_first_start_too() {
    let env = TestEnv::embedded();
    // With a port that is taken, a server that accepts them ends too.
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = taken.local_addr().unwrap().to_string();
    let names = ["--create=orders", "--view=orders=invoices:50"];
    let start = [&["serve", "--redis", &address][..], &names].concat();
    let refused = env.run(&start);
    assert_snapshot!(refused, @"
    --- exit 2
    error: `orders` is to be created as a sequence, and can't be a view of `invoices` too: give the view a name of its own

    hint: `lseq serve --help` says what each option takes
    ");
    assert!(!exists(&env.path("ids.db")), "nothing was created");
    env.done(&["create", "orders"]);
    assert_eq!(env.run(&start), refused);
}

#[test]
fn a_port_that_is_taken_is_named() {
    let env = TestEnv::embedded();
    env.done(&["init"]);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = listener.local_addr().unwrap();
    let shown = env.run(&["serve", "--http", &taken.to_string()]);
    assert_snapshot!(shown.replace(&taken.port().to_string(), "[PORT]"), @"
    --- exit 1
    error: can't listen on 127.0.0.1:[PORT]
    caused by: Address already in use (os error 98)

    hint: is another server there already? port 0 finds a free one
    ");
}

#[test]
fn a_password_comes_from_an_option_the_environment_or_the_file() {
    let env = TestEnv::embedded().with("LSEQ_CONFIG", "lseq.toml");
    env.write("lseq.toml", "store = 'sqlite:ids.db'\n[serve]\npassword = 'of-the-file'\n");
    env.write("option", "of-the-option\n");
    let asks = |env: &TestEnv, options: &[&str], password: &str| {
        let served = Served::start(env, options);
        let mut client = served.client();
        assert!(client.ask("INCR orders").starts_with("-NOAUTH"), "{password}");
        assert!(client.ask("AUTH wrong").starts_with("-WRONGPASS"), "{password}");
        assert_eq!(client.ask(&format!("AUTH {password}")), "+OK");
        client.id();
    };
    asks(&env, &[], "of-the-file");
    let env = env.with("LSEQ_SERVE_PASSWORD", "of-the-environment");
    asks(&env, &[], "of-the-environment");
    asks(&env, &["--password-file", "option"], "of-the-option");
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
fn the_table_serve_has_the_options_of_the_command() {
    let env = TestEnv::bare();
    let start = |table: &str| {
        env.write("lseq.toml", &format!("store = 'sqlite:ids.db'\n[serve]\n{table}"));
        env.run(&["serve", "--config", "lseq.toml"])
    };
    // All are read before it stops at the last.
    assert_snapshot!(start(
        "redis = '127.0.0.1:0'\npostgres = '[::1]:0'\nhttp = 'localhost:0'\npassword_file = 'absent'\n\
         no_password = false\nonly = ['orders', 'invoices']\nview = ['orders_seq=orders:50']\n\
         create = 'orders'\nids_per_call = 100\nconnections = 10\nwait = '1s'\nlinger = '1s'\n"
    ), @"
    --- exit 2
    error: the password file absent can't be read
    caused by: No such file or directory (os error 2)

    hint: the file must contain only the password
    ");
    assert_snapshot!(start("only = [['orders']]\n"), @r#"
    --- exit 2
    error: lseq.toml, line 3: `only` must be a string, integer or boolean, or an array of those

    hint: its keys are store, password, password_file and timeout, all with a text as value: timeout = "10s"; the tables [serve] and [doctor] are for the commands of these names
    "#);
    assert_snapshot!(start("\nredi = '127.0.0.1:0'\n"), @"
    --- exit 2
    error: lseq.toml, line 4: `redi`: there is no such option

    hint: [serve] takes the options of `lseq --config lseq.toml serve --help`, with _ for -
    ");
    for wrong in
        ["redis = 'S3cret'", "view = 'S3cret'", "ids_per_call = 'S3cret'", "no_password = 'S3cret'"]
    {
        let shown = start(wrong);
        assert!(shown.starts_with("--- exit 2\nerror: lseq.toml, line 3: `"), "{shown}");
        assert!(!shown.contains("S3cret"), "{shown}");
    }
}
