//! Reads that involve every replica (S37), or a quorum without consensus (S40).

use tokio::time::Instant;
use uuid::Uuid;

use super::{DurableWatermark, Row, StoreFuture};
use crate::values::{LamportTimestamp, SequenceName};

/// The data of a sequence that a cluster replicates as a unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Partition {
    /// Its row.
    Row,
    /// Its creation record, which has the same replicas as its row.
    Creation,
    /// Its ceiling, which has those replicas too.
    Ceiling,
    /// Its watermarks in the store's own table, which have replicas of their own.
    Watermarks,
    /// The row of the lease with the same name.
    Lease,
}

/// How many replicas must answer a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// A majority.
    Quorum,
    /// Every one.
    All,
}

/// A read without consensus, which copies the latest data to the replicas that it uses.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaRead {
    /// What is read.
    pub partition: Partition,
    /// From how many replicas.
    pub level: Level,
    /// The host ID of the node that must coordinate the read, if that matters.
    pub coordinator: Option<Uuid>,
}

/// The response to a [`ReplicaRead`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The partition has data. For a row, this is its timestamp unless that is incomplete.
    Found(Option<LamportTimestamp>),
    /// None of the replicas that were read has any.
    Absent,
    /// The coordinator regards too few replicas as alive, and has read nothing.
    Unavailable,
}

impl Reply {
    pub(crate) fn timestamp(self) -> Option<LamportTimestamp> {
        if let Self::Found(timestamp) = self { timestamp } else { None }
    }
}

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

    /// Reads one partition of a sequence (S42).
    fn read_replicas<'a>(
        &'a self,
        name: &'a SequenceName,
        read: ReplicaRead,
        deadline: Instant,
    ) -> StoreFuture<'a, Reply>;

    /// Like [`read_replicas`](Self::read_replicas), but returns `None` unless the coordinator shows
    /// that the node `excluded` has taken no part in the read.
    fn read_without<'a>(
        &'a self,
        excluded: Uuid,
        name: &'a SequenceName,
        read: ReplicaRead,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Reply>>;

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
