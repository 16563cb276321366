//! A store on which transactions contend as they do with Cassandra's Paxos v1.
//!
//! Transactions are not queued. Each new ballot, even that of a serial read, preempts the rounds in
//! progress, which start over after a random pause until they time out. Rounds also share the
//! nodes' processors, so the more rounds there are, the longer each is open to preemption.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use lamport_seq::__private::store::WaitingList;
use lamport_seq::store::{
    Change, Row, Store, StoreError, StoreErrorKind, StoreFuture, Swapped, WatermarkStore,
};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{LamportTimestamp, SequenceName};
use lamport_seq_simulate::{Chance, SimulatedConnection, SimulatedStore};
use test_support::{Interceptor, StoreResult};
use tokio::time::{Instant, sleep};

/// Cassandra's `cas_contention_timeout`.
const CONTENTION_TIMEOUT: Duration = Duration::from_secs(1);
/// The longest pause of a coordinator after it was preempted.
const MAX_PAUSE_MS: u64 = 100;
/// The mean time of one exchange between the replicas of an idle cluster.
const PHASE_MS: u64 = 3;
/// The time of a read from one replica.
const PEEK_TIME: Duration = Duration::from_millis(1);
/// The number of exchanges that can run at once without slowing each other down.
const PROCESSORS: u32 = 2;
/// How many of 1,000 preempted writes have been accepted by a minority of the replicas.
const PARTLY_ACCEPTED: u32 = 20;

/// A cluster with one row.
#[derive(Clone)]
pub(super) struct PaxosV1 {
    memory: MemoryStore,
    watermarks: Arc<dyn WatermarkStore>,
    list: SimulatedConnection,
    has_list: Arc<AtomicBool>,
    chance: Chance,
    /// The highest ballot.
    promised: Arc<AtomicU32>,
    /// A write that a minority has accepted, and that the next successful round completes.
    unfinished: Arc<Mutex<Option<Write>>>,
    /// The number of exchanges in progress.
    load: Arc<AtomicU32>,
}

#[derive(Clone, Copy)]
struct Write {
    expected: Row,
    change: Change,
}

impl PaxosV1 {
    pub(super) fn new(watermarks: Arc<dyn WatermarkStore>, chance: Chance) -> Self {
        Self {
            memory: MemoryStore::new(),
            watermarks,
            list: SimulatedStore::new(chance.clone()).connect(),
            has_list: Arc::new(AtomicBool::new(true)),
            chance,
            promised: Arc::default(),
            unfinished: Arc::default(),
            load: Arc::default(),
        }
    }

    pub(super) fn set_has_list(&self, has_list: bool) {
        self.has_list.store(has_list, Ordering::Relaxed);
    }

    async fn exchange(&self) {
        let load = self.load.fetch_add(1, Ordering::Relaxed) + 1;
        let time =
            Duration::from_millis(self.chance.number(PHASE_MS.div_ceil(2)..=PHASE_MS * 3 / 2));
        sleep(time * load.div_ceil(PROCESSORS)).await;
        self.load.fetch_sub(1, Ordering::Relaxed);
    }

    /// Runs rounds until one is accepted. A serial read has no `write`.
    async fn agree(
        &self,
        name: &SequenceName,
        write: Option<Write>,
        deadline: Instant,
    ) -> StoreResult<()> {
        let end = deadline.min(Instant::now() + CONTENTION_TIMEOUT);
        while Instant::now() < end {
            let ballot = self.promised.fetch_add(1, Ordering::Relaxed) + 1;
            for _phase in ["prepare", "read", "propose"] {
                self.exchange().await;
            }

            if self.promised.load(Ordering::Relaxed) == ballot {
                let unfinished = self.unfinished.lock().unwrap().take();
                if let Some(Write { expected, change }) = unfinished {
                    self.memory.swap(name, &expected, change, deadline).await?;
                }
                return Ok(());
            }
            if write.is_some() && self.chance.happens(PARTLY_ACCEPTED) {
                *self.unfinished.lock().unwrap() = write;
                break;
            }
            sleep(Duration::from_millis(self.chance.number(0..=MAX_PAUSE_MS))).await;
        }
        Err(StoreError::new(StoreErrorKind::Unknown, "the transaction timed out"))
    }
}

impl Interceptor for PaxosV1 {
    fn inner(&self) -> &dyn Store {
        &self.memory
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(self.watermarks.clone())
    }

    fn waiting_list(&self) -> Option<&dyn WaitingList> {
        self.has_list.load(Ordering::Relaxed).then_some(&self.list)
    }

    fn peek<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> Option<StoreFuture<'a, Option<LamportTimestamp>>> {
        Some(Box::pin(async move {
            let row = self.memory.read(name, deadline).await?;
            sleep(PEEK_TIME).await;
            Ok(row.map(|row| row.timestamp))
        }))
    }

    async fn read(&self, name: &SequenceName, deadline: Instant) -> StoreResult<Option<Row>> {
        self.agree(name, None, deadline).await?;
        self.memory.read(name, deadline).await
    }

    async fn swap(
        &self,
        name: &SequenceName,
        expected: &Row,
        change: Change,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        self.agree(name, Some(Write { expected: *expected, change }), deadline).await?;
        let swapped = self.memory.swap(name, expected, change, deadline).await?;
        if swapped == Swapped::Applied {
            // The commit.
            self.exchange().await;
        }
        Ok(swapped)
    }
}
