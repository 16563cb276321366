//! Reads from all replicas of a simulated store, which fail while one of its nodes is down.
//!
//! The store has a single copy of its data, so these reads repair nothing. The tests in
//! `tests/core/replicas/` simulate separate copies.

use lamport_seq::__private::store::{Level, Partition, ReplicaRead, Replicas, Reply};
use lamport_seq::SequenceName;
use lamport_seq::store::{
    DurableWatermark, Row, Store as _, StoreError, StoreErrorKind, StoreFuture, WatermarkStore as _,
};
use tokio::time::Instant;
use uuid::Uuid;

use crate::connection::SimulatedConnection;

impl SimulatedConnection {
    pub(crate) async fn require_all<T>(&self, read: StoreFuture<'_, T>) -> Result<T, StoreError> {
        let found = read.await?;
        let is_down = || StoreError::new(StoreErrorKind::NotApplied, "a replica is down");
        self.are_all_serving().then_some(found).ok_or_else(is_down)
    }
}

impl Replicas for SimulatedConnection {
    fn read_creation_from_quorum<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Uuid>> {
        self.read_birth(name, deadline)
    }

    fn read_replicas<'a>(
        &'a self,
        name: &'a SequenceName,
        read: ReplicaRead,
        deadline: Instant,
    ) -> StoreFuture<'a, Reply> {
        Box::pin(async move {
            let row = self.read(name, deadline).await?;
            if read.coordinator.is_some_and(|node| self.is_silent(node)) {
                return Err(StoreError::new(StoreErrorKind::NotApplied, "no connection"));
            }
            Ok(match row {
                _ if read.level == Level::All && !self.are_all_serving() => Reply::Unavailable,
                Some(row) => {
                    Reply::Found((read.partition == Partition::Row).then_some(row.timestamp))
                }
                None => Reply::Absent,
            })
        })
    }

    /// The simulated nodes count no messages, like those of Cassandra 3.11.
    fn read_without<'a>(
        &'a self,
        _: Uuid,
        _: &'a SequenceName,
        _: ReplicaRead,
        _: Instant,
    ) -> StoreFuture<'a, Option<Reply>> {
        Box::pin(async { Ok(None) })
    }

    fn read_row_from_all<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Row>> {
        Box::pin(self.require_all(self.read(name, deadline)))
    }

    fn read_watermarks_from_all<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        let scope = scope.to_owned();
        let name = name.clone();
        Box::pin(self.require_all(self.call(deadline, |servers| async move {
            servers.memory.read_watermarks(&scope, &name, Instant::now()).await
        })))
    }

    fn list_from_all(&self, deadline: Instant) -> StoreFuture<'_, Vec<SequenceName>> {
        Box::pin(self.require_all(self.list_creations(None, u32::MAX, deadline)))
    }
}
