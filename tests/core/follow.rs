//! Followers (S20): running generators follow advances, drops, rollbacks and recoveries.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use lamport_seq::__private::{Follower, StoreHandleExt as _, open_sequence};
use lamport_seq::store::{
    Change, Notice, Notices, Row, Store, StoreError, StoreErrorKind, StoreFuture, Swapped,
};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{
    Advance, Catalog, Definition, LamportTimestamp, Sequence, SequenceName, State, StoreHandle,
};
use test_support::faulty::{FaultyStore, orders, tens};
use test_support::{Intercepted, Interceptor, SharedBuffer, StoreResult, take};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

/// A store with notices that can fail. It has no durable watermarks, so only memory is evidence.
#[derive(Clone)]
struct Cluster {
    rows: Intercepted<FaultyStore>,
    notice_error: Arc<Mutex<Option<StoreErrorKind>>>,
    requests: Arc<AtomicU32>,
}

impl Cluster {
    /// Returns a store, a follower, and a followed handle.
    async fn start() -> (Self, Follower, StoreHandle) {
        let rows = Intercepted(FaultyStore::new());
        let cluster = Self { rows, notice_error: Arc::default(), requests: Arc::default() };
        let handle = cluster.handle();
        (cluster, Follower::new(&handle).await, handle)
    }

    fn handle(&self) -> StoreHandle {
        StoreHandle::new(Intercepted(self.clone()))
    }

    fn memory(&self) -> &MemoryStore {
        &self.rows.0.memory
    }

    fn operator(&self) -> Catalog {
        Catalog::new(&self.handle())
    }

    async fn advance(&self, id: i64) {
        let advance = Advance::above(id).recreate(Definition::default());
        self.operator().advance("orders", advance).await.unwrap();
    }

    fn request<'a, T: 'a>(&self, request: StoreFuture<'a, T>) -> StoreFuture<'a, T> {
        self.requests.fetch_add(1, Ordering::Relaxed);
        match *self.notice_error.lock().unwrap() {
            Some(kind) => Box::pin(async move { Err(StoreError::new(kind, "injected")) }),
            None => request,
        }
    }
}

impl Interceptor for Cluster {
    fn inner(&self) -> &dyn Store {
        self.requests.fetch_add(1, Ordering::Relaxed);
        &self.rows
    }

    fn peek<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> Option<StoreFuture<'a, Option<LamportTimestamp>>> {
        self.rows.peek(name, deadline)
    }

    /// Responds 100 ms after the write, which leaves time to act on a reservation in flight.
    async fn swap(
        &self,
        name: &SequenceName,
        expected: &Row,
        change: Change,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        let swapped = self.rows.swap(name, expected, change, deadline).await;
        sleep(Duration::from_millis(100)).await;
        swapped
    }

    fn notices(&self) -> Option<&dyn Notices> {
        Some(self)
    }
}

impl Notices for Cluster {
    fn post_notice<'a>(&'a self, notice: &'a Notice, deadline: Instant) -> StoreFuture<'a, ()> {
        self.request(self.memory().post_notice(notice, deadline))
    }

    fn latest_notice(&self, deadline: Instant) -> StoreFuture<'_, Option<Uuid>> {
        self.request(self.memory().latest_notice(deadline))
    }

    fn list_notices(&self, deadline: Instant) -> StoreFuture<'_, Vec<Notice>> {
        self.request(self.memory().list_notices(deadline))
    }
}

/// Opens a sequence and buffers ten IDs.
async fn open(store: &StoreHandle, name: &str) -> Sequence {
    let builder = open_sequence(store, name).block_size(10).prefetch(false);
    let sequence = builder.create_if_missing(Definition::default()).await.unwrap();
    sequence.warm_up().await.unwrap();
    sequence
}

async fn open_many(store: &StoreHandle) -> Vec<Sequence> {
    let mut sequences = Vec::new();
    for number in 0..300 {
        sequences.push(open(store, &format!("tenant{number}")).await);
    }
    sequences
}

/// Overwrites a row as a restore does, which also undoes a drop.
async fn restore(memory: &MemoryStore, name: &SequenceName, value: i64) {
    let row = memory.read(name, Instant::now()).await.unwrap().unwrap();
    memory.tamper(name, Some(Row { timestamp: value.into(), retired: false, ..row }));
}

fn is_stopped(sequence: &Sequence) -> bool {
    matches!(sequence.state(), State::Stopped { .. })
}

#[tokio::test(start_paused = true)]
async fn s20_advance_discards_only_that_sequences_buffer() {
    let (cluster, follower, store) = Cluster::start().await;
    tokio::spawn(follower.run());
    let (advanced, unrelated) = (open(&store, "orders").await, open(&store, "invoices").await);
    let unfollowed = open(&cluster.handle(), "orders").await;
    cluster.advance(900).await;
    cluster.advance(5).await;
    sleep(2 * Follower::INTERVAL).await;
    assert_eq!(take(&advanced, 1).await, [901]);
    assert_eq!(take(&unrelated, 1).await, [1]);
    assert_eq!(take(&unfollowed, 1).await, [11]);

    cluster.operator().advance("orders", Advance::above(2000).dry_run()).await.unwrap();
    cluster.operator().drop("invoices").await.unwrap();
    sleep(2 * Follower::INTERVAL).await;
    assert_eq!(take(&advanced, 1).await, [902], "a notice applies only once");
}

#[tokio::test(start_paused = true)]
async fn s20_advance_that_does_not_move_the_row_covers_a_reservation_in_flight() {
    let (cluster, mut follower, store) = Cluster::start().await;
    let sequence = tens(&store).create_if_missing(Definition::default()).await.unwrap();
    let (id, _) = tokio::join!(sequence.next_id(), async {
        sleep(Duration::from_millis(50)).await;
        cluster.advance(5).await;
        follower.poll().await
    });
    assert_eq!(id.unwrap(), 11);
}

#[tokio::test(start_paused = true)]
async fn s20_does_not_resume_behind_what_it_knew() {
    for step in [1, -1] {
        let (cluster, mut follower, store) = Cluster::start().await;
        let definition = Definition::builder().increment_by(step).build().unwrap();
        let sequence = tens(&store).create_if_missing(definition).await.unwrap();
        take(&sequence, 15).await;
        restore(cluster.memory(), &orders(), 10 * step).await;
        for (value, is_recovered) in [(12, false), (20, false), (21, true)] {
            cluster.advance(value * step).await;
            assert_eq!(follower.poll().await, [orders()]);
            assert_eq!(sequence.can_reopen(), is_recovered, "{value}");
            assert_eq!(open_sequence(&store, "orders").await.is_ok(), is_recovered, "{value}");
        }
        assert!(is_stopped(&sequence), "S5: the old generator stays stopped");
        let reopened = open_sequence(&store, "orders").await.unwrap();
        assert_eq!(take(&reopened, 1).await, [22 * step]);
    }
}

#[tokio::test(start_paused = true)]
async fn s20_does_not_resume_behind_evidence_that_was_erased() {
    let memory = MemoryStore::new();
    let store = StoreHandle::new(memory.clone());
    let mut follower = Follower::new(&store).await;
    let sequence = open(&store, "orders").await;
    let backup = memory.read(&orders(), Instant::now()).await.unwrap();
    open(&store.fresh(), "orders").await;
    memory.tamper(&orders(), backup);
    tens(&store.fresh()).await.unwrap_err();
    follower.poll().await;
    assert!(is_stopped(&sequence), "the other client reported the rollback");

    memory.clear_watermarks();
    Catalog::new(&store.fresh()).advance("orders", Advance::above(15)).await.unwrap();
    follower.poll().await;
    assert!(!sequence.can_reopen());
    tens(&store.fresh()).await.expect_err("the follower published its evidence again");
}

#[tokio::test(start_paused = true)]
async fn s20_lost_row_resumes_only_past_its_ids_and_in_its_direction() {
    let (cluster, mut follower, store) = Cluster::start().await;
    let sequence = open(&store, "orders").await;
    let ascending = Definition::default();
    let descending = Definition::builder().increment_by(-1).max_value(99).build().unwrap();
    for (value, definition, is_recovered) in
        [(5, ascending, false), (50, descending, false), (50, ascending, true)]
    {
        cluster.memory().tamper(&orders(), None);
        let advance = Advance::above(value).recreate(definition);
        cluster.operator().advance("orders", advance).await.unwrap();
        follower.poll().await;
        assert_eq!(sequence.can_reopen(), is_recovered, "{value}, {definition}");
    }
}

#[tokio::test(start_paused = true)]
async fn s20_a_stop_ends_with_a_warning_once_others_have_passed_the_lost_writes() {
    let (cluster, mut follower, store) = Cluster::start().await;
    let sequence = open(&store, "orders").await;
    restore(cluster.memory(), &orders(), 0).await;
    follower.poll().await;
    take(&open(&cluster.handle(), "orders").await, 50).await;
    let token = cluster.latest_notice(Instant::now()).await.unwrap();
    follower.poll().await;
    assert!(is_stopped(&sequence) && !sequence.can_reopen());
    assert!(token.is_some());
    assert_eq!(
        cluster.latest_notice(Instant::now()).await.unwrap(),
        token,
        "notices must not loop"
    );

    let log = SharedBuffer::default();
    let _guard = log.listen();
    tokio::spawn(follower.run());
    sleep(10 * Follower::INTERVAL).await;
    assert!(sequence.can_reopen());
    assert_eq!(log.text().matches("IDs may have been repeated").count(), 1);
    assert_eq!(store.auto_recoveries()[0].count, 1);
}

#[tokio::test(start_paused = true)]
async fn s20_restore_does_not_undo_a_drop() {
    let (cluster, mut follower, store) = Cluster::start().await;
    let sequence = open(&store, "orders").await;
    cluster.operator().drop("orders").await.unwrap();
    follower.poll().await;
    restore(cluster.memory(), &orders(), 10).await;
    cluster.advance(900).await;
    follower.poll().await;
    assert!(is_stopped(&sequence) && !sequence.can_reopen());
}

#[tokio::test(start_paused = true)]
async fn s20_notice_survives_an_outage() {
    let (cluster, mut follower, store) = Cluster::start().await;
    let sequence = open(&store, "orders").await;
    cluster.operator().drop("orders").await.unwrap();
    cluster.rows.0.fail_reads(true);
    *cluster.notice_error.lock().unwrap() = Some(StoreErrorKind::Unknown);
    follower.poll().await;
    assert_eq!(sequence.buffered(), 10, "an outage alone burns nothing");
    *cluster.notice_error.lock().unwrap() = None;
    follower.poll().await;
    assert_eq!((sequence.buffered(), is_stopped(&sequence)), (0, false));
    cluster.rows.0.fail_reads(false);
    follower.poll().await;
    assert!(is_stopped(&sequence));
}

#[tokio::test(start_paused = true)]
async fn s20_missing_table_warns_once_and_a_repeated_drop_notifies() {
    let log = SharedBuffer::default();
    let _guard = log.listen();
    let (cluster, mut follower, store) = Cluster::start().await;
    let sequence = open(&store, "orders").await;
    *cluster.notice_error.lock().unwrap() = Some(StoreErrorKind::Refused);
    let operator = cluster.operator();
    operator.drop("orders").await.unwrap();
    assert!(operator.notice_error().is_some());
    follower.poll().await;
    follower.poll().await;
    assert_eq!(log.text().matches("cannot read notices").count(), 1);
    assert!(!is_stopped(&sequence));

    *cluster.notice_error.lock().unwrap() = None;
    cluster.operator().drop("orders").await.unwrap_err();
    follower.poll().await;
    assert!(is_stopped(&sequence));
}

#[tokio::test(start_paused = true)]
async fn s20_idle_round_sends_at_most_three_requests() {
    let (cluster, mut follower, store) = Cluster::start().await;
    let _sequences = open_many(&store).await;
    cluster.advance(5).await;
    follower.poll().await;
    for _ in 0..10 {
        cluster.requests.store(0, Ordering::Relaxed);
        follower.poll().await;
        assert!(matches!(cluster.requests.load(Ordering::Relaxed), 2 | 3));
    }
}

#[tokio::test(start_paused = true)]
async fn s20_restore_without_a_notice_stops_exactly_the_affected_sequences() {
    let (cluster, mut follower, store) = Cluster::start().await;
    let sequences = open_many(&store).await;
    let (intact, lost) = sequences.split_at(290);
    for sequence in lost {
        restore(cluster.memory(), sequence.name(), 0).await;
    }
    for _ in 0..3 {
        follower.poll().await;
    }
    assert!(lost.iter().all(is_stopped));
    assert!(intact.iter().all(|sequence| sequence.buffered() == 10));
}

#[tokio::test(start_paused = true)]
async fn s20_stale_peek_is_no_alarm() {
    let (cluster, mut follower, store) = Cluster::start().await;
    let sequence = open(&store, "orders").await;
    cluster.rows.0.set_peek_result(0.into());
    follower.poll().await;
    assert_eq!((cluster.rows.0.peeks(), sequence.buffered()), (1, 10));
}
