//! Quorum reads open a healthy sequence, and no other (S40).

use lamport_seq::__private::{open_per_key, open_sequence};
use lamport_seq::StopCause;
use test_support::outage::Databases;
use test_support::{assert_matches, stop_cause};
use uuid::Uuid;

use super::*;

/// Returns a function that connects to `cluster`, after giving that a watermark store.
async fn with_watermark_store(cluster: &Cluster) -> impl Fn() -> StoreHandle {
    let options = Databases::undeclared().options();
    let connect = move || cluster.connect().with_watermarks(options.clone());
    declare(&Catalog::new(&connect()), Declaration::Independent).await.unwrap();
    connect
}

async fn serial_reads_of_command(cluster: &Cluster, store: StoreHandle) -> u32 {
    cluster.state().serial_reads = 0;
    alloc(store, "orders").await.unwrap();
    cluster.state().serial_reads
}

#[tokio::test(start_paused = true)]
async fn s7_s40_a_new_client_needs_no_serial_read() {
    let cluster = Cluster::start().await;
    assert_eq!(serial_reads_of_command(&cluster, cluster.connect()).await, 0);

    let connect = with_watermark_store(&cluster).await;
    assert_eq!(serial_reads_of_command(&cluster, connect()).await, 0);
}

#[tokio::test(start_paused = true)]
async fn s40_a_row_behind_its_watermark_is_not_opened() {
    let cluster = Cluster::start().await;
    let snapshot = cluster.snapshot(0);
    cluster.alloc("orders").await.unwrap();
    cluster.damage_all(|tables| tables.timestamps.clone_from(&snapshot.timestamps));

    let opened = open_sequence(&cluster.connect(), "orders").await;
    assert_matches!(stop_cause(opened), StopCause::RolledBack { .. });
}

#[tokio::test(start_paused = true)]
async fn s40_a_row_with_another_identity_is_not_opened() {
    let cluster = Cluster::start().await;
    cluster.damage_all(|tables| {
        tables.creations.insert(name("orders"), (u64::MAX, Uuid::max()));
    });

    let opened = open_sequence(&cluster.connect(), "orders").await;
    assert_matches!(stop_cause(opened), StopCause::Recreated { .. });
}

#[tokio::test(start_paused = true)]
async fn s40_opening_repairs_a_lost_widening() {
    let cluster = Cluster::start().await;
    let connect = with_watermark_store(&cluster).await;
    let snapshot = cluster.snapshot(0);
    Catalog::new(&connect()).alter("pins", None, Some(9_999_999)).await.unwrap();
    cluster.restore(&snapshot);

    let pins = open_sequence(&connect(), "pins").await.unwrap();
    assert_eq!(pins.definition().max_value(), 9_999_999);
}

#[tokio::test(start_paused = true)]
async fn s33_a_reservation_below_the_ceiling_takes_three_round_trips() {
    let cluster = Cluster::start().await;
    let (_server, orders) = cluster.serve("orders").await;
    let round_trip = cluster.state().round_trip;

    // The evidence and the ceiling, the write, and its confirmation.
    for pause in [0, 1, 50, 99, 150, 250, 1000] {
        sleep(Duration::from_millis(pause)).await;
        let began = tokio::time::Instant::now();
        reserve(&orders).await.unwrap();
        assert!(began.elapsed() <= 3 * round_trip, "{:?} after {pause} ms", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn s40_a_key_needs_no_serial_read_whether_or_not_it_has_a_row() {
    let cluster = Cluster::start().await;
    let connect = with_watermark_store(&cluster).await;
    Catalog::new(&connect()).create_per_key("tickets", Definition::default()).await.unwrap();

    for expected in [1, 2] {
        let tickets = open_per_key(&connect(), "tickets").await.unwrap();
        cluster.state().serial_reads = 0;
        assert_eq!(tickets.next_id("acme").await.unwrap(), expected);
        assert_eq!(cluster.state().serial_reads, 0);
    }
}
