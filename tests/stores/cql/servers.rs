//! Cassandra versions, and services that imitate Cassandra.

use std::sync::Arc;

use lamport_seq::Error;
use lamport_seq::store::cql::scylla::client::session_builder::SessionBuilder;
use lamport_seq::store::cql::{CqlStore, Schema};
use lamport_seq::store::{Store, StoreErrorKind};
use test_support::mock_cql::{Cluster, MockNode, SAFE};
use test_support::{assert_contains, assert_matches};

use super::{TIMEOUT, plan, warnings, within};

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn unsupported_services_are_refused_on_any_session() {
    for (name, version, expected) in [
        ("Amazon Keyspaces", "3.11.2", "Amazon Keyspaces is not supported: it rejects the consist"),
        ("CosmosProd", "3.11.0", "Azure Cosmos DB is not supported: it rejects the required"),
    ] {
        let cluster = Cluster::with_tables().each(|node| {
            node.local("cluster_name", name);
            node.local("release_version", version);
        });
        let running = cluster.start().await;
        let Err(Error::Refused { source, .. }) = running.connect().await else { panic!("{name}") };
        assert_contains!(source, expected);

        let session = SessionBuilder::new().known_node_addr(running.contact_point);
        let session = Box::pin(session.build()).await.unwrap();
        let store = CqlStore::from_session(Arc::new(session), "shop").unwrap();
        assert_contains!(store.check(within(60_000)).await.unwrap_err(), expected);
        let lease = store.read_lease(&"job".parse().unwrap(), within(60_000)).await;
        assert_contains!(lease.unwrap_err(), expected);
        assert_matches!(Schema::inspect(&store, TIMEOUT).await, Err(Error::Refused { .. }));
        assert!(running.requests("shop.").is_empty());
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn cassandra_may_have_the_cluster_name_of_cosmos_db() {
    let cluster = Cluster::with_tables().each(|node| node.local("cluster_name", "CosmosProd"));
    let running = cluster.start().await;
    running.connect().await.unwrap().check(within(60_000)).await.unwrap();
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn untested_server_gets_a_warning_and_unchanged_consistency() {
    let cluster = Cluster::with_tables().each(|node| node.local("dse_version", "6.8.50"));
    let running = cluster.start().await;
    assert_contains!(plan(&running).await.1[0], "DataStax Enterprise is untested");
    assert!(running.requests("shop.lseq_meta")[0].consistency.is_serial());
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn cassandra_3_11_gets_warnings_without_a_settings_table() {
    let warnings = warnings(|node| node.local("release_version", "3.11.19")).await;
    assert_eq!(warnings.len(), 2, "{warnings:?}");
    assert_contains!(warnings[0], "only has Paxos v1");
    assert_contains!(warnings[1], "process crash", "commitlog_sync_batch_window_in_ms");
}

/// Returns the planned `CREATE TABLE` statements, starting with `counters`.
async fn tables(change: fn(&mut MockNode)) -> Vec<String> {
    let (mut statements, _) = plan(&Cluster::new().each(change).start().await).await;
    statements.retain(|statement| statement.starts_with("CREATE TABLE"));
    statements
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn tables_opt_out_of_accord_where_it_exists() {
    let opts_out = |statement: &String| statement.contains("AND transactional_mode = 'off'");
    assert!(tables(|node| node.local("release_version", "6.0-alpha2")).await.iter().all(opts_out));
    assert!(!tables(|_| ()).await.iter().any(opts_out));
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn s17_counters_gets_a_random_id_where_table_ids_repeat() {
    let id = async |change| tables(change).await[0].split("AND ID = ").nth(1).map(str::to_owned);
    assert_eq!(id(|node| node.settings(&SAFE)).await, None);
    let sequential = id(|node| node.local("release_version", "6.0-alpha2")).await;
    let by_name =
        id(|node| node.settings(&[SAFE[0], ("use_deterministic_table_id", "true")])).await;
    assert_ne!(sequential.unwrap(), by_name.unwrap());
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn s9_accord_tables_are_rejected() {
    for (table, mode, from, expected) in [
        ("counters", "off", "none", None),
        ("orders", "full", "none", None),
        ("counters", "full", "none", Some("shop.counters has transactional_mode = 'full'")),
        ("watermarks", "mixed_reads", "off", Some("transactional_mode = 'mixed_reads'")),
        ("leases", "off", "full", Some("transactional_migration_from = 'full'")),
    ] {
        let cluster =
            Cluster::with_tables().each(|node| node.transactional_mode(table, mode, from));
        let running = cluster.start().await;
        let store = running.connect().await.unwrap();
        let lease = store.read_lease(&"job".parse().unwrap(), within(60_000)).await.map(drop);
        for result in [store.check(within(60_000)).await, lease] {
            match expected {
                Some(expected) => assert_contains!(result.unwrap_err(), expected),
                None => result.unwrap(),
            }
        }
        assert_eq!(Schema::inspect(&store, TIMEOUT).await.is_err(), expected.is_some());
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn s9_unreadable_transactional_mode_is_rejected() {
    let cluster = Cluster::with_tables().each(|node| node.local("release_version", "6.0.0"));
    let running = cluster.start().await;
    let error = running.connect().await.unwrap().check(within(60_000)).await.unwrap_err();
    assert_eq!(error.kind(), StoreErrorKind::Refused);
}
