//! Implements the `Store` trait with a wrapper that counts conditional writes.
//!
//! Use `conformance_tests!` to validate your own implementation.
//!
//!     cargo run --example custom_store

#![expect(clippy::print_stdout, reason = "examples print their results")]

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use lamport_seq::store::{
    Change, Cluster, Listed, Notices, Row, Store, StoreFuture, StoreIdentity, Swapped,
    WatermarkStore,
};
use lamport_seq::{Client, Definition, SequenceName, StoreHandle, testing::MemoryStore};
use tokio::time::Instant;
use uuid::Uuid;

struct CountingStore {
    inner: MemoryStore,
    swaps: Arc<AtomicU32>,
}

impl Store for CountingStore {
    fn location(&self) -> String {
        "counting:".to_owned()
    }

    fn swap<'a>(
        &'a self,
        name: &'a SequenceName,
        expected: &'a Row,
        change: Change,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        self.swaps.fetch_add(1, Ordering::Relaxed);
        self.inner.swap(name, expected, change, deadline)
    }

    fn check(&self, deadline: Instant) -> StoreFuture<'_, ()> {
        self.inner.check(deadline)
    }

    fn read<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Row>> {
        self.inner.read(name, deadline)
    }

    fn read_birth<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Uuid>> {
        self.inner.read_birth(name, deadline)
    }

    fn confirm_absent<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, bool> {
        self.inner.confirm_absent(name, deadline)
    }

    fn write_birth<'a>(
        &'a self,
        name: &'a SequenceName,
        created: Uuid,
        replaces: Option<Uuid>,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        self.inner.write_birth(name, created, replaces, deadline)
    }

    fn insert<'a>(
        &'a self,
        name: &'a SequenceName,
        row: &'a Row,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        self.inner.insert(name, row, deadline)
    }

    fn list<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Listed>> {
        self.inner.list(after, limit, deadline)
    }

    // The remaining methods have defaults, which would disable the protection against lost writes.

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        self.inner.watermarks()
    }

    fn identity(&self, deadline: Instant) -> StoreFuture<'_, StoreIdentity> {
        self.inner.identity(deadline)
    }

    fn notices(&self) -> Option<&dyn Notices> {
        self.inner.notices()
    }

    fn cluster(&self) -> Option<Cluster<'_>> {
        self.inner.cluster()
    }
}

#[tokio::main]
async fn main() -> Result<(), lamport_seq::Error> {
    let swaps = Arc::new(AtomicU32::new(0));
    let store = StoreHandle::new(CountingStore { inner: MemoryStore::new(), swaps: swaps.clone() });
    let client = Client::from_handle(store).await?;
    let orders = client
        .sequence("orders")
        .block_size(100)
        .prefetch(false)
        .create_if_missing(Definition::default())
        .await?;

    for _ in 0..1000 {
        orders.next_id().await?;
    }
    println!("1000 IDs, {} conditional writes", swaps.load(Ordering::Relaxed));
    client.shutdown().await;
    Ok(())
}
