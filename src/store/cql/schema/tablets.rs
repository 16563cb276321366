//! Detects whether ScyllaDB supports lightweight transactions on tablets.

use std::sync::Arc;

use scylla::cluster::Node;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::query::Query;
use crate::store::cql::client::Client;

/// Returns whether the cluster has tablets but no lightweight transactions on them. If it supports
/// both, the choice is left to the cluster, which may enforce tablets.
pub(super) async fn must_avoid_tablets(client: &Arc<Client>, deadline: Instant) -> bool {
    if !client.is_scylladb() {
        return false;
    }
    let cluster = client.session.get_cluster_state();
    let mut requests = JoinSet::new();
    for node in cluster.get_nodes_info().iter().filter(|node| node.is_connected()) {
        requests.spawn(features(Query::new(client, deadline), node.clone()));
    }
    lacks_transactions_on_tablets(&requests.join_all().await)
}

/// Reads a node's supported features. ScyllaDB enables a feature once every node supports it.
async fn features(query: Query, node: Arc<Node>) -> String {
    let cql = "SELECT supported_features FROM system.local WHERE key = 'local'";
    let rows = query.on_node(&node).rows::<(Option<String>,)>(cql).await.unwrap_or_default();
    rows.into_iter().next().and_then(|(features,)| features).unwrap_or_default()
}

fn lacks_transactions_on_tablets(nodes: &[String]) -> bool {
    let has = |node: &String, name: &str| node.split(',').any(|feature| feature == name);
    nodes.iter().any(|node| has(node, "TABLETS"))
        && !nodes.iter().all(|node| has(node, "LWT_WITH_TABLETS"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tablets_are_avoided_until_every_node_has_transactions_on_them() {
        let avoided = |nodes: &[&str]| {
            let nodes: Vec<_> = nodes.iter().map(|features| (*features).to_owned()).collect();
            lacks_transactions_on_tablets(&nodes)
        };
        let (old, new) = ("LWT,TABLETS,VIEWS", "LWT,LWT_WITH_TABLETS,TABLETS,VIEWS");
        assert!(avoided(&[old, old]));
        assert!(avoided(&[old, new]), "in the middle of an upgrade");
        assert!(avoided(&[new, ""]), "one node reports no features");
        assert!(!avoided(&[new, new]));
        assert!(!avoided(&["LWT,VIEWS"]), "a version without tablets");
    }
}
