//! On a real cluster, as it is.

use std::sync::atomic::{AtomicBool, Ordering};

use lamport_seq::store::cql::scylla::client::session_builder::SessionBuilder;
use lamport_seq::store::cql::scylla::statement::{SerialConsistency, Statement};
use lamport_seq::store::cql::scylla::value::{CqlValue, Row};
use serde_json::Value;

use super::healing::{findings, heal, of, texts};
use crate::live::{Live, contact_points, plain};

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_finds_a_fresh_cluster_healthy() {
    let live = Live::ready();
    let shown = live.env.done(&["doctor"]);
    assert!(
        shown.contains(": Cassandra 5.") && shown.contains(", 3 nodes in dc1, 0 seq"),
        "{shown}"
    );
    assert!(shown.contains("\nhealthy: all "), "{shown}");
    let verbose = live.env.done(&["doctor", "-v"]);
    for node in contact_points().split(',') {
        assert!(verbose.contains(&format!("\nnode    {node}: Cassandra 5.")), "{verbose}");
    }
    let verdict = live.env.done(&["doctor", "--json"]);
    let verdict: Value = serde_json::from_str(&verdict).expect("one line");
    assert_eq!((&verdict["verdict"], &verdict["unseen"]), (&"healthy".into(), &0.into()));
}

/// scylladb/scylladb#12776: replication was raised without a repair.
#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_finds_replicas_that_were_never_repaired() {
    let live = Live::new();
    live.env.done(&["init", "--rf", "1", "-q"]);
    for number in 0..8 {
        let name = format!("s{number}");
        live.env.done(&["create", &name, "-q"]);
        live.env.done(&["alloc", &name, "--count", "20", "--range"]);
    }
    let found = findings(&live.env);
    let few = of(&found, "one-replica");
    assert_eq!(few.len(), 1, "{found:#?}");
    // What it prints is an ALTER KEYSPACE between two repairs. Somebody forgets those.
    let steps = texts(&few[0]["mend"]);
    let alter = steps.into_iter().find(|step| step.starts_with("ALTER KEYSPACE ")).unwrap();
    plain(&[alter]).unwrap();
    let found = findings(&live.env);
    assert_eq!(of(&found, "repair-old").len(), 1, "{found:#?}");
    let behind = of(&found, "replica-behind");
    let mut names: Vec<_> =
        behind.iter().flat_map(|found| found["sequences"].as_array().unwrap()).collect();
    names.sort_by_key(|name| name.as_str());
    names.dedup();
    assert_eq!(names.len(), 8, "{found:#?}");
    heal(&live, &behind);
    let found = findings(&live.env);
    assert_eq!(of(&found, "replica-behind"), Vec::<Value>::new());
    assert_eq!(of(&found, "repair-old"), Vec::<Value>::new(), "the history has it");
    assert!(live.env.done(&["doctor"]).contains("\nhealthy: "));
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_takes_no_write_under_way_for_a_missing_one() {
    let live = Live::ready();
    live.env.done(&["create", "busy"]);
    let is_over = AtomicBool::new(false);
    std::thread::scope(|threads| {
        threads.spawn(|| {
            while !is_over.load(Ordering::Relaxed) {
                live.env.done(&["alloc", "busy", "--count", "200", "--block", "1"]);
            }
        });
        let looks: Vec<_> = (0..20).map(|_| findings(&live.env)).collect();
        is_over.store(true, Ordering::Relaxed);
        for found in looks {
            assert_eq!(of(&found, "replica-behind"), Vec::<Value>::new());
        }
    });
}

/// As another program writes, with a driver whose default is `LOCAL_SERIAL`.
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
        assert_eq!(row.columns[0], Some(CqlValue::Boolean(true)), "it was applied");
    });
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_finds_what_another_program_has_written() {
    let live = Live::ready();
    let table = format!("\"{}\".counters", live.keyspace());
    for name in ["local", "ending"] {
        live.env.done(&["create", name]);
        live.env.done(&["alloc", name]);
    }
    let update = |using: &str, name: &str| {
        format!(
            "UPDATE {table} {using} SET node = uuid(), value = 50 WHERE name = '{name}' IF value = 1"
        )
    };
    write(&update("", "local"), SerialConsistency::LocalSerial);
    write(&update("USING TTL 300", "ending"), SerialConsistency::Serial);
    let found = findings(&live.env);
    let local = of(&found, "local-serial");
    assert_eq!(local[0]["sequences"], serde_json::json!(["local"]), "{found:#?}");
    assert_eq!(local[0]["level"], "advice", "there is one datacenter");
    let ending = of(&found, "expiring-row");
    assert_eq!(ending[0]["sequences"], serde_json::json!(["ending"]), "{found:#?}");
    heal(&live, &ending);
    assert_eq!(of(&findings(&live.env), "expiring-row"), Vec::<Value>::new());
    assert_eq!(live.env.done(&["alloc", "ending"]), "52\n", "it goes on");
}
