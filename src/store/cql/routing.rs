//! Coordinator selection (S13).
//!
//! All clients prefer the same replica for a sequence, because competing coordinators are the
//! largest cost of a reservation (see cql/protocol.md). The driver routes this way only for
//! statements marked as lightweight transactions, and Cassandra marks none.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use scylla::cluster::{ClusterState, NodeRef};
use scylla::errors::{DbError, RequestAttemptError};
use scylla::frame::response::result::TableSpec;
use scylla::policies::load_balancing::{FallbackPlan, LoadBalancingPolicy, RoutingInfo};
use scylla::routing::{Shard, Token};
use tokio::time::Instant;
use uuid::Uuid;

use crate::runtime::lock;

type Target<'a> = (NodeRef<'a>, Option<Shard>);

/// Nodes that recently failed or timed out, each with the time until which it is tried last.
#[derive(Debug, Default)]
pub(super) struct Suspects(Mutex<HashMap<Uuid, Instant>>);

/// How long a node is avoided after an error. This is short because a failed request costs little.
const FAILURE_PENALTY: Duration = Duration::from_secs(5);

/// After a timeout, a node is avoided for this multiple of the time waited.
const TIMEOUT_PENALTY_FACTOR: u32 = 10;
const MIN_TIMEOUT_PENALTY: Duration = Duration::from_secs(1);
const MAX_TIMEOUT_PENALTY: Duration = Duration::from_secs(30);

impl Suspects {
    pub(super) fn count_timeout(&self, node: Uuid, waited: Duration) {
        let penalty = waited.saturating_mul(TIMEOUT_PENALTY_FACTOR);
        self.avoid(node, penalty.clamp(MIN_TIMEOUT_PENALTY, MAX_TIMEOUT_PENALTY));
    }

    fn avoid(&self, node: Uuid, time: Duration) {
        let until = Instant::now() + time;
        let mut suspects = lock(&self.0);
        let known = suspects.entry(node).or_insert(until);
        *known = until.max(*known);
    }

    fn clear(&self, node: Uuid) {
        lock(&self.0).remove(&node);
    }

    /// Returns a key that sorts healthy nodes first, then suspects by the end of their penalty, and
    /// then disconnected nodes (S13).
    pub(super) fn rank(&self, node: NodeRef<'_>) -> (bool, Option<Instant>) {
        (!node.is_connected(), self.until(node.host_id))
    }

    /// Returns the end of the node's penalty, if one is active.
    fn until(&self, node: Uuid) -> Option<Instant> {
        lock(&self.0).get(&node).copied().filter(|until| *until > Instant::now())
    }
}

/// The load balancing policy for one statement. Remembers the node that was tried last.
#[derive(Debug)]
pub(super) struct Route {
    suspects: Arc<Suspects>,
    /// The table and token, for statements where the driver does not compute them.
    partition: Option<(TableSpec<'static>, Token)>,
    tried: Mutex<Option<Uuid>>,
}

impl Route {
    pub(super) fn new(
        suspects: Arc<Suspects>,
        partition: Option<(TableSpec<'static>, Token)>,
    ) -> Arc<Self> {
        let tried = Mutex::default();
        Arc::new(Self { suspects, partition, tried })
    }

    /// Penalizes the last node tried. The driver does not report timeouts to the policy.
    pub(super) fn count_timeout(&self, waited: Duration) {
        if let Some(node) = *lock(&self.tried) {
            self.suspects.count_timeout(node, waited);
        }
    }

    /// Makes the next request begin with another node than the last one tried.
    pub(super) fn count_failure(&self) {
        if let Some(node) = *lock(&self.tried) {
            self.suspects.avoid(node, FAILURE_PENALTY);
        }
    }

    /// Returns the replicas, then all other nodes. The preferred datacenter comes first in each
    /// group. Vnode replicas are in ring order, and all other nodes are [ranked](rank).
    fn candidates<'a>(
        &'a self,
        request: &'a RoutingInfo<'_>,
        cluster: &'a ClusterState,
    ) -> Vec<Target<'a>> {
        let preferred = request.node_location_preference.datacenter();

        // The driver knows the partition of a prepared statement. For others, the caller has
        // supplied it.
        let partition = match (request.table, request.token) {
            (Some(table), Some(token)) => Some((table, token)),
            _ => self.partition.as_ref().map(|(table, token)| (table, *token)),
        };

        let mut candidates = Vec::new();
        if let Some((table, token)) = partition {
            if preferred.is_some() {
                add_candidates(&mut candidates, replicas(cluster, table, token, preferred));
            }
            let any_datacenter = None;
            add_candidates(&mut candidates, replicas(cluster, table, token, any_datacenter));
        }

        // A `Target` is a node and an optional shard. These nodes need no particular shard.
        let mut nodes: Vec<_> = cluster.get_nodes_info().iter().map(|node| (node, None)).collect();
        if let Some((_, token)) = partition {
            rank(&mut nodes, token);
        }
        if preferred.is_some() {
            nodes.sort_by_key(|(node, _)| node.datacenter.as_deref() != preferred);
        }
        add_candidates(&mut candidates, nodes);

        candidates
    }
}

/// Appends the targets whose node is enabled and is not yet a candidate.
fn add_candidates<'a>(candidates: &mut Vec<Target<'a>>, targets: Vec<Target<'a>>) {
    for (node, shard) in targets {
        if node.is_enabled() && !candidates.iter().any(|(known, _)| *known == node) {
            candidates.push((node, shard));
        }
    }
}

/// Returns the known replicas of `token` in one datacenter, or in all of them for `None`.
fn replicas<'a>(
    cluster: &'a ClusterState,
    table: &TableSpec<'_>,
    token: Token,
    datacenter: Option<&'a str>,
) -> Vec<Target<'a>> {
    let Some(keyspace) = cluster.get_keyspace(table.ks_name()) else { return Vec::new() };
    let ordered = cluster
        .replica_locator()
        .replicas_for_token(token, &keyspace.strategy, datacenter, table)
        .into_replicas_ordered();

    let mut replicas: Vec<_> =
        ordered.into_iter().map(|(node, shard)| (node, Some(shard))).collect();
    if keyspace.tablet_based {
        rank(&mut replicas, token);
    }
    replicas
}

/// Sorts nodes in an order that depends only on the token, and so is the same in every process.
///
/// The driver learns a tablet's replicas only from a misrouted request. A client that has not
/// learned them thus either picks the same node as one that has, or misses and learns them.
fn rank(targets: &mut [Target<'_>], token: Token) {
    targets.sort_by_key(|(node, _)| {
        let (_, low) = node.host_id.as_u64_pair();
        (low ^ token.value().cast_unsigned(), node.host_id)
    });
}

impl LoadBalancingPolicy for Route {
    /// Returns `None`, so that the driver uses the full [`fallback`](Self::fallback) plan.
    fn pick<'a>(&'a self, _: &'a RoutingInfo<'_>, _: &'a ClusterState) -> Option<Target<'a>> {
        None
    }

    fn fallback<'a>(
        &'a self,
        request: &'a RoutingInfo<'_>,
        cluster: &'a ClusterState,
    ) -> FallbackPlan<'a> {
        let mut order = self.candidates(request, cluster);
        // The sort is stable, so clients agree on the order of the healthy nodes.
        order.sort_by_cached_key(|(node, _)| self.suspects.rank(node));

        let remember = |(node, _): &Target<'a>| *lock(&self.tried) = Some(node.host_id);
        Box::new(order.into_iter().inspect(remember))
    }

    fn on_request_success(&self, _: &RoutingInfo<'_>, _: Duration, node: NodeRef<'_>) {
        self.suspects.clear(node.host_id);
    }

    fn on_request_failure(
        &self,
        _: &RoutingInfo<'_>,
        _: Duration,
        node: NodeRef<'_>,
        error: &RequestAttemptError,
    ) {
        if is_node_fault(error) {
            self.suspects.avoid(node.host_id, FAILURE_PENALTY);
        }
    }

    fn name(&self) -> String {
        "lamport-seq: one replica first".to_owned()
    }
}

/// Returns whether another coordinator might succeed, because this one may be partitioned or
/// overloaded.
fn is_node_fault(error: &RequestAttemptError) -> bool {
    match error {
        RequestAttemptError::BrokenConnectionError(_)
        | RequestAttemptError::UnableToAllocStreamId => true,
        RequestAttemptError::DbError(error, _) => matches!(
            error,
            DbError::Unavailable { .. }
                | DbError::Overloaded
                | DbError::IsBootstrapping
                | DbError::ServerError
                | DbError::ReadTimeout { .. }
                | DbError::WriteTimeout { .. }
                | DbError::ReadFailure { .. }
                | DbError::WriteFailure { .. }
        ),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: Uuid = Uuid::from_u128(1);

    async fn is_suspect_after(suspects: &Suspects, time: Duration) -> bool {
        tokio::time::advance(time).await;
        suspects.until(NODE).is_some()
    }

    #[tokio::test(start_paused = true)]
    async fn s13_unresponsive_node_is_avoided_for_a_bounded_time() {
        let suspects = Suspects::default();
        suspects.count_timeout(NODE, Duration::from_secs(3));
        assert!(is_suspect_after(&suspects, Duration::from_secs(29)).await);
        assert!(!is_suspect_after(&suspects, Duration::from_secs(1)).await);
        suspects.count_timeout(NODE, Duration::from_secs(3600));
        assert!(!is_suspect_after(&suspects, Duration::from_secs(30)).await);
    }

    #[tokio::test(start_paused = true)]
    async fn short_timeout_causes_a_short_penalty() {
        let suspects = Suspects::default();
        suspects.count_timeout(NODE, Duration::from_millis(5));
        assert!(is_suspect_after(&suspects, Duration::from_millis(999)).await);
        assert!(!is_suspect_after(&suspects, Duration::from_millis(1)).await);
    }

    #[tokio::test(start_paused = true)]
    async fn short_penalty_does_not_shorten_a_long_one() {
        let suspects = Suspects::default();
        suspects.count_timeout(NODE, Duration::from_secs(3));
        suspects.avoid(NODE, FAILURE_PENALTY);
        assert!(is_suspect_after(&suspects, Duration::from_secs(29)).await);
    }

    #[tokio::test(start_paused = true)]
    async fn response_clears_the_penalty() {
        let suspects = Suspects::default();
        suspects.count_timeout(NODE, Duration::from_secs(3));
        suspects.clear(NODE);
        assert!(suspects.until(NODE).is_none());
    }

    #[test]
    fn a_refused_statement_is_not_the_nodes_fault() {
        let db = |error| RequestAttemptError::DbError(error, String::new());
        for refusal in [DbError::Invalid, DbError::Unauthorized, DbError::SyntaxError] {
            assert!(!is_node_fault(&db(refusal)));
        }
        assert!(is_node_fault(&db(DbError::Overloaded)));
        assert!(is_node_fault(&RequestAttemptError::UnableToAllocStreamId));
    }
}
