//! Asks the cluster whether nodes that do not respond to this client are down (S24).
//!
//! No system table shows that on every version without a grant. But a coordinator rejects a read at
//! `ALL` at once if it regards a replica as down, and then reports how many are alive.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::Arc;

use scylla::cluster::Node;
use scylla::errors::{DbError, ExecutionError, RequestAttemptError};
use scylla::policies::load_balancing::{NodeIdentifier, SingleTargetLoadBalancingPolicy};
use scylla::statement::{Consistency, Statement};
use tokio::time::Instant;
use uuid::Uuid;

use super::Topology;
use crate::runtime::concurrent::join_all;
use crate::store::cql::executor::Values;
use crate::store::cql::statements::apply_safe_defaults;
use crate::store::cql::tables::Tables;
use crate::store::{Nodes, Silence, Token};

impl Topology {
    /// Asks about the `doubted` nodes that are silent in `nodes`, in at most one request each.
    pub(in crate::store::cql) async fn explain_silence(
        &self,
        nodes: &Nodes,
        doubted: &BTreeSet<Uuid>,
        deadline: Instant,
    ) -> Silence {
        let mut unasked: BTreeSet<_> =
            doubted.iter().copied().filter(|id| nodes.is_silent(*id)).collect();
        let coordinator = self.targets().find(|node| !nodes.is_silent(node.host_id));
        let Some(coordinator) = coordinator.filter(|_| !unasked.is_empty()) else {
            return Silence::Unexplained;
        };

        // Compare the number of replicas that are alive with the number that have responded.
        let mut requests = Vec::new();
        let mut has_quorum = false;
        for (replicas, rows) in nodes.ring.iter().flat_map(|ring| ring.replica_sets()) {
            let responding = replicas.iter().filter(|id| !nodes.is_silent(**id)).count();
            has_quorum |= responding > replicas.len() / 2;
            if !unasked.is_disjoint(replicas) {
                unasked.retain(|id| !replicas.contains(id));
                let alive = self.count_alive(coordinator, rows.sample(), replicas.len(), deadline);
                requests.push(async move { Some(alive.await?.cmp(&responding)) });
            }
        }
        let answers = join_all(requests).await;

        if answers.contains(&Some(Ordering::Greater)) {
            Silence::Unreachable
        } else if !unasked.is_empty() || answers.iter().any(|it| *it != Some(Ordering::Equal)) {
            Silence::Unexplained
        } else if has_quorum {
            Silence::Down
        } else {
            Silence::NoQuorum
        }
    }

    /// Returns how many of the `replicas` of `token` the coordinator regards as alive.
    async fn count_alive(
        &self,
        coordinator: &Arc<Node>,
        token: Token,
        replicas: usize,
        deadline: Instant,
    ) -> Option<usize> {
        let table = self.executor.tables.cql(Tables::COUNTERS);
        let cql = format!("SELECT name FROM {table} WHERE token(name) = {token}");
        let target = NodeIdentifier::Node(coordinator.clone());
        let policy = SingleTargetLoadBalancingPolicy::new(target, None);

        // Unlike a `Query`, this must not blame the coordinator if a replica makes it time out.
        let mut statement = Statement::new(cql);
        apply_safe_defaults(&mut statement);
        statement.set_consistency(Consistency::All);
        statement.set_request_timeout(Some(deadline.saturating_duration_since(Instant::now())));
        statement.set_load_balancing_policy(Some(policy));

        match self.executor.session.query_unpaged(statement, &() as Values<'_>).await {
            Ok(_) => Some(replicas),
            Err(ExecutionError::LastAttemptError(RequestAttemptError::DbError(
                DbError::Unavailable { consistency: Consistency::All, alive, .. },
                _,
            ))) => alive.try_into().ok(),
            Err(error) => {
                tracing::debug!(%error, "cannot ask the cluster about its silent nodes");
                None
            }
        }
    }
}
