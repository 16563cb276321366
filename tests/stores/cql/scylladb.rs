//! ScyllaDB, simulated from its documentation and source code.

use std::collections::BTreeSet;
use std::time::Duration;

use lamport_seq::Error;
use lamport_seq::store::Store;
use lamport_seq::store::cql::scylla::errors::{DbError, WriteType};
use lamport_seq::store::cql::scylla::statement::Consistency;
use lamport_seq::store::cql::{CqlStore, Schema};
use test_support::mock_cql::{Cluster, LWT_ON_TABLETS, MockNode, Running, collection, host_id};
use test_support::{assert_contains, assert_matches};

use super::{TIMEOUT, plan, within};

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
async fn recognized_without_shard_awareness() {
    let cluster = Cluster::new().each(|node| node.scylladb("LWT,TABLETS"));
    assert!(disables_tablets(cluster.each(|node| node.supported.clear())).await);
}

#[tokio::test]
async fn hints_use_the_tablet_repair_command() {
    let cluster = Cluster::with_tables().each(tablets).each(|node| {
        node.clear("shop.lseq_meta");
        let replication = collection(2, &["class", "NetworkTopologyStrategy", "dc1", "1"]);
        node.change("system_schema.keyspaces", "replication", &replication);
    });
    let running = cluster.start().await;
    let error = running.connect().await.unwrap().check(within(5000)).await.unwrap_err();
    for hint in [error.hint().unwrap(), &plan(&running).await.1[0]] {
        assert_contains!(hint, "`nodetool cluster repair --incremental-mode full shop` on one");
        assert!(!hint.contains("nodetool repair"), "{hint}");
    }
}

/// Reads a sequence, and returns the node that received the request.
async fn coordinator(running: &Running, store: &CqlStore, name: &str) -> usize {
    store.read(&name.parse().unwrap(), within(5000)).await.unwrap();
    running.requests("shop.counters").pop().unwrap().node
}

#[tokio::test]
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
async fn learning_the_tablet_map_keeps_the_coordinator() {
    for replicas in [[0, 1, 2], [2, 1, 0]] {
        let hint = |node: &mut MockNode| node.tablet_hint = Some(replicas.map(host_id).into());
        let running = Cluster::with_tables().each(tablets).each(hint).start().await;
        let store = running.connect().await.unwrap();
        let before = coordinator(&running, &store, "orders").await;
        let learned = async {
            let state = || store.session().get_cluster_state();
            while state().get_endpoints("shop", "counters", &("orders",)).unwrap().is_empty() {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(TIMEOUT, learned).await.unwrap();
        assert_eq!(coordinator(&running, &store, "orders").await, before);
    }
}

async fn init(store: &CqlStore) -> Result<u64, Error> {
    let schema = Schema::inspect(store, TIMEOUT).await?;
    schema.apply(&schema.plan(Some(&"3".parse()?), false)?, TIMEOUT, |_| ()).await
}

#[tokio::test]
async fn init_creates_the_paxos_tables() {
    let running = Cluster::new().each(|node| node.scylladb(LWT_ON_TABLETS)).start().await;
    init(&running.connect().await.unwrap()).await.unwrap();
    for table in ["counters", "sequences", "leases"] {
        assert!(running.requests(&format!("FROM shop.{table} "))[0].consistency.is_serial());
    }
}

#[tokio::test]
async fn too_few_racks_get_a_hint() {
    let reason = "The option `rf_rack_valid_keyspaces` is enabled. It requires that all keyspaces \
        are RF-rack-valid.";
    let cluster = Cluster::new().each(|node| {
        node.scylladb(LWT_ON_TABLETS);
        node.refuse("CREATE KEYSPACE", DbError::Invalid, reason);
    });
    let running = cluster.start().await;
    let error = init(&running.connect().await.unwrap()).await.unwrap_err();
    assert_contains!(error.hint().unwrap(), "one replica per rack");
}

#[tokio::test]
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
async fn s3_timeout_after_the_decision_is_unknown() {
    let timeout = DbError::WriteTimeout {
        consistency: Consistency::Quorum,
        received: 1,
        required: 2,
        write_type: WriteType::Cas,
    };
    let cluster = Cluster::new().each(|node| {
        node.scylladb("LWT");
        node.refuse("INSERT", timeout.clone(), "Operation timed out");
    });
    let running = cluster.start().await;
    assert_matches!(init(&running.connect().await.unwrap()).await, Err(Error::Unknown { .. }));
    assert_eq!(running.requests("INSERT").len(), 1);
}
