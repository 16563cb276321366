//! Per-key sequences (S21 to S23).

mod allocation;
mod catalog;
mod rollback;
mod watermarks;

use std::time::Duration;

use lamport_seq::__private::open_per_key;
use lamport_seq::store::{Row, Store};
use lamport_seq::{Catalog, Definition, PerKeySequence, StoreHandle};
use test_support::faulty::FaultyStore;
use tokio::time::Instant;

/// Opens `tickets` with room for two keys.
async fn open(store: &StoreHandle) -> PerKeySequence {
    let builder = open_per_key(store, "tickets");
    builder.cache_size(2).timeout(Duration::from_secs(2)).await.unwrap()
}

/// Returns a new store with the per-key sequence `tickets`, and a client of it.
async fn tickets() -> (FaultyStore, PerKeySequence) {
    tickets_with(Definition::default()).await
}

async fn tickets_with(definition: Definition) -> (FaultyStore, PerKeySequence) {
    let store = FaultyStore::new();
    operator(&store).create_per_key("tickets", definition).await.unwrap();
    let tickets = open(&store.handle()).await;
    (store, tickets)
}

/// Returns a catalog on its own handle, which bypasses the faults and posts notices.
fn operator(store: &FaultyStore) -> Catalog {
    Catalog::new(&StoreHandle::new(store.memory.clone()))
}

async fn row(store: &FaultyStore, name: &str) -> Option<Row> {
    store.memory.read(&name.parse().unwrap(), Instant::now()).await.unwrap()
}

fn set_row(store: &FaultyStore, name: &str, row: Option<Row>) {
    store.memory.tamper(&name.parse().unwrap(), row);
}
