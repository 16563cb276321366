//! Reads the version, settings and clock of each node.

use std::collections::BTreeMap;
use std::sync::Arc;

use lamport_seq::store::StoreError;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::cql::node_settings::COMMIT_LOG;
use lamport_seq::store::cql::scylla::cluster;
use lamport_seq::store::cql::scylla::serialize::row::SerializeRow;
use lamport_seq::store::cql::scylla::statement::Consistency;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::{DeserializeRow, Options, now_us, unreadable};
use crate::checks::SETTINGS;
use crate::facts::{Node, ReadResult, Unreadable, Version};

/// The number of clock samples per node. The fastest round trip gives the best estimate.
const CLOCK_READS: u32 = 5;

/// Reads all nodes concurrently and returns them sorted by name.
pub(super) async fn read(store: &CqlStore, options: Options) -> Vec<Node> {
    let is_scylladb = store.is_scylladb();
    let mut tasks = JoinSet::new();
    for peer in Peer::all(store, options) {
        tasks.spawn(async move { peer.read(is_scylladb).await });
    }
    let mut nodes = tasks.join_all().await;
    nodes.sort_by(|a, b| a.name.cmp(&b.name));
    nodes
}

/// Queries one node at consistency `ONE`, so that it responds from its local data.
#[derive(Clone)]
pub(super) struct Peer {
    pub(super) store: CqlStore,
    pub(super) node: Arc<cluster::Node>,
    pub(super) options: Options,
}

impl Peer {
    fn all(store: &CqlStore, options: Options) -> Vec<Self> {
        let cluster = store.session().get_cluster_state();
        let nodes = cluster.get_nodes_info().iter().cloned();
        nodes.map(|node| Self { store: store.clone(), node, options }).collect()
    }

    pub(super) fn connected(store: &CqlStore, options: Options) -> impl Iterator<Item = Self> {
        Self::all(store, options).into_iter().filter(|peer| peer.node.is_connected())
    }

    pub(super) async fn ask<T>(
        &self,
        cql: &str,
        values: impl SerializeRow + Sync,
    ) -> Result<Vec<T>, StoreError>
    where
        T: for<'frame, 'metadata> DeserializeRow<'frame, 'metadata>,
    {
        let deadline = self.options.deadline();
        self.store.ask(Some(&self.node), Consistency::One, cql, values, deadline).await
    }

    async fn read(&self, is_scylladb: bool) -> Node {
        let unreachable = || Unreadable::new("the node is unreachable");
        let mut seen = Node {
            name: CqlStore::name_of(&self.node),
            datacenter: self.node.datacenter.clone().unwrap_or_default(),
            is_connected: self.node.is_connected(),
            version: Err(unreachable()),
            features: String::new(),
            settings: Err(unreachable()),
            clock_offset_us: Err(unreachable()),
        };
        if !seen.is_connected {
            return seen;
        }
        seen.clock_offset_us = self.ahead().await;
        // The node is unresponsive, so further queries would only time out too.
        if let Err(unreadable) = &seen.clock_offset_us {
            (seen.version, seen.settings) = (Err(unreadable.clone()), Err(unreadable.clone()));
            return seen;
        }
        seen.version = self.version(is_scylladb).await;
        if is_scylladb {
            seen.features =
                self.text("supported_features", "system.local").await.unwrap_or_default();
            seen.settings = Ok(BTreeMap::new());
        } else {
            seen.settings = self.settings().await;
        }
        seen
    }

    /// Measures how far the node's clock is ahead of the local clock, in microseconds.
    async fn ahead(&self) -> ReadResult<i64> {
        let mut best: Option<(u128, i64)> = None;
        for _ in 0..CLOCK_READS {
            let (sent_us, started) = (now_us(), Instant::now());
            let response = self.ask("SELECT toUnixTimestamp(now()) FROM system.local", ()).await;
            let took = started.elapsed().as_micros();
            let response: Vec<(i64,)> =
                response.map_err(unreadable(&self.store, "the time", "SELECT ON system.local"))?;
            let Some((millis,)) = response.first() else { continue };
            let half = i64::try_from(took / 2).unwrap_or(i64::MAX);
            let ahead = millis.saturating_mul(1000).saturating_sub(sent_us.saturating_add(half));
            if best.is_none_or(|(quickest, _)| took < quickest) {
                best = Some((took, ahead));
            }
        }
        best.map(|(_, ahead)| ahead)
            .ok_or_else(|| Unreadable::new("the node did not report its time"))
    }

    async fn text(&self, column: &str, table: &str) -> Result<String, StoreError> {
        let cql = format!("SELECT {column} FROM {table}");
        let rows: Vec<(Option<String>,)> = self.ask(&cql, ()).await?;
        Ok(rows.into_iter().next().and_then(|(text,)| text).unwrap_or_default())
    }

    async fn version(&self, is_scylladb: bool) -> ReadResult<Version> {
        // On ScyllaDB, `system.local` reports the compatible Cassandra version.
        let (column, table) = if is_scylladb {
            ("version", "system.versions")
        } else {
            ("release_version", "system.local")
        };
        let text = self.text(column, table).await;
        let privilege = format!("SELECT ON {table}");
        Ok(Version::parse(&text.map_err(unreadable(&self.store, "the version", &privilege))?))
    }

    async fn settings(&self) -> ReadResult<BTreeMap<String, String>> {
        let names = SETTINGS.map(|name| format!("'{name}'")).join(", ");
        let cql = format!("SELECT name, value FROM system_views.settings WHERE name IN ({names})");
        let privilege = "SELECT ON system_views.settings";
        let rows: Vec<(String, Option<String>)> =
            self.ask(&cql, ()).await.map_err(unreadable(&self.store, "the settings", privilege))?;
        let settings: BTreeMap<_, _> =
            rows.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
        if settings.contains_key(COMMIT_LOG) {
            Ok(settings)
        } else {
            Err(Unreadable::new(format!("the node did not report `{COMMIT_LOG}`")))
        }
    }
}
