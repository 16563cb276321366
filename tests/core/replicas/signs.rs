//! Truncations that only the cluster itself shows (S43).

use lamport_seq::__private::store::{SignSource, Signs, Table, Truncation};
use lamport_seq::StopCause;
use lamport_seq::store::StoreFuture;
use test_support::stop_cause;
use tokio::time::{Instant, timeout};

use super::*;

/// Longer than the writes of a recovery take.
const RECOVERY_TIME: Duration = Duration::from_millis(900);

impl SignSource for Cluster {
    fn read_signs(&self, _: Instant) -> StoreFuture<'_, Signs> {
        let state = self.state();
        let truncations = state.truncations.iter().flatten().zip(&state.started);
        let reported =
            truncations.map(|(it, started)| started.map_or(Truncation::Unknown, |_| *it));
        let signs = Signs {
            tables: vec![Table { id: state.instance, created: None }],
            truncations: state.host_ids.iter().copied().zip(reported).collect(),
        };
        Box::pin(async { Ok(signs) })
    }

    fn read_creation_time<'a>(
        &'a self,
        _: &'a SequenceName,
        _: Instant,
    ) -> StoreFuture<'a, Option<Duration>> {
        Box::pin(async { Ok(None) })
    }
}

impl Cluster {
    async fn with_signs() -> Self {
        let cluster = Self::new();
        cluster.state().truncations = Some(vec![Truncation::Never; 3]);
        cluster.initialize().await;
        cluster
    }

    /// Returns a store that has lost the second ID of each sequence, and the snapshot that did it.
    async fn truncated() -> (Self, Tables) {
        let cluster = Self::with_signs().await;
        let snapshot = cluster.snapshot(0);
        for name in NAMES {
            cluster.alloc(name).await.unwrap();
        }
        cluster.truncate_and_load(&snapshot);
        (cluster, snapshot)
    }

    fn truncate_and_load(&self, snapshot: &Tables) {
        self.restore(snapshot);
        for truncation in self.state().truncations.iter_mut().flatten() {
            let previous = if let Truncation::At(time) = *truncation { time } else { MINUTE };
            *truncation = Truncation::At(previous + SECOND);
        }
    }

    /// Returns how many sequences issue an ID to a new host, and checks that each has moved.
    async fn count_in_service(&self) -> usize {
        let mut count = 0;
        for name in NAMES {
            match self.alloc(name).await {
                Ok(id) => assert!(id.abs() > 1000, "`{name}` has issued {id}"),
                Err(Error::Stopped(_)) => continue,
                Err(error) => panic!("{error}"),
            }
            count += 1;
        }
        count
    }
}

fn start_over() -> RecoveryOptions {
    RecoveryOptions::default().start_over().margin(1000).wait(Duration::ZERO)
}

fn moments() -> impl Iterator<Item = Duration> {
    (0..=15).map(|step| RECOVERY_TIME * step / 15)
}

#[tokio::test(start_paused = true)]
async fn s43_a_running_client_notices_a_truncation_with_a_replica_down() {
    let cluster = Cluster::with_signs().await;
    let (_server, orders) = cluster.serve("orders").await;
    reserve(&orders).await.unwrap();
    sleep(SECOND).await;

    // The snapshot has all that the server remembers.
    let snapshot = cluster.snapshot(0);
    cluster.alloc("orders").await.unwrap();
    cluster.truncate_and_load(&snapshot);
    cluster.stop_node(2);
    reserve(&orders).await.unwrap_err();
    sleep(MINUTE).await;
    assert_eq!(stop_cause(reserve(&orders).await), StopCause::AwaitingRecovery);
    assert_eq!(cluster.count_in_service().await, 0);

    cluster.recover(start_over()).await.unwrap();
    cluster.start_nodes().await;
    sleep(MINUTE).await;
    assert!(reserve(&orders).await.unwrap() > 1000);
    assert_eq!(cluster.count_in_service().await, NAMES.len());
}

#[tokio::test(start_paused = true)]
async fn s43_the_signs_cost_a_reservation_no_round_trip() {
    let (cluster, _) = Cluster::truncated().await;
    cluster.recover(start_over()).await.unwrap();
    let (_server, orders) = cluster.serve("orders").await;
    reserve(&orders).await.unwrap();

    let round_trip = cluster.state().round_trip;
    for pause in [0, 1, 10] {
        sleep(pause * SECOND).await;
        let began = Instant::now();
        reserve(&orders).await.unwrap();
        assert!(began.elapsed() <= 3 * round_trip, "{:?} after {pause} s", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn s43_a_killed_recovery_returns_only_moved_sequences_to_service() {
    let mut counts = Vec::new();
    for moment in moments() {
        let (cluster, _) = Cluster::truncated().await;
        timeout(moment, cluster.recover(start_over())).await.unwrap_err();
        counts.push(cluster.count_in_service().await);

        cluster.recover(start_over()).await.unwrap();
        assert_eq!(cluster.count_in_service().await, NAMES.len(), "killed after {moment:?}");
    }
    assert_eq!((counts[0], counts.last()), (0, Some(&NAMES.len())), "some moments were left out");
}

#[tokio::test(start_paused = true)]
async fn s43_a_recovery_does_not_hide_a_truncation_during_its_run() {
    for moment in moments() {
        let (cluster, snapshot) = Cluster::truncated().await;
        let truncation = async {
            sleep(moment).await;
            cluster.truncate_and_load(&snapshot);
        };
        // The recovery succeeds only if it has begun after the truncation.
        drop(tokio::join!(cluster.recover(start_over()), truncation));
        cluster.count_in_service().await;
    }
}

#[tokio::test(start_paused = true)]
async fn s43_two_recoveries_at_once_end_the_stop() {
    for moment in moments().step_by(3) {
        let (cluster, _) = Cluster::truncated().await;
        let second = async {
            sleep(moment).await;
            cluster.recover(start_over()).await
        };
        let results = tokio::join!(cluster.recover(start_over()), second);
        assert!(results.0.is_ok() || results.1.is_ok(), "{results:?}");
        assert_eq!(cluster.count_in_service().await, NAMES.len(), "{moment:?} apart");
    }
}
