//! The output of `lseq init`, mostly on a mock cluster.

use insta::assert_snapshot;
use test_support::assert_contains;
use test_support::mock_cql::{Cluster, LWT_ON_TABLETS, SAFE};
use tokio::net::TcpSocket;
use tokio::runtime::Runtime;

use crate::env::TestEnv;

/// The mock ignores writes, so every run starts without a keyspace.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
fn summary_replaces_the_statements_unless_they_are_requested() {
    let runtime = Runtime::new().unwrap();
    let running = runtime.block_on(Cluster::new().each(|node| node.settings(&SAFE)).start());
    let env = TestEnv::bare().with("LSEQ_STORE", &running.url());
    assert_snapshot!(env.run(&["init", "--rf", "3"]), @"
    created keyspace: shop
    created tables: shop.counters, shop.sequences, shop.lseq_meta, shop.leases, shop.watermarks, shop.notices, shop.reservations
    the schema is complete
    --- exit 0
    note: next, check the store with `lseq doctor`, and add a sequence: see `lseq create --help`
    ");
    let statements = env.ok(&["init", "--rf", "3", "--dry-run"]);
    assert!(env.ok(&["init", "--rf", "3", "-v"]).starts_with(&statements));
    let planned = env.ok(&["init", "--rf", "3", "--json", "--dry-run"]);
    let applied = env.ok(&["init", "--rf", "3", "--json"]);
    assert_eq!(applied, planned.replace(r#""dry_run":true"#, r#""dry_run":false"#));
}

/// Returns the warnings and notes that follow those about the schema.
fn advice(cluster: Cluster, options: &[&str]) -> String {
    let runtime = Runtime::new().unwrap();
    let running = runtime.block_on(cluster.start());
    let env = TestEnv::bare().with("LSEQ_STORE", &running.url());
    let shown = env.run(&[&["init", "--rf=3"], options].concat());
    let (_, errors) = shown.split_once("--- exit 0\n").unwrap();
    let routine = ["note: next, ", "note: nothing was changed"];
    errors.split_inclusive('\n').filter(|it| !routine.iter().any(|r| it.starts_with(r))).collect()
}

fn default_cassandra() -> Cluster {
    Cluster::new().each(|node| {
        node.settings(&SAFE);
        node.settings(&[("commitlog_sync", "periodic"), ("paxos_variant", "v1")]);
    })
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
fn default_cluster_gets_a_choice_of_protections() {
    assert_snapshot!(advice(default_cassandra(), &[]), @"
    warning: a crash can cause duplicate IDs until you choose a protection; docs/guarantee.md compares the two
    warning: with the cluster alone, run `lseq init --protection skip-ahead`
    warning: with a SQL database, run `lseq init --protection independent --watermark-store URL`
    ");
    // These commands would fail without the keyspace.
    assert!(!advice(default_cassandra(), &["--dry-run"]).contains("`lseq init"));
    let skipping = advice(default_cassandra(), &["--dry-run", "--protection=skip-ahead"]);
    assert!(!skipping.contains("warning"), "{skipping}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
fn cassandra_gets_one_link_to_the_rules_with_either_paxos() {
    for variant in ["v1", "v2"] {
        let cluster = default_cassandra().each(|node| node.settings(&[("paxos_variant", variant)]));
        let shown = advice(cluster, &["--dry-run", "--protection=skip-ahead"]);

        let expected = "note: the protection would be `skip-ahead`\n\
            note: give the cluster's operator these rules, which prevent duplicate IDs when nodes \
            change or crash: docs/guides/operations.md#changing-the-cluster\n";
        assert_eq!(shown, expected);
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
fn scylladb_is_warned_only_of_node_changes_on_vnodes() {
    let scylladb = |tablets| {
        Cluster::new().each(|node| {
            node.scylladb(LWT_ON_TABLETS);
            let mode = ("tablets_mode_for_new_keyspaces", tablets);
            node.settings(&[("commitlog_sync", "periodic"), mode]);
        })
    };
    assert_eq!(advice(scylladb("enabled"), &["--dry-run"]), "");
    assert_snapshot!(advice(scylladb("disabled"), &[]), @"
    warning: keyspace shop uses vnodes, whose Paxos state ScyllaDB does not move with the data: adding, removing or replacing a node can cause duplicate IDs
    note: stop all clients while you add, remove or replace a node
    note: or use a SQL database, so that clients can keep running: `lseq init --protection independent --watermark-store URL`
    ");
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_adding_an_independent_store_says_to_restart_the_clients() {
    let add = ["init", "--protection=independent", "--watermark-store=sqlite:independent.db"];
    let shown = TestEnv::with_sequence(&["orders"]).run(&add);
    assert!(shown.contains("set LSEQ_WATERMARK_STORE and restart them"), "{shown}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
fn the_choice_of_a_protection_precedes_other_advice() {
    let runtime = Runtime::new().unwrap();
    let running = runtime.block_on(default_cassandra().start());
    let shown = TestEnv::bare().with("LSEQ_STORE", &running.url()).run(&["init", "--rf=1"]);

    assert_contains!(shown, "--- exit 0\nwarning: a crash can cause", "replica");
    assert!(!shown.contains("note: next"), "{shown}");
}

const REMOVE: [&str; 3] = ["init", "--protection=skip-ahead", "--watermark-store=off"];

fn with_independent_store() -> TestEnv {
    let env = TestEnv::with_sequence(&["orders"]).with("LSEQ_WATERMARK_STORE", "sqlite:other.db");
    let addition = env.run(&["init", "--protection=independent", "--dry-run"]);
    assert_contains!(addition, "from `off` to `independent`", "--- exit 0");
    assert!(!env.path("other.db").exists());

    env.ok(&["init", "--protection=independent"]);
    env
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_a_dry_run_describes_a_removal_and_changes_nothing() {
    let env = with_independent_store();
    let files = || ["ids.db", "other.db"].map(|file| std::fs::read(env.path(file)).unwrap());
    let before = files();

    let shown = env.run(&[&REMOVE[..], &["--dry-run"]].concat());
    assert_contains!(
        shown,
        "from `independent` to `skip-ahead`",
        "would pause",
        "need a recovery",
        "--- exit 0"
    );
    env.fails(1, "add `--watermark-store off`", &["init", "--protection=skip-ahead", "--dry-run"]);

    assert!(files() == before);
    env.without("LSEQ_WATERMARK_STORE").fails(
        1,
        "requires a watermark store",
        &["alloc", "orders"],
    );
}

#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_a_forgotten_client_is_told_to_remove_its_setting() {
    const ADVICE: &str = "remove LSEQ_WATERMARK_STORE";
    let env = with_independent_store();
    // A port that is bound without a listener refuses connections.
    let port = TcpSocket::new_v4().unwrap();
    port.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let url = format!("--watermark-store=postgres://lseq@{}/ids", port.local_addr().unwrap());
    let with_server_gone = |command| env.run(&[command, "orders", &url, "--timeout=5s"]);

    assert_eq!(env.run(&["alloc", "orders"]), "1\n");
    assert!(!with_server_gone("alloc").contains(ADVICE));

    env.ok(&REMOVE);
    assert_eq!(env.run(&["alloc", "orders"]).matches(ADVICE).count(), 1);
    if cfg!(feature = "sql") {
        assert_contains!(with_server_gone("alloc"), ADVICE);
        assert_contains!(with_server_gone("status"), ADVICE);
    }
    assert_eq!(env.without("LSEQ_WATERMARK_STORE").run(&["alloc", "orders"]), "3\n");
}

#[test]
fn a_new_store_with_a_protection_ends_with_one_next_step() {
    let env = TestEnv::embedded().with("LSEQ_WATERMARK_STORE", "sqlite:other.db");
    let shown = env.run(&["init", "--protection=independent"]);

    assert_contains!(shown.lines().last().unwrap(), "note: next, add a sequence");
    assert_eq!(shown.matches("next,").count(), 1, "{shown}");
    assert!(!shown.contains("restart"), "{shown}");
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_a_repair_names_the_sequences_that_it_has_restored() {
    let env = with_independent_store();
    env.ok(&["alloc", "orders"]);
    env.ok(&["alloc", "tickets", "--key=a", "--create", "--count=2"]);
    assert!(!env.run(&["init"]).contains("restored"));

    let file = rusqlite::Connection::open(env.path("ids.db")).unwrap();
    file.execute("UPDATE counters SET value = 1 WHERE value = 2", []).unwrap();
    drop(file);
    assert_contains!(env.run(&["init"]), "restored 1 sequence from the watermark store: `tickets`");

    std::fs::remove_file(env.path("ids.db")).unwrap();
    assert_snapshot!(env.run(&["init"]), @"
    created: [FOLDER]/ids.db
    --- exit 0
    note: restored 2 sequences from the watermark store: `orders`, `tickets`
    note: every client must claim its IDs in the watermark store
    note: next, check the store with `lseq doctor`
    ");
}
