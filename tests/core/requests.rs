//! Counts the requests that each operation waits for, so that a new one is a visible decision.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use lamport_seq::__private::{StoreHandleExt as _, open_per_key, open_sequence};
use lamport_seq::recovery::{Declaration, declare};
use lamport_seq::store::{DurableWatermark, StoreFuture, WatermarkOptions, WatermarkStore};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Catalog, Definition, SequenceName, StoreHandle};
use test_support::outage::{Databases, Link};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

const LATENCY: Duration = Duration::from_millis(100);
const SKIP: Declaration = Declaration::Skip { allows_keys: true };

fn connect(databases: &Databases, declaration: Declaration) -> StoreHandle {
    match declaration {
        Declaration::Independent => databases.handle(),
        _ => databases.handle_without_independent_store(),
    }
}

/// Returns two databases with a strict and a per-key sequence, and a latency.
async fn distant_databases(declaration: Declaration) -> Databases {
    let databases = Databases::undeclared();
    let catalog = Catalog::new(&connect(&databases, declaration));
    declare(&catalog, declaration).await.unwrap();
    catalog.create("strict", Definition::builder().strict(true).build().unwrap()).await.unwrap();
    catalog.create_per_key("keys", Definition::default()).await.unwrap();
    databases.set(Link::Distant(LATENCY), Link::Distant(LATENCY));
    databases
}

/// Returns the sequential round trips of `operation`, and its requests to each database.
async fn cost<T>(databases: &Databases, operation: impl Future<Output = T>) -> (u128, [u32; 2]) {
    databases.take_requests();
    let began = Instant::now();
    operation.await;
    (began.elapsed().as_millis() / LATENCY.as_millis(), databases.take_requests())
}

/// Lets background writes end, and reads the declaration again, as a heartbeat does.
async fn rest(store: &StoreHandle) {
    sleep(Duration::from_secs(5)).await;
    store.check_independent_store(Instant::now() + 10 * LATENCY).await.unwrap();
}

/// Returns the costs of a strict ID, a cached key and a new key, while the declaration is valid.
async fn costs(declaration: Declaration) -> [(u128, [u32; 2]); 3] {
    let databases = distant_databases(declaration).await;
    let store = connect(&databases, declaration);
    let strict = open_sequence(&store, "strict").await.unwrap();
    let keys = open_per_key(&store, "keys").await.unwrap();
    keys.next_id("cached").await.unwrap();
    strict.next_id().await.unwrap();
    rest(&store).await;
    let strict = cost(&databases, async { strict.next_id().await.unwrap() }).await;
    rest(&store).await;
    let cached = cost(&databases, async { keys.next_id("cached").await.unwrap() }).await;
    rest(&store).await;
    [strict, cached, cost(&databases, async { keys.next_id("new").await.unwrap() }).await]
}

#[tokio::test(start_paused = true)]
async fn s29_with_claims_an_id_costs_a_write_a_read_and_a_claim() {
    assert_eq!(costs(Declaration::Independent).await, [(3, [2, 1]), (3, [3, 1]), (4, [5, 3])]);
}

#[tokio::test(start_paused = true)]
async fn s17_s18_without_claims_an_id_also_reads_and_raises_its_watermark() {
    for declaration in [Declaration::Off, SKIP] {
        assert_eq!(costs(declaration).await, [(3, [6, 0]), (4, [7, 0]), (5, [9, 0])]);
    }
}

/// A host's directory, where each raise is one sync that takes as long as a request.
#[derive(Default)]
struct SlowDisk {
    memory: MemoryStore,
    syncs: AtomicU32,
}

impl WatermarkStore for SlowDisk {
    fn watermark_location(&self) -> String {
        "/var/lib/lseq".to_owned()
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        self.memory.read_watermarks(scope, name, deadline)
    }

    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            sleep(LATENCY).await;
            self.syncs.fetch_add(1, Ordering::Relaxed);
            self.memory.raise_watermark(scope, name, watermark, deadline).await
        })
    }

    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        self.memory.list_watermarks(scope, deadline)
    }
}

#[tokio::test(start_paused = true)]
async fn s18_one_sync_precedes_each_id_and_overlaps_the_read_unless_it_must_follow_a_claim() {
    for (declaration, expected) in [(SKIP, (3, [6, 0])), (Declaration::Independent, (4, [2, 1]))] {
        let databases = distant_databases(declaration).await;
        let disk = Arc::new(SlowDisk::default());
        let options = match declaration {
            Declaration::Independent => databases.options(),
            _ => WatermarkOptions::default(),
        };
        let store = connect(&databases, declaration).with_watermarks(options.host(disk.clone()));
        let strict = open_sequence(&store, "strict").await.unwrap();
        strict.next_id().await.unwrap();
        rest(&store).await;

        disk.syncs.store(0, Ordering::Relaxed);
        assert_eq!(cost(&databases, async { strict.next_id().await.unwrap() }).await, expected);
        assert_eq!(disk.syncs.load(Ordering::Relaxed), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_process_reads_little_before_its_first_range() {
    let mut found = Vec::new();
    for declaration in [Declaration::Independent, Declaration::Off, SKIP] {
        let databases = distant_databases(declaration).await;
        let first_range = async || {
            let sequence = open_sequence(&connect(&databases, declaration), "strict").await;
            sequence.unwrap().reserve(1000).await.unwrap()
        };
        // The store's first client also registers its scope and its server.
        first_range().await;
        sleep(Duration::from_secs(5)).await;
        found.push(cost(&databases, first_range()).await);
    }
    assert_eq!(found, [(11, [16, 15]), (8, [15, 0]), (8, [15, 0])]);
}

#[tokio::test(start_paused = true)]
async fn s29_clients_that_share_a_key_read_its_watermark_instead_of_conflicting() {
    let databases = distant_databases(Declaration::Independent).await;
    let mut clients = Vec::new();
    for _ in 0..2 {
        clients.push(open_per_key(&databases.handle(), "keys").await.unwrap());
    }
    for number in 1..=20 {
        assert_eq!(clients[number % 2].next_id("acme").await.unwrap().try_into(), Ok(number));
    }
    for client in clients {
        assert!(client.statistics().conflicts <= 1, "{:?}", client.statistics());
    }
}

#[tokio::test(start_paused = true)]
async fn s29_a_claim_finds_a_decision_that_only_the_independent_store_has() {
    for kind in ["drops", "margins"] {
        let databases = distant_databases(Declaration::Independent).await;
        let store = databases.handle();
        let strict = open_sequence(&store, "strict").await.unwrap();
        assert_eq!(strict.next_id().await.unwrap(), 1);

        let deadline = Instant::now() + Duration::from_secs(10);
        let identity = store.store().identity(deadline).await.unwrap();
        let scope = format!("journal/{kind}/{}/{}", identity.instance, identity.scope);
        let open = format!("v1 15@{0} {0} -", Uuid::nil()).parse().unwrap();
        let independent = databases.independent_store();
        independent.raise_watermark(&scope, strict.name(), open, deadline).await.unwrap();
        let error = strict.next_id().await.unwrap_err();
        assert!(error.stop().is_some(), "{kind}: {error}");
    }
}
