//! Automatic recovery (S24, S25) at moments that the simulation rarely reaches.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering::Relaxed};
use std::time::Duration;

use lamport_seq::__private::BoxFuture;
use lamport_seq::recovery::{Recovery, RecoveryOptions};
use lamport_seq::store::{
    DurableWatermark, NodeStatus, Nodes, Row, Store, StoreFuture, WatermarkOptions, WatermarkStore,
};
use lamport_seq::testing::{MemoryStore, SimulatedClock};
use lamport_seq::{
    Advance, Catalog, Definition, Follower, Sequence, SequenceName, StopCause, StoreHandle,
};
use test_support::faulty::orders;
use test_support::{Intercepted, Interceptor};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

const MINUTE: Duration = Duration::from_secs(60);

/// A single node, and a host directory during whose next read or write that node can restart.
#[derive(Default)]
struct Site {
    rows: MemoryStore,
    table: MemoryStore,
    directory: MemoryStore,
    started: AtomicI64,
    restarts_on_read: AtomicBool,
    restarts_on_write: AtomicBool,
}

impl Site {
    fn restart(&self) {
        self.started.fetch_add(100, Relaxed);
    }

    async fn restart_if(&self, is_due: &AtomicBool) {
        if is_due.swap(false, Relaxed) {
            self.restart();
            sleep(Duration::from_secs(4)).await;
        }
    }

    async fn row(&self) -> Row {
        self.rows.read(&orders(), Instant::now() + MINUTE).await.unwrap().unwrap()
    }

    fn set_back(&self, old: Row) {
        self.rows.tamper(&orders(), Some(old));
    }
}

struct Node(Arc<Site>);

impl Interceptor for Node {
    fn inner(&self) -> &dyn Store {
        &self.0.rows
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(Arc::new(self.0.table.clone()))
    }

    fn nodes(&self) -> Option<BoxFuture<'_, Nodes>> {
        let started = self.0.started.load(Relaxed);
        let status = NodeStatus { started, seen: started, sync_period: Duration::from_secs(10) };
        Some(Box::pin(
            async move { Nodes { replicas: 1, all: [(Uuid::nil(), Some(status))].into() } },
        ))
    }
}

impl WatermarkStore for Site {
    fn watermark_location(&self) -> String {
        "/directory".to_owned()
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        Box::pin(async move {
            self.restart_if(&self.restarts_on_read).await;
            self.directory.read_watermarks(scope, name, deadline).await
        })
    }

    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            self.restart_if(&self.restarts_on_write).await;
            self.directory.raise_watermark(scope, name, watermark, deadline).await
        })
    }

    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        self.directory.list_watermarks(scope, deadline)
    }
}

/// Returns a site and a client of it that recovers automatically, and has issued ID 1.
async fn client() -> (Arc<Site>, StoreHandle, Sequence) {
    client_of(Definition::default()).await
}

async fn client_of(definition: Definition) -> (Arc<Site>, StoreHandle, Sequence) {
    let site = Arc::<Site>::default();
    let node = Intercepted(Node(site.clone()));
    let store = StoreHandle::with_clock(node, Arc::new(SimulatedClock::new()))
        .with_watermarks(WatermarkOptions::default().host(site.clone()));
    Catalog::new(&store).create(orders(), definition).await.unwrap();
    tokio::spawn(Follower::new(&store).await.auto_recover().run());
    let open = Sequence::open(&store, orders()).block_size(1).prefetch(false).timeout(MINUTE);
    let sequence = open.await.unwrap();
    assert_eq!(sequence.next_id().await.unwrap(), 1);
    (site, store, sequence)
}

#[tokio::test(start_paused = true)]
async fn s24_a_crash_before_the_write_makes_the_reservation_wait_for_the_skip() {
    let (site, _, sequence) = client().await;
    site.restarts_on_read.store(true, Relaxed);
    assert_eq!(sequence.reserve(1).await.unwrap().first(), 1_000_002);
}

#[tokio::test(start_paused = true)]
async fn s24_a_crash_after_the_write_burns_the_range() {
    let (site, _, sequence) = client().await;
    site.restarts_on_write.store(true, Relaxed);
    assert!(sequence.reserve(1).await.unwrap_err().is_unknown());
    assert_eq!(sequence.next_id().await.unwrap(), 1_000_003);
}

#[tokio::test(start_paused = true)]
async fn s25_a_loss_beyond_the_margin_stops_the_sequence() {
    let (site, store, sequence) = client().await;
    let old = site.row().await;
    sequence.reserve(1_000_001).await.unwrap();
    site.set_back(old);
    site.restart();
    sleep(MINUTE).await;
    assert!(sequence.next_id().await.unwrap_err().stop().is_some());
    assert!(!store.is_recovering(&orders()));
    assert_eq!(site.row().await.timestamp, old.timestamp);
}

#[tokio::test(start_paused = true)]
async fn s25_a_restore_to_before_a_skip_stops_the_sequence() {
    let (site, store, sequence) = client().await;
    let old = site.row().await;
    site.restart();
    sleep(MINUTE).await;
    assert_eq!(store.auto_recoveries()[0].skipped, 1_000_000);
    site.set_back(old);
    sleep(MINUTE).await;
    assert!(sequence.next_id().await.unwrap_err().stop().is_some());
    assert_eq!(site.row().await.timestamp, old.timestamp);
}

#[tokio::test(start_paused = true)]
async fn s25_a_refused_skip_stops_every_client_until_an_operator_recovers() {
    let (bounded, options) =
        (Definition::builder().max_value(99_999_999), RecoveryOptions::default());
    let descending =
        Definition::builder().start_value(1).max_value(1).min_value(-9_999_999).increment_by(-1);
    for (definition, options, next) in [
        (bounded.clone(), options.clone().margin(500), 502),
        (bounded, options.clone().complete(true), 2),
        (descending, options.margin(500), -500),
    ] {
        let (site, store, sequence) = client_of(definition.build().unwrap()).await;
        // Another host may have reserved IDs that the crash has lost.
        site.restart();
        sleep(MINUTE).await;
        let other_host = StoreHandle::new(Intercepted(Node(site.clone())));
        for error in [
            sequence.next_id().await.unwrap_err(),
            Sequence::open(&other_host.fresh(), orders()).await.unwrap_err(),
            Catalog::new(&other_host).advance(orders(), Advance::above(1)).await.unwrap_err(),
        ] {
            assert_eq!(error.stop().unwrap().cause, StopCause::AwaitingRecovery);
        }
        // The host's copy of the stop outlasts the store's.
        site.table.clear_watermarks();
        Sequence::open(&store.fresh(), orders()).await.unwrap_err();

        let recover = |options| Recovery::new(&Catalog::new(&other_host), options);
        let mut unaided = recover(RecoveryOptions::default());
        unaided.plan().await.unwrap();
        assert_eq!(unaided.plans().next().unwrap().1.unwrap().blockers[0].id(), "small-margin");
        recover(options).execute().await.unwrap();
        let resumed = Sequence::open(&store.fresh(), orders()).await.unwrap();
        assert_eq!(resumed.next_id().await.unwrap(), next);
    }
}
