//! What `lseq doctor` says about `[columns]` without a scan.

use test_support::assert_contains;

use super::fixes::{findings, with_id};
use super::rollbacks::assert_healthy;
use crate::env::TestEnv;
use crate::live::{Live, plain};

#[test]
fn unread_rows_and_unknown_sequences_are_reported() {
    let env = TestEnv::embedded();
    env.ok(&["alloc", "orders", "--create"]);
    let json = env.ok(&["doctor", "--json"]);

    let env = env.with("LSEQ_CONFIG", "lseq.toml");
    env.write("lseq.toml", "columns.orders = 'shop.orders.id'");
    assert_contains!(env.ok(&["doctor"]), "the rows of shop.orders.id were not read");
    assert_contains!(env.run(&["doctor", "--json"]), "were not read");
    assert_eq!(env.ok(&["doctor", "--json"]), json);
    assert_healthy(&env);

    env.write("lseq.toml", "columns.order = 'shop.orders.id'");
    assert_contains!(env.ok(&["doctor", "-q"]), "unseen  column-names", "does not exist");
    env.write("lseq.toml", "columns.orders = 'shop.orders.id:tenant'");
    env.fails(1, "the sequence has no keys", &["doctor"]);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_checks_the_names_of_columns() {
    let live = Live::ready();
    let table = format!("\"{}\".data", live.keyspace());
    let env = live.new_env().with("LSEQ_CONFIG", "lseq.toml");
    env.write("lseq.toml", &format!("columns.orders = '{table}.id'"));
    let found = || with_id(&findings(&env), "column-names");

    env.ok(&["create", "orders", "--start=1"]);
    assert_eq!(found()[0]["level"], "unseen");
    env.ok(&["alloc", "orders"]);
    assert_contains!(found()[0].to_string(), "outage", "data.id does not exist");

    plain(&[format!("CREATE TABLE {table} (id bigint PRIMARY KEY)")]).unwrap();
    let report = env.run(&["doctor"]);
    assert!(report.contains("add --scan") && !report.contains("column-names"), "{report}");
    assert!(!env.run(&["doctor", "--scan"]).contains("add --scan"));
}
