//! A crash loses the grant of a lease while its holder is still running (L11, L12).

use lamport_seq::Lease;
use test_support::assert_matches;

use super::*;

const ALL: [usize; 3] = [0, 1, 2];
const DEFAULT_TTL: Duration = Duration::from_secs(30);
const LONG_TTL: Duration = Duration::from_secs(600);

impl Large {
    /// Acquires the lease for a holder that then loses its connection, and so renews nothing.
    async fn hold(&self, ttl: Duration) -> Instant {
        let lease = Lease::acquire(&self.cluster.connect(), "job").ttl(ttl).await.unwrap();
        let end = Instant::now() + lease.remaining();
        self.cluster.state().rejects_renewals = true;
        std::mem::forget(lease);
        end
    }

    async fn acquire(&self) -> Lease {
        Lease::acquire(&self.cluster.connect(), "job").await.unwrap()
    }
}

#[tokio::test(start_paused = true)]
async fn l11_a_lost_grant_is_outwaited() {
    for ttl in [DEFAULT_TTL, LONG_TTL] {
        let large = Large::start(3, 3).await;
        large.sync_periodically();
        let end = large.hold(ttl).await;
        large.crash(&ALL).await;

        let _lease = large.acquire().await;
        assert!(Instant::now() > end, "two holders with a TTL of {ttl:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn l11_a_crash_blocks_a_free_lease_for_less_than_a_minute() {
    let large = Large::start(3, 3).await;
    large.crash(&ALL).await;
    let store = large.cluster.connect();
    assert_matches!(Lease::acquire(&store, "job").wait(SECOND).await, Err(Error::Held { .. }));

    let began = Instant::now();
    let _lease = Lease::acquire(&store, "job").no_wait().await.unwrap();
    assert!(began.elapsed() < 35 * SECOND);
}

#[tokio::test(start_paused = true)]
async fn l11_one_crash_after_a_missed_grant_gives_no_second_holder() {
    for is_seen in [false, true] {
        let large = Large::start(3, 3).await;
        large.cluster.state().slowest = Some(2);
        let end = large.hold(DEFAULT_TTL).await;
        large.cluster.state().slowest = Some(1);
        large.lose_power(&[0]);
        large.start_unseen(&[0]).await;
        if is_seen {
            large.reveal();
        }

        let _lease = large.acquire().await;
        assert!(Instant::now() > end);
    }
}

#[tokio::test(start_paused = true)]
async fn l11_one_replica_that_is_down_or_has_restarted_delays_nothing() {
    for restarts in [false, true] {
        let large = Large::start(3, 3).await;
        large.lose_power(&[0]);
        if restarts {
            large.start_nodes(&[0]).await;
        }

        let began = Instant::now();
        let _lease = large.acquire().await;
        assert!(began.elapsed() < SECOND);
    }
}

#[tokio::test(start_paused = true)]
async fn l11_a_healthy_cluster_pays_no_extra_round_trip() {
    let large = Large::start(3, 3).await;
    let began = Instant::now();
    let _lease = large.acquire().await;

    // The client reads the row, writes the grant, and confirms it.
    assert_eq!(began.elapsed(), 3 * large.cluster.state().round_trip);
}

#[tokio::test(start_paused = true)]
async fn l11_a_lost_renewal_restarts_the_wait_for_a_takeover() {
    let large = Large::start(3, 3).await;
    let holder = Lease::acquire(&large.cluster.connect(), "job").ttl(LONG_TTL).await.unwrap();
    large.sync();
    let contender = large.cluster.connect();
    assert!(Lease::acquire(&contender, "job").wait(SECOND).await.is_err());

    // The contender misses two renewals, and the crash then brings back the row that it has seen.
    sleep(LONG_TTL * 3 / 4).await;
    large.cluster.state().rejects_renewals = true;
    large.crash(&ALL).await;
    let _lease = Lease::acquire(&contender, "job").await.unwrap();
    assert_eq!(holder.remaining(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn l12_a_long_lease_is_not_granted_while_the_disks_are_stalled() {
    let large = Large::start(3, 3).await;
    large.stall(&ALL);
    let store = large.cluster.connect();
    assert!(Lease::acquire(&store, "job").ttl(LONG_TTL).wait(MINUTE).await.is_err());
}
