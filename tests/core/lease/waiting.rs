//! Wait policies, and the load that waiting puts on the store.

use lamport_seq::{Error, Lease, LeaseLoss};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use test_support::assert_matches;
use tokio::time::{Instant, sleep, timeout};

use super::{Machine, TTL, is_about, job, row, seconds};

#[tokio::test(start_paused = true)]
async fn request_counts_match_the_design() {
    let (_, a, b) = Machine::two();
    let lease = a.hold().await;
    assert_eq!(a.connection.counts(), (1, 1, 1), "one write, one peek and one confirming read");
    let waiting = timeout(seconds(600), b.acquire()).await;
    assert!(waiting.is_err());
    let (writes, peeks, reads) = b.connection.counts();
    assert!(writes == 0 && reads <= 61, "{reads} linearizable reads: one for each renewal");
    assert!((500..800).contains(&peeks), "{peeks} peeks in 10 minutes");
    let (writes, ..) = a.connection.counts();
    assert!((59..=61).contains(&(writes - 1)), "{writes} writes in 10 minutes");
    lease.release().await.unwrap();
    assert_eq!(a.connection.counts(), (writes + 1, 1, 1));
}

#[tokio::test(start_paused = true)]
async fn no_wait_reports_the_holder_immediately() {
    let (_, a, b) = Machine::two();
    let _lease = a.acquire().holder("web-3").await.unwrap();
    for _ in 0..40 {
        let began = Instant::now();
        let error = b.acquire().no_wait().await.unwrap_err();
        assert!(matches!(&error, Error::Held { holder, .. } if holder == "web-3"), "{error:?}");
        assert!(error.is_retryable() && began.elapsed() < Duration::from_millis(1));
        sleep(Duration::from_millis(1700)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_bounded_wait_acquires_the_lease_or_times_out() {
    let (_, a, b) = Machine::two();
    let lease = a.hold().await;
    let began = Instant::now();
    assert_matches!(b.acquire().wait(seconds(50)).await, Err(Error::Held { .. }));
    assert!(is_about(began.elapsed(), seconds(50)), "{:?}", began.elapsed());
    let later = async {
        sleep(seconds(20)).await;
        lease.release().await.unwrap();
    };
    let (got, ()) = tokio::join!(b.acquire().wait(seconds(50)), later);
    drop(got.unwrap());
    assert!(began.elapsed() < seconds(72), "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn short_waits_on_one_handle_accumulate_toward_a_takeover() {
    let (_, a, b) = Machine::two();
    let _lease = a.hold().await;
    a.connection.disconnect();
    let began = Instant::now();
    loop {
        match b.acquire().wait(Duration::from_millis(1)).await {
            Ok(_) => break,
            Err(error) => assert!(matches!(error, Error::Held { .. }), "{error:?}"),
        }
        sleep(seconds(3)).await;
    }
    assert!(began.elapsed() >= seconds(33) && began.elapsed() < seconds(37));
}

#[tokio::test(start_paused = true)]
async fn a_lagging_replica_does_not_delay_acquisition() {
    let (memory, a, b) = Machine::two();
    let _lease = a.hold().await;
    let old = row(&memory).await;
    sleep(seconds(10)).await;
    a.connection.disconnect();
    let began = Instant::now();
    // Every other peek returns the previous renewal.
    let lagging = async {
        loop {
            b.connection.set_stale_row(old.clone());
            sleep(seconds(1)).await;
            b.connection.set_stale_row(None);
            sleep(seconds(1)).await;
        }
    };
    let taken = timeout(seconds(36), async {
        tokio::select! { lease = b.acquire() => lease.unwrap(), () = lagging => unreachable!() }
    });
    assert!(taken.await.is_ok(), "no take-over within {:?}", began.elapsed());
    // A replica that missed a release must not block acquisition either.
    let (_, c, d) = Machine::two();
    let lease = c.hold().await;
    let held = row(&c.connection.memory).await;
    lease.release().await.unwrap();
    d.connection.set_stale_row(held);
    drop(d.hold().await);
}

#[tokio::test(start_paused = true)]
async fn run_releases_after_the_work_and_cancels_it_on_loss() {
    let (memory, a, b) = Machine::two();
    let done = a
        .hold()
        .await
        .run(async {
            sleep(seconds(100)).await;
            7
        })
        .await
        .unwrap();
    assert_eq!(done, 7);
    assert!(row(&memory).await.unwrap().is_free());

    let has_ended = Arc::new(AtomicBool::new(false));
    let flag = has_ended.clone();
    let lease = b.hold().await;
    b.connection.disconnect();
    let began = Instant::now();
    let work = async move {
        sleep(seconds(100)).await;
        flag.store(true, Ordering::SeqCst);
    };
    assert_matches!(lease.run(work).await, Err(Error::LeaseLost { cause: LeaseLoss::Expired, .. }));
    assert!(began.elapsed() < seconds(40), "{:?}", began.elapsed());
    sleep(seconds(100)).await;
    assert!(!has_ended.load(Ordering::SeqCst), "the work outlived the lease");
}

#[tokio::test(start_paused = true)]
async fn dropping_a_lease_frees_it_immediately() {
    let (_, a, b) = Machine::two();
    drop(a.hold().await);
    tokio::task::yield_now().await;
    drop(b.hold().await);
}

#[tokio::test(start_paused = true)]
async fn s13_the_wait_policy_applies_to_an_unresponsive_store() {
    let (_, a, _) = Machine::two();
    a.connection.disconnect();
    let began = Instant::now();
    assert_matches!(a.acquire().no_wait().await, Err(Error::Unavailable { .. }));
    assert_eq!(began.elapsed(), seconds(10));
    assert_matches!(a.acquire().wait(seconds(3)).await, Err(Error::Unavailable { .. }));
    assert_eq!(began.elapsed(), seconds(13));
    let back = async {
        sleep(seconds(300)).await;
        a.connection.reconnect();
    };
    let (lease, ()) = tokio::join!(a.acquire(), back);
    assert_eq!(lease.unwrap().name(), &job());
}

#[tokio::test(start_paused = true)]
async fn invalid_options_are_rejected_before_any_request() {
    let (_, a, _) = Machine::two();
    let refused = [
        a.acquire().ttl(Duration::from_millis(2999)).await,
        a.acquire().ttl(seconds(601)).await,
        a.acquire().holder("x".repeat(256)).await,
        a.acquire().holder("two\nlines").await,
        a.acquire().wait(Duration::MAX).await,
        Lease::acquire(&a.store, "").await,
        Lease::acquire(&a.store, "job ").await,
    ];
    for refused in refused {
        let error = refused.unwrap_err();
        let is_expected = matches!(error, Error::InvalidOption(_) | Error::InvalidName(_));
        assert!(is_expected, "{error:?}");
    }
    assert_eq!(a.connection.counts(), (0, 0, 0));
    let shortest = a.acquire().ttl(seconds(3)).await.unwrap();
    assert!(shortest.remaining() <= seconds(3));
    assert!(TTL > shortest.remaining());
}
