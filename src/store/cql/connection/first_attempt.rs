//! Waits for the driver's first attempt to connect to a node.
//!
//! A running session lists a new node before it has connected to it. Until that attempt has ended,
//! the node would seem to be down.

use std::sync::Arc;
use std::time::Duration;

use scylla::client::session::Session;
use scylla::cluster::Node;
use scylla::errors::{ConnectionPoolError, ExecutionError};
use scylla::policies::load_balancing::{NodeIdentifier, SingleTargetLoadBalancingPolicy};
use scylla::statement::Statement;
use tokio::time::sleep;

use crate::runtime::boxed;
use crate::store::cql::executor::Values;

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Returns once the driver has connected to `node`, has failed to, or has left it out. A node that
/// stalls can delay that indefinitely, so the caller must set a timeout.
#[boxed]
pub(in crate::store::cql) async fn ended(session: &Session, node: &Arc<Node>) {
    while !node.is_connected() && is_in_progress(session, node).await {
        sleep(POLL_INTERVAL).await;
    }
}

/// The same for every node of the session.
pub(super) async fn all_ended(session: &Session) {
    for node in session.get_cluster_state().get_nodes_info() {
        ended(session, node).await;
    }
}

/// The driver reveals this only in the error of a request, which it does not send in that case.
async fn is_in_progress(session: &Session, node: &Arc<Node>) -> bool {
    let policy = SingleTargetLoadBalancingPolicy::new(NodeIdentifier::Node(node.clone()), None);
    let mut statement = Statement::new("SELECT host_id FROM system.local WHERE key = 'local'");
    statement.set_load_balancing_policy(Some(policy));

    let response = session.query_unpaged(statement, &() as Values<'_>).await;
    matches!(response, Err(ExecutionError::ConnectionPoolError(ConnectionPoolError::Initializing)))
}
