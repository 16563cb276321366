//! Database introspection for `lseq doctor`. Not part of the public API.

use tokio::time::Instant;
use uuid::Uuid;

use super::{SqliteStore, tables};
use crate::store::StoreFuture;

impl SqliteStore {
    /// Returns the name, identity and creation time (Unix milliseconds) of every creation record.
    pub fn creations(&self, deadline: Instant) -> StoreFuture<'_, Vec<(String, Uuid, i64)>> {
        self.read_transaction(deadline, tables::creations)
    }

    /// Returns the problems found by SQLite's `quick_check`.
    pub fn damage(&self, deadline: Instant) -> StoreFuture<'_, Vec<String>> {
        self.read_transaction(deadline, tables::damage)
    }
}
