//! One client's connection to simulated servers: what it sends may be lost, and the client may stand still.

use std::future::Future;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;
use uuid::Uuid;

use super::store::{Fate, REQUEST_TIMEOUT, Servers};
use crate::runtime::{self, BoxFuture};
use crate::store::{
    Change, LeaseChange, LeaseRow, Listed, ListedLease, Row, Store, StoreError, StoreErrorKind,
    StoreFuture, Swapped, WriteTimes,
};
use crate::values::{LamportTimestamp, SequenceName};

/// One client's connection to a [`SimulatedStore`](super::SimulatedStore). Clones share it.
#[derive(Clone, Debug)]
pub struct SimulatedConnection(Arc<Client>);

#[derive(Debug)]
struct Client {
    servers: Arc<Servers>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    is_dead: bool,
    paused_until: Option<Instant>,
    cut_off_until: Option<Instant>,
    /// How many of a thousand conditional writes panic.
    panics: u32,
}

impl SimulatedConnection {
    pub(super) fn to(servers: Arc<Servers>) -> Self {
        Self(Arc::new(Client { servers, state: Mutex::default() }))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// So many of a thousand conditional writes panic, as a store with a bug does.
    pub fn panic(&self, in_a_thousand: u32) {
        self.state().panics = in_a_thousand;
    }

    /// The client is killed: nothing that it was doing ever goes on. What it has sent still arrives.
    pub fn kill(&self) {
        self.state().is_dead = true;
        self.0.servers.count("crash");
    }

    /// Pauses the client: no answer reaches it before `until`, not even after its deadlines.
    pub fn pause(&self, until: Instant) {
        self.state().paused_until = Some(until);
        self.0.servers.count("pause");
    }

    /// Cuts the client off: nothing that it sends before `until` arrives.
    pub fn cut_off(&self, until: Instant) {
        self.state().cut_off_until = Some(until);
        self.0.servers.count("cut off");
    }

    /// Sends one request, at most once, and waits for its answer.
    fn call<T, F>(
        &self,
        deadline: Instant,
        carry_out: impl FnOnce(Arc<Servers>) -> F,
    ) -> StoreFuture<'_, T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, StoreError>> + Send + 'static,
    {
        let work: BoxFuture<'static, _> = Box::pin(carry_out(self.0.servers.clone()));
        Box::pin(async move {
            let answer = self.sent(deadline, work).await;
            let paused_until = self.state().paused_until;
            if let Some(until) = paused_until.filter(|until| Instant::now() < *until) {
                tokio::time::sleep_until(until).await;
            }
            self.stand_if_dead().await;
            answer
        })
    }

    async fn stand_if_dead(&self) {
        let is_dead = self.state().is_dead;
        if is_dead {
            std::future::pending::<()>().await;
        }
    }

    async fn sent<T: Send + 'static>(
        &self,
        deadline: Instant,
        work: BoxFuture<'static, Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        self.stand_if_dead().await;
        let Fate { request, answer, refused } = self.0.servers.fate();
        if refused {
            tokio::time::sleep(Duration::from_millis(1)).await;
            return Err(StoreError::new(StoreErrorKind::NotApplied, "no server took it"));
        }
        let (sender, receiver) = oneshot::channel();
        let cut_off_until = self.state().cut_off_until;
        if let Some(request) = request.filter(|_| cut_off_until <= Some(Instant::now())) {
            // A task of its own: a request that was sent arrives, even if its client is gone.
            runtime::spawn(async move {
                tokio::time::sleep(request).await;
                let done = work.await;
                if let Some(answer) = answer {
                    tokio::time::sleep(answer).await;
                    // A client that has gone hears nothing.
                    drop(sender.send(done));
                }
            });
        }
        let until = deadline.min(Instant::now() + REQUEST_TIMEOUT);
        match tokio::time::timeout_at(until, receiver).await {
            Ok(Ok(done)) => done,
            // A connection that is cut is noticed at once, one that is silent in time.
            Ok(Err(_)) | Err(_) => Err(StoreError::new(StoreErrorKind::Unknown, "no answer came")),
        }
    }
}

impl Store for SimulatedConnection {
    fn location(&self) -> String {
        "simulated:".to_owned()
    }

    fn check(&self, _: Instant) -> StoreFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    fn read<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Row>> {
        let name = name.clone();
        self.call(deadline, |servers| async move {
            let row = servers.memory.read(&name, Instant::now()).await?;
            let at = Some(1);
            let written = Some(WriteTimes { value_us: at, node_us: at });
            Ok(row.map(|row| Row { written, ..row }))
        })
    }

    fn read_birth<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Uuid>> {
        let name = name.clone();
        self.call(deadline, |servers| async move {
            servers.memory.read_birth(&name, Instant::now()).await
        })
    }

    /// One of the rows that were there, or none: it asks a replica that may lag.
    fn peek<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> Option<StoreFuture<'a, Option<LamportTimestamp>>> {
        let name = name.clone();
        Some(self.call(deadline, |servers| async move {
            let past = servers.past(&name);
            Ok(past.iter().rev().nth(servers.lag()).map(|row| row.timestamp))
        }))
    }

    fn confirm_absent<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, bool> {
        let name = name.clone();
        self.call(deadline, |servers| async move {
            servers.memory.confirm_absent(&name, Instant::now()).await
        })
    }

    fn write_birth<'a>(
        &'a self,
        name: &'a SequenceName,
        created: Uuid,
        replaces: Option<Uuid>,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        let name = name.clone();
        self.call(deadline, move |servers| async move {
            servers.memory.write_birth(&name, created, replaces, Instant::now()).await
        })
    }

    fn insert<'a>(
        &'a self,
        name: &'a SequenceName,
        row: &'a Row,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        let (name, row) = (name.clone(), *row);
        self.call(deadline, move |servers| async move {
            let inserted = servers.memory.insert(&name, &row, Instant::now()).await?;
            if inserted == Swapped::Applied {
                servers.remember(&name).await;
            }
            Ok(inserted)
        })
    }

    fn swap<'a>(
        &'a self,
        name: &'a SequenceName,
        expected: &'a Row,
        change: Change,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        let servers = &self.0.servers;
        let panics = self.state().panics;
        if panics > 0 && servers.chance.happens(panics) {
            servers.count("panic");
            // No hook prints it: it is meant.
            std::panic::resume_unwind(Box::new("the store panics, as it was told"));
        }
        let (name, expected) = (name.clone(), *expected);
        self.call(
            deadline,
            move |servers| async move { servers.swap(&name, &expected, change).await },
        )
    }

    fn list<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Listed>> {
        let after = after.cloned();
        self.call(deadline, move |servers| async move {
            servers.memory.list(after.as_ref(), limit, Instant::now()).await
        })
    }

    fn read_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<LeaseRow>> {
        let name = name.clone();
        self.call(deadline, |servers| async move {
            servers.memory.read_lease(&name, Instant::now()).await
        })
    }

    /// One of the rows that were there: it asks a replica that may lag.
    fn peek_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<LeaseRow>> {
        let name = name.clone();
        self.call(deadline, |servers| async move {
            match servers.lag() {
                0 => servers.memory.read_lease(&name, Instant::now()).await,
                lag => Ok(servers.past_leases(&name).into_iter().rev().nth(lag)),
            }
        })
    }

    fn swap_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        change: &'a LeaseChange,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        let (name, change) = (name.clone(), change.clone());
        self.call(deadline, |servers| async move { servers.swap_lease(&name, &change).await })
    }

    fn list_leases<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<ListedLease>> {
        let after = after.cloned();
        self.call(deadline, move |servers| async move {
            servers.memory.list_leases(after.as_ref(), limit, Instant::now()).await
        })
    }
}
