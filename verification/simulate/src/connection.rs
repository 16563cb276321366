//! A client's unreliable connection to the simulated store.

use std::fmt::Debug;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use lamport_seq::__private::store::{Ceilings, ClusterBackend, Nodes, Replicas, WaitingList};
use lamport_seq::__private::{BoxFuture, lock};
use lamport_seq::store::{
    Change, Cluster, LeaseChange, LeaseRow, Listed, ListedLease, Notices, Row, Store, StoreError,
    StoreErrorKind, StoreFuture, StoreIdentity, Swapped, Upkeep, WatermarkStore, WriteTimes,
};
use lamport_seq::{LamportTimestamp, SequenceName};
use tokio::sync::oneshot;
use tokio::time::Instant;
use uuid::Uuid;

use super::store::{Delivery, REQUEST_TIMEOUT, Servers, SimulatedStore};
use super::watermarks::{RecentKeys, SimulatedWatermarks};

/// One client's connection to a [`SimulatedStore`]. Clones share it.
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
    partitioned_until: Option<Instant>,
    /// The probability that a swap panics, in thousandths.
    panics: u32,
    options: ConnectionOptions,
}

/// What a client can reach through its connection.
#[derive(Debug, Default)]
pub struct ConnectionOptions {
    /// How the client maintains the store's durable watermarks, if it uses them.
    pub upkeep: Option<Upkeep>,
    /// Whether the client can post and follow notices.
    pub has_notices: bool,
    /// The probability that a request reaches the second copy of a split store, in thousandths.
    pub to_copy: u32,
    /// The nodes that the client can watch.
    pub cluster: Option<Arc<dyn NodeView>>,
}

impl ConnectionOptions {
    /// Creates a connection for one client.
    pub fn connect(self, store: &SimulatedStore) -> SimulatedConnection {
        let state = Mutex::new(State { options: self, ..State::default() });
        SimulatedConnection(Arc::new(Client { servers: store.servers().clone(), state }))
    }
}

/// The nodes behind a simulated store.
pub trait NodeView: Debug + Send + Sync {
    /// Returns what the nodes report to a client, or to one that is cut off from them.
    fn view(&self, is_reachable: bool) -> Nodes;

    /// Returns whether every node serves as a replica, even if it does not respond to clients.
    fn are_all_serving(&self) -> bool;
}

impl SimulatedConnection {
    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.0.state)
    }

    /// Makes swaps panic with a probability of `per_mille` / 1000, simulating a buggy store.
    pub fn panic(&self, per_mille: u32) {
        self.state().panics = per_mille;
    }

    /// Simulates a crash. Calls never return, but requests that were already sent still arrive.
    pub fn kill(&self) {
        self.state().is_dead = true;
        self.0.servers.count("crash");
    }

    /// Pauses the client. No call returns before `until`, even if its deadline expires.
    pub fn pause(&self, until: Instant) {
        self.state().paused_until = Some(until);
        self.0.servers.count("pause");
    }

    /// Partitions the client from the store. Requests sent before `until` are lost.
    pub fn cut_off(&self, until: Instant) {
        self.state().partitioned_until = Some(until);
        self.0.servers.count("cut off");
    }

    /// Exposes the store's durable watermarks to handles that are created afterward.
    pub(super) fn enable_watermarks(&self, upkeep: Upkeep) {
        self.state().options.upkeep = Some(upkeep);
    }

    pub(super) fn are_all_serving(&self) -> bool {
        self.state().options.cluster.as_ref().is_none_or(|cluster| cluster.are_all_serving())
    }

    /// Returns whether a node is down, or out of this client's reach.
    pub(super) fn is_silent(&self, node: Uuid) -> bool {
        let nodes = self.state().options.cluster.as_ref().map(|cluster| cluster.view(true));
        nodes.is_some_and(|nodes| nodes.all.get(&node).is_some_and(Option::is_none))
    }

    /// Sends a request at most once and waits for the response.
    pub(super) fn call<T, F>(
        &self,
        deadline: Instant,
        execute: impl FnOnce(Arc<Servers>) -> F,
    ) -> StoreFuture<'_, T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, StoreError>> + Send + 'static,
    {
        let work: BoxFuture<'static, _> = Box::pin(execute(self.0.servers.clone()));
        Box::pin(async move {
            let response = self.send(deadline, work).await;
            self.wait_until_running().await;
            response
        })
    }

    /// Sends a write like [`call`](Self::call). While a sync is overdue, the write takes effect but is
    /// not acknowledged.
    pub(super) fn write<T, F>(
        &self,
        deadline: Instant,
        execute: impl FnOnce(Arc<Servers>) -> F,
    ) -> StoreFuture<'_, T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, StoreError>> + Send + 'static,
    {
        let work = execute(self.0.servers.clone());
        self.call(deadline, |servers| async move {
            let done = work.await;
            if servers.disks.are_overdue() {
                servers.count("write blocked by stalled disks");
                return Err(StoreError::new(StoreErrorKind::Unknown, "the write timed out"));
            }
            done
        })
    }

    async fn wait_until_running(&self) {
        let paused_until = self.state().paused_until;
        if let Some(until) = paused_until.filter(|until| Instant::now() < *until) {
            tokio::time::sleep_until(until).await;
        }
        self.hang_if_dead().await;
    }

    async fn hang_if_dead(&self) {
        let is_dead = self.state().is_dead;
        if is_dead {
            std::future::pending::<()>().await;
        }
    }

    /// Runs `work` on the simulated servers, subject to random faults: the request may be refused,
    /// and it or its response may be delayed or lost. Without a response in time, the outcome is
    /// unknown.
    async fn send<T: Send + 'static>(
        &self,
        deadline: Instant,
        work: BoxFuture<'static, Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        self.hang_if_dead().await;
        // `request` and `response` are the delays of the two messages, or `None` if one is lost.
        let Delivery { request, response, refused } = self.0.servers.delivery();
        if refused {
            tokio::time::sleep(Duration::from_millis(1)).await;
            return Err(StoreError::new(StoreErrorKind::NotApplied, "request rejected"));
        }

        let (sender, receiver) = oneshot::channel();
        // `None`, which means that there was no partition, is less than any time.
        let is_connected = self.state().partitioned_until <= Some(Instant::now());
        if is_connected && let Some(request) = request {
            let servers = self.0.servers.clone();
            let to_copy = self.state().options.to_copy;
            // Use a separate task so that the request arrives even if the caller is dropped.
            tokio::spawn(async move {
                tokio::time::sleep(request).await;
                let done = servers.execute(work, to_copy).await;
                if let Some(response) = response {
                    tokio::time::sleep(response).await;
                    // The caller may have stopped waiting.
                    drop(sender.send(done));
                }
            });
        }

        let until = deadline.min(Instant::now() + REQUEST_TIMEOUT);
        match tokio::time::timeout_at(until, receiver).await {
            Ok(Ok(done)) => done,
            // A closed connection fails immediately; a silent one times out.
            Ok(Err(_)) | Err(_) => Err(StoreError::new(StoreErrorKind::Unknown, "no response")),
        }
    }
}

impl ClusterBackend for SimulatedConnection {
    fn nodes<'a>(&'a self, _: &'a Nodes, _: Instant) -> Option<BoxFuture<'a, Nodes>> {
        let cluster = self.state().options.cluster.clone()?;
        Some(Box::pin(async move {
            let nodes = cluster.view(self.state().partitioned_until <= Some(Instant::now()));
            // A silent node may keep the client waiting for its timeout.
            let longest = if nodes.all.values().all(Option::is_some) { 10 } else { 1_000 };
            tokio::time::sleep(self.0.servers.rng.millis(1..=longest)).await;
            self.wait_until_running().await;
            nodes
        }))
    }

    fn replicas(&self) -> Option<&dyn Replicas> {
        self.state().options.cluster.is_some().then_some(self)
    }

    fn ceilings(&self) -> Option<&dyn Ceilings> {
        self.state().options.cluster.is_some().then_some(self)
    }

    fn waiting_list(&self) -> Option<&dyn WaitingList> {
        Some(self)
    }
}

impl Store for SimulatedConnection {
    fn location(&self) -> String {
        "simulated:".to_owned()
    }

    fn check(&self, _: Instant) -> StoreFuture<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    fn identity(&self, _: Instant) -> StoreFuture<'_, StoreIdentity> {
        Box::pin(async { Ok(StoreIdentity::new(self.location(), *lock(&self.0.servers.instance))) })
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        let upkeep = self.state().options.upkeep?;
        let storage = self.0.servers.memory.clone();
        let recent = RecentKeys::default();
        Some(Arc::new(SimulatedWatermarks { connection: self.clone(), storage, recent, upkeep }))
    }

    fn cluster(&self) -> Option<Cluster<'_>> {
        Some(self.into())
    }

    fn notices(&self) -> Option<&dyn Notices> {
        self.state().options.has_notices.then_some(self)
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

    /// Reads from a replica that may lag, so the result may be stale or missing.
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
        self.write(deadline, move |servers| async move {
            servers.memory.write_birth(&name, created, replaces, Instant::now()).await
        })
    }

    fn insert<'a>(
        &'a self,
        name: &'a SequenceName,
        row: &'a Row,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        let name = name.clone();
        let row = *row;
        self.write(deadline, move |servers| async move {
            let inserted = servers.memory.insert(&name, &row, Instant::now()).await?;
            if inserted == Swapped::Applied {
                servers.save_version(&name);
            }

            if row.is_key() {
                servers.count(match inserted {
                    Swapped::Applied if Instant::now() > deadline => "key inserted late",
                    Swapped::Applied => "key inserted",
                    Swapped::NotApplied { .. } => "key insert conflict",
                });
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
        if panics > 0 && servers.rng.happens(panics) {
            servers.count("panic");
            // `resume_unwind` skips the panic hook, so injected panics are not printed.
            std::panic::resume_unwind(Box::new("injected store panic"));
        }

        let name = name.clone();
        let expected = *expected;
        self.write(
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

    fn list_creations<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        let after = after.cloned();
        self.call(deadline, move |servers| async move {
            servers.memory.list_creations(after.as_ref(), limit, Instant::now()).await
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

    /// Reads from a replica that may lag, so the result may be stale or missing.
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
        let name = name.clone();
        let change = change.clone();
        self.write(deadline, |servers| async move { servers.swap_lease(&name, &change).await })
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
