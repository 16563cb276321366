//! Scans of application tables.

use std::sync::Arc;
use std::time::{Duration, Instant};

use lamport_seq::__private::cql::scan::{Column, ScanOptions, ScanSummary, scan};
use lamport_seq::store::StoreError;
use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::cql::scylla::errors::DbError;
use scylla_proxy::{Condition, ResponseRule};

use crate::proxy::{ProxiedClient, forged_error};
use crate::support::{Keyspace, REQUEST_TIMEOUT, TIMEOUT};

fn options() -> ScanOptions {
    ScanOptions::default().timeout(TIMEOUT)
}

/// Returns the row count and the smallest and largest ID.
async fn summarize(
    session: &Arc<Session>,
    column: &Column,
    options: ScanOptions,
) -> Result<(u64, i64, i64), StoreError> {
    let ScanSummary { rows, min, max, .. } = scan(session, column, options, &mut |_| ()).await?;
    Ok((rows, min.unwrap(), max.unwrap()))
}

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_scan_reads_every_kind_of_integer_column() {
    let keyspace = Keyspace::shared().await;
    let table = format!("{}.\"Scanned\"", keyspace.name);
    let create = format!(
        r#"CREATE TABLE {table} (zone text, "_id" bigint, "order" int, "a.""B" varint,
           small smallint STATIC, tiny tinyint, PRIMARY KEY ((zone, "_id"), "order"))
           WITH CLUSTERING ORDER BY ("order" DESC)"#
    );
    keyspace.execute(&create).await;
    for values in [
        "'a', 9223372036854775807, 1, -129, 300, null",
        "'a', 9223372036854775807, 70000, 5000000000, 300, 127",
        "'b', -9223372036854775808, -2, 9223372036854775808, -300, -128",
    ] {
        let columns = r#"zone, "_id", "order", "a.""B", small, tiny"#;
        keyspace.execute(&format!("INSERT INTO {table} ({columns}) VALUES ({values})")).await;
    }
    let result = async |name: &str| {
        summarize(&keyspace.session, &Column::new(&keyspace.name, "Scanned", name), options()).await
    };
    assert_eq!(result("_id").await.unwrap(), (2, i64::MIN, i64::MAX));
    assert_eq!(result("order").await.unwrap(), (3, -2, 70_000));
    assert_eq!(result("a.\"B").await.unwrap(), (3, -129, 5_000_000_000));
    assert_eq!(result("small").await.unwrap(), (3, -300, 300));
    assert_eq!(result("tiny").await.unwrap(), (3, -128, 127));
    assert!(result("zone").await.unwrap_err().to_string().contains("its type is text"));
    assert!(result("absent").await.unwrap_err().to_string().contains("does not exist"));
}

/// Fails the page that contains `id`, up to `times` times per node.
fn fail_page(id: i64, times: usize) -> ResponseRule {
    let has_id = Condition::BodyContainsCaseSensitive(Box::new(id.to_be_bytes()));
    ResponseRule(
        has_id.and(Condition::TrueForLimitedTimes(times)),
        forged_error(DbError::Overloaded),
    )
}

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_scan_retries_a_failed_page_and_never_returns_a_partial_result() {
    const FIRST: i64 = 7_000_000_000_000_001;
    const LAST: i64 = FIRST + 2499;
    let keyspace = Keyspace::shared().await;
    let table = format!("{}.paged", keyspace.name);
    keyspace
        .execute(&format!("CREATE TABLE {table} (p int, id bigint, PRIMARY KEY (p, id))"))
        .await;
    for first in (FIRST..=LAST).step_by(100) {
        let insert = |id| format!("INSERT INTO {table} (p, id) VALUES (0, {id});");
        let inserts: Vec<_> = (first..first + 100).map(insert).collect();
        keyspace.execute(&format!("BEGIN UNLOGGED BATCH {} APPLY BATCH", inserts.concat())).await;
    }
    let column = Column::new(&keyspace.name, "paged", "id");
    let mut client = ProxiedClient::connect(&keyspace, REQUEST_TIMEOUT).await;

    client.set_response_fault(Some(&fail_page(LAST, 1)));
    let started = Instant::now();
    let complete = summarize(&client.session, &column, options().rate(500)).await;
    assert_eq!(complete.unwrap(), (2500, FIRST, LAST));
    assert!(started.elapsed() >= Duration::from_secs(4), "the rate limit was exceeded");

    client.set_response_fault(Some(&fail_page(LAST, usize::MAX)));
    let partial = summarize(&client.session, &column, options().timeout(REQUEST_TIMEOUT)).await;
    assert!(partial.is_err(), "{partial:?}");
}

/// Returns `count` numbers that follow `after`, separated by commas.
fn numbers(after: u32, count: u32) -> String {
    (after + 1..=after + count).map(|number| number.to_string()).collect::<Vec<_>>().join(",")
}

/// By default, Cassandra aborts a read at 100,000 tombstones.
#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_cassandra_only_scan_gets_past_tombstones_in_other_columns() {
    let keyspace = Keyspace::shared().await;
    let table = format!("{}.tagged", keyspace.name);
    let columns = "p int, id int, tags set<int>, live int, PRIMARY KEY (p, id)";
    keyspace.execute(&format!("CREATE TABLE {table} ({columns})")).await;
    let remove_tags = async |tags: String, ids: String| {
        let set = format!("SET live = 1, tags = tags - {{{tags}}}");
        keyspace.execute(&format!("UPDATE {table} {set} WHERE p = 0 AND id IN ({ids})")).await;
    };
    let column = Column::new(&keyspace.name, "tagged", "id");
    // One large write could exceed the server's timeout.
    for after in (0..1000).step_by(25) {
        remove_tags(numbers(0, 110), numbers(after, 25)).await;
    }
    assert_eq!(summarize(&keyspace.session, &column, options()).await.unwrap(), (1000, 1, 1000));

    for after in (110..100_000).step_by(2500) {
        remove_tags(numbers(after, 2500), numbers(0, 1)).await;
    }
    let error = summarize(&keyspace.session, &column, options()).await.unwrap_err();
    assert!(error.hint().unwrap().contains("tombstone_failure_threshold"), "{error:?}");
}
