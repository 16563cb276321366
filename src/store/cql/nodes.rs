//! Asks each node when it started, and how long it keeps writes in memory (S24).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use scylla::cluster::Node;
use tokio::time::Instant;

use super::schema::query::Query;
use super::{CqlStore, identify};
use crate::runtime::concurrent::join_all;
use crate::server::Product;
use crate::server::settings::{self, COMMIT_LOG, SYNC_LAG, SYNC_PERIOD, Settings};
use crate::store::{NodeStatus, Nodes, StoreError, refused};

/// A role needs no grant for this. The generation is the node's start time in seconds.
const STATUS: &str =
    "SELECT gossip_generation, toUnixTimestamp(now()) FROM system.local WHERE key = 'local'";

impl CqlStore {
    pub(super) async fn read_nodes(&self, previous: &Nodes, deadline: Instant) -> Nodes {
        let (cluster, tables) = (self.session().get_cluster_state(), &self.executor.tables);
        let (keyspace, table) = (&tables.keyspace, tables.name("counters"));
        let mut nodes = Nodes::default();
        for (token, _) in cluster.replica_locator().ring().iter() {
            let replicas = cluster.get_token_endpoints(keyspace, &table, *token);
            nodes.replica_sets.insert(replicas.iter().map(|(node, _)| node.host_id).collect());
        }
        nodes.replicas = nodes.replica_sets.iter().map(BTreeSet::len).min().unwrap_or(0);
        if nodes.replicas == 0 {
            // The driver does not know every replica, so all nodes count.
            nodes.replica_sets.clear();
        }
        let holders: BTreeSet<_> = nodes.replica_sets.iter().flatten().copied().collect();
        let mut watched = cluster.get_nodes_info().to_vec();
        watched.retain(|node| holders.is_empty() || holders.contains(&node.host_id));
        let statuses = watched.into_iter().map(|node| async move {
            let previous = previous.all.get(&node.host_id).copied().flatten();
            (node.host_id, self.read_node(&node, previous, deadline).await)
        });
        let statuses = join_all(statuses).await;
        nodes.all = statuses.iter().map(|(id, it)| (*id, it.as_ref().ok().copied())).collect();
        // Beside a node that reports its status, one that refuses only counts as silent.
        if nodes.all.values().all(Option::is_none) {
            let mut errors = statuses.into_iter().filter_map(|(_, status)| status.err());
            nodes.refusal = errors.find(|error| !error.is_transient()).map(|it| unwatchable(&it));
        }
        nodes
    }

    async fn read_node(
        &self,
        node: &Arc<Node>,
        previous: Option<NodeStatus>,
        deadline: Instant,
    ) -> Result<NodeStatus, StoreError> {
        let query = || Query::new(&self.executor, deadline).on_node(node);
        let (started, seen) = times(&query().rows(STATUS).await?)?;
        if let Some(previous) = previous.filter(|previous| previous.started == started) {
            return Ok(NodeStatus { seen, ..previous });
        }
        let mut status = NodeStatus::new(started, seen, NodeStatus::DEFAULT_SYNC_PERIOD);
        match read_sync_periods(query, &mut status).await {
            Err(error) if error.is_transient() => Err(error),
            // Settings that cannot be read count as the defaults.
            _ => Ok(status),
        }
    }
}

/// Returns when a node started and when it responded, given its response to [`STATUS`].
fn times(rows: &[(Option<i32>, i64)]) -> Result<(i64, i64), StoreError> {
    match *rows {
        [(Some(started @ 1..), millis)] => Ok((started.into(), millis / 1000)),
        _ => Err(refused("`gossip_generation` is 0 or missing")),
    }
}

fn unwatchable(cause: &StoreError) -> StoreError {
    let message =
        format!("crashes cannot be detected, because no node reports its start time: {cause}");
    refused(message).with_hint(
        "connect to the nodes without a proxy, or protect the store with an independent store",
    )
}

async fn read_sync_periods(
    query: impl Fn() -> Query,
    status: &mut NodeStatus,
) -> Result<(), StoreError> {
    let server = identify::node(query()).await?;
    // ScyllaDB syncs the writes of a transaction in any mode.
    let syncs_transactions = server.product == Product::ScyllaDb;
    if syncs_transactions {
        status.sync_period = Duration::ZERO;
    }
    let Some(table) = server.settings_table() else { return Ok(()) };
    let names = format!(
        "'{COMMIT_LOG}', '{SYNC_PERIOD}', '{SYNC_PERIOD}_in_ms', '{SYNC_LAG}', '{SYNC_LAG}_in_ms'"
    );
    let cql = format!("SELECT name, value FROM {table} WHERE name IN ({names})");
    let rows: Vec<(String, Option<String>)> = query().rows(&cql).await?;
    // ScyllaDB shows its settings as JSON.
    let unquote =
        |(name, value): (_, Option<String>)| Some((name, value?.trim_matches('"').into()));
    let found: Settings = rows.into_iter().filter_map(unquote).collect();
    let syncs_all = found.contains_key(COMMIT_LOG) && !settings::has_periodic_commit_log(&found);
    status.plain_sync_period = if syncs_all { Duration::ZERO } else { longest_period(&found) };
    if !syncs_transactions {
        status.sync_period = status.plain_sync_period;
    }
    Ok(())
}

/// Returns the period of a periodic commit log, lengthened so that 1.5 periods cover its lag.
fn longest_period(found: &Settings) -> Duration {
    let period = settings::duration(found, SYNC_PERIOD).filter(|period| !period.is_zero());
    let lag = settings::duration(found, SYNC_LAG).unwrap_or_default();
    period.unwrap_or(NodeStatus::DEFAULT_SYNC_PERIOD).max(lag * 2 / 3)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn s24_a_generation_of_zero_is_no_start_time() {
        assert_eq!(times(&[(Some(7), 9_500)]).unwrap(), (7, 9));
        assert!(!times(&[(Some(0), 9_500)]).unwrap_err().is_transient());
    }

    #[test]
    fn s25_a_longer_lag_lengthens_the_period() {
        for (lag, seconds) in [("null", 4), ("1s", 4), ("60000ms", 40)] {
            let found = [(SYNC_PERIOD.into(), "4s".into()), (SYNC_LAG.into(), lag.into())];
            assert_eq!(longest_period(&found.into()), Duration::from_secs(seconds));
        }
    }
}
