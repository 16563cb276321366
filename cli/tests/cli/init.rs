//! `lseq init` on a mock cluster.

use insta::assert_snapshot;
use test_support::mock_cql::{Cluster, SAFE};
use tokio::runtime::Runtime;

use crate::env::TestEnv;

/// The mock ignores writes, so every run starts without a keyspace.
#[test]
fn summary_replaces_the_statements_unless_they_are_requested() {
    let runtime = Runtime::new().unwrap();
    let running = runtime.block_on(Cluster::new().each(|node| node.settings(&SAFE)).start());
    let env = TestEnv::bare().with("LSEQ_STORE", &running.url());
    assert_snapshot!(env.run(&["init", "--rf", "3"]), @"
    created keyspace: shop
    created tables: shop.counters, shop.sequences, shop.lseq_meta, shop.leases, shop.watermarks, shop.notices, shop.reservations
    the schema is complete
    --- exit 0
    note: next, check the cluster with `lseq doctor`
    note: to add sequences, see `lseq create --help`, or `lseq migrate --help` for existing IDs
    ");
    let statements = env.ok(&["init", "--rf", "3", "--dry-run"]);
    assert!(env.ok(&["init", "--rf", "3", "-v"]).starts_with(&statements));
    let planned = env.ok(&["init", "--rf", "3", "--json", "--dry-run"]);
    let applied = env.ok(&["init", "--rf", "3", "--json"]);
    assert_eq!(applied, planned.replace(r#""dry_run":true"#, r#""dry_run":false"#));
}
