//! Drops, moves and declarations hold after a restore (S27), and one move locks a store (S28).

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::join_all;
use lamport_seq::__private::recovery::{RecoveryRun, Transfer};
use lamport_seq::__private::{open_per_key, open_sequence};
use lamport_seq::recovery::{Action, Declaration, RecoveryOptions, declare};
use lamport_seq::store::{
    DurableWatermark, Row, Store, StoreFuture, StoreIdentity, WatermarkOptions, WatermarkStore,
};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Advance, Catalog, Definition, Error, SequenceName, StopCause, StoreHandle};
use test_support::faulty::orders;
use test_support::outage::Databases;
use test_support::{Intercepted, Interceptor, assert_contains};
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

const SECOND: Duration = Duration::from_secs(1);

/// A table of watermarks whose requests take a random time, before and after their effect.
#[derive(Default)]
struct Table {
    memory: MemoryStore,
    rng: Mutex<Option<fastrand::Rng>>,
}

impl Table {
    fn delayed<'a, T: Send + 'a>(
        &'a self,
        request: impl FnOnce() -> StoreFuture<'a, T> + Send + 'a,
    ) -> StoreFuture<'a, T> {
        let delay = || {
            Duration::from_millis(self.rng.lock().unwrap().as_mut().map_or(0, |rng| rng.u64(..4)))
        };
        let (before, after) = (delay(), delay());
        Box::pin(async move {
            sleep(before).await;
            let response = request().await;
            sleep(after).await;
            response
        })
    }
}

impl WatermarkStore for Table {
    fn watermark_location(&self) -> String {
        "table".to_owned()
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        self.delayed(move || self.memory.read_watermarks(scope, name, deadline))
    }

    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        self.delayed(move || self.memory.raise_watermark(scope, name, watermark, deadline))
    }

    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        self.delayed(move || self.memory.list_watermarks(scope, deadline))
    }
}

#[derive(Clone, Default)]
struct Cluster {
    name: &'static str,
    instance: Uuid,
    rows: MemoryStore,
    table: Arc<Table>,
}

impl Interceptor for Cluster {
    fn inner(&self) -> &dyn Store {
        &self.rows
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(self.table.clone())
    }

    fn identity(&self, _: Instant) -> StoreFuture<'_, StoreIdentity> {
        Box::pin(async { Ok(StoreIdentity::new(self.name, self.instance)) })
    }
}

/// The row of `orders`, and its watermarks in the store.
struct Backup(Row, Vec<DurableWatermark>);

impl Cluster {
    fn new(name: &'static str, instance: u128) -> Self {
        Self { name, instance: Uuid::from_u128(instance << 64), ..Self::default() }
    }

    /// Returns a cluster whose strict sequence `orders` has issued ID 1.
    async fn in_use(options: &WatermarkOptions) -> Self {
        let cluster = Self::new("old", 1);
        let strict = Definition::builder().strict(true).build().unwrap();
        cluster.catalog(options).create(orders(), strict).await.unwrap();
        assert_eq!(cluster.next_id(options).await.unwrap(), 1);
        cluster
    }

    fn handle(&self, options: &WatermarkOptions) -> StoreHandle {
        StoreHandle::new(Intercepted(self.clone())).with_watermarks(options.clone())
    }

    fn catalog(&self, options: &WatermarkOptions) -> Catalog {
        Catalog::new(&self.handle(options))
    }

    /// Takes an ID as a new process.
    async fn next_id(&self, options: &WatermarkOptions) -> Result<i64, Error> {
        open_sequence(&self.handle(options), orders()).await?.next_id().await
    }

    async fn move_to(&self, target: &Self, options: &WatermarkOptions) -> Result<(), Error> {
        let mut transfer = Transfer::new(&self.catalog(options), &unhurried(), ());
        Box::pin(transfer.execute(&target.catalog(options))).await
    }

    async fn row(&self) -> Row {
        self.rows.read(&orders(), Instant::now() + SECOND).await.unwrap().unwrap()
    }

    async fn back_up(&self) -> Backup {
        let watermarks = self.table.read_watermarks("", &orders(), Instant::now() + SECOND).await;
        Backup(self.row().await, watermarks.unwrap())
    }

    /// Restores a backup into these tables, or into new ones if `instance` differs.
    async fn restore(&self, Backup(row, watermarks): &Backup, instance: u128) -> Self {
        self.rows.tamper(&orders(), Some(*row));
        self.table.memory.clear_watermarks();
        for watermark in watermarks {
            let deadline = Instant::now() + SECOND;
            self.table.raise_watermark("", &orders(), *watermark, deadline).await.unwrap();
        }
        sleep(SECOND).await;
        Self { instance: Uuid::from_u128(instance << 64), ..self.clone() }
    }
}

fn unhurried() -> RecoveryOptions {
    RecoveryOptions::default().wait(Duration::ZERO)
}

fn nowhere() -> WatermarkOptions {
    WatermarkOptions::default()
}

fn host() -> WatermarkOptions {
    nowhere().host(Arc::new(MemoryStore::new()))
}

fn independent() -> WatermarkOptions {
    nowhere().independent(Arc::new(MemoryStore::new()))
}

#[track_caller]
fn assert_dropped<T: std::fmt::Debug>(result: Result<T, Error>) {
    assert_eq!(result.unwrap_err().stop().map(|stop| &stop.cause), Some(&StopCause::Retired));
}

#[tokio::test(start_paused = true)]
async fn s27_a_drop_holds_after_a_restore_until_a_revival() {
    for (options, instance) in [(host(), 1), (host(), 2), (independent(), 1), (independent(), 2)] {
        let cluster = Cluster::in_use(&options).await;
        let running = open_sequence(&cluster.handle(&options), orders()).await.unwrap();
        let backup = cluster.back_up().await;
        cluster.catalog(&options).drop(orders()).await.unwrap();
        let cluster = cluster.restore(&backup, instance).await;
        assert_dropped(cluster.catalog(&options).get(orders()).await);
        assert_dropped(cluster.catalog(&options).advance(orders(), Advance::above(9)).await);
        assert_dropped(running.next_id().await);
        assert_dropped(cluster.next_id(&options).await);
        // Those clients have published the drop.
        assert_dropped(cluster.next_id(&nowhere()).await);

        let mut recovery = RecoveryRun::new(&cluster.catalog(&options), unhurried().complete(true));
        recovery.execute().await.unwrap();
        assert_eq!(recovery.plans().next().unwrap().1.unwrap().action, Action::Drop);
        assert!(cluster.row().await.retired);

        let cluster = cluster.restore(&backup, instance).await;
        let revive = Advance::above(1).recreate(Definition::default());
        assert!(cluster.catalog(&options).advance(orders(), revive).await.unwrap().recreated);
        assert_eq!(cluster.next_id(&options).await.unwrap(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn s27_a_host_keeps_a_drop_that_it_has_only_seen() {
    let server = host();
    let cluster = Cluster::in_use(&server).await;
    let backup = cluster.back_up().await;
    cluster.catalog(&nowhere()).drop(orders()).await.unwrap();
    assert_dropped(cluster.next_id(&server).await);
    assert_dropped(cluster.restore(&backup, 1).await.next_id(&server).await);
}

#[tokio::test(start_paused = true)]
async fn s27_a_lost_drop_stops_the_keys_of_a_running_client() {
    let (cluster, options) = (Cluster::new("old", 1), independent());
    cluster.catalog(&options).create_per_key(orders(), Definition::default()).await.unwrap();
    let running = open_per_key(&cluster.handle(&options), orders()).await.unwrap();
    running.next_id("acme").await.unwrap();
    let backup = cluster.back_up().await;
    cluster.catalog(&options).drop(orders()).await.unwrap();
    cluster.restore(&backup, 1).await;
    assert_dropped(running.next_id("acme").await);
    assert_dropped(running.next_id("globex").await);
}

#[tokio::test(start_paused = true)]
async fn s27_a_drop_in_a_clone_stops_only_the_clients_that_share_its_evidence() {
    let options = host();
    let original = Cluster::in_use(&options).await;
    let (backup, clone) = (original.back_up().await, Cluster::new("old", 2));
    let (created, deadline) = (backup.0.created.unwrap(), Instant::now() + SECOND);
    clone.rows.write_birth(&orders(), created, None, deadline).await.unwrap();
    clone.restore(&backup, 2).await.catalog(&options).drop(orders()).await.unwrap();
    assert_contains!(original.next_id(&options).await.unwrap_err().hint().unwrap(), "clone");
    assert_eq!(original.next_id(&nowhere()).await.unwrap(), 2);
}

/// The target may have the source's names, or share its scope by an option.
#[tokio::test(start_paused = true)]
async fn s27_a_move_holds_after_a_restore_whatever_the_target_shares() {
    for (name, instance, scope) in
        [("new", 2, ""), ("old", 2, ""), ("new", 2, "a"), ("new", 1, "a")]
    {
        for restored in [1, 3] {
            let options = independent().scope(scope);
            let (source, target) = (Cluster::in_use(&options).await, Cluster::new(name, instance));
            let backup = source.back_up().await;
            source.move_to(&target, &options).await.unwrap();
            let source = source.restore(&backup, restored).await;
            assert_dropped(source.next_id(&options).await);

            let recover = |recovery| RecoveryRun::new(&source.catalog(&options), recovery);
            recover(unhurried().complete(true)).execute().await.unwrap();
            let refused = recover(unhurried().complete(true).revive(true)).execute().await;
            assert_contains!(refused.unwrap_err().to_string(), "was moved");
            let refused = source.catalog(&options).create("late", Definition::default()).await;
            assert_contains!(format!("{refused:?}"), "moved to another store");
            assert_dropped(source.next_id(&options).await);
            assert_eq!(target.next_id(&options).await.unwrap(), 2);
            target.catalog(&options).create("late", Definition::default()).await.unwrap();
        }
    }
}

#[tokio::test(start_paused = true)]
async fn s27_a_declaration_fixes_the_scope_and_follows_a_restore_and_a_move() {
    let options = Databases::undeclared().options();
    let cluster = Cluster::in_use(&options).await;
    let backup = cluster.back_up().await;
    declare(&cluster.catalog(&options), Declaration::Independent).await.unwrap();
    cluster.next_id(&options).await.unwrap();
    let refusal =
        async |cluster: &Cluster, options| format!("{:?}", cluster.next_id(&options).await);
    assert_contains!(refusal(&cluster, options.clone().scope("other")).await, "watermark scope");

    let backup = Backup(cluster.row().await, backup.1);
    let cluster = cluster.restore(&backup, 1).await;
    cluster.next_id(&options).await.unwrap();
    let target = Cluster::new("new", 2);
    assert_contains!(refusal(&cluster, nowhere()).await, "requires a watermark store");
    cluster.move_to(&target, &options).await.unwrap();
    for store in [&cluster, &target] {
        assert_contains!(refusal(store, nowhere()).await, "requires a watermark store");
        assert_contains!(refusal(store, options.clone().scope("other")).await, "watermark scope");
    }
}

async fn slow_source(seed: u64) -> Cluster {
    let source = Cluster::in_use(&nowhere()).await;
    *source.table.rng.lock().unwrap() = Some(fastrand::Rng::with_seed(seed));
    source
}

#[tokio::test(start_paused = true)]
async fn s28_one_of_several_simultaneous_moves_succeeds() {
    for seed in 0..100 {
        let (source, options) = (slow_source(seed).await, nowhere());
        let targets = [2, 3, 4].map(|instance| Cluster::new("new", instance));
        let moves = join_all(targets.iter().map(|target| source.move_to(target, &options))).await;
        assert_eq!(moves.iter().flatten().count(), 1, "seed {seed}: {moves:?}");
        for (target, result) in targets.iter().zip(moves) {
            assert_eq!(target.next_id(&options).await.ok(), result.ok().map(|()| 2), "seed {seed}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn s28_a_drop_beside_a_move_succeeds_only_if_the_target_stays_dropped() {
    let mut outcomes = std::collections::BTreeSet::new();
    for seed in 0..150 {
        let (source, target, options) =
            (slow_source(seed).await, Cluster::new("new", 2), nowhere());
        let (moved, dropped) = tokio::join!(source.move_to(&target, &options), async {
            sleep(Duration::from_millis(seed)).await;
            source.catalog(&options).drop(orders()).await
        });
        let is_in_service = target.next_id(&options).await.is_ok();
        assert!(!(dropped.is_ok() && is_in_service), "seed {seed}: {moved:?}");
        outcomes.insert(is_in_service);
    }
    assert_eq!(outcomes.len(), 2, "the operations never overlapped");
}

#[tokio::test(start_paused = true)]
async fn s28_a_move_that_was_canceled_at_any_time_continues_without_a_gap() {
    for limit in 0.. {
        let (source, target, options) = (slow_source(0).await, Cluster::new("new", 2), host());
        let first = timeout(Duration::from_millis(limit), source.move_to(&target, &options)).await;
        sleep(SECOND).await;
        let next = source.next_id(&options).await.map_or(2, |id| id + 1);
        source.move_to(&target, &options).await.unwrap();
        assert_eq!(target.next_id(&options).await.unwrap(), next, "after {limit} ms");
        assert_dropped(source.next_id(&options).await);
        if first.is_ok() {
            return assert!(limit > 20, "the move took only {limit} ms");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_creation_record_of_a_key_does_not_hide_a_sequence_created_during_a_move() {
    let options = nowhere();
    let source = Cluster::in_use(&options).await;
    let target = Cluster::new("new", 2);
    let deadline = || Instant::now() + SECOND;

    // An earlier release has tried to create a sequence with this name while the key was first
    // used. The name sorts before `users`, so the move examines it first.
    let key: SequenceName = "tickets:acme".parse().unwrap();
    source.catalog(&options).create_per_key("tickets", Definition::default()).await.unwrap();
    let tickets = open_per_key(&source.handle(&options), "tickets").await.unwrap();
    tickets.next_id("acme").await.unwrap();
    source.rows.write_birth(&key, Uuid::from_u128(7), None, deadline()).await.unwrap();

    // Pause the move after it has listed the sequences, and before it forbids new ones.
    let mut moving = Box::pin(source.move_to(&target, &options));
    while target.rows.read(&orders(), deadline()).await.unwrap().is_none() {
        let result = moving.as_mut().now_or_never();
        assert!(result.is_none(), "the move has ended early: {result:?}");
        sleep(Duration::from_millis(1)).await;
    }
    source.catalog(&options).create("users", Definition::default()).await.unwrap();

    let error = moving.await.unwrap_err();
    let Error::RecoveryBlocked { sequence, reason, .. } = &error else { panic!("{error}") };
    assert_eq!(sequence.as_str(), "users");
    assert_contains!(reason, "created during the move");

    // The key's creation record alone does not fail a move.
    source.move_to(&target, &options).await.unwrap();
    assert!(source.catalog(&options).get("users").await.unwrap().retired);
    assert!(!target.catalog(&options).get("users").await.unwrap().retired);
}
