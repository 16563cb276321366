//! The `watermarks` table, which moves forward without Paxos or clocks.
//!
//! The watermarks of one lineage (a store instance and a sequence identity) are clustered furthest
//! first, and a write deletes only those behind its own. The first row is therefore the maximum,
//! whatever the order and timestamps of the writes.

use tokio::time::Instant;

use super::statements::Action;
use super::tables::Tables;
use super::{CqlStore, schema};
use crate::runtime::lock;
use crate::store::{
    DurableWatermark, Store, StoreError, StoreErrorKind, StoreFuture, StoreIdentity, Upkeep,
    WatermarkStore,
};
use crate::values::SequenceName;

const PAGE_SIZE: i32 = 1000;

fn add_hint(error: StoreError) -> StoreError {
    if error.kind() != StoreErrorKind::Refused {
        return error;
    }
    error.with_hint(
        "create the `watermarks` table by running the `init` command on that store, and grant the \
         privileges in cql/grants.cql",
    )
}

impl CqlStore {
    /// Returns the cluster's name, and the name and ID of the `counters` table.
    pub(super) async fn read_identity(
        &self,
        deadline: Instant,
    ) -> Result<StoreIdentity, StoreError> {
        let client = &self.client;
        if lock(&client.counters_id).is_none() {
            schema::check::check(client, deadline).await?;
        }
        let cluster = client.session.get_cluster_state();
        let (keyspace, table) = (&client.tables.keyspace, client.tables.name(Tables::COUNTERS));
        let scope = format!("{}/{keyspace}.{table}", cluster.cluster_name());
        Ok(StoreIdentity::new(scope, lock(&client.counters_id).unwrap_or_default()))
    }
}

impl WatermarkStore for CqlStore {
    fn watermark_location(&self) -> String {
        self.location()
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        Box::pin(async move {
            let (mut watermarks, mut after) = (Vec::new(), String::new());
            // Seek to the first row of each lineage, so that deleted rows are never scanned.
            loop {
                let values = (scope, name.as_str(), &after);
                let read = self.client.read(Action::ReadWatermark, None, values, deadline);
                let mut rows: Vec<(String, String)> = read.await.map_err(add_hint)?;
                let Some((lineage, watermark)) = rows.pop() else { return Ok(watermarks) };
                watermarks.push(watermark.parse()?);
                after = lineage;
            }
        })
    }

    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            let (name, lineage, position) =
                (name.as_str(), &watermark.lineage(), watermark.position());
            let text = watermark.to_string();
            let values = (scope, name, lineage, position, text, scope, name, lineage, position);
            let sent = self.client.send(Action::RaiseWatermark, None, &values, deadline).await;
            sent.map(drop).map_err(add_hint)
        })
    }

    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        Box::pin(async move {
            let (client, mut names) = (&self.client, Vec::new());
            let first = client.read(Action::ListFirstWatermarks, None, (PAGE_SIZE,), deadline);
            let mut page: Vec<(String, String)> = first.await.map_err(add_hint)?;
            while let Some((last_scope, last_name)) = page.last().cloned() {
                let in_scope = page.into_iter().filter(|(found, _)| found == scope);
                names.extend(in_scope.flat_map(|(_, name)| SequenceName::new(name)));
                let values = (last_scope, last_name, PAGE_SIZE);
                page = client.read(Action::ListWatermarksAfter, None, values, deadline).await?;
            }
            Ok(names)
        })
    }

    fn upkeep(&self) -> Upkeep {
        Upkeep::Coalesced
    }
}
