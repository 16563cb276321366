//! Asks each node when it started, and how long it keeps writes in memory (S24).

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use scylla::cluster::Node;
use scylla::routing::Token;
use tokio::time::Instant;

use super::schema::query::Query;
use super::{CqlStore, identify};
use crate::server::Product;
use crate::server::settings::{self, COMMIT_LOG, SYNC_PERIOD, Settings};
use crate::store::{NodeStatus, Nodes, StoreError};

/// A role needs no grant for this. The generation is the node's start time in seconds.
const STATUS: &str =
    "SELECT gossip_generation, toUnixTimestamp(now()) FROM system.local WHERE key = 'local'";

impl CqlStore {
    pub(super) async fn read_nodes(&self, previous: &Nodes, deadline: Instant) -> Nodes {
        let (cluster, tables) = (self.session().get_cluster_state(), &self.client.tables);
        let statuses = cluster.get_nodes_info().iter().map(|node| async move {
            let previous = previous.all.get(&node.host_id).copied().flatten();
            (node.host_id, self.read_node(node, previous, deadline).await)
        });
        let (keyspace, table) = (&tables.keyspace, tables.name("counters"));
        let replicas = cluster.get_token_endpoints(keyspace, &table, Token::new(0)).len();
        Nodes { replicas, all: join_all(statuses).await.into_iter().collect() }
    }

    async fn read_node(
        &self,
        node: &Arc<Node>,
        previous: Option<NodeStatus>,
        deadline: Instant,
    ) -> Option<NodeStatus> {
        let query = || Query::new(&self.client, deadline).on_node(node);
        let rows: Vec<(i32, i64)> = query().rows(STATUS).await.ok()?;
        let (started, millis) = rows.first().map(|(start, now)| (i64::from(*start), now))?;
        let sync_period = match previous.filter(|previous| previous.started == started) {
            Some(previous) => previous.sync_period,
            None => match sync_period(query).await {
                Err(error) if error.is_transient() => return None,
                // Settings that cannot be read count as the defaults.
                period => period.ok().flatten().unwrap_or(NodeStatus::DEFAULT_SYNC_PERIOD),
            },
        };
        Some(NodeStatus { started, seen: millis / 1000, sync_period })
    }
}

async fn sync_period(query: impl Fn() -> Query) -> Result<Option<Duration>, StoreError> {
    let server = identify::node(query()).await?;
    // ScyllaDB syncs the writes of a transaction in any mode.
    if server.product == Product::ScyllaDb {
        return Ok(Some(Duration::ZERO));
    }
    let Some(table) = server.settings_table() else { return Ok(None) };
    let names = format!("'{COMMIT_LOG}', '{SYNC_PERIOD}', '{SYNC_PERIOD}_in_ms'");
    let cql = format!("SELECT name, value FROM {table} WHERE name IN ({names})");
    let rows: Vec<(String, Option<String>)> = query().rows(&cql).await?;
    let found: Settings =
        rows.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
    if found.contains_key(COMMIT_LOG) && !settings::has_periodic_commit_log(&found) {
        return Ok(Some(Duration::ZERO));
    }
    Ok(settings::duration(&found, SYNC_PERIOD).filter(|period| !period.is_zero()))
}
