//! A quorum read confirms an applied write only if it shows exactly that write (S7).

use lamport_seq::{LamportTimestamp, StopCause};
use test_support::{assert_matches, stop_cause};
use uuid::Uuid;

use super::*;

/// Returns a sequence whose last reservation is so recent that the next one begins with its write.
async fn busy_sequence(cluster: &Cluster) -> Sequence {
    let sequence = open_sequence(&cluster.connect(), "orders").await.unwrap();
    reserve(&sequence).await.unwrap();
    cluster.state().serial_reads = 0;
    sequence
}

/// Reserves an ID, and applies `change` to all replicas between the write and its confirming read.
async fn reserve_during(
    cluster: &Cluster,
    sequence: &Sequence,
    change: impl Fn(&mut Tables),
) -> Result<i64, Error> {
    let row = || cluster.snapshot(0).timestamps[&name("orders")];
    let before = row();
    let interfere = async {
        while row() == before {
            sleep(Duration::from_millis(1)).await;
        }
        cluster.damage_all(change);
    };
    tokio::join!(reserve(sequence), interfere).0
}

fn set_row(tables: &mut Tables, value: i64) {
    tables.timestamps.get_mut(&name("orders")).unwrap().1 =
        LamportTimestamp::new(value, Uuid::max());
}

#[tokio::test(start_paused = true)]
async fn s7_a_later_value_is_read_again_serially() {
    let cluster = Cluster::start().await;
    let sequence = busy_sequence(&cluster).await;
    let reserved = reserve_during(&cluster, &sequence, |tables| set_row(tables, 10)).await;
    assert_eq!((reserved.unwrap(), cluster.state().serial_reads), (3, 1));
}

#[tokio::test(start_paused = true)]
async fn s7_the_same_value_from_another_attempt_confirms_nothing() {
    let cluster = Cluster::start().await;
    let sequence = busy_sequence(&cluster).await;
    let reserved = reserve_during(&cluster, &sequence, |tables| set_row(tables, 3)).await;
    assert_matches!(stop_cause(reserved), StopCause::Shadowed { .. });
}

#[tokio::test(start_paused = true)]
async fn s7_s27_a_dropped_row_confirms_nothing() {
    let cluster = Cluster::start().await;
    let sequence = busy_sequence(&cluster).await;
    let flag = |tables: &mut Tables| {
        tables.definitions.get_mut(&name("orders")).unwrap().1.retired = true;
    };
    assert_eq!(stop_cause(reserve_during(&cluster, &sequence, flag).await), StopCause::Retired);
}
