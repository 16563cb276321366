//! ScyllaDB, simulated from its source code and from recorded responses.

use std::collections::BTreeSet;
use std::time::Duration;

use lamport_seq::__private::cql::TableSchema;
use lamport_seq::Error;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::cql::scylla::errors::{DbError, WriteType};
use lamport_seq::store::cql::scylla::routing::Token;
use lamport_seq::store::cql::scylla::statement::Consistency;
use lamport_seq::store::{Store, StoreErrorKind};
use test_support::assert_contains;
use test_support::mock_cql::{
    Cluster, FIRST_TRANSACTION_FAILURES, LWT_ON_TABLETS, MockNode, Running, bigint, collection,
    host_id,
};
use tokio::time::Instant;
use uuid::Uuid;

use super::{ONE_ATTEMPT, TIMEOUT, plan, with_frozen_clock, within};

/// The timeout of an operation that must succeed, however busy the machine is.
const INIT_TIMEOUT: Duration = Duration::from_secs(120);

fn tablets(node: &mut MockNode) {
    node.scylladb(LWT_ON_TABLETS);
    node.use_tablets();
}

async fn disables_tablets(cluster: Cluster) -> bool {
    let (statements, warnings) = plan(&cluster.start().await).await;
    assert!(warnings.is_empty(), "Cassandra's checks do not apply to ScyllaDB: {warnings:?}");
    statements[0].ends_with("AND tablets = {'enabled': false}")
}

/// With `tablets_mode_for_new_keyspaces: enforced`, a keyspace that declines tablets is refused.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn tablets_are_disabled_only_without_lwt_support() {
    let cluster = |features| Cluster::new().each(|node| node.scylladb(features));
    assert!(!disables_tablets(cluster("LWT")).await);
    assert!(disables_tablets(cluster("LWT,TABLETS")).await);
    assert!(!disables_tablets(cluster(LWT_ON_TABLETS)).await);
    let mut upgrading = cluster(LWT_ON_TABLETS);
    upgrading.nodes[1].local("supported_features", "LWT,TABLETS");
    assert!(disables_tablets(upgrading).await);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn recognized_without_shard_awareness() {
    let cluster = Cluster::new().each(|node| node.scylladb("LWT,TABLETS"));
    assert!(disables_tablets(cluster.each(|node| node.supported.clear())).await);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn hints_use_the_tablet_repair_command() {
    let cluster = Cluster::with_tables().each(tablets).each(|node| {
        node.clear("shop.lseq_meta");
        let replication = collection(2, &["class", "NetworkTopologyStrategy", "dc1", "1"]);
        node.change("system_schema.keyspaces", "replication", &replication);
    });
    let running = cluster.start().await;
    let error = running.connect().await.unwrap().check(within(60_000)).await.unwrap_err();
    for hint in [error.hint().unwrap(), &plan(&running).await.1[0]] {
        assert_contains!(hint, "`nodetool cluster repair --incremental-mode full shop` on one");
        assert!(!hint.contains("nodetool repair"), "{hint}");
    }
}

/// Reads a sequence, and returns the node that received the request.
async fn coordinator(running: &Running, store: &CqlStore, name: &str) -> usize {
    store.read(&name.parse().unwrap(), within(60_000)).await.unwrap();
    running.requests("shop.counters").pop().unwrap().node
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn clients_without_a_tablet_map_agree_on_the_coordinator() {
    let running = Cluster::with_tables().each(tablets).start().await;
    let mut choices = BTreeSet::new();
    for _ in 0..8 {
        let store = running.connect().await.unwrap();
        let mut nodes = Vec::new();
        for name in ["a", "b", "c", "d", "e", "f"] {
            nodes.push(coordinator(&running, &store, name).await);
        }
        assert!(nodes.iter().any(|node| *node != nodes[0]), "one node gets all the load");
        choices.insert(nodes);
    }
    assert_eq!(choices.len(), 1, "{choices:?}");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn learning_the_tablet_map_keeps_the_coordinator() {
    for replicas in [[0, 1, 2], [2, 1, 0]] {
        let hint = |node: &mut MockNode| node.tablet_hint = Some(replicas.map(host_id).into());
        let running = Cluster::with_tables().each(tablets).each(hint).start().await;
        let store = running.connect().await.unwrap();
        let before = coordinator(&running, &store, "orders").await;
        let learned = async {
            let state = || store.session().get_cluster_state();
            let replicas = || state().try_get_token_endpoints("shop", "counters", Token::new(0));
            while replicas().unwrap_or_default().is_empty() {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(TIMEOUT, learned).await.unwrap();
        assert_eq!(coordinator(&running, &store, "orders").await, before);
    }
}

async fn init(store: &CqlStore) -> Result<u64, Error> {
    init_with(store, false, INIT_TIMEOUT).await
}

async fn init_with(store: &CqlStore, adopt: bool, timeout: Duration) -> Result<u64, Error> {
    let schema = TableSchema::inspect(store, INIT_TIMEOUT).await?;
    schema.create(&schema.plan(Some(&"3".parse()?), adopt)?, timeout, |_| ()).await
}

/// Makes each node answer the first statements that contain `text` with the recorded failures.
fn time_out(text: &str) -> impl Fn(&mut MockNode) {
    move |node| {
        for (error, reason) in FIRST_TRANSACTION_FAILURES {
            node.refuse_first(1, text, error, reason);
        }
    }
}

#[tokio::test]
#[ignore = "real-time: waits for a timer of the product, and needs Linux"]
async fn real_time_init_retries_each_step_on_every_server() {
    for server in [|_: &mut MockNode| (), |node: &mut MockNode| node.scylladb(LWT_ON_TABLETS)] {
        for step in ["TABLE IF NOT EXISTS shop.leases", "INSERT INTO shop.lseq_meta"] {
            let running = Cluster::new().each(server).each(time_out(step)).start().await;
            init(&running.connect().await.unwrap()).await.unwrap();
            assert!(running.requests(step).len() > FIRST_TRANSACTION_FAILURES.len(), "{step}");
        }
    }
}

#[tokio::test]
#[ignore = "real-time: waits for a timer of the product, and needs Linux"]
async fn real_time_adoption_retries_its_reads_and_writes() {
    for step in ["SELECT value FROM shop.lseq_meta", "shop.counters LIMIT", "INTO shop.sequences"] {
        let row = [("name", "orders".into()), ("value", bigint(41))];
        let cluster = Cluster::with_tables().each(|node| node.row("shop.counters", row.clone()));
        let running = cluster.each(tablets).each(time_out(step)).start().await;
        let adopted = init_with(&running.connect().await.unwrap(), true, INIT_TIMEOUT).await;
        assert_eq!(adopted.unwrap(), 1, "{step}");
    }
}

/// The schema is complete, as after an interrupted run or with manually created tables.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn init_makes_the_first_transaction_on_each_table_and_writes_nothing() {
    let cluster = Cluster::with_tables().each(tablets).each(time_out("FROM shop.counters "));
    let running = cluster.start().await;
    init(&running.connect().await.unwrap()).await.unwrap();
    assert!(running.requests("FROM shop.counters ").len() > FIRST_TRANSACTION_FAILURES.len());
    for table in ["counters", "sequences", "lseq_meta", "leases"] {
        assert!(running.requests(&format!("FROM shop.{table} "))[0].consistency.is_serial());
    }
    assert_eq!(running.requests("shop.").len(), running.requests("FROM shop.").len());
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn first_transaction_needs_no_privilege_on_an_unused_table() {
    let cluster = Cluster::with_tables().each(tablets).each(|node| {
        node.refuse("shop.leases", DbError::Unauthorized, "User app has no SELECT permission");
    });
    let running = cluster.start().await;
    init(&running.connect().await.unwrap()).await.unwrap();
    assert_eq!(running.requests("shop.leases").len(), 1);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn init_fails_if_the_first_transaction_never_succeeds() {
    let [_, (error, reason)] = FIRST_TRANSACTION_FAILURES;
    let refuse = |node: &mut MockNode| node.refuse("FROM shop.counters ", error.clone(), reason);
    let running = Cluster::with_tables().each(tablets).each(refuse).start().await;
    let store = running.connect().await.unwrap();
    let failed = with_frozen_clock(init_with(&store, false, ONE_ATTEMPT)).await;
    assert_contains!(format!("{:?}", failed.unwrap_err()), "first transaction on shop.counters");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn reservation_records_are_purged_without_a_repair() {
    let running = Cluster::new().each(|node| node.scylladb(LWT_ON_TABLETS)).start().await;
    let (mut statements, _) = plan(&running).await;
    statements.retain(|statement| statement.ends_with("tombstone_gc = {'mode': 'timeout'}"));
    assert_eq!(statements.len(), 1);
    assert_contains!(statements[0], "shop.reservations");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn too_few_racks_get_a_hint() {
    let invalid = "The option `rf_rack_valid_keyspaces` is enabled. It requires that all keyspaces \
        are RF-rack-valid.";
    let too_few = "Replication factor 3 exceeds the number of racks (1) in dc dc1";
    for (error, reason) in [(DbError::Invalid, invalid), (DbError::ConfigError, too_few)] {
        let cluster = Cluster::new().each(|node| {
            node.scylladb(LWT_ON_TABLETS);
            node.refuse("CREATE KEYSPACE", error.clone(), reason);
        });
        let running = cluster.start().await;
        let error = init(&running.connect().await.unwrap()).await.unwrap_err();
        assert_contains!(error.hint().unwrap(), "one replica per rack");
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn reserved_keyspace_names_are_quoted() {
    let running = Cluster::new().each(|node| node.scylladb("LWT")).start().await;
    let session = running.connect().await.unwrap().session().clone();
    for name in ["ann", "cast", "concurrency"] {
        init(&CqlStore::from_session(session.clone(), name).unwrap()).await.unwrap();
        assert_eq!(running.requests(&format!("KEYSPACE IF NOT EXISTS \"{name}\"")).len(), 1);
    }
}

/// ScyllaDB reports a write timeout if replicas become unavailable after the decision.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn s3_timeout_after_the_decision_is_unknown() {
    let timeout = DbError::WriteTimeout {
        consistency: Consistency::Quorum,
        received: 1,
        required: 2,
        write_type: WriteType::Cas,
    };
    let cluster = Cluster::with_tables().each(|node| {
        node.scylladb("LWT");
        node.refuse("INSERT", timeout.clone(), "Operation timed out");
    });
    let running = cluster.start().await;
    let store = running.connect().await.unwrap();
    let deadline = Instant::now() + INIT_TIMEOUT;
    let written = store.write_birth(&"orders".parse().unwrap(), Uuid::nil(), None, deadline).await;
    assert_eq!(written.unwrap_err().kind(), StoreErrorKind::Unknown);
    assert_eq!(running.requests("INSERT").len(), 1);
}
