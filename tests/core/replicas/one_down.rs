//! What operators and starting servers can do while one replica is down (S37).

use lamport_seq::__private::{admin, open_per_key};
use lamport_seq::{Advance, StopCause};
use test_support::{SharedBuffer, assert_contains, assert_matches};

use super::*;

#[tokio::test(start_paused = true)]
async fn s37_an_operator_sees_and_recreates_a_missing_row_that_clients_wait_for() {
    let log = SharedBuffer::default();
    let _guard = log.listen();
    let cluster = Cluster::start().await;
    cluster.damage_all(|tables| {
        tables.creations.insert(name("half"), tables.creations[&name("orders")]);
    });
    cluster.stop_node(0);

    let catalog = Catalog::new(&cluster.connect());
    let error = admin::inspect(&catalog, &name("half")).await.unwrap_err();
    assert_eq!(error.stop().unwrap().cause, StopCause::Missing);
    assert_contains!(log.text(), "a replica has not responded");
    assert!(catalog.get("half").await.unwrap_err().is_retryable());
    assert!(cluster.alloc("half").await.unwrap_err().is_retryable());

    catalog.advance("half", Advance::above(7).recreate(Definition::default())).await.unwrap();
    assert_eq!(cluster.alloc("half").await.unwrap(), 8);
}

#[tokio::test(start_paused = true)]
async fn s37_inspecting_a_lagging_quorum_stops_nothing() {
    let cluster = Cluster::start().await;
    let host = MemoryStore::new();
    let store = cluster.connect_from(&host);
    let catalog = Catalog::new(&store);
    catalog.create_per_key("tickets", Definition::default()).await.unwrap();
    let ticket = async || open_per_key(&store, "tickets").await?.next_id("a").await;
    let old = cluster.snapshot(0);
    assert_eq!(ticket().await.unwrap(), 1);
    assert_eq!(cluster.alloc("orders").await.unwrap(), 2);
    cluster.damage_all_but(0, |tables| tables.timestamps.clone_from(&old.timestamps));
    cluster.stop_node(0);

    let rollback = async |text| admin::inspect(&catalog, &name(text)).await.unwrap().rollback;
    assert_matches!(rollback("orders").await, Some(StopCause::RolledBack { .. }));
    assert_matches!(rollback("tickets").await, Some(StopCause::KeyRolledBack { .. }));
    assert_eq!(catalog.list(None, 10).await.unwrap().len(), NAMES.len() + 1);
    assert!(ticket().await.unwrap_err().is_retryable());

    cluster.start_nodes().await;
    assert_eq!(alloc(store.clone(), "orders").await.unwrap(), 3);
    assert_eq!(ticket().await.unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn s37_a_sequence_that_waits_for_a_replica_does_not_keep_a_server_from_starting() {
    let damages: [fn(&mut Tables); 3] = [
        |tables| tables.timestamps.clear(),
        |tables| tables.definitions.clear(),
        |tables| {
            tables.timestamps.clear();
            tables.creations.clear();
        },
    ];
    let creation =
        admin::Creation { definition: Definition::default(), is_per_key: false, may_exist: false };

    for damage in damages {
        let cluster = Cluster::start().await;
        cluster.damage_all_but(0, damage);
        cluster.stop_node(0);

        let catalog = Catalog::new(&cluster.connect());
        creation.create_each(&catalog, &[name("orders")], &Err).await.unwrap();
        creation.create_each(&catalog, &[name("new")], &Err).await.unwrap();
        assert_eq!(cluster.alloc("new").await.unwrap(), 1);

        cluster.start_nodes().await;
        assert_eq!(cluster.alloc("orders").await.unwrap(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn s38_a_dead_node_gets_its_pass_when_it_returns_too_soon_for_an_earlier_one() {
    let cluster = Cluster::start().await;
    cluster.stop_node(0);
    cluster.state().tables[0] = Tables::default();
    sleep(2 * MINUTE).await;

    let _server = cluster.serve("orders").await;
    cluster.state().slowest = Some(0);
    cluster.state().started[0] = Some(cluster.now());
    sleep(10 * SECOND).await;
    assert_eq!(cluster.snapshot(0).definitions.len(), NAMES.len());
}
