//! Regression tests for bugs reported against other lock services. Each test cites its report.
//!
//! These reports are covered elsewhere:
//!
//! | Report | Bug | Tests |
//! |---|---|---|
//! | redisson/redisson#6510 | Millions of single-use names are kept forever | `src/store/sqlite/leases.rs`, `tests/live/lease/` |
//! | hashicorp/consul#9788, #2022 | The command outlives its lock | `lseq lease run` |
//! | kubernetes/kubernetes#139504 | The lock is released before the work has ended | `lseq lease run` |

use lamport_seq::store::LeaseChange;
use lamport_seq::{Error, LeaseLoss};
use std::time::Duration;
use test_support::assert_matches;
use tokio::time::{Instant, sleep, timeout};

use super::connection::Fault;
use super::{Machine, job, row, seconds};

/// awslabs/amazon-dynamodb-lock-client#93: after the holder is killed, non-waiting callers are
/// refused forever.
#[tokio::test(start_paused = true)]
#[ignore = "real-time: waits for a lease to expire"]
async fn real_time_no_wait_takes_over_from_a_dead_holder() {
    let (_, a, b) = Machine::two();
    let _lease = a.hold().await;
    sleep(seconds(25)).await;
    a.connection.disconnect();
    // Wait for the next run of a periodic job.
    sleep(seconds(60)).await;
    let began = Instant::now();
    drop(b.acquire().no_wait().await.unwrap());
    assert!(began.elapsed() <= seconds(34), "{:?}", began.elapsed());
}

/// kubernetes/kubernetes#114872: a rival with a short TTL takes the lease from a holder with a long
/// one.
#[tokio::test(start_paused = true)]
async fn a_contender_uses_the_holders_ttl() {
    let (_, a, b) = Machine::two();
    let lease = a.acquire().ttl(seconds(300)).await.unwrap();
    let rival = timeout(seconds(1000), b.acquire().ttl(seconds(3))).await;
    assert!(rival.is_err() && !lease.remaining().is_zero());
}

/// lukas-krecan/ShedLock#231: the clocks of two hosts are three minutes apart, and both run the
/// job.
#[tokio::test(start_paused = true)]
async fn wall_clock_skew_does_not_create_a_second_holder() {
    for [ahead, behind] in [[180, 0], [0, 180]] {
        let (_, a, b) = Machine::two();
        a.clock.set_time_of_day(seconds(1_800_000_000 + ahead));
        b.clock.set_time_of_day(seconds(1_800_000_000 + behind));
        let lease = a.hold().await;
        for _ in 0..20 {
            assert_matches!(b.acquire().no_wait().await, Err(Error::Held { .. }));
            sleep(seconds(7)).await;
        }
        assert!(!lease.remaining().is_zero());
    }
}

/// etcd-io/etcd#11456: the lease expires during acquisition but is still returned.
#[tokio::test(start_paused = true)]
async fn a_lease_that_expires_during_acquisition_is_not_returned() {
    let (_, a, _) = Machine::two();
    a.connection.next([Fault::SlowResponse(Duration::from_millis(900))]);
    let asleep = async {
        sleep(Duration::from_millis(500)).await;
        a.clock.sleep_machine(seconds(60));
    };
    let (lease, ()) = tokio::join!(a.acquire().ttl(seconds(3)), asleep);
    let lease = lease.unwrap();
    assert!(lease.remaining() > seconds(2), "{lease:?}");
    assert_eq!(a.connection.sent().iter().filter(|sent| is_grant(sent)).count(), 2);
}

fn is_grant(change: &LeaseChange) -> bool {
    matches!(change, LeaseChange::Grant { .. })
}

/// etcd-io/etcd#22082: a release is retried after a lost response and frees the next holder's lock.
#[tokio::test(start_paused = true)]
async fn a_retried_release_does_not_affect_the_next_holder() {
    let (memory, a, b) = Machine::two();
    let lease = a.hold().await;
    a.connection.next([
        Fault::ResponseLost,
        Fault::SlowResponse(seconds(2)),
        Fault::Late(seconds(3)),
    ]);
    let releasing = tokio::spawn(lease.release());
    tokio::task::yield_now().await;
    let next = b.hold().await;
    releasing.await.unwrap().unwrap();
    sleep(seconds(5)).await;
    assert_eq!(row(&memory).await.unwrap().fencing_token, next.fencing_token());
    assert!(!next.remaining().is_zero());
}

/// redisson/redisson#7272: after many slow responses, an orphaned renewal task holds the lock
/// forever.
#[tokio::test(start_paused = true)]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
async fn ten_thousand_rounds_leave_the_lease_free_and_no_renewal_behind() {
    let (memory, a, _) = Machine::two();
    for round in 0..10_000_u64 {
        let fault = match round % 5 {
            0 => Fault::SlowResponse(Duration::from_millis(round % 700)),
            1 => Fault::ResponseLost,
            2 => Fault::RequestLost,
            _ => Fault::None,
        };
        a.connection.next([fault]);
        match round % 3 {
            0 => drop(timeout(Duration::from_millis(round % 50), a.acquire()).await),
            1 => drop(a.acquire().await.unwrap()),
            _ => a.acquire().await.unwrap().release().await.unwrap(),
        }
    }
    sleep(seconds(40)).await;
    let sent = a.connection.sent().len();
    assert!(row(&memory).await.unwrap().is_free());
    sleep(seconds(100)).await;
    assert_eq!(a.connection.sent().len(), sent, "a renewal task is still running");
}

/// ysubach/cassandra-lock#7: renewals fall back to the default TTL.
#[tokio::test(start_paused = true)]
async fn a_renewed_lease_keeps_its_ttl() {
    let (memory, a, _) = Machine::two();
    let lease = a.acquire().ttl(seconds(120)).await.unwrap();
    sleep(seconds(41)).await;
    assert_eq!(row(&memory).await.unwrap().ttl_ms, 120_000);
    assert!(lease.remaining() > seconds(118), "{lease:?}");
}

/// mike-marcacci/node-redlock#369: a client's own unacknowledged attempt blocks it for a full TTL.
#[tokio::test(start_paused = true)]
async fn a_client_does_not_wait_for_its_own_delayed_grant() {
    let (_, a, _) = Machine::two();
    a.connection.next([Fault::Late(Duration::from_millis(1)), Fault::Refused, Fault::Refused]);
    let began = Instant::now();
    let lease = a.acquire().await.unwrap();
    assert!(began.elapsed() < seconds(1), "{:?}", began.elapsed());
    assert!(lease.remaining() > seconds(29));
}

/// GreptimeTeam/greptimedb#7670: canceling an acquisition leaves the lock held.
#[tokio::test(start_paused = true)]
async fn a_canceled_acquisition_frees_the_lease_within_a_second() {
    let (memory, a, b) = Machine::two();
    for millis in 0..20 {
        a.connection.next([Fault::SlowResponse(Duration::from_millis(10))]);
        drop(timeout(Duration::from_millis(millis), a.acquire()).await);
        sleep(seconds(1)).await;
        assert!(row(&memory).await.is_none_or(|row| row.is_free()), "dropped after {millis} ms");
        drop(b.hold().await);
        sleep(seconds(1)).await;
    }
}

/// nextlyhq/nextly#777: timers miss a system suspend that outlasts the TTL.
#[tokio::test(start_paused = true)]
async fn a_lease_is_lost_when_the_machine_wakes_up() {
    let (_, a, _) = Machine::two();
    let lease = a.hold().await;
    sleep(seconds(1)).await;
    a.clock.sleep_machine(seconds(31));
    assert!(lease.remaining().is_zero());
    timeout(seconds(1), lease.lost()).await.unwrap();
    assert_matches!(lease.release().await, Err(Error::LeaseLost { cause: LeaseLoss::Expired, .. }));
    assert_eq!(a.acquire().await.unwrap().name(), &job(), "the next call works");
}

/// ionelmc/python-redis-lock#104: one client releases and acquires in a loop, and the others never
/// get a turn.
#[tokio::test(start_paused = true)]
async fn immediate_reacquisition_does_not_starve_other_clients() {
    let (_, a, b) = Machine::two();
    let turns = async |machine: &Machine| {
        let (until, mut turns) = (Instant::now() + seconds(3600), 0);
        while Instant::now() < until {
            let lease = machine.acquire().await.unwrap();
            sleep(seconds(10)).await;
            lease.release().await.unwrap();
            turns += 1;
        }
        turns
    };
    let (a, b) = tokio::join!(turns(&a), turns(&b));
    assert!(a > 100 && b > 100, "{a} turns and {b}");
}
