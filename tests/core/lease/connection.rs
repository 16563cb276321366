//! One machine's connection to a shared in-memory store, with scripted faults.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use lamport_seq::SequenceName;
use lamport_seq::store::{LeaseChange, LeaseRow, Store, StoreError, StoreErrorKind, Swapped};
use lamport_seq::testing::MemoryStore;
use test_support::{Interceptor, StoreResult};
use tokio::time::{Instant, sleep};

/// The fault to inject into one lease write.
#[derive(Clone, Debug)]
pub(crate) enum Fault {
    /// The write runs normally.
    None,
    /// The write is applied, but its outcome is reported as unknown.
    ResponseLost,
    /// The write is not applied, and its outcome is reported as unknown.
    RequestLost,
    /// The outcome is reported as unknown, and the write is applied after this delay.
    Late(Duration),
    /// The write is applied immediately, but the response is delayed.
    SlowResponse(Duration),
    /// The write fails with a transient error and is not applied.
    Refused,
    /// The write is not applied, but is reported as applied.
    Shadowed,
    /// Another client's write is applied first.
    After(LeaseChange),
}

#[derive(Default)]
struct State {
    next: VecDeque<Fault>,
    sent: Vec<LeaseChange>,
    peeks: u32,
    serial_reads: u32,
    peek_delay: Duration,
    latency: Duration,
    /// The row that peeks return instead of the stored one.
    stale: Option<LeaseRow>,
    is_disconnected: bool,
}

/// A connection with scripted faults. Clones share their script.
#[derive(Clone, Default)]
pub(crate) struct Connection {
    pub(crate) memory: MemoryStore,
    state: Arc<Mutex<State>>,
}

impl Connection {
    pub(crate) fn to(memory: &MemoryStore) -> Self {
        Self { memory: memory.clone(), state: Arc::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    /// Queues one fault for each of the next lease writes. Later writes run normally.
    pub(crate) fn next(&self, faults: impl IntoIterator<Item = Fault>) {
        self.state().next.extend(faults);
    }

    /// Drops all requests and responses, as if the machine had crashed or been partitioned.
    pub(crate) fn disconnect(&self) {
        self.state().is_disconnected = true;
    }

    pub(crate) fn reconnect(&self) {
        self.state().is_disconnected = false;
    }

    /// Sets the latency of every request.
    pub(crate) fn delay(&self, time: Duration) {
        self.state().latency = time;
    }

    /// Delays peeks, which return the row as of the end of the delay.
    pub(crate) fn delay_peeks(&self, time: Duration) {
        self.state().peek_delay = time;
    }

    /// Makes peeks return `row`, like a lagging replica. `None` restores normal behavior.
    pub(crate) fn set_stale_row(&self, row: Option<LeaseRow>) {
        self.state().stale = row;
    }

    /// Returns every lease write sent so far.
    pub(crate) fn sent(&self) -> Vec<LeaseChange> {
        self.state().sent.clone()
    }

    /// Returns the numbers of writes, peeks and linearizable reads so far.
    pub(crate) fn counts(&self) -> (usize, u32, u32) {
        let state = self.state();
        (state.sent.len(), state.peeks, state.serial_reads)
    }

    async fn hang_if_disconnected(&self) {
        let is_disconnected = self.state().is_disconnected;
        if is_disconnected {
            std::future::pending::<()>().await;
        }
    }

    async fn arrive(&self) {
        self.hang_if_disconnected().await;
        let delay = self.state().latency;
        if !delay.is_zero() {
            sleep(delay).await;
        }
    }

    async fn apply(&self, name: &SequenceName, change: &LeaseChange) -> Swapped {
        self.memory.swap_lease(name, change, Instant::now()).await.unwrap()
    }
}

impl Interceptor for Connection {
    fn inner(&self) -> &dyn Store {
        &self.memory
    }

    async fn swap_lease(
        &self,
        name: &SequenceName,
        change: &LeaseChange,
        _: Instant,
    ) -> StoreResult<Swapped> {
        self.arrive().await;
        let fault = {
            let mut state = self.state();
            state.sent.push(change.clone());
            state.next.pop_front().unwrap_or(Fault::None)
        };
        let unknown = || Err(StoreError::new(StoreErrorKind::Unknown, "injected fault"));
        match fault {
            Fault::None => {}
            Fault::ResponseLost => {
                self.apply(name, change).await;
                return unknown();
            }
            Fault::RequestLost => return unknown(),
            Fault::Late(time) => {
                let (connection, name, change) = (self.clone(), name.clone(), change.clone());
                tokio::spawn(async move {
                    sleep(time).await;
                    connection.apply(&name, &change).await;
                });
                return unknown();
            }
            Fault::SlowResponse(time) => {
                let done = self.apply(name, change).await;
                sleep(time).await;
                return Ok(done);
            }
            Fault::Refused => {
                return Err(StoreError::new(StoreErrorKind::NotApplied, "injected fault"));
            }
            Fault::Shadowed => return Ok(Swapped::Applied),
            Fault::After(other) => {
                assert_eq!(self.apply(name, &other).await, Swapped::Applied);
            }
        }
        let done = self.apply(name, change).await;
        self.hang_if_disconnected().await;
        Ok(done)
    }

    async fn read_lease(&self, name: &SequenceName, at: Instant) -> StoreResult<Option<LeaseRow>> {
        self.arrive().await;
        self.state().serial_reads += 1;
        self.memory.read_lease(name, at).await
    }

    async fn peek_lease(&self, name: &SequenceName, at: Instant) -> StoreResult<Option<LeaseRow>> {
        self.arrive().await;
        self.state().peeks += 1;
        let stale = self.state().stale.clone();
        let delay = self.state().peek_delay;
        if !delay.is_zero() {
            sleep(delay).await;
        }
        Ok(stale.or(self.memory.read_lease(name, at).await?))
    }
}
