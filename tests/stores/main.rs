//! Store tests that need no server: conformance, SQLite behavior and a mock CQL cluster.

mod broken;
mod broken_leases;
mod cql;
mod per_key;
mod round_robin;
mod sqlite;
mod watermarks;

use lamport_seq::store::sqlite::SqliteStore;
use lamport_seq::testing::MemoryStore;
use tempfile::TempDir;

/// Creates a store in a new temporary directory.
async fn new_file() -> (TempDir, SqliteStore) {
    let directory = tempfile::tempdir().unwrap();
    let store = SqliteStore::open(directory.path().join("ids.db")).await.unwrap();
    (directory, store)
}

mod memory {
    use super::MemoryStore;

    lamport_seq::conformance_tests!(async || ((), MemoryStore::new()));
    lamport_seq::lease_conformance_tests!(async || ((), MemoryStore::new()));
}

mod sqlite_file {
    lamport_seq::conformance_tests!(super::new_file);
    lamport_seq::lease_conformance_tests!(super::new_file);
}

/// Distributes the calls over three connections to one file.
mod sqlite_connections {
    use lamport_seq::store::Store;

    use super::round_robin::round_robin;
    use super::{SqliteStore, new_file};

    async fn three_connections() -> (tempfile::TempDir, impl Store) {
        let (directory, first) = new_file().await;
        let second = SqliteStore::open(first.path()).await.unwrap();
        let third = SqliteStore::open(first.path()).await.unwrap();
        (directory, round_robin(vec![first, second, third]))
    }

    lamport_seq::conformance_tests!(three_connections);
    lamport_seq::lease_conformance_tests!(three_connections);
}
