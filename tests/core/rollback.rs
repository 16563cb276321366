//! Durable watermarks (S17 to S19): rollbacks are detected, and healthy stores raise no alarm.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use lamport_seq::__private::recovery::read_evidence;
use lamport_seq::__private::{StoreHandleExt as _, admin};
use lamport_seq::store::{
    DurableWatermark, Row, Store, StoreError, StoreErrorKind, StoreFuture, StoreIdentity, Upkeep,
    WatermarkOptions, WatermarkStore,
};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{
    Advance, Catalog, Definition, Error, LamportTimestamp, SequenceName, StopCause, StoreHandle,
};
use test_support::faulty::{Fault, FaultyStore, orders, stored, tens};
use test_support::{
    Intercepted, Interceptor, SharedBuffer, assert_contains, assert_distinct, take,
};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

const SECOND: Duration = Duration::from_secs(1);

/// A watermark location that takes 1 ms per request and can fail.
#[derive(Default)]
struct Disk {
    memory: MemoryStore,
    read_error: Mutex<Option<StoreErrorKind>>,
    write_error: Mutex<Option<StoreErrorKind>>,
    requests: AtomicU32,
    is_missing: AtomicBool,
}

impl Disk {
    fn request<'a, T: 'a>(
        &'a self,
        error: &Mutex<Option<StoreErrorKind>>,
        request: StoreFuture<'a, T>,
    ) -> StoreFuture<'a, T> {
        let error = *error.lock().unwrap();
        Box::pin(async move {
            self.requests.fetch_add(1, Ordering::Relaxed);
            sleep(Duration::from_millis(1)).await;
            error.map_or(Ok(()), |kind| Err(StoreError::new(kind, "injected")))?;
            request.await
        })
    }

    async fn value(&self, scope: &str) -> i64 {
        let found = self.memory.read_watermarks(scope, &orders(), Instant::now()).await.unwrap();
        found[0].row.timestamp.value
    }
}

impl WatermarkStore for Disk {
    fn watermark_location(&self) -> String {
        "/disk".to_owned()
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        self.request(&self.read_error, self.memory.read_watermarks(scope, name, deadline))
    }

    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        self.request(
            &self.write_error,
            self.memory.raise_watermark(scope, name, watermark, deadline),
        )
    }

    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        self.request(&self.read_error, self.memory.list_watermarks(scope, deadline))
    }

    fn exists(&self, _: Instant) -> StoreFuture<'_, bool> {
        Box::pin(async { Ok(!self.is_missing.load(Ordering::Relaxed)) })
    }

    fn upkeep(&self) -> Upkeep {
        Upkeep::Coalesced
    }
}

/// A store with a watermark table. All clusters have the scope `test`.
#[derive(Clone, Default)]
struct Cluster {
    rows: MemoryStore,
    table: Arc<Disk>,
    instance: Uuid,
}

impl Interceptor for Cluster {
    fn inner(&self) -> &dyn Store {
        &self.rows
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(self.table.clone())
    }

    fn identity(&self, _: Instant) -> StoreFuture<'_, StoreIdentity> {
        Box::pin(async { Ok(StoreIdentity::new("test", self.instance)) })
    }
}

impl Cluster {
    fn another() -> Self {
        Self { instance: Uuid::max(), ..Self::default() }
    }

    /// Returns the handle of a new process without host state.
    fn handle(&self) -> StoreHandle {
        StoreHandle::new(Intercepted(self.clone()))
    }

    /// Returns the handle of a new process on `host`.
    fn on(&self, host: &Arc<Disk>) -> StoreHandle {
        self.handle().with_watermarks(WatermarkOptions::default().host(host.clone()))
    }

    async fn row(&self) -> Row {
        self.rows.read(&orders(), Instant::now()).await.unwrap().unwrap()
    }

    /// Sets the row, and erases the cluster's own watermarks.
    async fn restore(&self, row: Row) {
        self.rows.write_birth(&orders(), row.created.unwrap(), None, Instant::now()).await.unwrap();
        self.rows.tamper(&orders(), Some(row));
        self.table.memory.clear_watermarks();
    }
}

/// Reserves ten IDs and returns the first.
async fn alloc(store: &StoreHandle) -> Result<i64, Error> {
    tens(store).await?.next_id().await
}

/// Returns a cluster and a host that have reserved up to 20, and the row as it was at 10.
async fn used() -> (Cluster, Arc<Disk>, Row) {
    let (cluster, host) = (Cluster::default(), Arc::default());
    alloc(&cluster.on(&host)).await.unwrap();
    let backup = cluster.row().await;
    alloc(&cluster.on(&host)).await.unwrap();
    (cluster, host, backup)
}

/// Asserts that a watermark of `kind` with the value `value` caused a stop.
#[track_caller]
fn assert_rolled_back<T: std::fmt::Debug>(result: Result<T, Error>, kind: &str, value: i64) {
    let error = result.unwrap_err();
    let Some(StopCause::RolledBack { seen, evidence, .. }) = error.stop().map(|stop| &stop.cause)
    else {
        panic!("{error:?}")
    };
    assert_eq!((seen.value, evidence), (value, &format!("the {kind} watermark in /disk")));
    assert!(error.hint().unwrap().contains("`lseq recover`"));
}

#[tokio::test(start_paused = true)]
async fn s17_open_refuses_a_row_behind_the_stores_own_watermark() {
    let (cluster, _, backup) = used().await;
    cluster.rows.tamper(&orders(), Some(backup));
    assert_rolled_back(tens(&cluster.handle()).await, "store", 20);
}

#[tokio::test(start_paused = true)]
async fn s17_refusal_lasts_until_the_row_is_past_the_watermark() {
    let (cluster, host, backup) = used().await;
    cluster.restore(backup).await;
    // At 20, the row has the watermark's value but another node.
    let catalog = || Catalog::new(&cluster.on(&host));
    for above in [15, 20] {
        assert_rolled_back(catalog().advance("orders", Advance::above(above)).await, "host", 20);
        assert_eq!(cluster.row().await, backup);
    }
    catalog().advance("orders", Advance::above(21)).await.unwrap();
    assert_eq!(host.value("test").await, 21);
    assert_eq!(alloc(&cluster.on(&host)).await.unwrap(), 22);
}

/// The row returns to exactly the state that the client remembers, so S4 cannot detect it.
#[tokio::test(start_paused = true)]
async fn s17_every_reservation_checks_the_watermarks() {
    let (cluster, host, _) = used().await;
    let neighbor = tens(&cluster.on(&host)).await.unwrap();
    let remote = tens(&cluster.handle()).await.unwrap();
    let backup = cluster.row().await;
    alloc(&cluster.on(&host)).await.unwrap();
    cluster.restore(backup).await;
    assert_rolled_back(neighbor.next_id().await, "host", 30);
    sleep(SECOND).await;
    assert_rolled_back(remote.next_id().await, "store", 30);
    assert_eq!(cluster.row().await, backup);
}

#[tokio::test(start_paused = true)]
async fn s17_a_retry_sees_watermarks_raised_since_the_first_attempt() {
    let (store, host) = (FaultyStore::new(), Arc::<Disk>::default());
    let handle = store.handle().with_watermarks(WatermarkOptions::default().host(host));
    let sequence = tens(&handle).await.unwrap();
    let lost = Row { timestamp: LamportTimestamp::from(10), ..stored(&store).await };
    store.set_unavailable(true);
    let restart = async {
        sleep(SECOND / 10).await;
        handle.raise_watermarks(&orders(), &lost, SECOND).await.unwrap();
        store.set_unavailable(false);
    };
    assert_rolled_back(tokio::join!(sequence.next_id(), restart).0, "host", 10);
}

#[tokio::test(start_paused = true)]
async fn s17_a_lost_sequence_is_not_created_again() {
    let (_, host, _) = used().await;
    let emptied = Cluster::default();
    let catalog = Catalog::new(&emptied.on(&host));
    assert_rolled_back(catalog.create("orders", Definition::default()).await, "host", 20);
    assert_rolled_back(alloc(&emptied.on(&host)).await, "host", 20);
    let recreate = |above| Advance::above(above).recreate(Definition::default());
    assert_rolled_back(catalog.advance("orders", recreate(15)).await, "host", 20);
    catalog.advance("orders", recreate(20)).await.unwrap();
    assert_eq!(alloc(&emptied.on(&host)).await.unwrap(), 21);
}

#[tokio::test(start_paused = true)]
async fn s17_descending_sequences_are_compared_in_their_direction() {
    let (cluster, host) = (Cluster::default(), Arc::default());
    let definition = Definition::builder().increment_by(-1).build().unwrap();
    let alloc =
        async || tens(&cluster.on(&host)).create_if_missing(definition).await?.next_id().await;
    assert_eq!(alloc().await.unwrap(), -1);
    let backup = cluster.row().await;
    assert_eq!(alloc().await.unwrap(), -11);
    cluster.restore(backup).await;
    assert_rolled_back(alloc().await, "host", -20);
}

#[tokio::test(start_paused = true)]
async fn s17_adopted_rows_are_protected_within_their_instance() {
    let (host, clusters) = (Arc::default(), [Cluster::default(), Cluster::another()]);
    let row = Row::unused(Definition::default(), Uuid::max());
    let adopted = Row { created: None, definition: None, ..row };
    for cluster in &clusters {
        cluster.restore(row).await;
        cluster.rows.tamper(&orders(), Some(adopted));
        assert_eq!(alloc(&cluster.on(&host)).await.unwrap(), 1);
        cluster.rows.tamper(&orders(), Some(adopted));
        assert_rolled_back(alloc(&cluster.on(&host)).await, "host", 10);
    }
}

#[tokio::test(start_paused = true)]
async fn s17_concurrent_processes_raise_no_false_alarm() {
    let (cluster, host) = (Cluster::default(), Arc::default());
    let process = async |_| {
        let mut ids = Vec::new();
        for _ in 0..10 {
            ids.extend(take(&tens(&cluster.on(&host)).await.unwrap(), 25).await);
        }
        ids
    };
    assert_distinct(futures::future::join_all((0..6).map(process)).await.concat());
}

#[tokio::test(start_paused = true)]
async fn s17_a_reservation_during_the_watermark_read_is_not_a_rollback() {
    let (cluster, host, _) = used().await;
    let (store, requests) = (cluster.on(&host), host.requests.load(Ordering::Relaxed));
    let reserve = async {
        while host.requests.load(Ordering::Relaxed) == requests {
            tokio::task::yield_now().await;
        }
        let row = Row { timestamp: LamportTimestamp::from(30), ..cluster.row().await };
        cluster.rows.tamper(&orders(), Some(row));
        let watermark = DurableWatermark::new(row, cluster.instance);
        host.memory.raise_watermark("test", &orders(), watermark, Instant::now()).await.unwrap();
    };
    assert_eq!(tokio::join!(alloc(&store), reserve).0.unwrap(), 31);
}

#[tokio::test(start_paused = true)]
async fn s17_clusters_with_one_name_keep_separate_evidence() {
    let (cluster, host, backup) = used().await;
    let recreated = Cluster::another();
    for first in [1, 11, 21, 31] {
        assert_eq!(alloc(&recreated.on(&host)).await.unwrap(), first);
    }
    cluster.restore(backup).await;
    assert_rolled_back(alloc(&cluster.on(&host)).await, "host", 20);
}

#[tokio::test(start_paused = true)]
async fn s17_a_copy_in_new_tables_is_refused_unless_it_has_its_own_scope() {
    let (_, host, backup) = used().await;
    let copy = Cluster::another();
    copy.restore(backup).await;
    assert_rolled_back(alloc(&copy.on(&host)).await, "host", 20);
    let staging = WatermarkOptions::default().host(host).scope("staging");
    assert_eq!(alloc(&copy.handle().with_watermarks(staging)).await.unwrap(), 11);
}

#[tokio::test(start_paused = true)]
async fn s17_no_catalog_call_reports_a_rolled_back_row_as_healthy() {
    let (cluster, host, backup) = used().await;
    cluster.restore(backup).await;
    let catalog = Catalog::new(&cluster.on(&host));
    assert_rolled_back(catalog.get("orders").await, "host", 20);
    let listed = catalog.list(None, 10).await.unwrap().remove(0).unwrap();
    let dropped = catalog.drop("orders").await.unwrap();
    for info in [listed, dropped] {
        assert!(matches!(info.rollback, Some(StopCause::RolledBack { .. })), "{info:?}");
    }
}

/// Returns a copy of `original` in new tables, including its watermark table.
async fn copy_of(original: &Cluster, row: Row) -> Cluster {
    let copy = Cluster::another();
    copy.restore(row).await;
    let watermark = DurableWatermark::new(row, original.instance);
    copy.table.memory.raise_watermark("", &orders(), watermark, Instant::now()).await.unwrap();
    copy
}

#[tokio::test(start_paused = true)]
async fn s19_a_rollback_into_new_tables_reaches_other_hosts() {
    let (original, host, backup) = used().await;
    let restored = copy_of(&original, backup).await;
    let error = alloc(&restored.on(&host)).await.unwrap_err();
    assert!(!error.hint().unwrap().contains("--watermark-scope"), "{error:?}");
    assert_rolled_back(alloc(&restored.handle()).await, "store", 20);
}

#[tokio::test(start_paused = true)]
async fn s19_the_evidence_of_a_clone_never_stops_the_original() {
    let (original, host, _) = used().await;
    let clone = copy_of(&original, original.row().await).await;
    assert_eq!(alloc(&clone.on(&host)).await.unwrap(), 21);
    let error = alloc(&original.on(&host)).await.unwrap_err();
    assert!(error.hint().unwrap().contains("--watermark-scope"), "{error:?}");
    assert_eq!(alloc(&original.handle()).await.unwrap(), 21);
}

#[tokio::test(start_paused = true)]
async fn s17_a_client_that_outlives_a_recreated_store_raises_no_false_alarm() {
    /// A connection whose store can be replaced.
    struct Recreatable([Cluster; 2], Arc<AtomicU32>);

    impl Recreatable {
        fn current(&self) -> &Cluster {
            &self.0[self.1.load(Ordering::Relaxed) as usize]
        }
    }

    impl Interceptor for Recreatable {
        fn inner(&self) -> &dyn Store {
            &self.current().rows
        }

        fn identity(&self, deadline: Instant) -> StoreFuture<'_, StoreIdentity> {
            self.current().identity(deadline)
        }
    }

    let (old, host, _) = used().await;
    let (new, generation) = (Cluster::another(), Arc::new(AtomicU32::new(0)));
    let server = StoreHandle::new(Intercepted(Recreatable([old, new.clone()], generation.clone())))
        .with_watermarks(WatermarkOptions::default().host(host.clone()));
    Catalog::new(&server).create("other", Definition::default()).await.unwrap();
    generation.store(1, Ordering::Relaxed);
    assert_eq!(alloc(&new.on(&host)).await.unwrap(), 1);
    assert_eq!(alloc(&server).await.unwrap(), 11);
    assert_eq!(alloc(&new.on(&host)).await.unwrap(), 21);
}

#[tokio::test(start_paused = true)]
async fn s17_dropping_and_recreating_raises_no_false_alarm() {
    let (cluster, host, _) = used().await;
    Catalog::new(&cluster.on(&host)).drop("orders").await.unwrap();
    let recreate = Advance::above(0).recreate(Definition::default());
    Catalog::new(&cluster.on(&host)).advance("orders", recreate).await.unwrap();
    assert_eq!(alloc(&cluster.on(&host)).await.unwrap(), 21);
}

#[tokio::test(start_paused = true)]
async fn s18_the_watermark_is_stored_before_an_id_is_issued() {
    let (cluster, host, _) = used().await;
    let sequence = tens(&cluster.on(&host)).prefetch(true).await.unwrap();
    for _ in 0..50 {
        assert!(sequence.next_id().await.unwrap() <= host.value("test").await);
    }
}

#[tokio::test(start_paused = true)]
async fn s18_only_confirmed_reservations_are_recorded() {
    let (store, host) = (FaultyStore::new(), Arc::<Disk>::default());
    let options = WatermarkOptions::default().host(host.clone()).scope("test");
    let handle = store.handle().with_watermarks(options);
    store.next_swaps([Fault::RequestLost, Fault::Forbidden, Fault::Forbidden, Fault::ResponseLost]);
    alloc(&handle).await.unwrap_err();
    assert_eq!(host.value("test").await, 0);
    assert_eq!(alloc(&handle.fresh()).await.unwrap(), 1);
    assert_eq!(host.value("test").await, 10);
}

#[tokio::test(start_paused = true)]
async fn s18_an_independent_store_fails_closed() {
    for kind in [StoreErrorKind::Unknown, StoreErrorKind::Refused, StoreErrorKind::Gone] {
        let disk = Arc::<Disk>::default();
        let options = WatermarkOptions::default().independent(disk.clone());
        let sequence = tens(&Cluster::default().handle().with_watermarks(options)).await.unwrap();
        for error in [&disk.read_error, &disk.write_error] {
            *error.lock().unwrap() = Some(kind);
            let failure = format!("{:?}", sequence.next_id().await.unwrap_err());
            assert!(failure.contains("the independent watermark in /disk"), "{failure}");
            *error.lock().unwrap() = None;
        }
        assert_eq!(sequence.next_id().await.unwrap(), 11, "exactly one range is burned");
    }
}

#[tokio::test(start_paused = true)]
async fn s18_optional_locations_warn_once_and_resume_when_fixed() {
    let (cluster, host, log) =
        (Cluster::default(), Arc::<Disk>::default(), SharedBuffer::default());
    let _listening = log.listen();
    for error in [&cluster.table.read_error, &cluster.table.write_error, &host.write_error] {
        *error.lock().unwrap() = Some(StoreErrorKind::Refused);
    }
    let store =
        cluster.handle().with_watermarks(WatermarkOptions::default().optional_host(host.clone()));
    for _ in 0..3 {
        alloc(&store).await.unwrap();
        sleep(60 * SECOND).await;
    }
    assert_eq!(log.text().matches("lost writes may go undetected").count(), 2, "{}", log.text());
    *host.write_error.lock().unwrap() = None;
    alloc(&store).await.unwrap();
    assert_eq!(host.value("test").await, 40);
    let report = store.read_watermarks(&orders(), SECOND).await.unwrap();
    assert_eq!((report.found.len(), report.failures.len()), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn s17_listings_skip_an_optional_location_only_if_it_does_not_exist() {
    let (cluster, host) = (Cluster::default(), Arc::<Disk>::default());
    let options = WatermarkOptions::default().optional_host(host.clone());
    let catalog = Catalog::new(&cluster.handle().with_watermarks(options));
    let tickets = catalog.create_per_key("tickets", Definition::default()).await.unwrap().name;
    let compare_keys =
        async || admin::compare_keys(&catalog, &mut read_evidence(&catalog, &tickets).await?).await;
    for location in [&host, &cluster.table] {
        for kind in [StoreErrorKind::Corrupt, StoreErrorKind::Unknown, StoreErrorKind::Refused] {
            *location.read_error.lock().unwrap() = Some(kind);
            for error in [compare_keys().await.err(), admin::list_lost(&catalog).await.err()] {
                assert_contains!(format!("{error:?}"), "cannot read the", "watermark in /disk");
            }
        }
        location.is_missing.store(true, Ordering::Relaxed);
        compare_keys().await.unwrap();
        assert_eq!(admin::list_lost(&catalog).await.unwrap(), []);
    }
}

#[tokio::test(start_paused = true)]
async fn s18_rapid_reservations_share_requests_to_the_cluster() {
    let cluster = Cluster::default();
    let store = cluster.handle();
    let sequence = tens(&store).await.unwrap();
    cluster.table.requests.store(0, Ordering::Relaxed);
    take(&sequence, 500).await;
    sleep(SECOND).await;
    assert_eq!(cluster.table.value("").await, 500);
    // One write at once and one in the background, and reads of the registration and declaration.
    assert_eq!(cluster.table.requests.load(Ordering::Relaxed), 4);
    take(&sequence, 500).await;
    assert!(store.flush_records(SECOND).await);
    assert_eq!(cluster.table.value("").await, 1000);
}

#[tokio::test(start_paused = true)]
async fn s19_a_rollback_seen_only_in_memory_reaches_other_hosts() {
    let (cluster, _, backup) = used().await;
    let running = tens(&cluster.handle()).await.unwrap();
    cluster.restore(backup).await;
    let error = running.next_id().await.unwrap_err();
    assert!(matches!(error.stop().unwrap().cause, StopCause::Regressed { .. }), "{error}");
    assert_rolled_back(alloc(&cluster.handle()).await, "store", 20);
}

#[tokio::test(start_paused = true)]
async fn s19_a_host_watermark_reaches_other_hosts() {
    let (cluster, host, backup) = used().await;
    cluster.restore(backup).await;
    assert_rolled_back(alloc(&cluster.on(&host)).await, "host", 20);
    assert_rolled_back(alloc(&cluster.handle()).await, "store", 20);
}

#[tokio::test(start_paused = true)]
async fn s19_the_furthest_evidence_is_published_whichever_check_stops() {
    let (cluster, host, backup) = used().await;
    let running = tens(&cluster.on(&host)).await.unwrap();
    alloc(&cluster.on(&host)).await.unwrap();
    cluster.restore(backup).await;
    running.next_id().await.unwrap_err();
    assert_eq!(cluster.table.value("").await, 30);
}

#[tokio::test(start_paused = true)]
async fn s19_a_flush_completes_a_failed_publication() {
    let (cluster, host, backup) = used().await;
    cluster.restore(backup).await;
    let store = cluster.on(&host);
    *cluster.table.write_error.lock().unwrap() = Some(StoreErrorKind::Unknown);
    assert_rolled_back(alloc(&store).await, "host", 20);
    *cluster.table.write_error.lock().unwrap() = None;
    assert!(store.flush_watermarks(SECOND).await);
    assert_eq!(cluster.table.value("").await, 20);
}

/// Runs `read` while the cluster's table fails the requests that are sent at the start.
async fn with_brief_failure<T>(cluster: &Cluster, read: impl Future<Output = T>) -> T {
    *cluster.table.read_error.lock().unwrap() = Some(StoreErrorKind::NotApplied);
    let heal = async { *cluster.table.read_error.lock().unwrap() = None };
    futures::future::join(read, heal).await.0
}

#[tokio::test(start_paused = true)]
async fn an_operator_repeats_a_failed_read_of_the_watermark_table() {
    let cluster = Cluster::default();
    let store = cluster.handle();
    alloc(&store).await.unwrap();
    assert!(store.flush_watermarks(SECOND).await);

    let (names, failures) =
        with_brief_failure(&cluster, store.list_watermarks(SECOND)).await.unwrap();
    assert!(failures.is_empty(), "{failures:?}");
    assert_eq!(names, [orders()].into());

    let report =
        with_brief_failure(&cluster, store.read_watermarks(&orders(), SECOND)).await.unwrap();
    assert!(report.failures.is_empty(), "{report:?}");
    assert_eq!(report.found[0].watermark.row.timestamp.value, 10);

    // A lasting failure is still reported.
    *cluster.table.read_error.lock().unwrap() = Some(StoreErrorKind::NotApplied);
    let (_, failures) = store.list_watermarks(SECOND).await.unwrap();
    assert_eq!(failures.len(), 1);
}
