//! Prepares ScyllaDB's tablets for lightweight transactions.

use std::sync::Arc;

use scylla::statement::Consistency;
use tokio::time::Instant;

use super::query::Query;
use super::retry::retry;
use crate::runtime::concurrent::join_all;
use crate::server::Server;
use crate::store::StoreError;
use crate::store::cql::executor::Executor;
use crate::store::cql::identify;
use crate::store::cql::tables::Tables;

/// Lets compaction remove expired rows. On tablets, the default keeps them until a repair.
pub(super) const PURGE_WITHOUT_REPAIR: &str = "tombstone_gc = {'mode': 'timeout'}";

/// The tables that take lightweight transactions, each with its partition key.
const PAXOS_TABLES: [(&str, &str); 4] = [
    (Tables::COUNTERS, "name"),
    (Tables::SEQUENCES, "name"),
    (Tables::META, "key"),
    (Tables::LEASES, "name"),
];

/// Returns whether every node supports lightweight transactions on tablets.
pub(super) async fn supports_lwt(executor: &Arc<Executor>, deadline: Instant) -> bool {
    let cluster = executor.session.get_cluster_state();
    let mut requests = Vec::new();
    for node in cluster.get_nodes_info().iter().filter(|node| node.is_connected()) {
        requests.push(identify::node(Query::new(executor, deadline).on_node(node)));
    }

    let nodes = join_all(requests).await;
    nodes.iter().all(|node| node.as_ref().is_ok_and(Server::has_lwt_on_tablets))
}

/// Makes the first transaction on each table, which waits for the server to create a Paxos table.
///
/// A serial read is a transaction that leaves no row and needs only the `SELECT` privilege.
pub(super) async fn create_paxos_tables(
    executor: &Arc<Executor>,
    deadline: Instant,
) -> Result<(), StoreError> {
    for (table, key) in PAXOS_TABLES {
        let table = executor.tables.cql(table);
        let cql = format!("SELECT {key} FROM {table} WHERE {key} = 'init'");
        let read = || async {
            let query = Query::new(executor, deadline).consistency(Consistency::Serial);
            query.rows::<(String,)>(&cql).await
        };

        match retry(deadline, read).await {
            Ok(_) => {}
            Err(error) if error.is_transient() => {
                let kind = error.kind();
                return Err(error.context(kind, &format!("the first transaction on {table}")));
            }
            // A role needs no privileges on a table that it does not use, such as `leases`.
            Err(error) => tracing::debug!(%error, table, "the first transaction was refused"),
        }
    }
    Ok(())
}
