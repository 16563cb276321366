//! Cases that need a cluster, real or mock.

use std::net::TcpListener;

use lamport_seq::__private::Suggestion;
use scylla::errors::DbError;
use test_support::mock_cql::{Cluster, SAFE};
use test_support::{assert_contains, replication, topology};
use tokio::runtime::Runtime;

use super::{Case, fail, next, shell, succeed};
use crate::env::{TestEnv, lock_schema};
use crate::live::{Live, future_timestamp, plain};

/// Runs `test` on a mock cluster that has no keyspace and ignores writes.
fn with_mock(cluster: Cluster, test: impl FnOnce(&TestEnv)) {
    let runtime = Runtime::new().unwrap();
    let running = runtime.block_on(cluster.each(|node| node.settings(&SAFE)).start());
    test(&TestEnv::bare().with("LSEQ_STORE", &running.url()));
}

pub(super) fn too_many_replicas(case: &Case) {
    let one_node = Cluster::new().each(|node| node.clear("system.peers"));
    for (cluster, nodes) in [(one_node, 1), (Cluster::new(), 3)] {
        with_mock(cluster, |env| {
            let datacenters = [("dc1".to_owned(), nodes)].into();
            for command in [&format!("lseq init --rf {}", nodes + 2), "lseq list", "lseq doctor"] {
                let create = Suggestion::CreateKeyspace(&datacenters);
                assert_contains!(
                    case.follow(env, &fail(env, command), create, &[]),
                    "created keyspace"
                );
            }
        });
    }
}

pub(super) fn unreachable_datacenter(case: &Case) {
    with_mock(Cluster::new().in_datacenter("dc2", 1..3).stop(1..3), |env| {
        let usable = [("dc1".to_owned(), 1), ("dc2".to_owned(), 0)].into();
        let create = Suggestion::CreateKeyspace(&usable);
        let created = case.follow(env, &fail(env, "lseq list"), create, &[]);
        assert_contains!(created, "created keyspace");

        let refusal = fail(env, "lseq init --rf 1");
        assert_contains!(refusal, "datacenter dc2", "nothing was changed");
        let option = refusal.split('`').find(|text| text.starts_with("--replication")).unwrap();
        assert_contains!(succeed(env, &format!("lseq init {option}")), "created keyspace");
    });
}

pub(super) fn initialized_cluster(case: &Case) {
    let mut message = String::new();
    with_mock(Cluster::new(), |env| message = succeed(env, "lseq init --rf 3"));
    with_mock(Cluster::with_tables(), |env| {
        assert_contains!(case.follow(env, &message, Suggestion::Doctor, &[]), "checks");
    });
}

pub(super) fn real_time_unprotected_store(case: &Case) {
    let mut message = String::new();
    let cluster = Cluster::new()
        .each(|node| node.refuse("system_views.settings", DbError::Unauthorized, "no permission"));
    with_mock(cluster, |env| message = succeed(env, "lseq init --rf 3"));
    // The mock cannot keep a declaration.
    let (env, url) = (TestEnv::with_sequence(&["orders"]), "sqlite:independent.db");
    assert_eq!(next(&env, "orders"), 1);
    case.follow(&env, &message, Suggestion::AddIndependentStore, &[("URL", url)]);
    fail(&env, "lseq alloc orders");
    assert!(next(&env.with("LSEQ_WATERMARK_STORE", url), "orders") > 1);
}

#[test]
fn missing_create_permission_is_not_blamed_on_the_grants_for_clients() {
    let reason = "User app has no CREATE permission on <all keyspaces> or any of its parents";
    let cluster =
        Cluster::new().each(|node| node.refuse("CREATE KEYSPACE", DbError::Unauthorized, reason));
    with_mock(cluster, |env| {
        assert_contains!(fail(env, "lseq init --rf 3"), "hint: repeat the command as a superuser");
    });
}

/// Docker accepts and closes connections to a published port until the node listens.
#[test]
fn closed_connection_may_be_a_starting_node() {
    let port = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("cassandra://{}/shop", port.local_addr().unwrap());
    std::thread::spawn(move || {
        for connection in port.incoming().flatten() {
            drop(connection.peek(&mut [0]));
        }
    });
    let message = fail(&TestEnv::bare().with("LSEQ_STORE", &url), "lseq list");
    assert_contains!(message, "hint: check that the node is running and has finished", "tls=true");
}

pub(super) fn live_missing_keyspace(case: &Case) {
    let live = Live::new();
    let env = &live.env;
    let nodes = [(topology().datacenter.clone(), topology().nodes)].into();
    let message = fail(env, "lseq create orders");
    let schema_lock = lock_schema();
    case.follow(env, &message, Suggestion::CreateKeyspace(&nodes), &[]);
    drop(schema_lock);
    assert_eq!(env.ok(&["alloc", "orders", "--create"]), "1\n");
}

/// Allocates five IDs with `target`, and changes the row with `UPDATE counters CHANGE`.
fn overwritten(target: &str, change: &str) -> Live {
    let live = Live::ready();
    succeed(&live.env, &format!("lseq alloc {target} --create --count 5"));
    plain(&[format!("UPDATE \"{}\".counters {change}", live.keyspace())]).unwrap();
    live
}

pub(super) fn live_future_write(case: &Case) {
    let using = format!("USING TIMESTAMP {}", future_timestamp());
    let live = overwritten("orders", &format!("{using} SET value = 5 WHERE name = 'orders'"));
    let (message, values) = (fail(&live.env, "lseq doctor"), [("N", "6"), ("NEW", "other")]);
    case.follow(&live.env, &message, Suggestion::CreateWithStart, &values);
    assert_eq!(next(&live.env, "other"), 6);
}

pub(super) fn live_plain_write(case: &Case) {
    let live = overwritten("orders", "SET value = 9 WHERE name = 'orders'");
    let recover = Suggestion::RecoverAbove { name: "orders", above: None };
    case.recover(&live.env, &fail(&live.env, "lseq doctor"), recover, &[("N", "20")]);
    assert!(!live.env.run(&["doctor"]).contains("without a condition"));
    assert!(next(&live.env, "orders") > 20);
}

pub(super) fn live_plain_write_to_key(case: &Case) {
    let live = overwritten("t --key a", "SET value = 9 WHERE name = 't:a'");
    live.env.write("keys.csv", "a,20\n");
    let message = fail(&live.env, "lseq doctor");
    case.recover(&live.env, &message, Suggestion::RecoverKeys("t"), &[("FILE", "keys.csv")]);
    assert!(!live.env.run(&["doctor"]).contains("without a condition"));
    assert!(next(&live.env, "t:a") > 20);
}

pub(super) fn live_column_is_ahead(case: &Case) {
    let (live, application) = (Live::ready(), Live::new());
    let keyspace = format!("\"{}\"", application.keyspace());
    plain(&[
        format!("CREATE KEYSPACE {keyspace} WITH replication = {}", replication(1)),
        format!("CREATE TABLE {keyspace}.orders (id bigint PRIMARY KEY)"),
        format!("INSERT INTO {keyspace}.orders (id) VALUES (50)"),
    ])
    .unwrap();
    let column = &format!("{keyspace}.orders.id");
    let message =
        fail(&live.env, &format!("lseq create orders && lseq doctor --column 'orders={column}'"));
    case.recover(&live.env, &message, Suggestion::RecoverColumn { name: "orders", column }, &[]);
    assert!(next(&live.env, "orders") > 50);
}

pub(super) fn live_skipped_sequences(case: &Case) {
    let live = Live::ready();
    let table = format!("\"{}\".counters", live.keyspace());
    let insert = |number| format!("INSERT INTO {table} (name, value) VALUES ('s{number}', 1)");
    plain(&(0..=1000).map(insert).collect::<Vec<_>>()).unwrap();
    // Both runs fail, because these rows have no creation records.
    let command = case.command(&fail(&live.env, "lseq doctor"), Suggestion::DoctorAll, &[]);
    let (_, report) = shell(&live.env, &command);
    assert!(report.contains("1001 sequences") && !report.contains("random batch"), "{report}");
}

/// Returns an initialized keyspace on nodes that can lose writes.
fn default_cluster() -> Live {
    let live = Live::new();
    let _schema_lock = lock_schema();
    succeed(&live.env, "lseq init --rf 1");
    live
}

pub(super) fn stock_unprotected_cluster(case: &Case) {
    let (env, danger) = (&default_cluster().env, "danger  commitlog-periodic");
    let report = fail(env, "lseq doctor");
    assert_contains!(report, danger);
    case.command(&succeed(env, "lseq init"), Suggestion::Protect, &[]);
    case.command(&succeed(env, "lseq create orders"), Suggestion::Protect, &[]);
    case.follow(env, &report, Suggestion::Protect, &[]);
    assert!(!succeed(env, "lseq create users").contains("no protection"));
    assert!(!succeed(env, "lseq init").contains("choose a protection"));
    let (_, report) = shell(env, "lseq doctor");
    assert!(!report.contains(danger), "{report}");
}

pub(super) fn stock_unsafe_keys(case: &Case) {
    let env = &default_cluster().env;
    let declared = succeed(env, "lseq create tickets --per-key && lseq init --protection skip");
    let created = succeed(env, "lseq create invoices --per-key");
    for warning in [declared, created, fail(env, "lseq doctor")] {
        case.command(&warning, Suggestion::AllowUnsafeKeys, &[]);
    }
    case.follow(env, &fail(env, "lseq alloc tickets:acme"), Suggestion::AllowUnsafeKeys, &[]);
    assert_eq!(next(env, "tickets:acme"), 1);
}
