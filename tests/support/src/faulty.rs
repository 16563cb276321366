//! An in-memory store with scripted faults, and fixtures that use it.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures::future::join_all;
use lamport_seq::__private::open_sequence;
use lamport_seq::store::{
    Change, Listed, Record, RecordPage, Records, Row, Store, StoreError, StoreErrorKind,
    StoreFuture, Swapped,
};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{
    Definition, LamportTimestamp, Sequence, SequenceBuilder, SequenceName, StoreHandle,
};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use crate::{Intercepted, Interceptor, StoreResult};

/// The fault to inject into one swap. The insert of a key's row counts as a swap.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    /// The swap runs normally.
    None,
    /// The swap is applied, but its outcome is reported as unknown.
    ResponseLost,
    /// The swap is not applied, and its outcome is reported as unknown.
    RequestLost,
    /// The outcome is reported as unknown, and the swap is applied two calls later, after the
    /// client's read-back has missed it.
    Late,
    /// The swap fails with a transient error and is not applied.
    Refused,
    /// The swap fails permanently, as if the client lacked the privilege to write.
    Forbidden,
    /// The swap is not applied, but is reported as applied.
    Shadowed,
    /// The swap is applied, but is reported as not applied.
    Denied,
    /// Another client reserves ten IDs first.
    Overtaken,
    /// The store panics.
    Panic,
    /// The store never responds.
    Hang,
}

/// How the store handles reservation records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Recorded {
    /// The store does not support records.
    #[default]
    Never,
    /// Records are stored.
    Kept,
    /// Writes are refused, as if the records table were missing.
    Refused,
    /// Writes never complete.
    Hang,
}

#[derive(Default)]
struct Script {
    records: Recorded,
    /// The number of reads of records that have yet to fail.
    failing_record_reads: u32,
    record_read_delay: Duration,
    swaps: VecDeque<Fault>,
    /// A delayed swap, and the number of calls to skip before applying it.
    late: Option<(u32, SequenceName, Row, Change)>,
    peek: Option<LamportTimestamp>,
    peek_count: u32,
    is_unavailable: bool,
    read_error: Option<StoreErrorKind>,
    insert_error: Option<StoreErrorKind>,
    has_lost_data: bool,
    check_hangs: bool,
    read_delay: Duration,
    swap_delay: Duration,
    swap_count: u32,
    attempts: Vec<Uuid>,
}

/// An in-memory store with scripted faults. Clones share their contents and script.
#[derive(Clone, Default)]
pub struct FaultyStore {
    /// The underlying store, for access that bypasses the faults.
    pub memory: MemoryStore,
    script: Arc<Mutex<Script>>,
}

impl FaultyStore {
    /// Creates an empty store with no faults.
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns a new handle to this store, like that of a separate process.
    pub fn handle(&self) -> StoreHandle {
        StoreHandle::new(Intercepted(self.clone()))
    }

    /// Queues one fault for each of the next swaps. Later swaps run normally.
    pub fn next_swaps(&self, faults: impl IntoIterator<Item = Fault>) {
        self.script().swaps.extend(faults);
    }

    /// Sets how reservation records are handled.
    #[must_use]
    pub fn recording(self, records: Recorded) -> Self {
        self.script().records = records;
        self
    }

    /// Makes the next `count` reads of reservation records fail with a transient error.
    pub fn fail_record_reads(&self, count: u32) {
        self.script().failing_record_reads = count;
    }

    /// Sets the latency of reads of reservation records. A read fails if it passes its deadline.
    pub fn delay_record_reads(&self, delay: Duration) {
        self.script().record_read_delay = delay;
    }

    /// Waits until every queued fault has been injected.
    pub async fn wait_for_faults(&self) {
        while !self.script().swaps.is_empty() {
            sleep(Duration::from_millis(1)).await;
        }
    }

    /// Makes peeks return `timestamp`, regardless of the stored row.
    pub fn set_peek_result(&self, timestamp: LamportTimestamp) {
        self.script().peek = Some(timestamp);
    }

    /// Returns the number of peeks so far.
    pub fn peeks(&self) -> u32 {
        self.script().peek_count
    }

    /// Starts or ends an outage, during which checks, row reads, swaps and listings fail.
    pub fn set_unavailable(&self, is_unavailable: bool) {
        self.script().is_unavailable = is_unavailable;
    }

    /// Sets whether row reads fail with a transient error.
    pub fn fail_reads(&self, fail: bool) {
        self.script().read_error = fail.then_some(StoreErrorKind::Unknown);
    }

    /// Makes every insert fail with `kind`.
    pub fn fail_insertions(&self, kind: StoreErrorKind) {
        self.script().insert_error = Some(kind);
    }

    /// Simulates data loss on a majority of replicas: only `confirm_absent` still finds rows.
    pub fn forget(&self) {
        self.script().has_lost_data = true;
    }

    /// Makes the next [`Store::check`] hang forever.
    pub fn hang_next_check(&self) {
        self.script().check_hangs = true;
    }

    /// Sets the latency of row reads.
    pub fn delay_reads(&self, delay_ms: u32) {
        self.script().read_delay = Duration::from_millis(delay_ms.into());
    }

    /// Sets the latency of swaps and of writes to creation records.
    pub fn delay_swaps(&self, delay_ms: u32) {
        self.script().swap_delay = Duration::from_millis(delay_ms.into());
    }

    /// Returns the number of swaps sent so far.
    pub fn swaps(&self) -> u32 {
        self.script().swap_count
    }

    /// Returns the UUIDs of all attempts sent so far, in order.
    pub fn attempts(&self) -> Vec<Uuid> {
        self.script().attempts.clone()
    }

    fn script(&self) -> MutexGuard<'_, Script> {
        self.script.lock().unwrap()
    }

    async fn row(&self, name: &SequenceName) -> Option<Row> {
        self.memory.read(name, Instant::now()).await.unwrap()
    }

    /// Applies a swap, which for a new key is an insert.
    async fn apply(&self, name: &SequenceName, row: &Row, change: Change) -> StoreResult<Swapped> {
        if row.is_key() && row.timestamp.node.is_nil() {
            return self.memory.insert(name, &row.changed(change), Instant::now()).await;
        }
        self.memory.swap(name, row, change, Instant::now()).await
    }

    /// Applies the swap delayed by [`Fault::Late`], if it is due.
    async fn apply_late_swap(&self) {
        let late = self.script().late.take();
        let Some((calls, name, row, change)) = late else { return };
        if calls == 0 {
            self.apply(&name, &row, change).await.unwrap();
        } else {
            self.script().late = Some((calls - 1, name, row, change));
        }
    }

    fn check_available(&self) -> StoreResult<()> {
        if self.script().is_unavailable { injected(StoreErrorKind::NotApplied) } else { Ok(()) }
    }
}

fn injected<T>(kind: StoreErrorKind) -> StoreResult<T> {
    Err(StoreError::new(kind, "injected fault"))
}

impl Interceptor for FaultyStore {
    fn inner(&self) -> &dyn Store {
        &self.memory
    }

    fn location(&self) -> String {
        "faulty:".to_owned()
    }

    async fn check(&self, deadline: Instant) -> StoreResult<()> {
        self.check_available()?;
        if std::mem::take(&mut self.script().check_hangs) {
            std::future::pending::<()>().await;
        }
        self.memory.check(deadline).await
    }

    fn peek(
        &self,
        _: &SequenceName,
        _: Instant,
    ) -> Option<StoreFuture<'_, Option<LamportTimestamp>>> {
        let timestamp = self.script().peek?;
        self.script().peek_count += 1;
        Some(Box::pin(async move { Ok(Some(timestamp)) }))
    }

    async fn read(&self, name: &SequenceName, _: Instant) -> StoreResult<Option<Row>> {
        let delay = self.script().read_delay;
        if !delay.is_zero() {
            sleep(delay).await;
        }
        self.check_available()?;
        self.script().read_error.map_or(Ok(()), injected)?;
        let row = self.row(name).await.filter(|_| !self.script().has_lost_data);
        self.apply_late_swap().await;
        Ok(row)
    }

    async fn read_birth(&self, name: &SequenceName, until: Instant) -> StoreResult<Option<Uuid>> {
        Ok(self.memory.read_birth(name, until).await?.filter(|_| !self.script().has_lost_data))
    }

    async fn write_birth(
        &self,
        name: &SequenceName,
        created: Uuid,
        replaces: Option<Uuid>,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        let delay = self.script().swap_delay;
        sleep(delay).await;
        self.memory.write_birth(name, created, replaces, deadline).await
    }

    async fn insert(&self, name: &SequenceName, row: &Row, until: Instant) -> StoreResult<Swapped> {
        self.script().insert_error.map_or(Ok(()), injected)?;
        if row.is_key() {
            let absent = Row::unused(row.definition(), row.created.unwrap());
            return self.swap(name, &absent, Change::Move { to: row.timestamp }, until).await;
        }
        self.memory.insert(name, row, until).await
    }

    async fn swap(
        &self,
        name: &SequenceName,
        row: &Row,
        change: Change,
        _: Instant,
    ) -> StoreResult<Swapped> {
        self.script().swap_count += 1;
        if let Change::Move { to } = change {
            self.script().attempts.push(to.node);
        }
        let delay = self.script().swap_delay;
        sleep(delay).await;
        self.check_available()?;
        self.apply_late_swap().await;
        let fault = self.script().swaps.pop_front().unwrap_or(Fault::None);
        let apply = || self.apply(name, row, change);
        match fault {
            Fault::None => apply().await,
            Fault::ResponseLost => apply().await.and(injected(StoreErrorKind::Unknown)),
            Fault::RequestLost => injected(StoreErrorKind::Unknown),
            Fault::Late => {
                self.script().late = Some((1, name.clone(), *row, change));
                injected(StoreErrorKind::Unknown)
            }
            Fault::Refused => injected(StoreErrorKind::NotApplied),
            Fault::Forbidden => injected(StoreErrorKind::Refused),
            Fault::Shadowed => Ok(Swapped::Applied),
            Fault::Denied => apply().await.and(Ok(Swapped::NotApplied { found: None })),
            Fault::Overtaken => {
                let current = self.row(name).await.unwrap_or(*row);
                let to = LamportTimestamp::new(current.timestamp.value + 10, Uuid::from_u128(9));
                self.apply(name, &current, Change::Move { to }).await?;
                apply().await
            }
            Fault::Panic => panic!("injected panic"),
            Fault::Hang => std::future::pending().await,
        }
    }

    fn records(&self) -> Option<&dyn Records> {
        (self.script().records != Recorded::Never).then_some(self)
    }

    async fn list(
        &self,
        after: Option<&SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreResult<Vec<Listed>> {
        self.check_available()?;
        self.memory.list(after, limit, deadline).await
    }
}

impl Records for FaultyStore {
    fn write_record<'a>(
        &'a self,
        name: &'a SequenceName,
        record: &'a Record,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        match self.script().records {
            Recorded::Refused => Box::pin(async { injected(StoreErrorKind::Refused) }),
            Recorded::Hang => Box::pin(std::future::pending()),
            _ => self.memory.write_record(name, record, deadline),
        }
    }

    fn first_day<'a>(&'a self, name: &'a SequenceName, deadline: Instant) -> StoreFuture<'a, u32> {
        self.memory.first_day(name, deadline)
    }

    fn read_records<'a>(
        &'a self,
        name: &'a SequenceName,
        page: RecordPage,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Record>> {
        let mut script = self.script();
        let must_fail = script.failing_record_reads > 0;
        script.failing_record_reads -= u32::from(must_fail);
        let delay = script.record_read_delay;

        Box::pin(async move {
            sleep(delay).await;
            if must_fail || Instant::now() > deadline {
                return injected(StoreErrorKind::NotApplied);
            }
            self.memory.read_records(name, page, deadline).await
        })
    }
}

/// Returns the sequence name that most tests use.
pub fn orders() -> SequenceName {
    SequenceName::new("orders").unwrap()
}

/// Returns a builder for `orders` with blocks of ten and no prefetching, creating it if missing.
pub fn tens(store: &StoreHandle) -> SequenceBuilder {
    open_sequence(store, "orders")
        .block_size(10)
        .prefetch(false)
        .timeout(Duration::from_secs(2))
        .create_if_missing(Definition::default())
}

/// Returns a new store and a [`tens`] generator on it.
pub async fn opened() -> (FaultyStore, Sequence) {
    let store = FaultyStore::new();
    let sequence = tens(&store.handle()).await.unwrap();
    (store, sequence)
}

/// Allocates one ID in each of `callers` concurrent tasks and returns the IDs, sorted.
pub async fn call_at_once(sequence: &Sequence, callers: usize) -> Vec<i64> {
    let calls = (0..callers).map(|_| {
        let sequence = sequence.clone();
        tokio::spawn(async move { sequence.next_id().await.unwrap() })
    });
    let mut ids: Vec<_> = join_all(calls).await.into_iter().map(Result::unwrap).collect();
    ids.sort_unstable();
    ids
}

/// Returns the stored row of `orders`, bypassing any faults.
pub async fn stored(store: &FaultyStore) -> Row {
    store.row(&orders()).await.unwrap()
}
