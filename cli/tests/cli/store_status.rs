//! What `lseq status` says about a store.

use insta::assert_snapshot;
use lamport_seq::store::cql::scylla::errors::DbError;
use test_support::assert_contains;
use test_support::mock_cql::{LWT_ON_TABLETS, SAFE};
use tokio::runtime::Runtime;

use crate::env::{TestEnv, closed_pipe};
use crate::mock;

fn with_watermark_store() -> TestEnv {
    let env = TestEnv::embedded().with("LSEQ_WATERMARK_STORE", "sqlite:other.db");
    env.ok(&["init", "--protection=independent"]);
    env
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_a_file_survives_a_crash_but_not_a_restore() {
    let env = TestEnv::with_sequence(&["orders"]);
    assert_snapshot!(env.run(&["status", "-q"]), @"
    sequences        1 in service, none stopped
    store            sqlite:[FOLDER]/ids.db
    protection       off
    crash            loses no reservation, because each one is synced to disk
    restore          can cause duplicate IDs unless you recover the store before clients reserve
    ");

    env.ok(&["init", "--protection=skip-ahead"]);
    assert_snapshot!(env.run(&["status", "--json", "-q"]), @r#"{"store":"sqlite:[FOLDER]/ids.db","protection":"skip-ahead","allow_unsafe_keys":false,"watermark_store":null,"crash":"synced","restore":"needs-recovery"}"#);
    assert_contains!(env.ok(&["doctor"]), "1 sequence, protection skip-ahead\n");
}

#[test]
fn a_watermark_store_is_named_and_nothing_is_written() {
    let env = with_watermark_store();
    let files = || ["ids.db", "other.db"].map(|file| std::fs::read(env.path(file)).unwrap());
    let before = files();

    assert_snapshot!(env.run(&["status", "-q"]), @"
    sequences        none in service
    store            sqlite:[FOLDER]/ids.db
    protection       independent
    watermark store  sqlite:[FOLDER]/other.db
    crash            no duplicate IDs, unless the watermark store loses the same writes
    restore          no duplicate IDs, unless the watermark store loses the same writes
    ");
    assert_eq!(files(), before);
}

#[test]
fn nothing_is_promised_without_the_required_databases() {
    let env = with_watermark_store().without("LSEQ_WATERMARK_STORE");
    env.ok(&["init", "--store=sqlite:unrelated.db"]);

    for option in [
        "--json",
        "--watermark-store=sqlite:unrelated.db",
        "--watermark-store=sqlite:missing.db",
        "--store=sqlite:missing.db",
    ] {
        let shown = env.run(&["status", option]);
        assert!(shown.starts_with("--- exit 1\n"), "{option}: {shown}");
    }
    assert!(!env.path("missing.db").exists());
}

#[test]
fn without_a_store_the_hint_says_how_to_name_or_create_one() {
    let env = TestEnv::bare();
    assert_snapshot!(env.run(&["status"]), @"
    --- exit 1
    note: no store is configured, so using the file [FOLDER]/data/lseq/lseq.db; for a cluster, set LSEQ_STORE=cassandra://HOST/KEYSPACE
    error: the default store [FOLDER]/data/lseq/lseq.db does not exist; nothing was changed

    hint: name your store with --store, LSEQ_STORE or LSEQ_CONFIG. To start with this file instead, run `lseq init`. If the file was lost, follow docs/guides/recovery.md
    ");

    env.ok(&["init"]);
    assert_contains!(env.ok(&["status"]), "protection       off");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
fn a_cluster_that_can_lose_reservations_needs_a_protection() {
    let cluster = mock::with_protection_off().each(|node| {
        node.settings(&SAFE);
        node.settings(&[("commitlog_sync", "periodic")]);
    });
    let runtime = Runtime::new().unwrap();
    let running = runtime.block_on(cluster.start());
    let env = TestEnv::bare().with("LSEQ_STORE", &running.url());

    assert_contains!(
        env.run(&["status"]),
        "protection       off\n",
        "crash            can cause duplicate IDs\n",
        "node change      clients can keep running if you repair",
        "--- exit 1\nerror: the protection is `off`, so a crash can cause duplicate IDs",
        "`lseq init --protection skip-ahead`"
    );
    assert_contains!(env.run_into(closed_pipe(), &["status"]), "--- exit 1");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
fn scylladb_needs_stopped_clients_for_a_node_change() {
    let cluster = mock::with_protection_off().each(|node| node.scylladb(LWT_ON_TABLETS));
    let runtime = Runtime::new().unwrap();
    let running = runtime.block_on(cluster.start());
    let env = TestEnv::bare().with("LSEQ_STORE", &running.url());

    assert_contains!(env.run(&["status"]), "node change      stop the clients");
}

fn first_line(env: &TestEnv) -> String {
    env.ok(&["status"]).lines().next().unwrap().to_owned()
}

#[test]
fn the_first_line_names_the_stopped_sequences() {
    for damage in [
        "UPDATE counters SET value = 2 WHERE name = 'orders'",
        "DELETE FROM counters WHERE name = 'orders'",
        "DELETE FROM sequences WHERE name = 'orders'",
        "DELETE FROM counters WHERE name = 'orders'; DELETE FROM sequences WHERE name = 'orders'",
    ] {
        let env = TestEnv::with_sequence(&["undamaged"]);
        env.ok(&["alloc", "orders", "--create", "--count=5"]);
        assert_eq!(first_line(&env), "sequences        2 in service, none stopped");

        env.execute(damage);
        assert_eq!(first_line(&env), "sequences        1 stopped: `orders`", "{damage}");
        assert_contains!(
            env.run(&["status", "--json", "--quiet"]),
            r#""stopped":["orders"]"#,
            "--- exit 0\n",
            "1 sequence stopped; run `lseq recover`"
        );
    }
}

#[test]
fn only_a_few_stopped_sequences_are_named() {
    let env = TestEnv::embedded();
    for name in ["a", "b", "c", "d"] {
        env.ok(&["alloc", name, "--create", "--count=5"]);
    }
    env.execute("UPDATE counters SET value = 2");
    assert_eq!(first_line(&env), "sequences        4 stopped, including `a`, `b`, `c`");
}

#[test]
fn dropped_sequences_are_only_counted() {
    let env = TestEnv::with_sequence(&["orders"]);
    env.ok(&["create", "old"]);
    env.ok(&["drop", "old", "--yes"]);
    assert_contains!(first_line(&env), "1 in service, none stopped; 1 dropped and not checked");
}

#[test]
fn a_missing_watermark_directory_leaves_the_answer_unknown() {
    let env = TestEnv::with_sequence(&["orders"]).with("LSEQ_WATERMARK_DIR", "unmounted");
    assert_contains!(first_line(&env), "unknown");
    assert_contains!(env.ok(&["status", "--json"]), r#""unchecked":"#, "unmounted");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
fn unreadable_rows_leave_the_answer_unknown_and_the_protection_visible() {
    let cluster = mock::with_protection_off().each(|node| {
        node.settings(&SAFE);
        node.refuse("FROM shop.counters LIMIT", DbError::Unauthorized, "no permission");
    });
    let runtime = Runtime::new().unwrap();
    let running = runtime.block_on(cluster.start());
    let env = TestEnv::bare().with("LSEQ_STORE", &running.url());

    assert_contains!(
        env.run(&["status", "--quiet"]),
        "sequences        unknown",
        "protection       off\n",
        "warning: cannot check every sequence: ",
        "no permission"
    );
}

/// An alert whose sequence name is an unset variable must not pass.
#[test]
fn options_for_a_sequence_require_its_name() {
    for option in ["--key=a", "--fail-above=50", "--fail-full-above=50"] {
        TestEnv::bare().fails(2, "<NAME>", &["status", option]);
    }
}

#[test]
fn a_moved_sequence_is_not_called_dropped() {
    let env = TestEnv::with_sequence(&["orders"]);
    env.ok(&["move", "--to=sqlite:new.db", "--execute"]);
    assert_contains!(env.ok(&["status", "orders"]), "state        moved to another store\n");
}
