//! The connection of one machine to a store in memory that all share. A test decides what goes wrong on it.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use lamport_seq::SequenceName;
use lamport_seq::store::{
    LeaseChange, LeaseRow, ListedLease, Store, StoreError, StoreErrorKind, StoreFuture, Swapped,
};
use lamport_seq::testing::MemoryStore;
use tokio::time::{Instant, sleep};

/// What becomes of one write.
#[derive(Clone, Debug)]
pub(crate) enum Fault {
    /// Carried out as asked.
    None,
    /// Applied, and the answer is lost.
    AnswerLost,
    /// Not applied, and nobody knows.
    RequestLost,
    /// Unknown, and applied after so long.
    Late(Duration),
    /// Applied at once, and the answer takes so long.
    SlowAnswer(Duration),
    /// Certainly not applied.
    Refused,
    /// Not applied, though the answer says so.
    Shadowed,
    /// Somebody else's write is applied first.
    After(LeaseChange),
}

#[derive(Default)]
struct State {
    next: VecDeque<Fault>,
    sent: Vec<LeaseChange>,
    looks: u32,
    serial_reads: u32,
    look_takes: Duration,
    way_takes: Duration,
    /// What looks show, true or not.
    stale: Option<LeaseRow>,
    is_cut: bool,
}

/// Clones are one connection.
#[derive(Clone, Default)]
pub(crate) struct Wire {
    pub(crate) memory: MemoryStore,
    state: Arc<Mutex<State>>,
}

impl Wire {
    pub(crate) fn to(memory: &MemoryStore) -> Self {
        Self { memory: memory.clone(), state: Arc::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// The fates of the next writes to leases; later ones meet with no fault.
    pub(crate) fn next(&self, faults: impl IntoIterator<Item = Fault>) {
        self.state().next.extend(faults);
    }

    /// Nothing arrives any more, nor do answers: the machine is dead, or cut off.
    pub(crate) fn cut(&self) {
        self.state().is_cut = true;
    }

    pub(crate) fn mend(&self) {
        self.state().is_cut = false;
    }

    /// Everything takes so long to arrive.
    pub(crate) fn delay(&self, time: Duration) {
        self.state().way_takes = time;
    }

    /// Looks take so long, and show what was there in the end.
    pub(crate) fn delay_looks(&self, time: Duration) {
        self.state().look_takes = time;
    }

    /// Looks show this row, as a replica does that lags. `None`: they show what is there.
    pub(crate) fn show(&self, row: Option<LeaseRow>) {
        self.state().stale = row;
    }

    /// Every write to a lease that was sent.
    pub(crate) fn sent(&self) -> Vec<LeaseChange> {
        self.state().sent.clone()
    }

    /// How many writes, looks and linearizable reads there were.
    pub(crate) fn counts(&self) -> (usize, u32, u32) {
        let state = self.state();
        (state.sent.len(), state.looks, state.serial_reads)
    }

    async fn stand_if_cut(&self) {
        let is_cut = self.state().is_cut;
        if is_cut {
            std::future::pending::<()>().await;
        }
    }

    async fn arrive(&self) {
        self.stand_if_cut().await;
        let takes = self.state().way_takes;
        if !takes.is_zero() {
            sleep(takes).await;
        }
    }

    async fn apply(&self, name: &SequenceName, change: &LeaseChange) -> Swapped {
        self.memory.swap_lease(name, change, Instant::now()).await.unwrap()
    }

    async fn carry_out(
        &self,
        name: &SequenceName,
        change: &LeaseChange,
    ) -> Result<Swapped, StoreError> {
        self.arrive().await;
        let fault = {
            let mut state = self.state();
            state.sent.push(change.clone());
            state.next.pop_front().unwrap_or(Fault::None)
        };
        let unknown = || Err(StoreError::new(StoreErrorKind::Unknown, "ordered by the test"));
        match fault {
            Fault::None => {}
            Fault::AnswerLost => {
                self.apply(name, change).await;
                return unknown();
            }
            Fault::RequestLost => return unknown(),
            Fault::Late(time) => {
                let (wire, name, change) = (self.clone(), name.clone(), change.clone());
                tokio::spawn(async move {
                    sleep(time).await;
                    wire.apply(&name, &change).await;
                });
                return unknown();
            }
            Fault::SlowAnswer(time) => {
                let done = self.apply(name, change).await;
                sleep(time).await;
                return Ok(done);
            }
            Fault::Refused => {
                return Err(StoreError::new(StoreErrorKind::NotApplied, "ordered by the test"));
            }
            Fault::Shadowed => return Ok(Swapped::Applied),
            Fault::After(other) => {
                assert_eq!(self.apply(name, &other).await, Swapped::Applied);
            }
        }
        let done = self.apply(name, change).await;
        self.stand_if_cut().await;
        Ok(done)
    }
}

impl Store for Wire {
    fn location(&self) -> String {
        "wire:".to_owned()
    }

    fn read_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<LeaseRow>> {
        Box::pin(async move {
            self.arrive().await;
            self.state().serial_reads += 1;
            self.memory.read_lease(name, deadline).await
        })
    }

    fn peek_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<LeaseRow>> {
        Box::pin(async move {
            self.arrive().await;
            let (takes, stale) = {
                let mut state = self.state();
                state.looks += 1;
                (state.look_takes, state.stale.clone())
            };
            if !takes.is_zero() {
                sleep(takes).await;
            }
            match stale {
                Some(row) => Ok(Some(row)),
                None => self.memory.read_lease(name, deadline).await,
            }
        })
    }

    fn swap_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        change: &'a LeaseChange,
        _: Instant,
    ) -> StoreFuture<'a, Swapped> {
        Box::pin(self.carry_out(name, change))
    }

    fn list_leases<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<ListedLease>> {
        self.memory.list_leases(after, limit, deadline)
    }

    test_support::sequences_of!(self => self.memory);
}
