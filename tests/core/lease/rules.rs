//! Rules L1 to L10. Each test fails if its rule is broken; L4, L6, L8 and L9 also have tests next
//! to their code.

use std::time::Duration;

use lamport_seq::store::{LeaseChange, LeaseRow};
use lamport_seq::{Catalog, Error, Fence, LeaseLoss};
use test_support::{assert_distinct, assert_matches};
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

use super::connection::Fault;
use super::{Machine, TTL, is_about, job, row, seconds};

/// Returns the row left by a crashed holder with a 30-second TTL.
fn abandoned(fencing_token: i64) -> LeaseRow {
    let (node, renewal, holder) = (Uuid::new_v4(), Uuid::nil(), "crashed holder".to_owned());
    LeaseRow { fencing_token, node, renewal, ttl_ms: 30_000, holder }
}

#[tokio::test(start_paused = true)]
async fn l1_every_grant_raises_the_token() {
    let (_, a, b) = Machine::two();
    // Set B's clock back, so that the clock alone cannot increase the token.
    b.clock.set_time_of_day(seconds(1_780_000_000));
    let mut last = 0;
    for holder in [&a, &b, &a, &a, &b] {
        let lease = holder.acquire().await.unwrap();
        assert!(lease.fencing_token() > last);
        last = lease.fencing_token();
        lease.release().await.unwrap();
    }
    let old = a.hold().await;
    a.connection.disconnect();
    let taken = b.acquire().await.unwrap();
    assert!(taken.fencing_token() > old.fencing_token(), "a takeover also increases the token");
}

#[tokio::test(start_paused = true)]
async fn l2_the_ttl_starts_when_the_write_is_sent() {
    let (_, a, _) = Machine::two();
    a.connection.next([Fault::SlowResponse(seconds(4))]);
    let lease = a.hold().await;
    assert!(is_about(lease.remaining(), seconds(26)), "{lease:?}");
    a.connection.next([Fault::SlowResponse(seconds(2))]);
    sleep(seconds(9)).await;
    assert!(is_about(lease.remaining(), seconds(27)), "renewed 3 s ago: {lease:?}");
}

#[tokio::test(start_paused = true)]
async fn l3_an_unacknowledged_renewal_keeps_the_old_deadline() {
    let (_, a, _) = Machine::two();
    let (lease, began) = (a.hold().await, Instant::now());
    a.connection.next(vec![Fault::RequestLost; 10_000]);
    sleep(seconds(20)).await;
    assert!(is_about(lease.remaining(), seconds(10)), "{lease:?}");
    lease.lost().await;
    assert!(is_about(began.elapsed(), TTL), "{:?}", began.elapsed());
    assert!(a.connection.sent().len() > 20, "renewals are retried until expiry");
    assert_matches!(lease.release().await, Err(Error::LeaseLost { cause: LeaseLoss::Expired, .. }));
}

#[tokio::test(start_paused = true)]
async fn l4_a_contender_waits_from_the_response_to_its_first_read() {
    let (memory, _, b) = Machine::two();
    b.connection.delay_peeks(seconds(5));
    let began = Instant::now();
    let placing = async {
        // The holder writes and crashes while the read is in flight.
        sleep(seconds(4)).await;
        memory.tamper_lease(&job(), Some(abandoned(1)));
    };
    let (taken, ()) = tokio::join!(b.acquire(), placing);
    drop(taken.unwrap());
    assert!(began.elapsed() >= seconds(5 + 33), "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn l5_a_renewal_in_the_last_moment_keeps_the_lease() {
    let (memory, _, b) = Machine::two();
    let held = abandoned(1);
    memory.tamper_lease(&job(), Some(held.clone()));
    let (fencing_token, node, renewal) = (held.fencing_token, held.node, Uuid::now_v7());
    b.connection.next([Fault::After(LeaseChange::Renew { fencing_token, node, renewal })]);
    let waiting = timeout(seconds(40), b.acquire()).await;
    assert!(waiting.is_err(), "B takes over though A has just renewed");
    assert_eq!(row(&memory).await, Some(LeaseRow { renewal, ..held }));
}

#[tokio::test(start_paused = true)]
async fn l6_no_renewal_is_ever_written_twice() {
    let (_, a, _) = Machine::two();
    let lease = a.hold().await;
    a.connection.next([Fault::ResponseLost, Fault::None, Fault::Refused, Fault::RequestLost]);
    sleep(seconds(60)).await;
    assert!(!lease.remaining().is_zero());
    let renewals: Vec<_> = a.connection.sent().iter().map(written).collect();
    assert!(renewals.len() >= 8, "{}", renewals.len());
    assert_distinct(renewals);
}

fn written(change: &LeaseChange) -> Uuid {
    match change {
        LeaseChange::Renew { renewal, .. } => *renewal,
        LeaseChange::Grant { row, .. } | LeaseChange::Free { row, .. } => row.renewal,
        other => panic!("{other:?}"),
    }
}

#[tokio::test(start_paused = true)]
async fn l7_a_renewal_changes_nothing_else_and_a_late_one_does_not_undo_a_release() {
    let (memory, a, b) = Machine::two();
    let lease = a.hold().await;
    let granted = row(&memory).await.unwrap();
    a.connection.next([Fault::None, Fault::Late(seconds(3)), Fault::None]);
    sleep(seconds(21)).await;
    let renewed = row(&memory).await.unwrap();
    assert_ne!(renewed.renewal, granted.renewal);
    assert_eq!(renewed, LeaseRow { renewal: renewed.renewal, ..granted });
    lease.release().await.unwrap();
    let freed = row(&memory).await.unwrap();
    assert!(freed.is_free() && freed.fencing_token > renewed.fencing_token);
    sleep(seconds(5)).await;
    assert_eq!(row(&memory).await, Some(freed), "the delayed renewal has no effect");
    drop(b.hold().await);
}

#[tokio::test(start_paused = true)]
async fn l8_a_lost_or_restored_row_does_not_reissue_a_token() {
    let (memory, a, b) = Machine::two();
    let first = a.hold().await;
    let backup = row(&memory).await;
    let mut last = first.fencing_token();
    for accident in [None, backup.clone(), None] {
        // Advance the clock only just enough to pass the previous tokens.
        sleep(Duration::from_millis(2)).await;
        memory.tamper_lease(&job(), accident.map(|row| LeaseRow { ttl_ms: 0, ..row }));
        let lease = b.acquire().await.unwrap();
        assert!(lease.fencing_token() > last, "{} after {last}", lease.fencing_token());
        last = lease.fencing_token();
        lease.release().await.unwrap();
    }
    timeout(seconds(11), first.lost()).await.expect("it is lost at its next renewal");
}

#[tokio::test(start_paused = true)]
async fn l9_a_holder_that_wakes_up_is_refused() {
    let (_, a, b) = Machine::two();
    let orders = Fence::new(vec![]);
    let old = a.hold().await;
    orders.enter(old.fencing_token()).unwrap().push("old");
    a.connection.disconnect();
    let new = b.acquire().await.unwrap();
    // The new holder enters before reading, so the old holder cannot invalidate what it read.
    let seen = orders.enter(new.fencing_token()).unwrap().clone();
    let refused = orders.enter(old.fencing_token()).unwrap_err();
    assert_eq!(
        (refused.fencing_token, refused.highest),
        (old.fencing_token(), new.fencing_token())
    );
    orders.enter(new.fencing_token()).unwrap().push("new");
    assert_eq!((seen, orders.into_inner()), (vec!["old"], vec!["old", "new"]));
}

#[tokio::test(start_paused = true)]
async fn l10_clock_drift_of_one_twelfth_does_not_create_a_second_holder() {
    for (holders, rivals) in [(11.0 / 12.0, 1.0), (1.0, 13.0 / 12.0), (0.96, 1.04)] {
        let (_, a, b) = Machine::two();
        a.clock.set_rate(holders);
        b.clock.set_rate(rivals);
        let old = a.hold().await;
        a.connection.disconnect();
        let taken = b.acquire().await.unwrap();
        assert!(old.remaining().is_zero(), "A still has {:?} left: {taken:?}", old.remaining());
    }
}

#[tokio::test(start_paused = true)]
async fn s1_s3_an_unacknowledged_grant_is_confirmed_by_reading() {
    let (memory, a, _) = Machine::two();
    a.connection.next([Fault::ResponseLost]);
    let lease = a.hold().await;
    assert_eq!(a.connection.sent().len(), 1, "one write");
    assert_eq!(row(&memory).await.unwrap().fencing_token, lease.fencing_token());
}

#[tokio::test(start_paused = true)]
async fn s7_a_shadowed_grant_is_refused() {
    let (memory, a, _) = Machine::two();
    memory.tamper_lease(&job(), Some(LeaseRow { ttl_ms: 0, ..abandoned(i64::MAX / 2) }));
    a.connection.next([Fault::Shadowed]);
    let error = a.acquire().no_wait().await.unwrap_err();
    assert_matches!(error, Error::Refused { .. });
    assert!(std::error::Error::source(&error).unwrap().to_string().contains("does not show"));
}

#[tokio::test(start_paused = true)]
async fn a_lease_that_an_operator_breaks_is_lost_at_its_next_renewal() {
    let (_, a, b) = Machine::two();
    let (lease, began) = (a.hold().await, Instant::now());
    let catalog = Catalog::new(&b.store);
    let broken = catalog.break_lease("job").await.unwrap().unwrap();
    assert_eq!((broken.fencing_token, broken.ttl), (lease.fencing_token(), Some(TTL)));
    assert_eq!(catalog.break_lease("job").await.unwrap(), None, "the lease is already free");
    assert_eq!(catalog.lease("job").await.unwrap().unwrap().ttl, None);
    drop(b.hold().await);
    lease.lost().await;
    assert!(is_about(began.elapsed(), seconds(10)), "{:?}", began.elapsed());
    assert_matches!(lease.release().await, Err(Error::LeaseLost { cause: LeaseLoss::Taken, .. }));
}
