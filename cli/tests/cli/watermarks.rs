//! Rollback protection through the command line (S17 to S19).

use std::fs;

use crate::env::{TestEnv, exists};
use crate::live::{Live, contact_points, plain};

const ALLOC: &[&str] = &["alloc", "orders", "--create"];

/// Allocates IDs 1 and 2, then restores the store from a backup taken between them.
fn roll_back(env: &TestEnv) {
    env.ok(ALLOC);
    env.copy("ids.db", "backup.db");
    env.ok(ALLOC);
    fs::rename(env.path("backup.db"), env.path("ids.db")).unwrap();
}

#[test]
fn s17_host_watermark_detects_a_restored_file() {
    let env = TestEnv::embedded().with("LSEQ_WATERMARK_DIR", "marks");
    roll_back(&env);
    env.fails(1, "`lseq recover`", &["status", "orders"]);
    env.ok(&["status", "orders", "--watermark-dir", "off"]);
    env.ok(&["status", "orders", "--watermark-scope", "staging"]);
    env.fails(1, "the host watermark in [FOLDER]/marks records 2@", ALLOC);
    // S19: the refusal has copied the evidence into the store.
    env.fails(1, "the store watermark", &["alloc", "orders", "--watermark-dir", "off"]);
    // The suggested command must see the same evidence.
    env.fails(1, "--watermark-dir=marks", &["alloc", "orders", "--watermark-dir", "marks"]);
    env.ok(&["advance", "orders", "--above", "10"]);
    assert_eq!(env.run(ALLOC), "11\n");
}

#[test]
fn s17_status_reports_a_lost_sequence() {
    let env = TestEnv::embedded().with("LSEQ_WATERMARK_DIR", "marks");
    env.ok(ALLOC);
    fs::remove_file(env.path("ids.db")).unwrap();
    env.ok(&["init"]);
    env.fails(1, "`lseq recover`", &["status", "orders"]);
}

#[test]
fn s18_independent_store_is_required_once_configured() {
    let env = TestEnv::embedded().with("LSEQ_CONFIG", "lseq.toml");
    env.write("lseq.toml", "watermark_store = 'sqlite:marks.db'");
    env.fails(1, "cannot use the watermark store", ALLOC);
    env.ok(&["lease", "list"]);
    env.ok(&["init", "--store", "sqlite:marks.db"]);
    roll_back(&env);
    env.fails(1, "the independent watermark in sqlite:[FOLDER]/marks.db", ALLOC);
}

#[test]
fn s18_sqlite_keeps_only_its_own_watermark_by_default() {
    let env = TestEnv::embedded();
    env.ok(ALLOC);
    assert!(!exists(&env.path("state")));
    let file = rusqlite::Connection::open(env.path("ids.db")).unwrap();
    file.execute("UPDATE counters SET value = 0", []).unwrap();
    env.fails(1, "the store watermark", ALLOC);
}

#[test]
fn unusable_watermark_options_are_rejected() {
    let env = TestEnv::embedded();
    env.ok(ALLOC);
    for (exit, why, flag) in [
        (1, "cannot read the host watermark", "--watermark-dir=ids.db"),
        (2, "is empty", "--watermark-dir="),
        (2, "is empty", "--watermark-scope="),
        (2, "is the store itself", "--watermark-store=sqlite:./ids.db"),
        (2, "watermark store", "--watermark-store=marks.db"),
        (2, "contains a password", "--watermark-store=cassandra://user:secret@/ids"),
    ] {
        env.fails(exit, why, &["alloc", "orders", flag]);
    }
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_s17_s19_default_options_detect_a_rollback() {
    let live = Live::ready();
    let (env, keyspace) = (&live.env, live.keyspace());
    let cql = |text: &str| plain(&[text.replace("KS", &format!("\"{keyspace}\""))]).unwrap();
    env.ok(&["alloc", "orders", "--create", "--count", "100", "--block", "10"]);
    cql("UPDATE KS.counters SET value = 90 WHERE name = 'orders' IF EXISTS");
    live.new_env().fails(1, "records 100@", ALLOC);

    // Only the host has evidence now, and it connects through another contact point.
    cql("DELETE FROM KS.watermarks WHERE scope = '' AND name = 'orders'");
    let url = format!("cassandra://{}/{keyspace}", contact_points().rsplit(',').next().unwrap());
    env.fails(1, "[FOLDER]/state/lseq/watermarks", &["alloc", "orders", "--store", &url]);
    live.new_env().fails(1, "records 100@", ALLOC);

    // A recreated keyspace is a different store, once the user has said so.
    cql("DROP KEYSPACE KS");
    env.ok(&["init", "--rf", &test_support::replicas().to_string()]);
    env.fails(1, "--start", ALLOC);
    env.ok(&["create", "orders", "--start=1"]);
    assert_eq!(env.run(ALLOC), "1\n");

    // An unusable default directory causes one warning.
    let unwritable = live.new_env();
    unwritable.write("state", "");
    for env in [unwritable, live.new_env().without("XDG_STATE_HOME")] {
        let output = env.run(&["alloc", "orders", "--count", "3", "--block", "1"]);
        assert!(output.contains("--- exit 0"), "{output}");
        assert_eq!(output.matches("lost writes may go undetected").count(), 1, "{output}");
    }

    // The table has held the declaration.
    cql("DROP TABLE KS.watermarks");
    live.new_env().fails(1, "the store has lost its contents", ALLOC);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_s17_listings_skip_only_locations_that_do_not_exist() {
    let live = Live::ready();
    live.env.ok(&["create", "tickets", "--per-key"]);
    live.env.ok(&["alloc", "tickets", "--key", "acme"]);
    plain(&[format!("DROP TABLE \"{}\".watermarks", live.keyspace())]).unwrap();
    let (new_host, unreadable) = (live.new_env(), live.new_env());
    unreadable.write("state", "");
    for command in [&["keys", "tickets"][..], &["list"]] {
        new_host.ok(command);
        unreadable.fails(1, "cannot read the host watermark in [FOLDER]/state/", command);
    }
}
