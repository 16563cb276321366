//! A store and its declared watermark store, each of which loses data.

use test_support::assert_contains;

use super::rollbacks::{assert_healthy, execute};
use crate::env::TestEnv;

/// Returns a store in which a sequence and a key have moved from 1 to 2 since `backup.db`, a copy of
/// its watermark store.
fn declared() -> TestEnv {
    let env = TestEnv::embedded().with("LSEQ_WATERMARK_STORE", "sqlite:independent.db");
    env.ok(&["init", "--protection=independent"]);
    let allocate = || {
        env.ok(&["alloc", "orders", "--create"]);
        env.ok(&["alloc", "tickets", "--key=a", "--create"]);
    };
    allocate();
    env.copy("independent.db", "backup.db");
    allocate();
    assert_healthy(&env);
    env
}

fn restore_independent_store(env: &TestEnv) {
    let mut file = rusqlite::Connection::open(env.path("independent.db")).unwrap();
    file.restore("main", env.path("backup.db"), Some(|_| ())).unwrap();
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_a_restored_independent_store_is_a_danger_until_it_is_refilled() {
    let env = declared();
    restore_independent_store(&env);
    let shown = env.run(&["doctor"]);
    assert_contains!(shown, "danger  independent-behind", "orders and tickets", "lseq init\n");
    env.ok(&["init"]);
    assert_healthy(&env);
}

#[test]
fn rows_behind_the_independent_store_need_no_recovery() {
    let env = declared();
    for loss in ["UPDATE counters SET value = 1 WHERE value = 2", "DELETE FROM counters"] {
        execute(&env, loss);
        let shown = env.run(&["doctor"]);
        assert_contains!(shown, "rolled-back: orders", "rolled-back: tickets", "--- exit 1");
        assert_eq!(shown.matches("lseq init\n").count(), 2, "{shown}");
        assert!(!shown.contains("missing-row"), "{shown}");
        env.ok(&["init"]);
        assert_healthy(&env);
    }
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_a_loss_in_both_databases_needs_a_recovery() {
    let env = declared();
    restore_independent_store(&env);
    execute(&env, "UPDATE counters SET value = 0 WHERE name = 'orders'");
    env.fails(1, "IDs can be reissued\n        lseq recover", &["doctor"]);
}

#[test]
fn an_unread_independent_store_is_not_healthy() {
    let env = declared().without("LSEQ_WATERMARK_STORE");
    env.fails(1, "unseen  rolled-back, independent-behind", &["doctor"]);
}

#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_a_replaced_independent_store_is_not_to_be_restored() {
    let env = declared();
    let old = "--replace-watermark-store=sqlite:independent.db";
    env.ok(&["init", "--watermark-store=sqlite:new.db", old]);
    let shown = env.run(&["doctor"]);
    assert_contains!(shown, "outage  watermark-unavailable", "the servers' LSEQ_WATERMARK_STORE");
    assert!(!shown.contains("restore"), "{shown}");

    // A database that is switched off cannot show that it was replaced.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("--watermark-store=postgres://app@{}/ids", silent.local_addr().unwrap());
    let advice = "if that database was replaced, set LSEQ_WATERMARK_STORE to the new one";
    env.fails(1, advice, &["doctor", "--timeout=1s", &url]);
    std::fs::remove_file(env.path("independent.db")).unwrap();
    env.fails(1, "has replaced the file, use that one", &["doctor"]);
    env.ok(&["doctor", "--watermark-store=sqlite:new.db"]);
}
