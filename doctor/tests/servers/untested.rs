//! Servers that may work but have never been tested.

use lamport_seq::store::cql::scylla::errors::DbError;
use lamport_seq_doctor::Level::Unseen;
use test_support::assert_contains;

use crate::{cluster, examine, finding};

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn untested_servers_are_never_healthy() {
    for (column, value, name) in [
        ("release_version", "3.9-SNAPSHOT", "YugabyteDB"),
        ("dse_version", "6.8.50", "DataStax Enterprise"),
        ("cluster_name", "cndb", "DataStax Astra"),
        ("cluster_name", "cql-proxy", "cql-proxy"),
    ] {
        let mut report = examine(cluster().each(|node| node.local(column, value))).await;
        assert!(report.subject.starts_with(name), "{}", report.subject);
        assert_contains!(finding(&report, "untested-server", Unseen).problem, name);
        // The Cassandra version that these servers report says nothing about their bugs.
        finding(&report, "faulty-version", Unseen);
        report.accept(&lamport_seq_doctor::ids().collect::<Vec<_>>());
        assert_eq!(report.verdict().verdict, "unseen");
        assert!(!report.verdict().to_string().contains("healthy"));
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn rejected_clock_query_is_not_an_outage() {
    let cluster = cluster().each(|node| {
        node.local("cluster_name", "cql-proxy");
        node.refuse("toUnixTimestamp", DbError::Invalid, "unsupported select clause");
    });
    assert_contains!(finding(&examine(cluster).await, "clocks", Unseen).problem, "unsupported");
}
