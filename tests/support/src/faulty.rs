//! A store in memory whose next answers a test decides.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::join_all;
use lamport_seq::store::{
    Change, Listed, Record, RecordPage, Records, Row, Store, StoreError, StoreErrorKind,
    StoreFuture, Swapped,
};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{
    Definition, LamportTimestamp, Sequence, SequenceBuilder, SequenceName, StoreHandle,
};
use tokio::time::Instant;
use uuid::Uuid;

/// What becomes of one swap.
#[derive(Clone, Copy, Debug)]
pub enum Fault {
    /// Carried out as asked.
    None,
    /// Applied, and the answer is lost.
    AnswerLost,
    /// Not applied, and nobody knows.
    RequestLost,
    /// Unknown, and applied only when the next but one call comes: after a clean read.
    Late,
    /// Certainly not applied.
    Refused,
    /// Refused for good: no right to write.
    Forbidden,
    /// Not applied, though the answer says so.
    Shadowed,
    /// Applied, though the answer says not.
    Denied,
    /// Applied by somebody else first: an unrelated client takes ten ids.
    Overtaken,
    /// The store's code panics.
    Panic,
    /// No answer ever.
    Hang,
}

/// What becomes of records.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Recorded {
    /// The store keeps none.
    #[default]
    Never,
    Kept,
    /// There is no table for them.
    Refused,
    /// No answer ever.
    Hang,
}

#[derive(Default)]
struct Script {
    records: Mutex<Recorded>,
    swaps: Mutex<VecDeque<Fault>>,
    late: Mutex<Option<(u32, SequenceName, Row, Change)>>,
    peek: Mutex<Option<LamportTimestamp>>,
    peek_count: AtomicU32,
    away: AtomicBool,
    reads_fail: AtomicBool,
    insertions: Mutex<Option<StoreErrorKind>>,
    is_forgetful: AtomicBool,
    check_hangs: AtomicBool,
    read_delay_ms: AtomicU32,
    swap_delay_ms: AtomicU32,
    swap_count: AtomicU32,
    attempts: Mutex<Vec<Uuid>>,
}

/// Clones share contents and script.
#[derive(Clone, Default)]
pub struct FaultyStore {
    pub memory: MemoryStore,
    script: Arc<Script>,
}

impl FaultyStore {
    pub fn new() -> Self {
        Self::default()
    }

    /// The fates of the next swaps; later ones meet with no fault.
    pub fn next_swaps(&self, faults: impl IntoIterator<Item = Fault>) {
        self.script.swaps.lock().unwrap().extend(faults);
    }

    /// The same store, and what becomes of records from now on.
    pub fn recording(self, records: Recorded) -> Self {
        *self.script.records.lock().unwrap() = records;
        self
    }

    /// Waits until the last of them has come.
    pub async fn met_all_faults(&self) {
        while !self.script.swaps.lock().unwrap().is_empty() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    /// What peeks show from now on, true or not.
    pub fn show_at_peeks(&self, timestamp: LamportTimestamp) {
        *self.script.peek.lock().unwrap() = Some(timestamp);
    }

    pub fn peeks(&self) -> u32 {
        self.script.peek_count.load(Ordering::SeqCst)
    }

    pub fn set_away(&self, away: bool) {
        self.script.away.store(away, Ordering::SeqCst);
    }

    pub fn fail_reads(&self, fail: bool) {
        self.script.reads_fail.store(fail, Ordering::SeqCst);
    }

    /// Every insertion of a row fails like this from now on.
    pub fn fail_insertions(&self, kind: StoreErrorKind) {
        *self.script.insertions.lock().unwrap() = Some(kind);
    }

    /// Most replicas have lost all that they had: only a question to every one of them finds it.
    pub fn forget(&self) {
        self.script.is_forgetful.store(true, Ordering::SeqCst);
    }

    /// The next check of the store never ends.
    pub fn hang_next_check(&self) {
        self.script.check_hangs.store(true, Ordering::SeqCst);
    }

    pub fn delay_reads(&self, delay_ms: u32) {
        self.script.read_delay_ms.store(delay_ms, Ordering::SeqCst);
    }

    pub fn delay_swaps(&self, delay_ms: u32) {
        self.script.swap_delay_ms.store(delay_ms, Ordering::SeqCst);
    }

    pub fn swaps(&self) -> u32 {
        self.script.swap_count.load(Ordering::SeqCst)
    }

    /// The uuids of all attempts that were sent, in order.
    pub fn attempts(&self) -> Vec<Uuid> {
        self.script.attempts.lock().unwrap().clone()
    }

    pub fn handle(&self) -> StoreHandle {
        StoreHandle::new(self.clone())
    }

    async fn row(&self, name: &SequenceName) -> Option<Row> {
        self.memory.read(name, Instant::now()).await.unwrap()
    }

    /// Lets an overdue write land, if it was waiting for this call.
    async fn land_late(&self) {
        let due = {
            let mut late = self.script.late.lock().unwrap();
            match late.as_mut() {
                Some((0, ..)) => late.take(),
                Some((calls, ..)) => {
                    *calls -= 1;
                    None
                }
                None => None,
            }
        };
        if let Some((_, name, row, change)) = due {
            self.memory.swap(&name, &row, change, Instant::now()).await.unwrap();
        }
    }

    fn is_forgetful(&self) -> bool {
        self.script.is_forgetful.load(Ordering::SeqCst)
    }

    fn check_there(&self) -> Result<(), StoreError> {
        if self.script.away.load(Ordering::SeqCst) {
            return Err(ordered(StoreErrorKind::NotApplied));
        }
        Ok(())
    }

    async fn overtake(&self, name: &SequenceName) {
        let row = self.row(name).await.unwrap();
        let to = LamportTimestamp::new(row.timestamp.value + 10, Uuid::from_u128(9));
        self.memory.swap(name, &row, Change::Move { to }, Instant::now()).await.unwrap();
    }

    async fn swap_delay(&self) {
        let delay = self.script.swap_delay_ms.load(Ordering::SeqCst);
        tokio::time::sleep(Duration::from_millis(delay.into())).await;
    }

    async fn faulty_swap(
        &self,
        name: &SequenceName,
        row: &Row,
        change: Change,
        deadline: Instant,
    ) -> Result<Swapped, StoreError> {
        self.script.swap_count.fetch_add(1, Ordering::SeqCst);
        if let Change::Move { to } = change {
            self.script.attempts.lock().unwrap().push(to.node);
        }
        self.swap_delay().await;
        self.check_there()?;
        self.land_late().await;
        let fault = self.script.swaps.lock().unwrap().pop_front().unwrap_or(Fault::None);
        let apply = || self.memory.swap(name, row, change, deadline);
        match fault {
            Fault::None => apply().await,
            Fault::AnswerLost => {
                apply().await?;
                Err(ordered(StoreErrorKind::Unknown))
            }
            Fault::RequestLost => Err(ordered(StoreErrorKind::Unknown)),
            Fault::Late => {
                *self.script.late.lock().unwrap() = Some((1, name.clone(), *row, change));
                Err(ordered(StoreErrorKind::Unknown))
            }
            Fault::Refused => Err(ordered(StoreErrorKind::NotApplied)),
            Fault::Forbidden => Err(ordered(StoreErrorKind::Refused)),
            Fault::Shadowed => Ok(Swapped::Applied),
            Fault::Denied => {
                apply().await?;
                Ok(Swapped::NotApplied { found: None })
            }
            Fault::Overtaken => {
                self.overtake(name).await;
                apply().await
            }
            Fault::Panic => panic!("a panic that the test ordered"),
            Fault::Hang => std::future::pending().await,
        }
    }
}

fn ordered(kind: StoreErrorKind) -> StoreError {
    StoreError::new(kind, "a fault that the test ordered")
}

impl Store for FaultyStore {
    fn location(&self) -> String {
        "faulty:".to_owned()
    }

    fn check(&self, deadline: Instant) -> StoreFuture<'_, ()> {
        Box::pin(async move {
            self.check_there()?;
            if self.script.check_hangs.swap(false, Ordering::SeqCst) {
                std::future::pending::<()>().await;
            }
            self.memory.check(deadline).await
        })
    }

    fn peek<'a>(
        &'a self,
        _: &'a SequenceName,
        _: Instant,
    ) -> Option<StoreFuture<'a, Option<LamportTimestamp>>> {
        let shown = *self.script.peek.lock().unwrap();
        shown?;
        self.script.peek_count.fetch_add(1, Ordering::SeqCst);
        Some(Box::pin(async move { Ok(shown) }))
    }

    fn read<'a>(&'a self, name: &'a SequenceName, _: Instant) -> StoreFuture<'a, Option<Row>> {
        Box::pin(async move {
            let delay = self.script.read_delay_ms.load(Ordering::SeqCst);
            if delay > 0 {
                tokio::time::sleep(Duration::from_millis(delay.into())).await;
            }
            self.check_there()?;
            if self.script.reads_fail.load(Ordering::SeqCst) {
                return Err(ordered(StoreErrorKind::Unknown));
            }
            let row = self.row(name).await.filter(|_| !self.is_forgetful());
            self.land_late().await;
            Ok(row)
        })
    }

    fn read_birth<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Uuid>> {
        if self.is_forgetful() {
            return Box::pin(std::future::ready(Ok(None)));
        }
        self.memory.read_birth(name, deadline)
    }

    fn confirm_absent<'a>(&'a self, name: &'a SequenceName, at: Instant) -> StoreFuture<'a, bool> {
        self.memory.confirm_absent(name, at)
    }

    fn write_birth<'a>(
        &'a self,
        name: &'a SequenceName,
        created: Uuid,
        replaces: Option<Uuid>,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        Box::pin(async move {
            self.swap_delay().await;
            self.memory.write_birth(name, created, replaces, deadline).await
        })
    }

    fn insert<'a>(
        &'a self,
        name: &'a SequenceName,
        row: &'a Row,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        match *self.script.insertions.lock().unwrap() {
            Some(kind) => Box::pin(std::future::ready(Err(ordered(kind)))),
            None => self.memory.insert(name, row, deadline),
        }
    }

    fn swap<'a>(
        &'a self,
        name: &'a SequenceName,
        expected: &'a Row,
        change: Change,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        Box::pin(self.faulty_swap(name, expected, change, deadline))
    }

    fn records(&self) -> Option<&dyn Records> {
        (*self.script.records.lock().unwrap() != Recorded::Never).then_some(self)
    }

    fn list<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Listed>> {
        Box::pin(async move {
            self.check_there()?;
            self.memory.list(after, limit, deadline).await
        })
    }
}

impl Records for FaultyStore {
    fn write_record<'a>(
        &'a self,
        name: &'a SequenceName,
        record: &'a Record,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        match *self.script.records.lock().unwrap() {
            Recorded::Refused => {
                Box::pin(std::future::ready(Err(ordered(StoreErrorKind::Refused))))
            }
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
        self.memory.read_records(name, page, deadline)
    }
}

/// The name that most tests use.
pub fn orders() -> SequenceName {
    SequenceName::new("orders").unwrap()
}

/// A generator of blocks of ten, created on demand, which reserves only when somebody waits.
pub fn tens(store: &StoreHandle) -> SequenceBuilder {
    Sequence::open(store, "orders")
        .block_size(10)
        .prefetch(false)
        .timeout(Duration::from_secs(2))
        .create_if_missing(Definition::default())
}

/// A store, and a generator of [`tens`] on it.
pub async fn opened() -> (FaultyStore, Sequence) {
    let store = FaultyStore::new();
    let sequence = tens(&store.handle()).await.unwrap();
    (store, sequence)
}

/// The ids of so many callers who come at once, sorted.
pub async fn call_at_once(sequence: &Sequence, callers: usize) -> Vec<i64> {
    let calls = (0..callers).map(|_| {
        let sequence = sequence.clone();
        tokio::spawn(async move { sequence.next_id().await.unwrap() })
    });
    let mut ids: Vec<_> = join_all(calls).await.into_iter().map(Result::unwrap).collect();
    ids.sort_unstable();
    ids
}

/// The row as it is in the store.
pub async fn stored(store: &FaultyStore) -> Row {
    store.row(&orders()).await.unwrap()
}
