//! End-to-end tests of `lseq recover`.

mod age;
mod backups;
#[cfg(all(unix, feature = "serve"))]
mod changes;
mod claims;
mod commands;
mod data;
pub(crate) mod docs;
mod doubt;
mod hosts;
#[cfg(all(unix, feature = "serve"))]
mod journal;
mod lists;
mod live;
mod moves;
mod repair;
mod scope;
#[cfg(all(unix, feature = "serve"))]
mod servers;
mod stopped;
pub(crate) mod unfinished;

use insta::assert_snapshot;

use self::unfinished::continue_option;
use crate::env::{TestEnv, closed_pipe};

/// Modifies `ids.db` in place, bypassing `lseq`.
fn sql(env: &TestEnv, statements: &str) {
    let store = rusqlite::Connection::open(env.path("ids.db")).unwrap();
    store.execute_batch(&format!("BEGIN IMMEDIATE; {statements}; COMMIT")).unwrap();
}

/// Returns a store whose sequences `invoices` and `orders` were set back from 50 to 10.
fn rolled_back() -> TestEnv {
    let env = TestEnv::embedded();
    for name in ["invoices", "orders"] {
        env.ok(&["alloc", name, "--create", "--count=50"]);
    }
    sql(&env, "UPDATE counters SET value = 10");
    env
}

#[test]
fn only_execute_changes_a_sequence_and_only_once() {
    let env = rolled_back();
    sql(&env, "UPDATE reservations SET client = 'web-1 (process 7)'");
    assert_snapshot!(env.run(&["recover", "orders"]), @"
    invoices: would advance
      row         10
      conflict    50 from the store watermark in sqlite:[FOLDER]/ids.db
      conflict    50 from the reservation records
      new value   1000000050 (margin 1000000000, next ID 1000000051)
    orders: would advance
      row         10
      conflict    50 from the store watermark in sqlite:[FOLDER]/ids.db
      conflict    50 from the reservation records
      new value   1000000050 (margin 1000000000, next ID 1000000051)
    --- exit 0
    warning: `invoices` appears to have lost writes, so this recovery also moves sequences that you have not named, which cannot be undone: `invoices` (margin 1000000000)
    note: no host has published its evidence
    note: host web-1: has reserved IDs, but has not published
    note: other hosts may have reserved IDs too, because only a sample of recent records was searched for hosts
    note: the evidence may be incomplete, so sequences move by the margin even if no source shows them to be behind; if it shows every reservation and the recovery has not begun, --complete avoids these gaps
    note: if the store has also lost an advance, pass a larger --margin; if it has lost an earlier recovery, pass --incomplete and --lost-recoveries 1; if you have migrated from SQL, pass --migration PLAN
    note: nothing was changed: this was a dry run; pass --execute to apply it
    ");
    let execute = ["recover", "orders", "--execute", "--complete", "--margin=1000000"];
    assert_snapshot!(env.run(&[&execute[..], &["--json", "-q"]].concat()), @r#"{"sequence":"orders","action":"advance","before":10,"after":1000050,"next":1000051,"margin":1000000,"changed":true,"dry_run":false,"definition":{"start_value":1,"increment_by":1,"min_value":1,"max_value":9223372036854775807,"strict":false},"may_be_incomplete":true,"sources":["the store watermark in sqlite:[FOLDER]/ids.db","the reservation records"],"evidence":[{"kind":"watermark","source":"the store watermark in sqlite:[FOLDER]/ids.db","value":50,"contradicts":true},{"kind":"records","source":"the reservation records","value":50,"contradicts":true}],"blockers":[],"warnings":[]}"#);
    assert!(env.ok(&execute).contains("no lost writes found"));
    assert_eq!(env.ok(&["alloc", "orders"]), "1000051\n");
    env.fails(1, "lseq recover", &["alloc", "invoices"]);
}

#[test]
fn corrupt_row_does_not_block_other_sequences() {
    let env = rolled_back();
    sql(&env, "UPDATE counters SET value = -5 WHERE name = 'invoices'");
    env.fails(1, "1 of 2 sequences", &["recover", "--execute"]);
    assert_eq!(env.ok(&["alloc", "orders"]), "1000000051\n");
}

#[test]
fn closed_pipe_does_not_end_the_recovery() {
    let env = rolled_back();
    env.run_into(closed_pipe(), &["recover", "--execute"]);
    assert_eq!(env.ok(&["alloc", "orders"]), "1000000051\n");
}

#[test]
fn unreadable_evidence_blocks_the_recovery() {
    let env = rolled_back();
    env.write("file", "not a directory");
    let scan = "--column=orders=shop.orders.id";
    let assert_blocked = |arguments: &[&str]| {
        env.fails(1, "cannot read the", &[&["recover", "--execute"], arguments].concat());
        env.fails(1, "has stopped", &["alloc", "orders"]);
    };
    assert_blocked(&["--watermark-dir=file", "-q"]);
    assert_blocked(&["--watermark-dir=file", "orders"]);
    assert_blocked(&[scan, "orders", &continue_option(&env)]);
    env.ok(&["recover", "--execute", scan, "--ignore-unreadable", &continue_option(&env)]);
    assert_eq!(env.ok(&["alloc", "orders"]), "1000000051\n");
}

#[test]
fn lost_store_is_rebuilt_from_host_watermarks() {
    let env = TestEnv::embedded();
    let directory = env.path("watermarks");
    let env = env.with("LSEQ_WATERMARK_DIR", directory.to_str().unwrap());
    env.ok(&["create", "refunds", "--increment=-5", "--strict"]);
    env.ok(&["alloc", "refunds", "--count=3"]);
    std::fs::remove_file(env.path("ids.db")).unwrap();
    env.ok(&["init"]);
    let report = env.ok(&["recover", "--execute", "--margin=2"]);
    assert!(
        report.contains("max -1 strict") && report.contains("no source shows a drop"),
        "{report}"
    );
    assert_eq!(env.ok(&["alloc", "refunds"]), "-26\n");
}

#[test]
fn mistakes_change_nothing() {
    let env = TestEnv::embedded();
    env.ok(&["init"]);
    env.fails(1, "found no sequences", &["recover"]);
    env.ok(&["create", "orders", "--type=int"]);
    env.write("table.txt", &env.ok(&["list"]));
    let before = env.ok(&["--json", "list"]);
    for (exit, message, arguments) in [
        (2, "exactly one sequence", "--above=5"),
        (2, "exactly one sequence", "a b --strict"),
        (2, "<NAME>", "--revive"),
        (2, "--margin", "--margin -1"),
        (2, "cannot read the list", "--from=absent.json"),
        (2, "invalid JSON", "--from=table.txt"),
        (1, "check the name", "odrers --above=5"),
        (1, "no source shows", "odrers --increment=1"),
        (1, "use `lseq create` instead", "odrers --increment=1"),
        (1, "--yes", "orders --above=2000000000"),
    ] {
        let arguments: Vec<_> =
            ["recover", "--execute"].into_iter().chain(arguments.split(' ')).collect();
        env.fails(exit, message, &arguments);
    }
    assert_eq!(env.ok(&["--json", "list"]), before);
    env.ok(&["recover", "--execute", "orders", "--above=2000000000", "--yes"]);
    assert_eq!(env.ok(&["alloc", "orders"]), "2001474837\n");
}
