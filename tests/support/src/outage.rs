//! A store and its declared watermark store, either of which can go down.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::try_join_all;
use lamport_seq::recovery::{Declaration, declare};
use lamport_seq::store::{
    Change, Claim, Claimed, Claims, DurableWatermark, Row, Store, StoreError, StoreErrorKind,
    StoreFuture, Swapped, Upkeep, WatermarkOptions, WatermarkStore,
};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Catalog, SequenceName, StoreHandle};
use tokio::time::{Instant, sleep, sleep_until};
use uuid::Uuid;

use crate::{Intercepted, Interceptor, StoreResult};

/// How a database responds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Link {
    /// Normally.
    Up,
    /// After this latency. Its watermarks are then coalesced, as those of a cluster are.
    Distant(Duration),
    /// With an immediate error.
    Down,
    /// Not before the request's deadline.
    Frozen,
    /// With an immediate error, but only to writes.
    ReadOnly,
    /// With a permanent error.
    Refusing,
}

/// One of the two databases.
#[derive(Clone)]
struct Database {
    url: &'static str,
    memory: MemoryStore,
    link: Arc<Mutex<Link>>,
    /// The server that the URL leads to.
    server: Arc<Mutex<u64>>,
    requests: Arc<AtomicU32>,
}

/// A store at `cassandra://db1/lseq`, and its watermark store at `postgres://sql1/lseq`.
pub struct Databases {
    store: Database,
    independent: Database,
}

impl Databases {
    /// Returns two empty databases, of which the first has declared the second.
    pub async fn start() -> Self {
        let databases = Self::undeclared();
        declare(&databases.catalog(), Declaration::Independent).await.unwrap();
        databases
    }

    /// Returns two empty databases that know nothing of each other.
    pub fn undeclared() -> Self {
        let [store, independent] =
            ["cassandra://db1/lseq", "postgres://sql1/lseq"].map(|url| Database {
                url,
                memory: MemoryStore::new(),
                link: Arc::new(Mutex::new(Link::Up)),
                server: Arc::new(Mutex::new(1)),
                requests: Arc::default(),
            });
        Self { store, independent }
    }

    /// Returns the handle of a new process.
    pub fn handle(&self) -> StoreHandle {
        self.handle_to(Intercepted(self.store.clone()))
    }

    /// Like [`handle`](Self::handle), for a `store` that takes the place of the first database.
    pub fn handle_to(&self, store: impl Store) -> StoreHandle {
        StoreHandle::new(store).with_watermarks(self.options())
    }

    /// Returns the options that name the watermark store.
    pub fn options(&self) -> WatermarkOptions {
        WatermarkOptions::default().independent(Arc::new(self.independent.clone()))
    }

    /// Returns the handle of a new process that knows only the store.
    pub fn handle_without_independent_store(&self) -> StoreHandle {
        StoreHandle::new(Intercepted(self.store.clone()))
    }

    /// Returns the second database.
    pub fn independent_store(&self) -> &dyn WatermarkStore {
        &self.independent
    }

    /// Returns how many requests each database has received since the previous call.
    pub fn take_requests(&self) -> [u32; 2] {
        [&self.store, &self.independent].map(|it| it.requests.swap(0, Ordering::Relaxed))
    }

    /// Returns an operator's catalog.
    pub fn catalog(&self) -> Catalog {
        Catalog::new(&self.handle())
    }

    /// Returns these databases as seen by a host that reaches another `server` with the same rows.
    #[must_use]
    pub fn through(&self, url: &'static str, server: u64) -> Self {
        let server = Arc::new(Mutex::new(server));
        let independent = Database { url, server, ..self.independent.clone() };
        Self { store: self.store.clone(), independent }
    }

    /// Returns these databases as seen by a host with its own link to the watermark store.
    #[must_use]
    pub fn with_own_link(&self) -> Self {
        let link = Arc::new(Mutex::new(Link::Up));
        let independent = Database { link, ..self.independent.clone() };
        Self { store: self.store.clone(), independent }
    }

    /// Makes the URL of the watermark store lead to `server`.
    pub fn switch_to(&self, server: u64) {
        *self.independent.server.lock().unwrap() = server;
    }

    /// Sets how each database responds.
    pub fn set(&self, store: Link, independent: Link) {
        *self.store.link.lock().unwrap() = store;
        *self.independent.link.lock().unwrap() = independent;
    }
}

impl Database {
    async fn reach(&self, deadline: Instant) -> StoreResult<&MemoryStore> {
        let link = *self.link.lock().unwrap();
        self.requests.fetch_add(1, Ordering::Relaxed);
        match link {
            Link::Distant(latency) => {
                sleep(latency).await;
                return Ok(&self.memory);
            }
            Link::Up | Link::ReadOnly => return Ok(&self.memory),
            Link::Refusing => {
                return Err(StoreError::new(StoreErrorKind::Refused, "no such table"));
            }
            Link::Down => {}
            Link::Frozen => sleep_until(deadline).await,
        }
        Err(StoreError::new(StoreErrorKind::NotApplied, "no response"))
    }

    async fn reach_to_write(&self, deadline: Instant) -> StoreResult<&MemoryStore> {
        if *self.link.lock().unwrap() == Link::ReadOnly {
            return Err(StoreError::new(StoreErrorKind::NotApplied, "the disk is full"));
        }
        self.reach(deadline).await
    }
}

impl Interceptor for Database {
    fn inner(&self) -> &dyn Store {
        &self.memory
    }

    fn location(&self) -> String {
        self.url.to_owned()
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(Arc::new(self.clone()))
    }

    async fn read(&self, name: &SequenceName, deadline: Instant) -> StoreResult<Option<Row>> {
        self.reach(deadline).await?.read(name, deadline).await
    }

    async fn read_birth(&self, name: &SequenceName, end: Instant) -> StoreResult<Option<Uuid>> {
        self.reach(end).await?.read_birth(name, end).await
    }

    async fn insert(
        &self,
        name: &SequenceName,
        row: &Row,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        self.reach_to_write(deadline).await?.insert(name, row, deadline).await
    }

    async fn swap(
        &self,
        name: &SequenceName,
        expected: &Row,
        change: Change,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        self.reach_to_write(deadline).await?.swap(name, expected, change, deadline).await
    }
}

impl WatermarkStore for Database {
    fn watermark_location(&self) -> String {
        self.url.to_owned()
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        end: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        Box::pin(async move { self.reach(end).await?.read_watermarks(scope, name, end).await })
    }

    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        to: DurableWatermark,
        end: Instant,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            self.reach_to_write(end).await?.raise_watermark(scope, name, to, end).await
        })
    }

    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        end: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        Box::pin(async move { self.reach(end).await?.list_watermarks(scope, end).await })
    }

    fn upkeep(&self) -> Upkeep {
        match *self.link.lock().unwrap() {
            Link::Distant(_) => Upkeep::Coalesced,
            _ => Upkeep::Immediate,
        }
    }

    fn server(&self) -> Option<u64> {
        Some(*self.server.lock().unwrap())
    }

    fn claims(&self) -> Option<&dyn Claims> {
        Some(self)
    }
}

impl Claims for Database {
    fn claim<'a>(&'a self, claim: &'a Claim<'a>, end: Instant) -> StoreFuture<'a, Claimed> {
        Box::pin(async move {
            let memory = self.reach_to_write(end).await?;
            let stored = memory.read_watermarks(claim.scope, claim.name, end).await?;
            if stored.iter().any(|it| it.position() > claim.from) {
                return Ok(None);
            }
            memory.raise_watermark(claim.scope, claim.name, claim.watermark, end).await?;
            let reads = claim.reads.iter().map(|(at, name)| memory.read_watermarks(at, name, end));
            try_join_all(reads).await.map(Some)
        })
    }
}
