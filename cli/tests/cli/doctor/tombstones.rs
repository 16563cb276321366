//! Reservation records that have become tombstones. Cassandra aborts a read at 100,000 of them.

use std::time::SystemTime;

use test_support::assert_contains;

use super::fixes::{findings, with_id};
use crate::live::{Live, plain, url};

/// Returns the CQL date of `days` days ago.
fn days_ago(days: u64) -> u64 {
    (1 << 31) + SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() / 86_400 - days
}

/// Writes 102,000 tombstones for the first 17,000 IDs. Deleting cells takes effect at once, unlike
/// a TTL.
fn write_tombstones(live: &Live, day: u64) {
    let ids: Vec<_> = (1..=17_000).map(|id| id.to_string()).collect();
    let delete = |ids: &[String]| {
        format!(
            "DELETE first, before_value, before_attempt, given, client, at \
             FROM \"{}\".reservations WHERE name = 'orders' AND day = {day} AND last IN ({}) \
             AND attempt = 00000000-0000-0000-0000-000000000000 AND kind = 'done'",
            live.keyspace(),
            ids.join(","),
        )
    };
    plain(&ids.chunks(500).map(delete).collect::<Vec<_>>()).unwrap();
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_cassandra_only_expired_records_block_no_command() {
    let live = Live::ready();
    let keyspace = format!("\"{}\"", live.keyspace());
    // A busy node needs longer than the default timeouts to reach its limit on tombstones.
    let store = format!("{}?request_timeout=30s", url(live.keyspace()));
    let env = &live.new_env().with("LSEQ_STORE", &store).with("LSEQ_TIMEOUT", "2m");
    env.ok(&["alloc", "orders", "--create", "--range", "--count", "20000"]);
    // With this TTL, the day of the tombstones is still read if the test runs past midnight.
    plain(&[
        format!("UPDATE {keyspace}.sequences SET created_at = 0 WHERE name = 'orders' IF EXISTS"),
        format!("ALTER TABLE {keyspace}.reservations WITH default_time_to_live = {}", 80 * 86_400),
    ])
    .unwrap();
    let expiring = days_ago(80);
    write_tombstones(&live, expiring);
    env.ok(&["recover", "orders", "--complete"]);
    assert_contains!(env.ok(&["explain", "orders", "1"]), "issued by");
    assert!(with_id(&findings(env), "rolled-back").is_empty());

    // A record that follows the tombstones is still evidence.
    plain(&[format!(
        "INSERT INTO {keyspace}.reservations (name, day, last, attempt, kind, first, before_value, \
         before_attempt, given, client, at) VALUES ('orders', {expiring}, 30000, uuid(), \
         'reserved', 29001, 29000, uuid(), 29000, 'web-1', 0)"
    )])
    .unwrap();
    env.fails(1, "30000 according to the reservation records", &["doctor"]);

    // These records cannot have expired.
    write_tombstones(&live, days_ago(5));
    env.fails(1, "too many tombstones", &["recover", "orders"]);
}
