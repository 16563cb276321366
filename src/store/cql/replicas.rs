//! Reads at consistency `ALL`, which also repair the replicas that have missed writes (S37).
//!
//! Paxos gives a new replica only the columns of a row's last commit. After a drop, a widening or a
//! lease's renewal, that leaves a partial row which cannot be decoded, and this file deals with it.
//! After a reservation, the row looks like an adopted one, which `protocol/partial.rs` handles.

use std::sync::Arc;

use scylla::cluster::Node;
use scylla::value::CqlValue;
use tokio::time::Instant;
use uuid::Uuid;

use super::executor::Executor;
use super::rows::{Counter, Creation, CreationFromAll, Lease, OwnedRow};
use super::schema::check::read_meta;
use super::schema::query::Query;
use super::statements::Action;
use super::{CqlStore, ceilings, list};
use crate::runtime::lock;
use crate::store::watermark::OWN_SCOPE;
use crate::store::{
    DurableWatermark, Level, Partition, ReplicaRead, Replicas, Reply, Row, StoreError,
    StoreErrorKind, StoreFuture, Swapped,
};
use crate::values::{LamportTimestamp, SequenceName};

impl CqlStore {
    /// Like [`select_row`](Self::select_row), but a serial read of a partial row is repeated after
    /// a read from every replica.
    pub(super) async fn select_whole_row<T: OwnedRow>(
        &self,
        action: Action,
        name: &SequenceName,
        is_partial: fn(&T) -> bool,
        deadline: Instant,
    ) -> Result<Option<T>, StoreError> {
        let found = self.select_row(action, name, deadline).await?;
        let from_all = match action {
            _ if !found.as_ref().is_some_and(is_partial) => return Ok(found),
            Action::Read => Action::ReadAll,
            Action::ReadCreation => Action::ReadCreationAll,
            Action::ReadLease => Action::ReadLeaseAll,
            _ => return Ok(found),
        };

        let repair = self.select_row::<T>(from_all, name, deadline);
        repair.await.map_err(StoreError::awaiting_replica)?;
        self.select_row(action, name, deadline).await
    }

    /// Grants a lease that appears to have no row. `values` are those of [`Action::GrantFirst`].
    pub(super) async fn grant_first(
        &self,
        name: &SequenceName,
        values: &[CqlValue],
        deadline: Instant,
    ) -> Result<Swapped, StoreError> {
        let swapped = self.executor.write(Action::GrantFirst, Some(name), values, deadline).await?;
        if swapped == Swapped::Applied {
            return Ok(swapped);
        }

        // A renewal that overlaps a TRUNCATE leaves a partial row on every replica, which must not
        // block the lease forever. The peek spares an ordinary conflict the read from all of them.
        for action in [Action::PeekLease, Action::ReadLeaseAll] {
            let found = self.select_row::<Lease>(action, name, deadline).await;
            if !matches!(found, Ok(Some(lease)) if lease.is_partial()) {
                return Ok(swapped);
            }
        }
        self.executor.write(Action::GrantPartial, Some(name), values, deadline).await
    }
}

impl Replicas for CqlStore {
    fn read_creation_from_quorum<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Uuid>> {
        Box::pin(async move {
            let found = self.select_row::<Creation>(Action::ReadCreationQuorum, name, deadline);
            Ok(found.await?.and_then(|record| record.created))
        })
    }

    fn read_replicas<'a>(
        &'a self,
        name: &'a SequenceName,
        read: ReplicaRead,
        deadline: Instant,
    ) -> StoreFuture<'a, Reply> {
        Box::pin(async move {
            let Some(id) = read.coordinator else {
                return read_partition(&self.executor, None, name, read, deadline).await;
            };
            let Some(via) = lock(&self.discovery.coordinators).get(&id).cloned() else {
                let cluster = self.executor.session.get_cluster_state();
                let node = cluster.get_nodes_info().iter().find(|node| node.host_id == id);
                let node = node.map_or_else(|| id.to_string(), |node| node.address.to_string());
                let message = format!("the node {node} has stopped responding");
                return Err(StoreError::new(StoreErrorKind::NotApplied, message));
            };
            read_partition(&via.executor, Some(&via.node), name, read, deadline).await
        })
    }

    fn read_without<'a>(
        &'a self,
        excluded: Uuid,
        name: &'a SequenceName,
        read: ReplicaRead,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Reply>> {
        Box::pin(async move {
            let find = |id| lock(&self.discovery.coordinators).get(&id).cloned();
            let Some(via) = read.coordinator.and_then(find) else { return Ok(None) };

            let coordinator = || Query::new(&via.executor, deadline).on_node(&via.node);
            let read = read_partition(&via.executor, Some(&via.node), name, read, deadline);
            self.inbound.read_without(excluded, coordinator, Box::pin(read)).await
        })
    }

    fn read_row_from_all<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Row>> {
        Box::pin(async move {
            self.select_row::<Creation>(Action::ReadCreationAll, name, deadline).await?;
            self.select_counter(Action::ReadAll, name, deadline).await
        })
    }

    fn read_watermarks_from_all<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        Box::pin(self.read_lineages(Action::ReadWatermarkAll, scope, name, deadline))
    }

    fn list_from_all(&self, deadline: Instant) -> StoreFuture<'_, Vec<SequenceName>> {
        Box::pin(async move {
            read_meta(&self.executor, Action::ReadFormatAll, deadline).await?;
            list::list::<CreationFromAll>(&self.executor, None, u32::MAX, deadline).await
        })
    }
}

async fn read_partition(
    executor: &Arc<Executor>,
    node: Option<&Arc<Node>>,
    name: &SequenceName,
    read: ReplicaRead,
    deadline: Instant,
) -> Result<Reply, StoreError> {
    let choose = |quorum, all| if read.level == Level::All { all } else { quorum };
    let key = (name.as_str(),);

    match read.partition {
        Partition::Row => {
            let action = choose(Action::ReadQuorum, Action::ReadAll);
            let rows = executor.read_if_available(action, node, key, deadline).await?;
            Ok(reply(rows.as_deref(), Counter::timestamp))
        }
        Partition::Creation => {
            let action = choose(Action::ReadCreationQuorum, Action::ReadCreationAll);
            let rows = executor.read_if_available(action, node, key, deadline).await?;
            Ok(reply(rows.as_deref(), |_: &Creation| None))
        }
        Partition::Ceiling => {
            ceilings::read_identities(executor, node, name, read.level, deadline).await
        }
        Partition::Lease => {
            let action = choose(Action::ReadLeaseQuorum, Action::ReadLeaseAll);
            let rows = executor.read_if_available(action, node, key, deadline).await?;
            Ok(reply(rows.as_deref(), |_: &Lease| None))
        }
        Partition::Watermarks => {
            let action = choose(Action::ReadWatermark, Action::ReadWatermarkAll);
            let mut found = Reply::Absent;
            let mut previous_lineage = String::new();

            // As in `read_lineages`, each request returns the furthest watermark of one lineage.
            loop {
                let values = (OWN_SCOPE, name.as_str(), &previous_lineage);
                let rows = executor.read_if_available(action, node, values, deadline).await?;
                let Some(mut rows) = rows else { return Ok(Reply::Unavailable) };
                let Some::<(String, String)>((lineage, _)) = rows.pop() else { return Ok(found) };
                found = Reply::Found(None);
                previous_lineage = lineage;
            }
        }
    }
}

fn reply<T>(rows: Option<&[T]>, timestamp: fn(&T) -> Option<LamportTimestamp>) -> Reply {
    match rows {
        None => Reply::Unavailable,
        Some([]) => Reply::Absent,
        Some([row, ..]) => Reply::Found(timestamp(row)),
    }
}
