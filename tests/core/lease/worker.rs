//! Worker ID pools.

use std::collections::BTreeSet;
use std::time::Duration;

use lamport_seq::__private::simulation::Clock as _;
use lamport_seq::{Catalog, Error, WorkerId};
use tokio::time::{Instant, sleep, timeout};

use super::{Machine, TTL, seconds};

#[tokio::test(start_paused = true)]
async fn workers_get_distinct_numbers_until_the_pool_is_exhausted() {
    let (_, a, b) = Machine::two();
    let mut workers = Vec::new();
    for turn in 0..16 {
        let machine = if turn % 2 == 0 { &a } else { &b };
        workers.push(WorkerId::acquire(&machine.store, "api", 16).no_wait().await.unwrap());
    }
    let numbers: BTreeSet<_> = workers.iter().map(WorkerId::number).collect();
    assert_eq!(numbers, (0..16).collect());
    let error = WorkerId::acquire(&a.store, "api", 16).no_wait().await.unwrap_err();
    assert!(matches!(error, Error::Held { .. }), "{error:?}");

    let back = workers.pop().unwrap();
    let (number, began) = (back.number(), Instant::now());
    let returned = async {
        sleep(seconds(5)).await;
        back.into_lease().release().await.unwrap();
    };
    let (next, ()) = tokio::join!(WorkerId::acquire(&b.store, "api", 16), returned);
    assert_eq!(next.unwrap().number(), number);
    assert!(began.elapsed() < seconds(8), "{:?}", began.elapsed());
}

/// The last holder may have generated IDs with timestamps in this machine's future.
#[tokio::test(start_paused = true)]
async fn a_number_is_reused_only_after_the_clock_passes_its_last_holder() {
    for crashes in [false, true] {
        let (_, a, b) = Machine::two();
        a.clock.set_time_of_day(seconds(1_800_000_100));
        b.clock.set_time_of_day(seconds(1_800_000_000));
        let began = Instant::now();
        let worker = WorkerId::acquire(&a.store, "api", 1).await.unwrap();
        if crashes {
            a.connection.disconnect();
        } else {
            worker.into_lease().release().await.unwrap();
        }
        let next = timeout(seconds(300), WorkerId::acquire(&b.store, "api", 1)).await;
        assert_eq!(next.unwrap().unwrap().number(), 0);
        let expected = seconds(100) + if crashes { TTL } else { Duration::ZERO };
        assert!(began.elapsed() >= expected, "{:?}", began.elapsed());
        assert!(began.elapsed() < expected + seconds(3), "{:?}", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn invalid_pool_sizes_and_names_are_rejected() {
    let (_, a, _) = Machine::two();
    for (pool, count) in [("api", 0), ("api", 65_537), ("", 1), (&"x".repeat(253), 100)] {
        let error = WorkerId::acquire(&a.store, pool, count).await.unwrap_err();
        let is_expected = matches!(error, Error::InvalidOption(_) | Error::InvalidName(_));
        assert!(is_expected, "{error:?}");
    }
    assert_eq!(a.connection.counts(), (0, 0, 0));
}

#[tokio::test(start_paused = true)]
async fn no_wait_fails_promptly_if_the_last_holders_clock_is_a_day_ahead() {
    for crashes in [false, true] {
        let (_, a, b) = Machine::two();
        let day = seconds(24 * 3600);
        a.clock.set_time_of_day(a.clock.time_of_day() + day);
        let worker = WorkerId::acquire(&a.store, "api", 1).holder("web-3").await.unwrap();
        if crashes {
            a.connection.disconnect();
        } else {
            worker.into_lease().release().await.unwrap();
        }
        let began = Instant::now();
        let error = WorkerId::acquire(&b.store, "api", 1).no_wait().await.unwrap_err();
        assert!(matches!(error, Error::Held { .. }), "{error:?}");
        assert!(error.to_string().contains("web-3, whose clock is ahead"), "{error}");
        assert!(began.elapsed() <= TTL + TTL / 10 + seconds(1), "{:?}", began.elapsed());
        // Other numbers in the pool remain available.
        let worker = WorkerId::acquire(&b.store, "api", 2).no_wait().await.unwrap();
        assert_eq!(worker.number(), 1);
    }
}

/// Small skew is normal even with NTP, and must not cause a refusal.
#[tokio::test(start_paused = true)]
async fn no_wait_waits_out_small_clock_skew() {
    let (_, a, b) = Machine::two();
    a.clock.set_time_of_day(a.clock.time_of_day() + seconds(2));
    WorkerId::acquire(&a.store, "api", 1).await.unwrap().into_lease().release().await.unwrap();
    let began = Instant::now();
    drop(WorkerId::acquire(&b.store, "api", 1).no_wait().await.unwrap());
    assert!(began.elapsed() >= seconds(2) && began.elapsed() < seconds(4));
}

/// A Snowflake generator stalls when its clock is set back, so a restart is likely to follow.
#[tokio::test(start_paused = true)]
async fn a_number_is_not_reused_for_times_seen_before_a_clock_rollback() {
    for crashes in [false, true] {
        let (_, a, b) = Machine::two();
        let now = a.clock.time_of_day();
        let worker = WorkerId::acquire(&a.store, "api", 1).await.unwrap();
        a.clock.set_time_of_day(now + seconds(300));
        sleep(TTL).await;
        let latest = a.clock.time_of_day();
        a.clock.set_time_of_day(b.clock.time_of_day());
        if crashes {
            sleep(TTL).await;
            a.connection.disconnect();
        } else {
            worker.into_lease().release().await.unwrap();
        }
        let next = timeout(seconds(2000), WorkerId::acquire(&b.store, "api", 1)).await;
        assert_eq!(next.unwrap().unwrap().number(), 0);
        assert!(b.clock.time_of_day() > latest, "earlier IDs may embed {latest:?}");
        assert!(b.clock.time_of_day() < latest + 3 * TTL, "{:?}", b.clock.time_of_day());
    }
}

/// The holder keeps working until it notices that its lease was broken.
#[tokio::test(start_paused = true)]
async fn a_broken_leases_number_is_reused_only_after_its_holder_stops() {
    let (_, a, b) = Machine::two();
    let worker = WorkerId::acquire(&a.store, "api", 1).await.unwrap();
    assert!(Catalog::new(&b.store).break_lease("api/0").await.unwrap().is_some());
    let next = WorkerId::acquire(&b.store, "api", 1).await.unwrap();
    assert_eq!((next.number(), worker.remaining()), (0, Duration::ZERO));
}
