//! Cases that need a cluster, real or mock.

use std::net::TcpListener;

use lamport_seq::__private::Suggestion;
use scylla::errors::DbError;
use test_support::mock_cql::{Cluster, SAFE};
use test_support::{assert_contains, replication, topology};
use tokio::runtime::Runtime;

use super::{Case, fail, next, shell, succeed};
use crate::env::{TestEnv, lock_schema};
use crate::live::{Live, future_timestamp, plain, url};
use crate::migrate::server::Database;
use crate::{mock, registration};

/// Runs `test` on a mock cluster, which ignores writes.
fn with_mock(cluster: Cluster, test: impl FnOnce(&TestEnv)) {
    let runtime = Runtime::new().unwrap();
    let cluster = cluster.each(|node| node.settings(&SAFE)).each(mock::report_start);
    let running = runtime.block_on(cluster.start());
    test(&TestEnv::bare().with("LSEQ_STORE", &running.url()));
}

/// Asserts that `command` gets as far as a mock without a keyspace allows.
#[track_caller]
fn assert_creates_keyspace(env: &TestEnv, command: &str) {
    assert_contains!(fail(env, command), "created keyspace", mock::KEYSPACE_NOT_KEPT);
}

pub(super) fn too_many_replicas(case: &Case) {
    let one_node = Cluster::new().each(|node| node.clear("system.peers"));
    for (cluster, nodes) in [(one_node, 1), (Cluster::new(), 3)] {
        with_mock(cluster, |env| {
            let datacenters = [("dc1".to_owned(), nodes)].into();
            for command in [&format!("lseq init --rf {}", nodes + 2), "lseq list", "lseq doctor"] {
                let create = Suggestion::CreateKeyspace(&datacenters);
                assert_creates_keyspace(env, &case.command(&fail(env, command), create, &[]));
            }
        });
    }
}

pub(super) fn unreachable_datacenter(case: &Case) {
    with_mock(Cluster::new().in_datacenter("dc2", 1..3).stop(1..3), |env| {
        let usable = [("dc1".to_owned(), 1), ("dc2".to_owned(), 0)].into();
        let create = Suggestion::CreateKeyspace(&usable);
        assert_creates_keyspace(env, &case.command(&fail(env, "lseq list"), create, &[]));

        let refusal = fail(env, "lseq init --rf 1");
        assert_contains!(refusal, "datacenter dc2", "nothing was changed");
        let option = refusal.split('`').find(|text| text.starts_with("--replication")).unwrap();
        assert_creates_keyspace(env, &format!("lseq init {option}"));
    });
}

pub(super) fn initialized_cluster(case: &Case) {
    with_mock(mock::with_protection_off(), |env| {
        let message = succeed(env, "lseq status");
        assert_contains!(case.follow(env, &message, Suggestion::Doctor, &[]), "checks");
    });
}

pub(super) fn sources_unprotected_store(case: &Case) {
    let mut message = String::new();
    let cluster = mock::with_protection_off()
        .each(|node| node.refuse("system_views.settings", DbError::Unauthorized, "no permission"));
    with_mock(cluster, |env| message = fail(env, "lseq status"));
    // The mock cannot keep a new declaration.
    let database = Database::postgres();
    let (env, url) = (&database.env, r#""$LSEQ_SOURCE""#);
    succeed(env, "lseq init --protection off && lseq alloc orders --create");
    case.follow(env, &message, Suggestion::AddIndependentStore, &[("URL", url)]);
    assert_contains!(fail(env, "lseq alloc orders"), "requires a watermark store");
    let id = succeed(env, &format!("lseq alloc orders --watermark-store {url}"));
    assert!(id.trim().parse::<i64>().unwrap() > 1, "{id}");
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

/// Returns a cluster that has issued five IDs of `orders`, and has no recorded protection, as after
/// a plain `lseq init` of 0.1.9.
fn undeclared() -> Live {
    let live = Live::ready();
    succeed(&live.new_env(), "lseq alloc orders --create --count 5");
    let keyspace = format!("\"{}\"", live.keyspace());
    plain(&[
        format!("DELETE FROM {keyspace}.lseq_meta WHERE key = 'protection' IF EXISTS"),
        format!(
            "DELETE FROM {keyspace}.watermarks \
             WHERE scope = 'journal/protection' AND name = 'current'"
        ),
    ])
    .unwrap();
    live
}

pub(super) fn live_undeclared_cluster(case: &Case) {
    let live = undeclared();
    // The host that has run `lseq init` has a copy of the declaration.
    let env = &live.new_env();
    let refusal = fail(env, "lseq alloc orders");
    assert_contains!(refusal, "the store has no protection");
    case.command(&fail(env, "lseq create users"), Suggestion::Init, &[]);

    let status = fail(env, "lseq status");
    assert_contains!(status, "protection       none");
    case.command(&status, Suggestion::Init, &[]);

    case.follow(env, &refusal, Suggestion::Init, &[]);
    assert_eq!(env.json(&["status"])["protection"], "skip-ahead");
    assert!(next(env, "orders") > 5);
}

/// A second cluster cannot claim ranges, so its registration cannot become a declaration.
pub(super) fn live_registered_second_cluster(case: &Case) {
    let (live, second) = (undeclared(), Live::ready());
    let tables = [&live, &second].map(|live| format!("\"{}\".watermarks", live.keyspace()));
    plain(&registration::statements([&tables[0], &tables[1]], 1, 1_700_000_000)).unwrap();

    let env = live.new_env().with("LSEQ_WATERMARK_STORE", &url(second.keyspace()));
    let refusal = fail(&env, "lseq alloc orders");
    case.follow(&env, &refusal, Suggestion::RemoveIndependentStore, &[]);

    let env = env.without("LSEQ_WATERMARK_STORE");
    assert_eq!(env.json(&["status"])["protection"], "skip-ahead");
    assert!(next(&env, "orders") > 5);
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
        format!("CREATE TABLE {keyspace}.data (id bigint PRIMARY KEY)"),
        format!("INSERT INTO {keyspace}.data (id) VALUES (50)"),
    ])
    .unwrap();
    let column = &format!("{keyspace}.data.id");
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

/// Returns a keyspace on nodes that can lose writes, initialized with `options`.
fn default_cluster(options: &str) -> Live {
    let live = Live::new();
    let _schema_lock = lock_schema();
    succeed(&live.env, &format!("lseq init --rf 1 {options}"));
    live
}

pub(super) fn stock_unprotected_cluster(case: &Case) {
    const WARNING: &str = "the protection is `off`";
    let (env, danger) = (&default_cluster("--protection off").env, "danger  commitlog-periodic");
    assert_contains!(succeed(env, "lseq init"), WARNING);
    case.command(&fail(env, "lseq status"), Suggestion::Protect, &[]);
    let report = fail(env, "lseq doctor");
    assert_contains!(report, danger);

    case.follow(env, &report, Suggestion::Protect, &[]);
    assert!(!succeed(env, "lseq init").contains(WARNING));
    assert_contains!(succeed(env, "lseq status"), "protection       skip-ahead");
    let (_, report) = shell(env, "lseq doctor");
    assert!(!report.contains(danger), "{report}");
}

pub(super) fn stock_unsafe_keys(case: &Case) {
    let env = &default_cluster("").env;
    let refusal = fail(env, "lseq create tickets --per-key");
    case.follow(env, &refusal, Suggestion::AllowUnsafeKeys, &[]);
    succeed(env, "lseq create tickets --per-key");
    assert_eq!(next(env, "tickets:acme"), 1);
}
