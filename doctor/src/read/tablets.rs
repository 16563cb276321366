//! Reads ScyllaDB's tablet map, which the driver learns only from misrouted requests.

use std::collections::BTreeMap;

use lamport_seq::__private::cql::CqlStoreExt as _;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::cql::scylla::deserialize::value::DeserializeValue;
use lamport_seq::store::cql::scylla::statement::Consistency;
use lamport_seq::store::cql::scylla::value::CqlTimestamp;
use uuid::Uuid;

use super::{Options, any_node, unreadable};
use crate::facts::{ReadResult, Repair};

/// One column of `system.tablets`, by the last token of each tablet.
type TabletMap<T> = BTreeMap<i64, Option<T>>;

/// The host ID and shard of each tablet's replicas.
pub(super) struct TabletReplicas(TabletMap<Vec<(Uuid, i32)>>);

impl TabletReplicas {
    pub(super) async fn read(store: &CqlStore, table: Uuid, options: Options) -> ReadResult<Self> {
        column(store, table, "replicas", options).await.map(Self)
    }

    /// Returns the host IDs of the replicas of `token`.
    pub(super) fn hosts(&self, token: i64) -> impl Iterator<Item = Uuid> {
        let replicas = self.0.range(token..).next().and_then(|(_, replicas)| replicas.as_ref());
        replicas.into_iter().flatten().map(|(host, _)| *host)
    }
}

/// Returns the last repair of each tablet that has had one.
pub(super) async fn repairs(
    store: &CqlStore,
    table: Uuid,
    options: Options,
) -> ReadResult<Vec<Repair>> {
    let mut repairs = Vec::new();
    let mut start = i64::MIN;
    for (end, time) in column(store, table, "repair_time", options).await? {
        if let Some(CqlTimestamp(millis)) = time {
            let started_us = millis.saturating_mul(1000);
            repairs.push(Repair { started_us, ranges: vec![(start, end)] });
        }
        start = end;
    }
    Ok(repairs)
}

async fn column<T>(
    store: &CqlStore,
    table: Uuid,
    name: &str,
    options: Options,
) -> ReadResult<TabletMap<T>>
where
    T: for<'frame, 'metadata> DeserializeValue<'frame, 'metadata>,
{
    let cql = format!("SELECT last_token, {name} FROM system.tablets WHERE table_id = {table}");
    let rows = any_node(options, |deadline| store.ask(None, Consistency::One, &cql, (), deadline));
    let rows = rows.await.map_err(unreadable(store, "the tablets", "SELECT ON system.tablets"))?;
    Ok(rows.into_iter().collect())
}
