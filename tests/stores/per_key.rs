//! Per-key sequences on the stores that need no server.

use lamport_seq::StoreHandle;
use lamport_seq::testing::MemoryStore;
use test_support::per_key::check_store;

#[tokio::test]
async fn a_store_with_default_methods_supports_keys() {
    check_store(&StoreHandle::new(MemoryStore::new())).await;
}

#[tokio::test]
async fn sqlite_supports_keys() {
    let (_directory, store) = super::new_file().await;
    check_store(&StoreHandle::new(store)).await;
}
