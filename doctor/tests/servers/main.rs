//! Examines mock clusters over the wire, for servers that the live tests lack.
#![expect(clippy::unwrap_used, reason = "tests report failure by panicking")]

mod cassandra;
mod scylladb;
mod untested;

use lamport_seq::__private::connect_store;
use lamport_seq_doctor::{Finding, Level, Options, Report};
use test_support::mock_cql::{Cluster, bigint, now_ms};
use uuid::Uuid;

const DAY_MS: i64 = 86_400_000;

/// Returns a cluster with one sequence, `orders`, that was created a day ago.
fn cluster() -> Cluster {
    let uuid = |byte| Uuid::new_v8([byte; 16]).as_bytes().to_vec();
    let created_ms = now_ms() - DAY_MS;
    Cluster::with_tables().each(|node| {
        let identity = [("name", "orders".into()), ("created", uuid(1))];
        let row = [
            ("node", uuid(2)),
            ("value", bigint(100)),
            ("start_value", bigint(1)),
            ("increment_by", bigint(1)),
            ("min_value", bigint(1)),
            ("max_value", bigint(i64::MAX)),
            ("strict", vec![0]),
            ("retired", vec![0]),
            ("WRITETIME(node)", bigint(created_ms * 1000)),
            ("WRITETIME(value)", bigint(created_ms * 1000)),
        ];
        node.declare_off();
        node.change("system_schema.tables", "gc_grace_seconds", &864_000_i32.to_be_bytes());
        let changed_us = bigint((created_ms - DAY_MS) * 1000);
        node.change("system_schema.keyspaces", "WRITETIME(replication)", &changed_us);
        node.row("shop.counters", identity.clone().into_iter().chain(row));
        node.row(
            "shop.sequences",
            identity.into_iter().chain([("created_at", bigint(created_ms))]),
        );
    })
}

async fn examine<const N: usize>(cluster: Cluster<N>) -> Report {
    let running = cluster.start().await;
    let store = connect_store(running.url()).await.unwrap();
    lamport_seq_doctor::examine(&store, Options::default()).await.unwrap()
}

/// Returns the sorted IDs of the findings.
fn ids(report: &Report) -> Vec<&str> {
    let mut ids: Vec<_> = report.findings.iter().map(|finding| finding.id).collect();
    ids.sort_unstable();
    ids
}

/// Asserts that a check has a finding of the given level, and returns it.
#[track_caller]
fn finding<'a>(report: &'a Report, id: &str, level: Level) -> &'a Finding {
    let found = report.findings.iter().find(|found| (found.id, found.level) == (id, level));
    found.unwrap_or_else(|| panic!("no {level} {id} in {:#?}", report.findings))
}
