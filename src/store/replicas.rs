//! Reads that involve every replica (S37), or a quorum without consensus (S40).

use tokio::time::Instant;
use uuid::Uuid;

use super::{DurableWatermark, Row, StoreFuture};
use crate::values::SequenceName;

/// The replicas of a store whose other reads reach only a quorum.
///
/// A read from all of them returns the latest data of any replica, and copies it to the replicas
/// that lack it. It fails with a transient error unless all of them respond.
pub trait Replicas: Send + Sync {
    /// Reads the identity in a creation record without consensus. The result must reflect every
    /// write that has completed.
    fn read_creation_from_quorum<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Uuid>>;

    /// Reads a row and its creation record, and returns the row.
    fn read_row_from_all<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Row>>;

    /// Reads a sequence's watermarks, or a journal entry, from the store's own table.
    fn read_watermarks_from_all<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>>;

    /// Reads the store's format version and all creation records, and returns their names.
    fn list_from_all(&self, deadline: Instant) -> StoreFuture<'_, Vec<SequenceName>>;
}
