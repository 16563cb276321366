//! `lseq doctor` on a cluster with unmodified nodes.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use lamport_seq::store::cql::scylla::client::session_builder::SessionBuilder;
use lamport_seq::store::cql::scylla::statement::{SerialConsistency, Statement};
use lamport_seq::store::cql::scylla::value::{CqlValue, Row};
use serde_json::Value;
use test_support::{assert_contains, topology};

use super::fixes::{apply_fixes, findings, texts, unexpected_findings, with_id};
use crate::live::{Live, contact_points, plain};

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_finds_a_fresh_cluster_healthy() {
    let live = Live::ready();
    assert_eq!(unexpected_findings(&live.env), Vec::<Value>::new());
    live.env.ok(&["alloc", "orders", "--create"]);
    live.env.ok(&["alloc", "tickets", "--key", "acme", "--create"]);
    assert_eq!(unexpected_findings(&live.env), Vec::<Value>::new());
    let summary =
        if topology().is_scylladb() { " checks could not run" } else { "\nhealthy: all " };
    assert_contains!(live.env.ok(&["doctor"]), summary);
}

/// scylladb/scylladb#12776: replication was raised without a repair. Tablets now copy the data.
#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_cassandra_only_doctor_finds_replicas_that_were_never_repaired() {
    let live = Live::new();
    live.env.ok(&["init", "--rf", "1", "-q"]);
    for number in 0..8 {
        let name = format!("s{number}");
        live.env.ok(&["create", &name, "-q"]);
        live.env.ok(&["alloc", &name, "--count", "20", "--range"]);
    }
    let found = findings(&live.env);
    let few = with_id(&found, "one-replica");
    assert_eq!(few.len(), 1, "{found:#?}");
    // Run only the last of the suggested statements, without any repair.
    let steps = texts(&few[0]["mend"]);
    let alter = steps.into_iter().rfind(|step| step.starts_with("ALTER KEYSPACE ")).unwrap();
    plain(&[alter]).unwrap();
    let found = findings(&live.env);
    assert_eq!(with_id(&found, "repair-old").len(), 1, "{found:#?}");
    let behind = with_id(&found, "replica-behind");
    let mut names: Vec<_> =
        behind.iter().flat_map(|found| found["sequences"].as_array().unwrap()).collect();
    names.sort_by_key(|name| name.as_str());
    names.dedup();
    assert_eq!(names.len(), 8, "{found:#?}");
    apply_fixes(&live, &behind);
    let found = findings(&live.env);
    assert_eq!(with_id(&found, "replica-behind"), Vec::<Value>::new());
    assert_eq!(with_id(&found, "repair-old"), Vec::<Value>::new(), "the repair should be recorded");
    assert!(live.env.ok(&["doctor"]).contains("\nhealthy: "));
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_does_not_report_in_flight_writes_as_lag() {
    let live = Live::ready();
    live.env.ok(&["create", "busy"]);
    let is_over = AtomicBool::new(false);
    std::thread::scope(|threads| {
        threads.spawn(|| {
            while !is_over.load(Ordering::Relaxed) {
                live.env.ok(&["alloc", "busy", "--count", "200", "--block", "1"]);
            }
        });
        let runs: Vec<_> = (0..20).map(|_| findings(&live.env)).collect();
        is_over.store(true, Ordering::Relaxed);
        for found in runs {
            assert_eq!(with_id(&found, "rolled-back"), Vec::<Value>::new());
            assert_eq!(with_id(&found, "replica-behind"), Vec::<Value>::new());
        }
    });
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_covers_all_sequences_over_repeated_runs() {
    let live = Live::ready();
    let table = format!("\"{}\".counters", live.keyspace());
    let insert = |number| {
        let ttl = if number % 1000 == 0 { 86_400 } else { 0 };
        format!("INSERT INTO {table} (name, value) VALUES ('s{number:04}', 1) USING TTL {ttl}")
    };
    plain(&(0..=1000).map(insert).collect::<Vec<_>>()).unwrap();
    // Each run finds the TTL at one end of the name order, and reports the other end as skipped.
    let mut reported = BTreeSet::new();
    let is_covered = (0..30).any(|_| {
        let found = with_id(&findings(&live.env), "expiring-row");
        let names = |level: &str| {
            let found = found.iter().filter(|finding| finding["level"] == level);
            found.flat_map(|finding| texts(&finding["sequences"])).collect::<Vec<_>>()
        };
        let mut both = [names("outage"), names("unseen")].concat();
        both.sort();
        assert_eq!(both, ["s0000", "s1000"], "{found:#?}");
        reported.extend(names("outage"));
        reported.len() == 2
    });
    assert!(is_covered, "30 runs found only {reported:?}");
    let all = live.env.run(&["doctor", "--all"]);
    assert!(all.contains("s0000 and s1000 will lose") && !all.contains("not compared"), "{all}");
}

/// Runs a conditional write as a third-party program would.
fn write(cql: &str, level: SerialConsistency) {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    let hosts: Vec<String> = contact_points().split(',').map(str::to_owned).collect();
    runtime.block_on(async {
        let session = SessionBuilder::new().known_nodes(hosts).fetch_schema_metadata(false);
        let session = session.build().await.unwrap();
        let mut statement = Statement::new(cql);
        statement.set_serial_consistency(Some(level));
        let answer =
            session.query_unpaged(statement, ()).await.unwrap().into_rows_result().unwrap();
        let row = answer.first_row::<Row>().unwrap();
        assert_eq!(row.columns[0], Some(CqlValue::Boolean(true)), "the write was not applied");
    });
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_finds_third_party_writes() {
    let live = Live::ready();
    let table = format!("\"{}\".counters", live.keyspace());
    for name in ["local", "ending"] {
        live.env.ok(&["create", name]);
        live.env.ok(&["alloc", name]);
    }
    let update = |using: &str, name: &str| {
        format!(
            "UPDATE {table} {using} SET node = uuid(), value = 50 WHERE name = '{name}' IF value \
             = 1"
        )
    };
    write(&update("", "local"), SerialConsistency::LocalSerial);
    write(&update("USING TTL 300", "ending"), SerialConsistency::Serial);
    let found = findings(&live.env);
    let local = with_id(&found, "local-serial");
    if topology().is_scylladb() {
        assert!(local.is_empty() && !with_id(&found, "paxos-state").is_empty(), "{found:#?}");
    } else {
        assert_eq!(local[0]["sequences"], serde_json::json!(["local"]), "{found:#?}");
        assert_eq!(local[0]["level"], "advice", "there is one datacenter");
    }
    // The serial reads of one run must not erase the Paxos state that the next run needs.
    assert_eq!(with_id(&findings(&live.env), "local-serial"), local);
    let ending = with_id(&found, "expiring-row");
    assert_eq!(ending[0]["sequences"], serde_json::json!(["ending"]), "{found:#?}");
    apply_fixes(&live, &ending);
    assert_eq!(with_id(&findings(&live.env), "expiring-row"), Vec::<Value>::new());
    assert_eq!(live.env.ok(&["alloc", "ending"]), "52\n", "allocation should continue");
}
