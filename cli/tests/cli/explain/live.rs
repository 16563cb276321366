//! `lseq explain` against a Cassandra cluster.

use super::{explained, fates};
use crate::live::{Live, plain};

#[cfg(all(unix, feature = "serve"))]
#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_explain_has_a_reason_for_each_missing_id() {
    super::reports::check_client_exits(&Live::ready().env);
}

/// Simulates a keyspace created by an earlier version.
#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_explain_table_is_optional_for_allocation() {
    let live = Live::ready();
    live.env.ok(&["create", "orders"]);
    plain(&[format!("DROP TABLE \"{}\".reservations", live.keyspace())]).unwrap();
    assert_eq!(live.env.ok(&["alloc", "orders", "--count", "2"]), "1\n2\n");
    live.env.fails(1, "`lseq init`", &["explain", "orders", "2"]);
    live.env.ok(&["init"]);
    assert_eq!(live.env.ok(&["alloc", "orders"]), "3\n");
    let (lines, code) = explained(&live.env, &["orders", "1", "3"], &[]);
    assert_eq!((fates(&lines), code), (vec![(1, 2, "unrecorded")], Some(1)));
    let (lines, _) = explained(&live.env, &["orders", "3"], &[]);
    assert_eq!(fates(&lines), [(3, 3, "given")]);
}
