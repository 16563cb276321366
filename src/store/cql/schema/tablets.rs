//! Prepares ScyllaDB's tablets for lightweight transactions.

use std::sync::Arc;

use scylla::statement::Consistency;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::query::Query;
use crate::server::Server;
use crate::store::cql::client::Client;
use crate::store::cql::identify;
use crate::store::cql::tables::Tables;

/// Returns whether every node supports lightweight transactions on tablets.
pub(super) async fn supports_lwt(client: &Arc<Client>, deadline: Instant) -> bool {
    let cluster = client.session.get_cluster_state();
    let mut requests = JoinSet::new();
    for node in cluster.get_nodes_info().iter().filter(|node| node.is_connected()) {
        requests.spawn(identify::node(Query::new(client, deadline).on_node(node)));
    }
    let nodes = requests.join_all().await;
    nodes.iter().all(|node| node.as_ref().is_ok_and(Server::has_lwt_on_tablets))
}

/// Makes the server create its Paxos tables, which would delay each table's first transaction.
pub(super) async fn create_paxos_tables(client: &Arc<Client>, deadline: Instant) {
    for table in [Tables::COUNTERS, Tables::SEQUENCES, Tables::LEASES] {
        let cql = format!("SELECT name FROM {} WHERE name = 'init'", client.tables.cql(table));
        let query = Query::new(client, deadline).consistency(Consistency::Serial);
        if let Err(error) = query.rows::<(String,)>(&cql).await {
            tracing::debug!(%error, table, "the first transaction will create the Paxos table");
        }
    }
}
