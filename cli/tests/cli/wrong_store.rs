//! A forgotten or overridden configuration must not lead to another store unnoticed.

use test_support::assert_contains;

use crate::env::{TestEnv, exists};

const CONFIG_HINT: &str = "repeat the command with `--config lseq.toml`";

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

fn beside_a_configuration() -> TestEnv {
    let env = TestEnv::bare();
    env.write("lseq.toml", "store = 'sqlite:real.db'\n");
    env
}

#[test]
fn failed_commands_create_no_default_store() {
    let env = TestEnv::bare();
    env.write("keys.csv", "acme,1\n");
    for line in [
        "alloc orders",
        "status orders",
        "keys orders",
        "import orders keys.csv",
        "advance orders --above 5",
        "alter orders --max 5",
        "drop orders --yes",
        "init --rf 3",
        "init --protection independent",
        "doctor",
    ] {
        assert!(!env.output(&words(line)).status.success(), "{line}");
        assert!(!exists(&env.path("data/lseq/lseq.db")), "{line}");
    }
}

#[test]
#[cfg(all(unix, feature = "serve"))]
fn a_server_that_cannot_listen_creates_no_default_store() {
    let env = TestEnv::bare();
    let busy = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let line = format!("serve --create orders --http {}", busy.local_addr().unwrap());
    env.fails(1, "another server on this port", &words(&line));
    assert!(!exists(&env.path("data")));
}

#[test]
fn listings_and_dry_runs_succeed_without_creating_the_default_store() {
    let env = TestEnv::bare();
    for line in [
        "list",
        "init --dry-run",
        "advance orders --above 5 --recreate --dry-run",
        #[cfg(unix)]
        "lease list",
        #[cfg(unix)]
        "lease status report",
    ] {
        env.ok(&words(line));
        assert!(!exists(&env.path("data")), "{line}");
    }
}

#[test]
fn nothing_is_created_beside_a_forgotten_configuration() {
    let env = beside_a_configuration();
    for line in [
        "init",
        "create orders",
        "alloc orders --create",
        "advance orders --above 5 --recreate",
        "recover orders --above 5 --execute",
        #[cfg(feature = "bench")]
        "bench",
        #[cfg(feature = "serve")]
        "serve --create orders --http 127.0.0.1:0",
    ] {
        env.fails(2, CONFIG_HINT, &words(line));
        assert!(!exists(&env.path("data")), "{line}");
    }
    assert_eq!(env.ok(&words("alloc orders --create --config lseq.toml")), "1\n");
}

#[test]
fn an_existing_default_store_does_not_hide_a_forgotten_configuration() {
    let env = TestEnv::bare();
    env.ok(&["create", "orders"]);
    for text in ["store = 'sqlite:real.db'", "store = 'sqlite:unclosed"] {
        env.write("lseq.toml", text);
        env.fails(2, CONFIG_HINT, &words("alloc orders --create"));
        assert_contains!(env.run(&["doctor", "-q"]), CONFIG_HINT);
    }

    for harmless in ["timeout = '5s'", "store = 'sqlite:data/lseq/lseq.db'"] {
        env.write("lseq.toml", harmless);
        env.ok(&words("alloc orders --create"));
    }
}

#[test]
fn a_variable_that_overrides_an_explicit_configuration_is_reported() {
    let line = "alloc orders --create --config lseq.toml";
    let run = |url, line: &str| beside_a_configuration().with("LSEQ_STORE", url).run(&words(line));

    assert_contains!(run("sqlite:other.db", line), "LSEQ_STORE overrides `store` in lseq.toml");
    assert_eq!(run("sqlite:real.db", line), "1\n");
    assert_eq!(run("sqlite:other.db", &format!("{line} --store sqlite:third.db")), "1\n");
}

#[test]
fn a_variable_that_overrides_the_file_of_another_variable_is_reported() {
    let env = beside_a_configuration().with("LSEQ_CONFIG", "lseq.toml");
    let env = env.with("LSEQ_STORE", "sqlite:other.db");
    let line = words("alloc orders --create --quiet");
    assert_contains!(env.run(&line), "1\n--- exit 0\n", "run `unset LSEQ_STORE`");

    assert_eq!(env.without("LSEQ_STORE").run(&line), "1\n");
}

#[test]
fn commands_outside_the_hints_of_errors_name_the_configuration_once() {
    let env = beside_a_configuration();
    env.ok(&words("create orders --config lseq.toml"));
    env.write("used.txt", "7\n");

    for (line, suggested) in [
        ("setval", "advance"),
        ("explain orders 1 9 --used used.txt", "advance"),
        ("advance orders --above 9 --recreate --max 999999", "alter"),
        ("status", "doctor"),
    ] {
        let shown = env.run(&words(&format!("{line} --config=lseq.toml")));
        assert_contains!(shown, &format!("`lseq --config lseq.toml {suggested}"));
    }
}

#[test]
fn naming_the_store_without_its_columns_causes_a_warning() {
    let env = TestEnv::bare();
    env.write("lseq.toml", "store = 'sqlite:real.db'\n[columns]\norders = 'shop.orders.id'\n");
    let warns = |line| env.run(&words(line)).contains("are not in use");
    assert!(warns("init --quiet --store sqlite:real.db"));
    assert!(!warns("init --store sqlite:other.db"));
    assert!(!warns("init --config lseq.toml"));
}
