//! Asks each node when it started, and how long it keeps writes in memory (S24).
//!
//! Clients use the answers to notice restarts that may have lost writes. A node that has not
//! reported its status counts as silent.

use std::collections::BTreeMap;
use std::num::NonZeroU64;

use scylla::value::CqlTimeuuid;
use tokio::time::{Instant, timeout_at};
use uuid::Uuid;

use super::CqlStore;
use super::connection::first_attempt;
use super::schema::query::Query;
use super::signs::Report;
use super::sync_period::{self, Periods};
use super::topology::Coordinator;
use crate::runtime::concurrent::join_all;
use crate::runtime::{halfway_to, lock};
use crate::server::Product;
use crate::store::{NodeStatus, Nodes, Run, StoreError, StoreErrorKind, refused, unwatchable};

/// A role needs no grant for this. The generation is the node's start time in seconds, and
/// Cassandra draws the low 64 bits of `now()` once in each run. The last two columns show a
/// restore (S43).
const STATUS: &str = "SELECT host_id, gossip_generation, toUnixTimestamp(now()), now(), \
    schema_version, truncated_at FROM system.local WHERE key = 'local'";
type StatusRow =
    (Uuid, Option<i32>, i64, CqlTimeuuid, Option<Uuid>, Option<BTreeMap<Uuid, Vec<u8>>>);

/// What one node has said about itself.
struct Response {
    /// Its host ID. The driver's ID for that address may be invented or outdated.
    id: Uuid,
    status: NodeStatus,
    periods: Periods,
    report: Report,
}

const RING_CHANGED: &str = "the nodes or the replication of the keyspace have just changed";

impl CqlStore {
    /// Asks every node that can hold a row for its status. If the result cannot show restarts, its
    /// `refusal` says why.
    pub(super) async fn read_nodes(&self, previous: &Nodes, deadline: Instant) -> Nodes {
        let topology = match self.discovery.topology(deadline).await {
            Ok(topology) => topology,
            Err(error) => {
                let refusal = if error.is_transient() { error } else { no_start_time(&error) };
                // Report one silent placeholder, because a result without any node would look like
                // a store that cannot lose writes.
                return Nodes { refusal: Some(refusal), ..Nodes::silent([Uuid::nil()]) };
            }
        };

        let executor = &topology.executor;
        let product = *lock(&self.executor.product);
        // A node that the driver has only just added gets half of the time to connect.
        let connected_by = halfway_to(deadline);
        let mut requests = Vec::new();
        for node in topology.targets() {
            let query = move || Query::new(executor, deadline).on_node(node);
            requests.push(async move {
                _ = timeout_at(connected_by, first_attempt::ended(&executor.session, node)).await;
                let mut response = read_node(query, product, previous).await?;
                // The product may not be known yet, but only ScyllaDB's runs have no ID.
                if response.status.run.id.is_none() {
                    self.signs.read_from_scylladb(query(), &mut response.report).await;
                }
                Ok::<_, StoreError>(response)
            });
        }
        let responses = join_all(requests).await;

        let coordinators = topology.targets().zip(&responses).filter_map(|(node, response)| {
            let id = response.as_ref().ok()?.id;
            Some((id, Coordinator { executor: executor.clone(), node: node.clone() }))
        });
        *lock(&self.discovery.coordinators) = coordinators.collect();

        let mut nodes = topology.holders.clone();
        let mut denied = Vec::new();
        for &Response { id, status, periods, .. } in responses.iter().flatten() {
            if let Some(slot) = nodes.all.get_mut(&id) {
                *slot = Some(status);
                denied.extend((periods == Periods::Denied).then_some(id));
            }
        }
        nodes.refusal = self.use_recorded_period(&mut nodes, &denied, deadline).await.err();

        let silent = topology.targets().filter(|node| nodes.is_silent(node.host_id));
        nodes.silent_addresses =
            silent.map(|node| (node.host_id, node.address.to_string())).collect();
        nodes.silence = topology.explain_silence(&nodes, &previous.doubted, deadline).await;

        // If no node reports its status, a permanent error means that this cluster cannot be
        // watched. Otherwise, a node that refuses only counts as silent.
        if nodes.all.values().all(Option::is_none) {
            let mut errors = responses.iter().filter_map(|response| response.as_ref().err());
            nodes.refusal = errors.find(|error| !error.is_transient()).map(no_start_time);
        }

        // Nodes that the driver does not know cannot be asked, which needs another remedy than
        // a node that is out of reach. One such node is tolerable if there are other replicas,
        // because a single silent replica does not count as a loss.
        let unasked = topology.unknown.iter().filter(|id| nodes.is_silent(**id)).count();
        let has_second_replica = nodes.replicas > 1;
        let is_tolerable = unasked == 0 || (unasked == 1 && has_second_replica);
        if !is_tolerable {
            nodes.refusal.get_or_insert_with(|| unknown_to_driver(unasked));
        }

        // S24: in an outdated ring, a crash would count for the wrong rows.
        let can_hide_crash = nodes.silent_ids().len() >= nodes.store_wide_limit();
        if nodes.refusal.is_none() && (can_hide_crash || nodes.differ_from(previous)) {
            nodes.refusal = match self.discovery.confirm_ring(&topology, deadline).await {
                Ok(true) => None,
                Ok(false) => Some(StoreError::new(StoreErrorKind::NotApplied, RING_CHANGED)),
                Err(error) => Some(error),
            };
        }

        let reports = responses.into_iter().flatten().map(|it| (it.id, it.report));
        self.signs.remember(&nodes, reports.collect());
        nodes
    }

    /// Gives the recorded sync period to the `denied` nodes, whose settings the role cannot read.
    async fn use_recorded_period(
        &self,
        nodes: &mut Nodes,
        denied: &[Uuid],
        deadline: Instant,
    ) -> Result<(), StoreError> {
        if denied.is_empty() {
            return Ok(());
        }
        let period = sync_period::read_recorded(&self.executor, deadline).await?;
        for (id, slot) in &mut nodes.all {
            if let Some(status) = slot.as_mut().filter(|_| denied.contains(id)) {
                status.sync_period = period;
                status.plain_sync_period = period;
            }
        }
        Ok(())
    }
}

/// Asks the node that responds to `query` about itself.
async fn read_node(
    query: impl Fn() -> Query,
    product: Option<Product>,
    previous: &Nodes,
) -> Result<Response, StoreError> {
    let mut response = decode_status(query().rows(STATUS).await?)?;
    let Response { id, status, periods, .. } = &mut response;

    // The settings are read only once in each run. That is also when a product loses the run's ID
    // if it has no use for it.
    if let Some(Some(known)) = previous.all.get(id)
        && [status.run, Run { id: None, ..status.run }].contains(&known.run)
    {
        *status = NodeStatus { seen: status.seen, ..*known };
    } else {
        *periods = sync_period::read_from_node(query, product, status).await?;
    }
    Ok(response)
}

/// Decodes the response to [`STATUS`], assuming the default settings.
fn decode_status(mut rows: Vec<StatusRow>) -> Result<Response, StoreError> {
    let Some((id, Some(started @ 1..), millis, now, schema_version, truncated_at)) = rows.pop()
    else {
        return Err(refused("`gossip_generation` is 0 or missing"));
    };

    let mut status =
        NodeStatus::new(started.into(), millis / 1000, NodeStatus::DEFAULT_SYNC_PERIOD);
    status.run.id = NonZeroU64::new(now.as_u64_pair().1);
    let report = Report::new(schema_version, &truncated_at.unwrap_or_default());
    Ok(Response { id, status, periods: Periods::Final, report })
}

/// The error is retryable, because the driver keeps trying to read its metadata.
fn unknown_to_driver(count: usize) -> StoreError {
    let message = format!(
        "crashes cannot be detected, because the driver cannot read the cluster's metadata and \
         does not reach {count} of the nodes"
    );
    StoreError::new(StoreErrorKind::NotApplied, message).with_hint(
        "the driver cannot parse a column with a quoted or custom type; if the application \
         supplies the session, build it with `fetch_full_schema_metadata(false)`, or use \
         `Client::connect`",
    )
}

fn no_start_time(cause: &StoreError) -> StoreError {
    unwatchable(&format!("no node reports its start time: {cause}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn s24_a_generation_of_zero_is_no_start_time() {
        let now = CqlTimeuuid::nil();
        let decode = |generation| {
            let row = (Uuid::nil(), Some(generation), 9_500, now, None, None);
            decode_status(vec![row]).map(|response| response.status)
        };
        assert_eq!(decode(7).unwrap(), NodeStatus::new(7, 9, NodeStatus::DEFAULT_SYNC_PERIOD));
        assert!(!decode(0).unwrap_err().is_transient());
    }
}
