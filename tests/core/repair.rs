//! Repairs from a declared watermark store (S30).

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::recovery::{apply_plan, plan_recovery};
use lamport_seq::__private::{admin, open_per_key, open_sequence};
use lamport_seq::recovery::RecoveryOptions;
use lamport_seq::store::{
    Change, DurableWatermark, Row, Store, StoreError, StoreErrorKind, Swapped, WatermarkStore,
};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Advance, Catalog, Definition, SequenceName, StoreHandle};
use test_support::outage::Databases;
use test_support::{Intercepted, Interceptor, StoreResult};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

/// A store whose clients may reserve IDs, but not create sequences.
struct Unprivileged(MemoryStore);

impl Interceptor for Unprivileged {
    fn inner(&self) -> &dyn Store {
        &self.0
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(Arc::new(self.0.clone()))
    }

    async fn write_birth(
        &self,
        _: &SequenceName,
        _: Uuid,
        _: Option<Uuid>,
        _: Instant,
    ) -> StoreResult<Swapped> {
        Err(StoreError::new(StoreErrorKind::Refused, "no MODIFY permission"))
    }
}

#[tokio::test(start_paused = true)]
async fn s30_client_that_may_not_create_sequences_repairs_a_lost_one() {
    let databases = Databases::start().await;
    databases.catalog().create_per_key("tickets", Definition::default()).await.unwrap();
    let emptied = databases.handle_to(Intercepted(Unprivileged(MemoryStore::new())));
    for (store, id) in [(databases.handle(), 1), (emptied.clone(), 2)] {
        let tickets = open_per_key(&store, "tickets").await.unwrap();
        assert_eq!(tickets.next_id("acme").await.unwrap(), id);
    }
    admin::reconcile(&Catalog::new(&emptied), &mut |_| ()).await.unwrap();
}

/// A store in which each change of a row takes 10 ms, and its response the given time.
struct Slow(MemoryStore, Duration);

impl Interceptor for Slow {
    fn inner(&self) -> &dyn Store {
        &self.0
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(Arc::new(self.0.clone()))
    }

    async fn swap(
        &self,
        name: &SequenceName,
        expected: &Row,
        change: Change,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        sleep(Duration::from_millis(10)).await;
        let swapped = self.0.swap(name, expected, change, deadline).await;
        sleep(self.1).await;
        swapped
    }
}

#[tokio::test(start_paused = true)]
async fn s30_clone_that_overtakes_every_repair_causes_no_stop() {
    let databases = Databases::start().await;
    databases.catalog().create_per_key("tickets", Definition::default()).await.unwrap();
    let allocate = async |store| {
        let tickets = open_per_key(&store, "tickets").await.unwrap();
        let mut ids = Vec::new();
        for _ in 0..100 {
            ids.push(tickets.next_id("acme").await.unwrap());
            sleep(Duration::from_millis(5)).await;
        }
        ids
    };
    let slow = databases.handle_to(Intercepted(Slow(MemoryStore::new(), Duration::ZERO)));
    let (first, second) = tokio::join!(allocate(databases.handle()), allocate(slow));
    test_support::assert_distinct([first, second].concat());
}

/// One client finishes its repair after another has written the next range, but before the claim.
#[tokio::test(start_paused = true)]
async fn s30_repair_does_not_overtake_a_claim() {
    let (databases, memory) = (Databases::start().await, MemoryStore::new());
    databases.catalog().create("orders", Definition::default()).await.unwrap();
    let open = async |seconds| {
        let store = Slow(memory.clone(), Duration::from_secs(seconds));
        open_sequence(&databases.handle_to(Intercepted(store)), "orders").await.unwrap()
    };
    let (orders, name) = (open(0).await, SequenceName::new("orders").unwrap());
    let backup = memory.read(&name, Instant::now() + Duration::from_secs(1)).await.unwrap();
    assert_eq!(orders.reserve(1).await.unwrap().first(), 1);
    memory.tamper(&name, backup);

    // This client yields to the repair for two seconds, and then writes.
    let reserve = async {
        sleep(Duration::from_millis(100)).await;
        open(2).await.reserve(1).await.unwrap()
    };
    let (_, reserved) = tokio::join!(open(3), reserve);
    assert_eq!(reserved.first(), 3, "only the repair may skip an ID");
}

/// A store that is slow to read creation records, which a repair does after it has read the stops.
struct SlowCreationRecords(MemoryStore);

impl Interceptor for SlowCreationRecords {
    fn inner(&self) -> &dyn Store {
        &self.0
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(Arc::new(self.0.clone()))
    }

    async fn read_birth(&self, name: &SequenceName, end: Instant) -> StoreResult<Option<Uuid>> {
        sleep(Duration::from_secs(1)).await;
        self.0.read_birth(name, end).await
    }
}

#[tokio::test(start_paused = true)]
async fn s30_watermark_that_is_published_during_a_repair_does_not_allow_it() {
    let databases = Databases::start().await;
    databases.catalog().create("orders", Definition::default()).await.unwrap();
    let memory = MemoryStore::new();
    let host = MemoryStore::new();
    let options = || databases.options().host(Arc::new(host.clone()));
    let quick = StoreHandle::new(Intercepted(Slow(memory.clone(), Duration::ZERO)));
    let slow = StoreHandle::new(Intercepted(SlowCreationRecords(memory.clone())));
    let open = async |store: &StoreHandle| {
        open_sequence(&store.with_watermarks(options()), "orders").await
    };
    open(&quick).await.unwrap().reserve(1).await.unwrap();

    // Both databases have lost a reservation of this host.
    let name = SequenceName::new("orders").unwrap();
    let end = Instant::now() + Duration::from_secs(60);
    let row = memory.read(&name, end).await.unwrap().unwrap();
    let mut lost = row;
    lost.timestamp.value += 5;
    let identity = quick.store().identity(end).await.unwrap();
    let watermark = DurableWatermark::new(lost, identity.instance);
    host.raise_watermark(&identity.scope, &name, watermark, end).await.unwrap();

    let publish = async {
        sleep(Duration::from_millis(100)).await;
        open(&quick).await
    };
    let (overtaken, publisher) = tokio::join!(open(&slow), publish);
    assert_eq!(memory.read(&name, end).await.unwrap(), Some(row), "the row must show the loss");
    assert!(overtaken.unwrap_err().stop().is_some() && publisher.unwrap_err().stop().is_some());
}

/// No time passes, so the client still has its reading of the drop when it reserves.
#[tokio::test(start_paused = true)]
async fn s27_drop_that_was_read_before_a_revival_causes_no_stop() {
    let databases = Databases::start().await;
    databases.catalog().create("orders", Definition::default()).await.unwrap();
    databases.catalog().drop("orders").await.unwrap();
    let emptied = MemoryStore::new();
    let [client, operator] = [(); 2].map(|()| databases.handle_to(emptied.clone()));
    let refusal = open_sequence(&client, "orders").await.unwrap_err();
    test_support::assert_contains!(refusal.to_string(), "it was dropped");

    let revival = Advance::above(10).recreate(Definition::default());
    Catalog::new(&operator).advance("orders", revival).await.unwrap();
    let orders = open_sequence(&client, "orders").await.unwrap();
    assert_eq!(orders.next_id().await.unwrap(), 11);
}

#[tokio::test(start_paused = true)]
async fn s31_recovery_of_keys_continues_after_a_repair_but_not_after_a_new_drop() {
    for (was_dropped, is_dropped_later) in [(false, false), (true, false), (false, true)] {
        let databases = Databases::start().await;
        databases.catalog().create_per_key("tickets", Definition::default()).await.unwrap();
        if was_dropped {
            databases.catalog().drop("tickets").await.unwrap();
        }
        let catalog = Catalog::new(&databases.handle_to(MemoryStore::new()));
        let options = RecoveryOptions::default().revive(was_dropped).complete(true);
        let plan = plan_recovery(&catalog, "tickets", &options).await.unwrap();
        admin::reconcile(&catalog, &mut |_| ()).await.unwrap();
        if is_dropped_later {
            catalog.drop("tickets").await.unwrap();
        }
        let recovered = apply_plan(&catalog, &plan).await;
        assert_eq!(recovered.is_err(), is_dropped_later, "{recovered:?}");
        assert_eq!(catalog.get("tickets").await.unwrap().retired, is_dropped_later);
    }
}
