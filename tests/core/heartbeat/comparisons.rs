//! How the clients of a store share the comparison of its two databases (S31).

use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::sync::{Arc, Mutex};

use futures::future::join_all;
use lamport_seq::__private::open_sequence;
use lamport_seq::recovery::{Declaration, declare};
use lamport_seq::store::{
    DurableWatermark, Listed, Row, Store, StoreError, StoreErrorKind, WatermarkStore,
};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{
    Catalog, Client, Definition, Error, LamportTimestamp, SequenceName, StoreHandle,
};
use test_support::outage::Databases;
use test_support::outage::Link::{Down, Up};
use test_support::watermarks::{key, key_watermark};
use test_support::{Intercepted, Interceptor, StoreResult};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::SECOND;

/// A store that takes a second to list a page, and shows what was read.
#[derive(Clone, Default)]
struct Observed {
    memory: MemoryStore,
    /// For each page that was listed, whether it was the first.
    pages: Arc<Mutex<Vec<bool>>>,
    key_reads: Arc<AtomicUsize>,
    fails_to_list: Arc<AtomicBool>,
}

impl Interceptor for Observed {
    fn inner(&self) -> &dyn Store {
        &self.memory
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(Arc::new(self.memory.clone()))
    }

    async fn read(&self, name: &SequenceName, deadline: Instant) -> StoreResult<Option<Row>> {
        self.key_reads.fetch_add(name.as_str().starts_with("tickets:").into(), SeqCst);
        self.memory.read(name, deadline).await
    }

    async fn list(
        &self,
        after: Option<&SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreResult<Vec<Listed>> {
        if self.fails_to_list.load(SeqCst) {
            return Err(StoreError::new(StoreErrorKind::NotApplied, "no response"));
        }
        self.pages.lock().unwrap().push(after.is_none());
        sleep(SECOND).await;
        self.memory.list(after, limit.min(2), deadline).await
    }
}

struct Fleet {
    databases: Databases,
    store: Observed,
}

impl Fleet {
    /// Returns a store with ten keys that the watermark store lacks.
    async fn new() -> Self {
        let fleet = Self { databases: Databases::start().await, store: Observed::default() };
        let catalog = Catalog::new(&fleet.handle());
        declare(&catalog, Declaration::Independent).await.unwrap();
        catalog.create_per_key("tickets", Definition::default()).await.unwrap();
        for number in 0..10 {
            fleet.store.memory.tamper(&key(number), Some(key_watermark(7).row));
        }
        fleet.store.pages.lock().unwrap().clear();
        fleet
    }

    fn handle(&self) -> StoreHandle {
        self.databases.handle_to(Intercepted(self.store.clone()))
    }

    async fn start(&self) -> Client {
        Client::from_handle(self.handle()).await.unwrap()
    }

    /// Starts six clients with links of their own and with their heartbeats spread over a second.
    /// Their first comparison is not counted.
    async fn start_six(&self) -> Vec<(Databases, Client)> {
        let mut clients = Vec::new();
        for _ in 0..6 {
            let link = self.databases.with_own_link();
            let handle = link.handle_to(Intercepted(self.store.clone()));
            clients.push((link, Client::from_handle(handle).await.unwrap()));
            sleep(SECOND / 7).await;
        }

        // The first client has the next heartbeat, and so wins an election.
        sleep(60 * SECOND).await;
        self.store.pages.lock().unwrap().clear();
        clients
    }

    /// Returns how many comparisons have begun.
    fn comparisons(&self) -> usize {
        self.store.pages.lock().unwrap().iter().filter(|is_first| **is_first).count()
    }

    async fn has_key(&self) -> bool {
        self.store.memory.read(&key(9), Instant::now() + SECOND).await.unwrap().is_some()
    }
}

#[tokio::test(start_paused = true)]
async fn s31_a_lone_client_compares_after_three_seconds_and_reads_no_key_twice() {
    let fleet = Fleet::new().await;
    for count in 1..=2 {
        let _client = fleet.start().await;
        sleep(SECOND * 5 / 2).await;
        assert_eq!(fleet.comparisons(), count - 1);
        sleep(SECOND).await;
        assert_eq!(fleet.comparisons(), count);
        sleep(60 * SECOND).await;
    }
    assert_eq!(fleet.store.key_reads.load(SeqCst), 0);
}

#[tokio::test(start_paused = true)]
async fn s31_a_rolling_restart_needs_no_comparison() {
    let fleet = Fleet::new().await;
    let mut running = fleet.start().await;
    // The first replacement starts during the comparison.
    sleep(5 * SECOND).await;
    for _ in 0..3 {
        let next = fleet.start().await;
        sleep(30 * SECOND).await;
        running = next;
    }
    assert_eq!(fleet.comparisons(), 1);
    drop(running);
}

#[tokio::test(start_paused = true)]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
async fn s31_twenty_clients_that_start_together_compare_once() {
    for gap in [0, 30, 700].map(|millis| SECOND * millis / 1000) {
        let fleet = &Fleet::new().await;
        let starts = (0..20).map(|number| async move {
            sleep(gap * number).await;
            fleet.start().await
        });
        let _clients = join_all(starts).await;
        sleep(60 * SECOND).await;
        assert_eq!(fleet.comparisons(), 1, "{gap:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn s31_a_loss_just_before_the_only_client_is_replaced_is_repaired() {
    let fleet = Fleet::new().await;
    let old = fleet.start().await;
    sleep(60 * SECOND).await;
    fleet.store.memory.tamper(&key(9), None);
    drop(old);
    let _new = fleet.start().await;
    sleep(30 * SECOND).await;
    assert!(fleet.has_key().await);
}

#[tokio::test(start_paused = true)]
async fn s31_one_client_replaces_another_that_ends_during_its_comparison() {
    let fleet = Fleet::new().await;
    let first = fleet.start().await;
    sleep(4 * SECOND).await;
    let _others = join_all((0..5).map(|_| fleet.start())).await;
    sleep(2 * SECOND).await;
    drop(first);
    assert_eq!(fleet.comparisons(), 1);
    sleep(60 * SECOND).await;
    assert_eq!(fleet.comparisons(), 2);
}

#[tokio::test(start_paused = true)]
async fn s31_a_comparison_continues_after_an_outage_and_is_then_repeated() {
    let fleet = Fleet::new().await;
    let _client = fleet.start().await;
    sleep(SECOND * 9 / 2).await;
    fleet.store.fails_to_list.store(true, SeqCst);
    fleet.databases.set(Up, Down);
    sleep(600 * SECOND).await;
    assert_eq!(*fleet.store.pages.lock().unwrap(), [true, false]);
    fleet.store.fails_to_list.store(false, SeqCst);
    fleet.databases.set(Up, Up);
    sleep(60 * SECOND).await;
    assert!(!fleet.store.pages.lock().unwrap()[2]);
    assert_eq!(fleet.comparisons(), 2);
}

#[tokio::test(start_paused = true)]
async fn s30_a_client_that_does_not_compare_still_reports_the_evidence_of_its_host() {
    let (fleet, host) = (Fleet::new().await, Arc::new(MemoryStore::new()));
    let on_host = || {
        let options = fleet.databases.options().host(host.clone());
        fleet.handle().with_watermarks(options)
    };
    Catalog::new(&on_host()).create("orders", Definition::default()).await.unwrap();
    let _running = fleet.start().await;
    sleep(60 * SECOND).await;
    // Only the host has seen this reservation, as if both databases had lost it.
    let (name, deadline) = (SequenceName::new("orders").unwrap(), Instant::now() + SECOND);
    let identity = Intercepted(fleet.store.clone()).identity(deadline).await.unwrap();
    let mut row = fleet.store.memory.read(&name, deadline).await.unwrap().unwrap();
    row.timestamp = LamportTimestamp::new(100, Uuid::max());
    let watermark = DurableWatermark::new(row, identity.instance);
    host.raise_watermark(&identity.scope, &name, watermark, deadline).await.unwrap();

    let _joined = Client::from_handle(on_host()).await.unwrap();
    sleep(10 * SECOND).await;
    assert_eq!(fleet.comparisons(), 1);
    let result = open_sequence(&fleet.handle(), "orders").await;
    assert!(matches!(result, Err(Error::Stopped(_))), "{result:?}");
}

/// Makes one heartbeat of each of `clients` fail.
async fn interrupt(clients: &[(Databases, Client)]) {
    for (link, _) in clients {
        link.set(Up, Down);
    }
    sleep(SECOND).await;
    for (link, _) in clients {
        link.set(Up, Up);
    }
}

#[tokio::test(start_paused = true)]
async fn s31_clients_that_notice_the_same_loss_compare_once() {
    let fleet = Fleet::new().await;
    let clients = fleet.start_six().await;
    fleet.store.memory.tamper(&key(9), None);
    interrupt(&clients).await;

    sleep(5 * SECOND).await;
    assert_eq!(fleet.comparisons(), 0, "reservations may still be in flight");
    sleep(SECOND).await;
    assert_eq!(fleet.comparisons(), 1);
    sleep(60 * SECOND).await;
    assert_eq!(fleet.comparisons(), 1);
    assert!(fleet.has_key().await);
}

#[tokio::test(start_paused = true)]
async fn s31_a_running_comparison_does_not_cover_a_later_loss() {
    let fleet = Fleet::new().await;
    let clients = fleet.start_six().await;
    interrupt(&clients[..1]).await;
    sleep(5 * SECOND).await;
    interrupt(&clients[1..]).await;

    sleep(60 * SECOND).await;
    assert_eq!(fleet.comparisons(), 2);
}

#[tokio::test(start_paused = true)]
async fn s31_an_elected_client_that_ends_is_replaced() {
    // It ends after its announcement, during its wait, and during its comparison.
    for (lifetime, comparisons) in [(1, 1), (4, 1), (7, 2)] {
        let fleet = Fleet::new().await;
        let mut clients = fleet.start_six().await;
        fleet.store.memory.tamper(&key(9), None);
        interrupt(&clients).await;
        sleep(lifetime * SECOND).await;
        clients.remove(0);

        sleep(60 * SECOND).await;
        assert_eq!(fleet.comparisons(), comparisons, "after {lifetime} s");
        assert!(fleet.has_key().await, "after {lifetime} s");
    }
}

#[tokio::test(start_paused = true)]
async fn s31_an_elected_client_that_loses_its_link_is_replaced() {
    let fleet = Fleet::new().await;
    let clients = fleet.start_six().await;
    fleet.store.memory.tamper(&key(9), None);
    interrupt(&clients).await;
    sleep(7 * SECOND).await;
    clients[0].0.set(Up, Down);

    sleep(60 * SECOND).await;
    assert!(fleet.has_key().await);
}
