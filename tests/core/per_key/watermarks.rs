//! The durable watermarks of keys (S17 to S19).

use std::sync::Arc;

use lamport_seq::__private::recovery::{KeyValues, RecoveryRun, plan_key_recovery};
use lamport_seq::__private::{Follower, open_per_key};
use lamport_seq::recovery::RecoveryOptions;
use lamport_seq::store::{Store, WatermarkOptions};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Catalog, Definition, PerKeySequence, State, StopCause, StoreHandle};
use test_support::{assert_matches, stop_cause};
use tokio::time::Instant;

use super::open;

/// A store, and a location that survives its restore.
struct Fleet {
    store: MemoryStore,
    options: WatermarkOptions,
}

impl Fleet {
    async fn with_host() -> Self {
        Self::new(WatermarkOptions::default().host(Arc::new(MemoryStore::new()))).await
    }

    async fn with_independent_store() -> Self {
        Self::new(WatermarkOptions::default().independent(Arc::new(MemoryStore::new()))).await
    }

    async fn new(options: WatermarkOptions) -> Self {
        let fleet = Self { store: MemoryStore::new(), options };
        Catalog::new(&fleet.bare()).create_per_key("tickets", Definition::default()).await.unwrap();
        fleet
    }

    /// Returns the handle of a new process that uses the surviving location.
    fn protected(&self) -> StoreHandle {
        self.bare().with_watermarks(self.options.clone())
    }

    fn bare(&self) -> StoreHandle {
        StoreHandle::new(self.store.clone())
    }

    /// Issues 1 for `acme`, and then loses its IDs 2 and 3, and the only ID of `globex`.
    async fn lose_writes(&self, client: &PerKeySequence) {
        let [acme, globex] = ["tickets:acme", "tickets:globex"].map(|name| name.parse().unwrap());
        client.next_id("acme").await.unwrap();
        let backup = self.store.read(&acme, Instant::now()).await.unwrap();
        for key in ["acme", "acme", "globex"] {
            client.next_id(key).await.unwrap();
        }
        self.store.tamper(&acme, backup);
        self.store.tamper(&globex, None);
        self.store.clear_watermarks();
    }

    async fn recover(&self, options: RecoveryOptions) {
        let (catalog, none) = (
            Catalog::new(&self.protected()),
            KeyValues::new(Definition::builder().strict(true).build().unwrap()),
        );
        let planned = plan_key_recovery(&catalog, "tickets", &options, none.unwrap());
        let (mut plan, mut keys) = planned.await.unwrap();
        keys.apply(&mut plan, &mut |_, _| ()).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn s17_a_key_that_is_not_cached_is_compared_with_its_watermark() {
    for key in ["acme", "globex"] {
        let fleet = Fleet::with_independent_store().await;
        fleet.lose_writes(&open(&fleet.protected()).await).await;
        let cause = stop_cause(open(&fleet.protected()).await.next_id(key).await);
        assert_matches!(cause, StopCause::KeyRolledBack { .. });
    }
}

/// The row returns to exactly the state that the client remembers, so S4 cannot detect it.
#[tokio::test(start_paused = true)]
async fn s17_every_reservation_of_a_cached_key_checks_its_watermark() {
    let fleet = Fleet::with_independent_store().await;
    let (cached, acme) = (open(&fleet.protected()).await, "tickets:acme".parse().unwrap());
    cached.next_id("acme").await.unwrap();
    let backup = fleet.store.read(&acme, Instant::now()).await.unwrap();
    open(&fleet.protected()).await.next_id("acme").await.unwrap();
    fleet.store.tamper(&acme, backup);
    fleet.store.clear_watermarks();
    let cause = stop_cause(cached.next_id("acme").await);
    assert_matches!(cause, StopCause::KeyRolledBack { seen: 2, found: Some(1), .. });
}

#[tokio::test(start_paused = true)]
async fn s17_opening_checks_the_recent_keys_of_the_host() {
    let fleet = Fleet::with_host().await;
    fleet.lose_writes(&open(&fleet.protected()).await).await;
    let inspected = Catalog::new(&fleet.protected()).get("tickets").await;
    assert_matches!(stop_cause(inspected), StopCause::KeyRolledBack { .. });
    // Only a client publishes the rollback.
    open(&fleet.bare()).await;
    let opened = open_per_key(&fleet.protected(), "tickets").await;
    assert_matches!(stop_cause(opened), StopCause::KeyRolledBack { .. });
    let elsewhere = open_per_key(&fleet.bare(), "tickets").await;
    assert_eq!(stop_cause(elsewhere), StopCause::AwaitingRecovery);
}

#[tokio::test(start_paused = true)]
async fn s17_the_key_catalog_reports_no_rolled_back_key_as_healthy() {
    let fleet = Fleet::with_independent_store().await;
    fleet.lose_writes(&open(&fleet.protected()).await).await;
    let keys = Catalog::new(&fleet.protected()).keys("tickets").await.unwrap();
    for key in ["acme", "globex"] {
        assert_matches!(stop_cause(keys.get(key).await), StopCause::RolledBack { .. });
    }
    let (_, listed) = keys.scan().next_page().await.unwrap().unwrap().remove(0);
    assert_matches!(listed.unwrap().rollback, Some(StopCause::RolledBack { .. }));
}

#[tokio::test(start_paused = true)]
async fn s20_an_idle_follower_finds_a_lost_key_and_resumes_without_a_gap() {
    let fleet = Fleet::with_independent_store().await;
    let handle = fleet.protected();
    let (mut follower, tickets) = (Follower::new(&handle).await, open(&handle).await);
    fleet.lose_writes(&tickets).await;
    follower.poll().await;
    assert_matches!(tickets.state(), State::Stopped { .. });
    fleet.recover(RecoveryOptions::default()).await;
    follower.poll().await;
    for (key, next) in [("acme", 4), ("globex", 2), ("unused", 1)] {
        assert_eq!(tickets.next_id(key).await.unwrap(), next);
    }
}

#[tokio::test(start_paused = true)]
async fn the_evidence_of_one_host_gets_a_margin() {
    let fleet = Fleet::with_host().await;
    open(&fleet.bare()).await.next_id("elsewhere").await.unwrap();
    fleet.lose_writes(&open(&fleet.protected()).await).await;
    let options = RecoveryOptions::default().complete(false).key_margin(100).without_keys(true);
    RecoveryRun::new(&Catalog::new(&fleet.protected()), options).execute().await.unwrap();
    let tickets = open(&fleet.protected()).await;
    for (key, next) in [("acme", 104), ("globex", 102), ("elsewhere", 102)] {
        assert_eq!(tickets.next_id(key).await.unwrap(), next);
    }
}
