//! What does and what does not stop every sequence (S39).

use lamport_seq::__private::open_sequence;
use lamport_seq::__private::recovery::request_evidence;
use lamport_seq::{Advance, StopCause};
use test_support::{assert_contains, assert_matches, stop_cause};
use tokio::time::timeout;

use super::operator::Table;
use super::*;

async fn assert_stopped_for_restore(cluster: &Cluster, name: &str) {
    let error = cluster.alloc(name).await.unwrap_err();
    assert_contains!(error.hint().unwrap(), "the whole store has lost writes");
}

/// Restores the store, after the returned host has taken an ID from `witness`.
async fn restore_behind_host(cluster: &Cluster, witness: &str) -> MemoryStore {
    let snapshot = cluster.snapshot(0);
    let host = MemoryStore::new();
    alloc(cluster.connect_from(&host), witness).await.unwrap();
    cluster.restore(&snapshot);
    host
}

#[tokio::test(start_paused = true)]
async fn s39_two_commands_at_once_stop_every_sequence_until_the_recovery() {
    let cluster = Cluster::start().await;
    let (_server, refunds) = cluster.serve("refunds").await;
    refunds.warm_up().await.unwrap();
    let host = restore_behind_host(&cluster, "orders").await;

    let command = || alloc(cluster.connect_from(&host), "orders");
    let (first, second) = tokio::join!(command(), command());
    for result in [first, second] {
        assert_matches!(stop_cause(result), StopCause::RolledBack { .. });
    }
    sleep(MINUTE).await;
    assert_eq!(stop_cause(refunds.next_id().await), StopCause::AwaitingRecovery);
    assert_stopped_for_restore(&cluster, "pins").await;

    cluster.recover(RecoveryOptions::default().margin(1000)).await.unwrap();
    assert!(refunds.next_id().await.unwrap() < -1000);
    assert!(command().await.unwrap() > 1000);
}

#[tokio::test(start_paused = true)]
async fn s39_a_server_stops_every_sequence_of_a_slow_cluster() {
    let cluster = Cluster::start().await;
    let snapshot = cluster.snapshot(0);
    let (_server, orders) = cluster.serve("orders").await;
    reserve(&orders).await.unwrap();

    cluster.state().round_trip = SECOND / 2;
    cluster.restore(&snapshot);
    reserve(&orders).await.unwrap_err();
    sleep(MINUTE).await;

    cluster.state().round_trip = Duration::ZERO;
    assert_stopped_for_restore(&cluster, "refunds").await;
}

#[test]
fn s39_the_next_command_finishes_the_work_of_a_killed_one() {
    // Dropping a runtime ends its tasks too, as killing a process does.
    let runtime = || {
        tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()
            .unwrap()
    };
    let (cluster, host, names) = runtime().block_on(async {
        let cluster = Cluster::start().await;
        let names = cluster.create_many(70).await;
        let host = restore_behind_host(&cluster, "orders").await;
        let stops = || {
            let entries = cluster.snapshot(0).watermarks.into_keys();
            entries.filter(|(scope, _)| scope == "journal/margins").count()
        };

        let mut command = Box::pin(alloc(cluster.connect_from(&host), "orders"));
        while stops() == 0 {
            timeout(Duration::from_millis(2), &mut command).await.unwrap_err();
        }
        assert!(stops() < names.len());
        (cluster, host, names)
    });

    runtime().block_on(async {
        alloc(cluster.connect_from(&host), "orders").await.unwrap_err();
        for name in &names {
            assert_stopped_for_restore(&cluster, name).await;
        }
    });
}

#[tokio::test(start_paused = true)]
async fn s39_a_server_follows_a_restore_that_empties_and_fills_one_table_at_a_time() {
    let cluster = Cluster::start().await;
    let snapshot = cluster.snapshot(0);
    let (_server, orders) = cluster.serve("orders").await;
    reserve(&orders).await.unwrap();

    let steps: [fn(&mut Tables, &Tables); 4] = [
        |tables, _| tables.timestamps.clear(),
        |tables, _| tables.creations.clear(),
        |tables, _| tables.watermarks.clear(),
        |tables, old| tables.timestamps.clone_from(&old.timestamps),
    ];
    for step in steps {
        cluster.damage_all(|tables| step(tables, &snapshot));
        sleep(10 * SECOND).await;
    }
    cluster.damage_all(|tables| tables.creations.clone_from(&snapshot.creations));
    cluster.load(Table::Watermarks, &snapshot);
    assert_stopped_for_restore(&cluster, "refunds").await;

    // A second restore erases those stops.
    cluster.restore(&snapshot);
    sleep(3 * SECOND).await;
    assert_stopped_for_restore(&cluster, "refunds").await;
}

#[tokio::test(start_paused = true)]
async fn s39_a_server_keeps_the_proof_until_all_replicas_can_confirm_it() {
    let cluster = Cluster::start().await;
    let snapshot = cluster.snapshot(0);
    let (_server, orders) = cluster.serve("orders").await;
    reserve(&orders).await.unwrap();

    cluster.stop_node(0);
    cluster.restore(&snapshot);
    assert!(reserve(&orders).await.unwrap_err().is_retryable());
    cluster.start_nodes().await;
    sleep(10 * SECOND).await;
    assert_stopped_for_restore(&cluster, "refunds").await;
}

#[tokio::test(start_paused = true)]
async fn s39_a_loss_beyond_the_skip_stops_every_sequence() {
    let cluster = Cluster::start().await;
    let host = MemoryStore::new();
    let snapshot = cluster.snapshot(0);
    let orders = open_sequence(&cluster.connect_from(&host), "orders").await.unwrap();
    orders.reserve(1_200_000).await.unwrap();
    drop(orders);

    cluster.restore(&snapshot);
    cluster.restart_all().await;
    alloc(cluster.connect_from(&host), "orders").await.unwrap_err();
    assert_stopped_for_restore(&cluster, "refunds").await;
}

#[tokio::test(start_paused = true)]
async fn s39_a_loss_below_the_ceiling_stops_no_sequence_after_a_crash() {
    let cluster = Cluster::start().await;
    let host = restore_behind_host(&cluster, "pins").await;
    cluster.restart_all().await;

    assert_eq!(cluster.alloc("orders").await.unwrap(), 1_000_002);
    assert_eq!(alloc(cluster.connect_from(&host), "pins").await.unwrap(), 1001);
    assert_eq!(cluster.alloc("orders").await.unwrap(), 1_000_003);
}

#[tokio::test(start_paused = true)]
async fn s39_a_creation_by_an_advance_that_a_crash_has_lost_is_no_restore() {
    let cluster = Cluster::start().await;
    let snapshot = cluster.snapshot(0);

    let host = MemoryStore::new();
    let catalog = Catalog::new(&cluster.connect_from(&host));
    let creation = Advance::above(5_000_000).recreate(Definition::default());
    timeout(5 * SECOND, catalog.advance("new", creation)).await.unwrap_err();
    drop(catalog);
    cluster.restore(&snapshot);
    cluster.restart_all().await;

    assert_matches!(alloc(cluster.connect_from(&host), "new").await, Err(Error::NotFound { .. }));
    assert_eq!(cluster.alloc("refunds").await.unwrap(), -1_000_002);
}

#[tokio::test(start_paused = true)]
async fn s39_an_edited_row_stops_only_its_own_sequence() {
    let cluster = Cluster::start().await;
    let host = MemoryStore::new();
    let old = cluster.snapshot(0);
    let (_server, orders) = cluster.serve("orders").await;
    reserve(&orders).await.unwrap();
    let lagging = cluster.snapshot(0);
    alloc(cluster.connect_from(&host), "orders").await.unwrap();

    cluster.damage_all(|tables| {
        tables.timestamps.clone_from(&old.timestamps);
        // The command was killed before its delayed write to the store's own watermarks.
        tables.watermarks.clone_from(&lagging.watermarks);
    });
    assert_matches!(alloc(cluster.connect_from(&host), "orders").await, Err(Error::Stopped(_)));
    sleep(MINUTE).await;
    assert_eq!(cluster.alloc("refunds").await.unwrap(), -2);
}

#[tokio::test(start_paused = true)]
async fn s39_the_evidence_of_another_store_stops_nothing() {
    let cluster = Cluster::start().await;
    let host = MemoryStore::new();
    let (_server, orders) = cluster.serve("orders").await;
    alloc(cluster.connect_from(&host), "pins").await.unwrap();
    reserve(&orders).await.unwrap();

    cluster.recreate_tables(|| 40 * SECOND).await;
    cluster.initialize().await;
    sleep(MINUTE).await;
    assert_eq!(alloc(cluster.connect_from(&host), "pins").await.unwrap(), 2);
    assert_eq!(cluster.alloc("orders").await.unwrap(), 2);
    assert_eq!(cluster.alloc("refunds").await.unwrap(), -2);
}

#[tokio::test(start_paused = true)]
async fn s39_a_gap_still_needs_consent_and_complete_evidence_avoids_it() {
    let cluster = Cluster::start().await;
    let catalog = Catalog::new(&cluster.connect());
    catalog.create("invoices", Definition::builder().strict(true).build().unwrap()).await.unwrap();
    let host = restore_behind_host(&cluster, "orders").await;
    alloc(cluster.connect_from(&host), "orders").await.unwrap_err();

    assert_matches!(
        cluster.recover(RecoveryOptions::default()).await,
        Err(Error::RecoveryBlocked { .. })
    );
    assert_stopped_for_restore(&cluster, "invoices").await;

    let recovery = RecoveryRun::new(&catalog, RecoveryOptions::default().complete(true));
    recovery.only([name("orders")]).execute().await.unwrap();
    assert_eq!(cluster.alloc("invoices").await.unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn s39_a_sequence_that_the_backup_brings_back_intact_still_stops_the_others() {
    let cluster = Cluster::start().await;
    let _server = cluster.serve("orders").await;
    let snapshot = cluster.snapshot(0);

    cluster.restore(&Tables::default());
    sleep(10 * SECOND).await;
    cluster.restore(&snapshot);
    sleep(3 * SECOND).await;
    for name in NAMES {
        assert_stopped_for_restore(&cluster, name).await;
    }
}

#[tokio::test(start_paused = true)]
async fn s39_a_second_witness_does_not_stop_the_recovered_sequences_again() {
    let cluster = Cluster::start().await;
    let snapshot = cluster.snapshot(0);
    let (client, orders) = cluster.serve("orders").await;
    let refunds = client.sequence("refunds").await.unwrap();
    reserve(&refunds).await.unwrap();
    reserve(&orders).await.unwrap();
    cluster.restore(&snapshot);
    sleep(MINUTE).await;

    let options = RecoveryOptions::default().complete(true);
    let recovery = RecoveryRun::new(&Catalog::new(&cluster.connect()), options);
    recovery.only([name("orders")]).execute().await.unwrap();
    sleep(MINUTE).await;
    assert_eq!(cluster.alloc("pins").await.unwrap(), 2);
    assert!(reserve(&orders).await.unwrap() > 2);
    assert_matches!(reserve(&refunds).await, Err(Error::Stopped(_)));
}

#[tokio::test(start_paused = true)]
async fn s39_a_server_does_not_write_its_watermark_into_a_table_that_is_being_emptied() {
    let cluster = Cluster::start().await;
    let snapshot = cluster.snapshot(0);
    let (_server, orders) = cluster.serve("orders").await;
    reserve(&orders).await.unwrap();

    for table in Table::ALL {
        cluster.truncate(table, 10 * SECOND).await;
    }
    cluster.load_all(&snapshot);
    sleep(10 * SECOND).await;
    assert_stopped_for_restore(&cluster, "refunds").await;
}

#[tokio::test(start_paused = true)]
async fn s39_a_server_keeps_the_proof_until_new_tables_are_filled() {
    let cluster = Cluster::start().await;
    let snapshot = cluster.snapshot(0);
    let (_server, orders) = cluster.serve("orders").await;
    reserve(&orders).await.unwrap();

    cluster.recreate_tables(|| SECOND).await;
    sleep(MINUTE).await;
    cluster.load_all(&snapshot);
    sleep(10 * SECOND).await;
    assert_stopped_for_restore(&cluster, "refunds").await;
}

#[tokio::test(start_paused = true)]
async fn s39_a_server_carries_no_stop_into_the_next_keyspace() {
    let cluster = Cluster::start().await;
    let host = MemoryStore::new();
    let server = Client::from_handle(cluster.connect_from(&host)).await.unwrap();
    let pins = server.sequence("pins").await.unwrap();
    cluster.damage_all(|tables| tables.ceilings.retain(|(name, _), _| name.as_str() != "pins"));
    cluster.restart_all().await;
    sleep(MINUTE).await;
    assert_eq!(stop_cause(reserve(&pins).await), StopCause::AwaitingRecovery);

    cluster.recreate_tables(|| SECOND).await;
    cluster.initialize().await;
    request_evidence(&Catalog::new(&cluster.connect()), "pins").await.unwrap();
    sleep(MINUTE).await;
    assert_eq!(cluster.alloc("pins").await.unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn s25_a_skip_that_meets_incomplete_tables_stops_nothing() {
    let cluster = Cluster::start().await;
    let _server = cluster.serve("orders").await;

    tokio::join!(cluster.restart_all(), cluster.recreate_tables(|| 10 * SECOND));
    cluster.initialize().await;
    assert_eq!(cluster.alloc("orders").await.unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn s39_a_host_that_has_missed_the_recovery_stops_only_its_own_sequence() {
    let cluster = Cluster::start().await;
    let snapshot = cluster.snapshot(0);
    let host = MemoryStore::new();
    let trial = cluster.create_many(1).await.remove(0);
    alloc(cluster.connect_from(&host), &trial).await.unwrap();

    cluster.restore(&snapshot);
    cluster.recover(RecoveryOptions::default().complete(false).margin(1000)).await.unwrap();
    cluster.create_many(1).await;
    assert_matches!(alloc(cluster.connect_from(&host), &trial).await, Err(Error::Stopped(_)));
    assert!(cluster.alloc("orders").await.unwrap() > 1000);
}

#[tokio::test(start_paused = true)]
async fn s39_a_lost_advance_proves_a_restore_only_if_it_had_reached_the_disks() {
    let cluster = Cluster::start().await;
    let (_server, orders) = cluster.serve("orders").await;
    let host = MemoryStore::new();
    let advance = async |above| {
        Catalog::new(&cluster.connect_from(&host)).advance("orders", Advance::above(above)).await
    };

    let on_disk = cluster.snapshot(0);
    timeout(5 * SECOND, advance(9_000_000)).await.unwrap_err();
    cluster.restore(&on_disk);
    cluster.restart_all().await;
    advance(9_000_000).await.unwrap();
    sleep(MINUTE).await;
    assert!(reserve(&orders).await.unwrap() > 9_000_000);
    assert!(cluster.alloc("refunds").await.unwrap() < -1_000_000);

    let backup = cluster.snapshot(0);
    let catalog = Catalog::new(&cluster.connect_from(&host));
    catalog.advance("refunds", Advance::above(-9_000_000)).await.unwrap();
    cluster.restore(&backup);
    alloc(cluster.connect_from(&host), "refunds").await.unwrap_err();
    assert_stopped_for_restore(&cluster, "orders").await;
}
