//! Lost tables and rows, and recovery from them.

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::{Follower, open_per_key};
use lamport_seq::store::{Row, Store, WatermarkOptions};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{
    Advance, Catalog, Definition, Error, PerKeySequence, SequenceName, State, StopCause,
    StoreHandle,
};
use test_support::faulty::{Fault, FaultyStore};
use test_support::{
    Intercepted, Interceptor, StoreResult, assert_contains, assert_matches, stop_cause,
};
use tokio::time::{Instant, sleep};

use super::{open, operator, row, set_row, tickets};

fn truncate(store: &FaultyStore) {
    for name in ["tickets", "tickets:acme", "tickets:globex"] {
        set_row(store, name, None);
    }
}

async fn recover(store: &FaultyStore, acme: i64) {
    let keys = operator(store).keys_unchecked("tickets", Definition::default()).await.unwrap();
    keys.advance("acme", Advance::above(acme)).await.unwrap();
    keys.restore().await.unwrap();
}

/// Returns a client that has issued 1 to 3 for `acme`, and its follower.
async fn followed() -> (FaultyStore, PerKeySequence, Follower) {
    let (store, _) = tickets().await;
    let handle = StoreHandle::new(store.memory.clone());
    let (follower, tickets) = (Follower::new(&handle).await, open(&handle).await);
    tickets.key("acme").await.unwrap().reserve(3).await.unwrap();
    (store, tickets, follower)
}

#[tokio::test(start_paused = true)]
async fn s22_no_client_issues_a_number_after_a_truncation() {
    for fault in [Fault::None, Fault::ResponseLost] {
        let (store, warm, _) = followed().await;
        let (inserter, updater) = (open(&store.handle()).await, open(&store.handle()).await);
        truncate(&store);
        store.next_swaps([fault, fault]);
        for client in [inserter, updater, warm] {
            assert_eq!(stop_cause(client.next_id("acme").await), StopCause::Missing);
        }
        let error = open_per_key(&store.handle(), "tickets").await.unwrap_err();
        assert_contains!(error.hint().unwrap(), "`lseq recover`");
        let recreate = Advance::above(9).recreate(Definition::default());
        let recreated = operator(&store).advance("tickets", recreate).await;
        assert_matches!(recreated, Err(Error::KeyRequired { .. }));
    }
}

#[tokio::test(start_paused = true)]
async fn s22_a_write_that_precedes_a_recovery_is_not_issued_after_it() {
    let (store, ..) = followed().await;
    let acme = open(&store.handle()).await;
    truncate(&store);
    let acme = acme.key("acme").await.unwrap();
    store.delay_reads(100);
    let call = tokio::spawn(async move { acme.next_id().await });
    sleep(Duration::from_millis(10)).await;
    assert_eq!(row(&store, "tickets:acme").await.unwrap().timestamp.value, 1);
    recover(&store, 3).await;
    assert_matches!(stop_cause(call.await.unwrap()), StopCause::Recreated { .. });
}

/// Delays the response to each read of the parent row.
struct SlowParent(MemoryStore);

impl Interceptor for SlowParent {
    fn inner(&self) -> &dyn Store {
        &self.0
    }

    async fn read(&self, name: &SequenceName, deadline: Instant) -> StoreResult<Option<Row>> {
        let row = self.0.read(name, deadline).await;
        if name.as_str() == "tickets" {
            sleep(Duration::from_millis(100)).await;
        }
        row
    }
}

#[tokio::test(start_paused = true)]
async fn s22_a_parent_read_that_predates_a_write_does_not_confirm_it() {
    let (store, ..) = followed().await;
    let tickets = open(&StoreHandle::new(Intercepted(SlowParent(store.memory.clone())))).await;
    let (before, after) = tokio::join!(tickets.next_id("globex"), async {
        sleep(Duration::from_millis(10)).await;
        truncate(&store);
        tickets.next_id("acme").await
    });
    assert_eq!((before.unwrap(), stop_cause(after)), (1, StopCause::Missing));
}

#[tokio::test(start_paused = true)]
async fn s22_a_drop_stops_every_key_and_a_restore_continues_them() {
    let (store, tickets, mut follower) = followed().await;
    operator(&store).drop("tickets").await.unwrap();
    assert_eq!(stop_cause(tickets.next_id("globex").await), StopCause::Retired);
    assert_eq!(stop_cause(tickets.next_id("acme").await), StopCause::Retired);
    recover(&store, 0).await;
    follower.poll().await;
    assert_eq!(tickets.next_id("acme").await.unwrap(), 4);
}

#[tokio::test(start_paused = true)]
async fn s19_a_rolled_back_key_stops_all_clients_until_a_recovery() {
    let (store, tickets, mut follower) = followed().await;
    let (running, keys) = (open(&store.handle()).await, operator(&store).keys("tickets").await);
    set_row(&store, "tickets:acme", None);
    let cause = stop_cause(tickets.next_id("acme").await);
    assert_matches!(cause, StopCause::KeyRolledBack { seen: 3, found: None, .. });
    assert_eq!(stop_cause(tickets.next_id("globex").await), cause);
    assert_eq!(stop_cause(running.next_id("globex").await), StopCause::AwaitingRecovery);
    let restarted = open_per_key(&store.handle(), "tickets").await;
    assert_eq!(stop_cause(restarted), StopCause::AwaitingRecovery);
    assert!(keys.unwrap().advance("acme", Advance::above(3)).await.is_err());

    let keys = operator(&store).keys_unchecked("tickets", Definition::default()).await.unwrap();
    keys.advance("acme", Advance::above(3)).await.unwrap();
    keys.notify().await;
    follower.poll().await;
    assert_matches!(tickets.state(), State::Stopped { .. });
    keys.restore().await.unwrap();
    follower.poll().await;
    assert_eq!(tickets.next_id("acme").await.unwrap(), 4);
}

#[tokio::test(start_paused = true)]
async fn s20_a_recovery_that_missed_a_key_is_stopped_again() {
    let (store, tickets, mut follower) = followed().await;
    truncate(&store);
    store.memory.clear_watermarks();
    recover(&store, 1).await;
    follower.poll().await;
    assert_matches!(stop_cause(operator(&store).get("tickets").await), StopCause::AwaitingRecovery);
    recover(&store, 3).await;
    follower.poll().await;
    assert_eq!(tickets.next_id("acme").await.unwrap(), 4);
}

#[tokio::test(start_paused = true)]
async fn s23_a_cached_key_skips_numbers_that_a_recovery_missed() {
    let (store, tickets, mut follower) = followed().await;
    tickets.next_id("globex").await.unwrap();
    set_row(&store, "tickets:acme", None);
    store.memory.clear_watermarks();
    recover(&store, 1).await;
    follower.poll().await;
    assert_eq!(tickets.next_id("acme").await.unwrap(), 4);
}

#[tokio::test(start_paused = true)]
async fn a_corrupt_row_affects_only_its_own_key() {
    let (store, tickets, _) = followed().await;
    let intact = row(&store, "tickets:acme").await.unwrap();
    let definition = Definition::builder().increment_by(2).build().ok();
    set_row(&store, "tickets:acme", Some(Row { definition, ..intact }));
    assert_matches!(stop_cause(tickets.next_id("acme").await), StopCause::Corrupt(_));
    assert_eq!(tickets.next_id("globex").await.unwrap(), 1);
    set_row(&store, "tickets:acme", Some(intact));
    assert_eq!(tickets.next_id("acme").await.unwrap(), 5);
}

#[tokio::test(start_paused = true)]
async fn documented_limit_a_lost_key_starts_again_in_a_store_without_watermarks() {
    let (store, ..) = followed().await;
    set_row(&store, "tickets:acme", None);
    assert_eq!(open(&store.handle()).await.next_id("acme").await.unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn s17_a_watermark_protects_the_sequence_and_its_keys_when_the_store_is_replaced() {
    let (host, plain) = (Arc::new(MemoryStore::new()), Definition::default());
    let new_store = || {
        let options = WatermarkOptions::default().host(host.clone());
        Catalog::new(&StoreHandle::new(MemoryStore::new()).with_watermarks(options))
    };
    new_store().create_per_key("tickets", plain).await.unwrap();
    assert_matches!(new_store().create("tickets:acme", plain).await, Err(Error::IsKey { .. }));
    let cause = stop_cause(new_store().create_per_key("tickets", plain).await);
    assert_matches!(cause, StopCause::Missing);
}
