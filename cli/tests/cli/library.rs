//! The library's `Client` beside the command: the same settings, and the same protection.

use std::process::Command;
use std::time::Duration;

use lamport_seq::store::cql::scylla::client::session_builder::SessionBuilder;
use lamport_seq::{Client, Error};
use test_support::{assert_contains, example};
use tokio::runtime::{Builder, Runtime};

use crate::env::{TestEnv, assert_distinct, exists, ids, wait_until};
use crate::live::{Live, contact_points};

/// Runs the README's program in `env`.
fn program(env: &TestEnv) -> String {
    env.snapshot(&env.isolate(Command::new(example("readme"))).output().unwrap())
}

fn url(env: &TestEnv, file: &str) -> String {
    format!("sqlite:{}", env.path(file).display())
}

/// Returns a store with the sequence `orders`, whose declared watermark store is `marks.db`.
fn protected() -> TestEnv {
    let env = TestEnv::embedded().with("LSEQ_WATERMARK_STORE", "sqlite:marks.db");
    env.ok(&["init", "--protection", "independent"]);
    env.ok(&["create", "orders"]);
    env
}

/// Overwrites `ids.db` under its running clients.
fn restore(env: &TestEnv, backup: &str) {
    env.execute("").restore("main", env.path(backup), None::<fn(_)>).unwrap();
}

fn single_threaded() -> Runtime {
    Builder::new_current_thread().enable_all().build().unwrap()
}

#[test]
fn the_readme_shows_the_tested_program() {
    let (_, program) = include_str!("../../../examples/readme.rs").split_once("\n#[tokio").unwrap();
    assert_contains!(include_str!("../../../README.md"), program);
}

#[test]
fn a_client_has_no_default_store_and_creates_no_file() {
    assert_contains!(program(&TestEnv::bare()), "no store is configured");
    let env = TestEnv::embedded();
    assert_contains!(program(&env), "does not exist");
    assert!(!exists(&env.path("ids.db")));
}

#[test]
fn a_client_reads_the_variables_and_the_file_of_the_command() {
    let env = protected();
    env.copy("ids.db", "old.db");
    assert_eq!(program(&env).trim(), "1");
    restore(&env, "old.db");
    assert!(ids(program(&env).as_bytes())[0] > 100, "the watermark store has repaired the row");
    let env = env.without("LSEQ_WATERMARK_STORE");
    assert_contains!(program(&env), "the servers' LSEQ_WATERMARK_STORE");
    let file = "store = 'sqlite:ids.db'\nwatermark_store = 'sqlite:marks.db'\n[serve]\nthreads = 1";
    env.write("lseq.toml", file);
    let env = env.without("LSEQ_STORE").with("LSEQ_CONFIG", "lseq.toml");
    assert!(ids(program(&env).as_bytes())[0] > 200);
    let env = env.with("LSEQ_WATERMARK_SCOPE", "other");
    assert_contains!(program(&env), "another watermark scope");
    assert_contains!(program(&env.with("LSEQ_TIMEOUT", "soon")), "LSEQ_TIMEOUT: invalid duration");
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_a_running_client_repairs_and_refills_beside_the_command() {
    let env = protected();
    env.ok(&["create", "idle"]);
    let client = Client::connect(url(&env, "ids.db")).watermark_store(url(&env, "marks.db"));
    let orders =
        client.connect_blocking().unwrap().sequence("orders").block_size(1).open_blocking();
    let (orders, mut issued) = (orders.unwrap(), Vec::new());
    env.copy("ids.db", "old.db");
    env.ok(&["alloc", "idle", "--count", "7"]);
    for _ in 0..3 {
        issued.push(orders.blocking_next_id().unwrap());
        issued.extend(ids(env.ok(&["alloc", "orders", "--count", "5"]).as_bytes()));
        restore(&env, "old.db");
    }
    assert_distinct(issued);
    wait_until("the idle sequence is repaired", || {
        env.output(&["status", "idle"]).status.success()
    });
}

#[test]
fn a_client_refuses_settings_that_may_mean_another_store() {
    let env = TestEnv::with_sequence(&["orders"]).with("LSEQ_CONFIG", "lseq.toml");
    env.write("lseq.toml", "store = 'sqlite:real.db'");
    assert_contains!(program(&env), "LSEQ_STORE and `store` in lseq.toml name different databases");

    env.write("lseq.toml", "store = 'sqlite:./ids.db'");
    assert_eq!(program(&env).trim(), "1");
    let misspelled = env.without("LSEQ_CONFIG").with("LSEQ_CONFG", "real.toml");
    assert_contains!(program(&misspelled), "did you mean LSEQ_CONFIG?");
}

#[test]
fn a_password_in_a_setting_is_not_shown() {
    for builder in [
        Client::connect("cassandra://shop:s3cret@127.0.0.1:1/ids"),
        Client::connect("sqlite:ids.db").watermark_store("postgres://shop:s3cret@127.0.0.1:1/ids"),
    ] {
        let builder = builder.password("s3cret");
        let shown = format!("{builder:?} {:?}", builder.clone().connect_blocking().unwrap_err());
        assert!(shown.contains("contains a password") && !shown.contains("s3cret"), "{shown}");
    }
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_a_blocked_or_ended_runtime_is_not_blamed_on_the_cluster() {
    let live = Live::ready();
    live.env.ok(&["create", "orders", "--strict"]);
    let (url, directory) =
        (format!("cassandra://{}/{}", contact_points(), live.keyspace()), live.env.path("host"));
    let runtime = single_threaded();
    let (own, shared) = runtime.block_on(async {
        let hosts = contact_points();
        let session =
            SessionBuilder::new().known_nodes(hosts.split(',')).fetch_schema_metadata(false);
        let shared = Client::from_session(session.build().await.unwrap().into(), live.keyspace());
        let shared = shared.watermark_dir(&directory).await.unwrap().sequence("orders");
        let own = Client::connect(url).watermark_dir(&directory).await.unwrap().sequence("orders");
        let shared = shared.timeout(Duration::from_secs(8)).await.unwrap();
        assert_eq!(shared.next_id().await.unwrap(), 1);
        (own.await.unwrap(), shared)
    });
    let assert_names_the_runtime = |error: Error| {
        assert!(error.is_retryable(), "{error}");
        assert_contains!(error.hint().unwrap(), "do not block that runtime");
    };
    runtime.block_on(async {
        assert_eq!(own.blocking_next_id().unwrap(), 2);
        assert_names_the_runtime(shared.blocking_next_id().unwrap_err());
    });
    drop(runtime);
    assert!(single_threaded().block_on(own.next_id()).unwrap() > 2);
    assert_names_the_runtime(single_threaded().block_on(shared.next_id()).unwrap_err());
}
