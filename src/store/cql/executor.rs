//! Sends each statement at most once and classifies the outcome.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use scylla::client::session::Session;
use scylla::cluster::Node;
use scylla::errors::{ExecutionError, RequestAttemptError};
use scylla::frame::response::result::TableSpec;
use scylla::policies::load_balancing::{
    LoadBalancingPolicy, NodeIdentifier, SingleTargetLoadBalancingPolicy,
};
use scylla::response::query_result::{QueryResult, QueryRowsResult};
use scylla::routing::Token;
use scylla::routing::partitioner::{Murmur3Partitioner, Partitioner as _};
use scylla::serialize::row::SerializeRow;
use scylla::statement::prepared::PreparedStatement;
use scylla::statement::{Consistency, Statement};
use scylla::value::CqlValue;
use tokio::sync::OnceCell;
use tokio::time::Instant;
use uuid::Uuid;

use super::failure;
use super::liveness::Liveness;
use super::prepared::PreparedStatements;
use super::routing::{Route, Suspects};
use super::rows::{LwtResult, OwnedRow};
use super::statements::{Action, apply_safe_defaults, with_literals};
use super::tables::Tables;
use crate::runtime::boxed;
use crate::server::{Distribution, Product};
use crate::store::{StoreError, StoreErrorKind, Swapped};
use crate::values::SequenceName;

/// Type-erased bind values.
pub(super) type Values<'a> = &'a (dyn SerializeRow + Sync);

/// One statement with its values.
struct Request<'a> {
    action: Action,
    /// The partition key used for routing, if there is one.
    key: Option<&'a SequenceName>,
    values: Values<'a>,
    timestamp: Option<i64>,
    coordinator: Option<&'a Arc<Node>>,
}

struct Failure {
    error: StoreError,
    /// Whether the coordinator regards too few replicas as alive.
    is_unavailable: bool,
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self { error, is_unavailable: false }
    }
}

/// A driver session with its prepared statements and node health.
pub(super) struct Executor {
    pub(super) session: Arc<Session>,
    pub(super) liveness: Liveness,
    pub(super) tables: Tables,
    pub(super) request_timeout: Duration,
    pub(super) suspects: Arc<Suspects>,
    /// The same for reads at `ALL`. While a replica is down, those fail on healthy coordinators
    /// too, which must not divert other requests.
    suspects_at_all: Arc<Suspects>,
    prepared: PreparedStatements,
    pub(super) leases_checked: AtomicBool,
    /// Whether the `ceilings` table was valid at the last schema check.
    pub(super) ceilings_checked: AtomicBool,
    /// Whether the cluster has rejected a ticket at `ONE`, and accepted it at `QUORUM`.
    pub(super) tickets_need_quorum: AtomicBool,
    /// The ID of the `counters` table at the last schema check.
    pub(super) counters_id: Mutex<Option<Uuid>>,
    /// Whether that ID has been reported, after which it may be out of date.
    pub(super) is_identified: AtomicBool,
    /// The product, once it has been identified and accepted.
    pub(super) product: Mutex<Option<Product>>,
    /// Set once a poll has tried to connect to the nodes that the session had left out.
    pub(super) remaining_connected: OnceCell<()>,
}

impl Executor {
    pub(super) fn new(
        session: Arc<Session>,
        liveness: Liveness,
        tables: Tables,
        request_timeout: Duration,
    ) -> Self {
        Self {
            session,
            liveness,
            tables,
            request_timeout,
            suspects: Arc::default(),
            suspects_at_all: Arc::default(),
            prepared: PreparedStatements::default(),
            leases_checked: AtomicBool::new(false),
            ceilings_checked: AtomicBool::new(false),
            tickets_need_quorum: AtomicBool::new(false),
            counters_id: Mutex::default(),
            is_identified: AtomicBool::new(false),
            product: Mutex::default(),
            remaining_connected: OnceCell::new(),
        }
    }

    /// Returns how the keyspace is distributed, if the driver has its metadata.
    pub(super) fn distribution(&self) -> Option<Distribution> {
        let cluster = self.session.get_cluster_state();
        let keyspace = cluster.get_keyspace(&self.tables.keyspace)?;
        Some(if keyspace.tablet_based { Distribution::Tablets } else { Distribution::Vnodes })
    }

    /// Sends a read. `key` is the partition key used for routing, if there is one.
    pub(super) async fn read<T: OwnedRow>(
        self: &Arc<Self>,
        action: Action,
        key: Option<&SequenceName>,
        values: impl SerializeRow + Sync,
        deadline: Instant,
    ) -> Result<Vec<T>, StoreError> {
        rows_of(action, self.send(action, key, &values, None, deadline).await?)
    }

    /// Sends a conditional write. `key` is the partition key used for routing, if there is one.
    pub(super) async fn write(
        self: &Arc<Self>,
        action: Action,
        key: Option<&SequenceName>,
        values: impl SerializeRow + Sync,
        deadline: Instant,
    ) -> Result<Swapped, StoreError> {
        let response = self.send(action, key, &values, None, deadline).await?;

        // S3: an undecodable response leaves the outcome unknown.
        let unknown_outcome =
            |error: String| failure::unreadable(action.label(), StoreErrorKind::Unknown, error);
        let results = decoded::<LwtResult>(response).map_err(unknown_outcome)?;
        let outcome = results.into_iter().next().and_then(LwtResult::outcome);
        outcome.ok_or_else(|| unknown_outcome("the `[applied]` column is missing".to_owned()))
    }

    /// Sends a statement, at most once (S8).
    ///
    /// Values are type-erased because the driver's request code is slow to compile for each type.
    ///
    /// An unconditional write may have a `timestamp`, in microseconds. It is sent as the request's
    /// timestamp, because a guardrail can forbid `USING TIMESTAMP`.
    #[boxed]
    pub(super) async fn send<'a>(
        self: &'a Arc<Self>,
        action: Action,
        key: Option<&'a SequenceName>,
        values: Values<'a>,
        timestamp: Option<i64>,
        deadline: Instant,
    ) -> Result<QueryResult, StoreError> {
        let request = Request { action, key, values, timestamp, coordinator: None };
        self.execute(request, deadline).await.map_err(|failure| failure.error)
    }

    /// Sends a read through `coordinator`, or through any node. Returns `None` if that regards too
    /// few replicas as alive.
    pub(super) async fn read_if_available<T: OwnedRow>(
        self: &Arc<Self>,
        action: Action,
        coordinator: Option<&Arc<Node>>,
        values: impl SerializeRow + Sync,
        deadline: Instant,
    ) -> Result<Option<Vec<T>>, StoreError> {
        let request = Request { action, key: None, values: &values, timestamp: None, coordinator };
        match Box::pin(self.execute(request, deadline)).await {
            Ok(response) => rows_of(action, response).map(Some),
            Err(Failure { is_unavailable: true, .. }) => Ok(None),
            Err(Failure { error, .. }) => Err(error),
        }
    }

    async fn execute(
        self: &Arc<Self>,
        request: Request<'_>,
        deadline: Instant,
    ) -> Result<QueryResult, Failure> {
        let Request { action, key, values, timestamp, coordinator } = request;

        // Test whether the session's runtime still runs tasks, so that a failure can name that
        // cause.
        self.liveness.probe();
        let prepared = self.prepared(action, deadline).await;
        let prepared = prepared.map_err(|error| self.liveness.explain(error))?;
        let timeout = self.timeout_for(action, deadline)?;

        // Route the request to the replicas of `key`, avoiding nodes that have recently timed out.
        let partition = match prepared {
            // The driver computes the token of a prepared statement.
            Some(_) => None,
            None => key.map(|key| self.partition(action, key.as_str())),
        };
        let needs_all = action.consistency() == Consistency::All;
        let suspects = if needs_all { &self.suspects_at_all } else { &self.suspects };
        let route = Route::new(suspects.clone(), partition);
        let policy: Arc<dyn LoadBalancingPolicy> = match coordinator {
            Some(node) => {
                SingleTargetLoadBalancingPolicy::new(NodeIdentifier::Node(node.clone()), None)
            }
            None => route.clone(),
        };

        let send = || async {
            if let Some(mut statement) = prepared.clone() {
                statement.set_timestamp(timestamp);
                statement.set_request_timeout(Some(timeout));
                statement.set_load_balancing_policy(Some(policy.clone()));
                self.session.execute_unpaged(&statement, values).await
            } else {
                let mut statement = action.statement(&self.tables);
                statement.set_timestamp(timestamp);
                statement.set_request_timeout(Some(timeout));
                statement.set_load_balancing_policy(Some(policy.clone()));
                self.session.query_unpaged(statement, values).await
            }
        };

        // A node that was down during `lseq init` accepts clients before it has learned of the
        // tables. It has not executed the statement, so another node may (S8).
        let mut may_ask_another = coordinator.is_none();
        let response = loop {
            match send().await {
                Err(error) if may_ask_another && failure::is_table_unknown(&error) => {
                    may_ask_another = false;
                    route.count_failure();
                }
                response => break response,
            }
        };

        response.map_err(|error| Failure {
            is_unavailable: failure::is_unavailable(&error),
            error: self.handle_failure(action, &error, &route, coordinator, timeout),
        })
    }

    /// Sends a statement with its `values` written as literals. `key` is its partition key.
    ///
    /// Preparing costs a round trip and a request to every node, which is more than a command
    /// spends on the whole waiting list.
    #[boxed]
    pub(super) async fn send_unprepared(
        &self,
        action: Action,
        key: &str,
        values: &[CqlValue],
        deadline: Instant,
    ) -> Result<QueryResult, StoreError> {
        let timeout = self.timeout_for(action, deadline)?;
        let route = Route::new(self.suspects.clone(), Some(self.partition(action, key)));

        let mut statement = action.statement(&self.tables);
        statement.contents = with_literals(&statement.contents, values);
        statement.set_request_timeout(Some(timeout));
        statement.set_load_balancing_policy(Some(route.clone()));

        let response = self.session.query_unpaged(statement, &() as Values<'_>).await;
        response.map_err(|error| self.handle_failure(action, &error, &route, None, timeout))
    }

    /// Returns the timeout of one request, or fails if the caller's deadline has passed (S13).
    fn timeout_for(&self, action: Action, deadline: Instant) -> Result<Duration, StoreError> {
        let time_left = deadline.saturating_duration_since(Instant::now());
        if time_left.is_zero() {
            return Err(failure::deadline_passed(action.label()));
        }
        Ok(time_left.min(self.request_timeout))
    }

    /// Keeps later requests from failing in the same way, and converts the driver's error.
    fn handle_failure(
        &self,
        action: Action,
        error: &ExecutionError,
        route: &Route,
        coordinator: Option<&Arc<Node>>,
        timeout: Duration,
    ) -> StoreError {
        match error {
            ExecutionError::RequestTimeout(_) => route.count_timeout(timeout),
            // A server upgrade changed the statement ID, so prepare it again next time.
            ExecutionError::LastAttemptError(RequestAttemptError::RepreparedIdChanged {
                ..
            }) => self.prepared.forget(&action.text(&self.tables)),
            _ => {}
        }

        let label = action.label();
        let error = match (error, coordinator) {
            (ExecutionError::ConnectionPoolError(error), Some(node)) => {
                failure::unreachable_at(label, &node.address.to_string(), error)
            }
            // The request had only the rest of its call's time, which would mislead as a timeout.
            (ExecutionError::RequestTimeout(_), _) if timeout < self.request_timeout => {
                let message = format!("{label}: no response before the deadline");
                StoreError::new(failure::kind(error), message)
            }
            _ => failure::failed(label, error, timeout),
        };
        self.liveness.explain(add_hint(action, error))
    }

    /// Returns the prepared statement, or `None` if the caller should send it unprepared.
    pub(super) async fn prepared(
        &self,
        action: Action,
        deadline: Instant,
    ) -> Result<Option<PreparedStatement>, StoreError> {
        // These statements are rare and have no bind values, so preparing them would save nothing.
        if action.table() == Tables::META {
            return Ok(None);
        }

        // Most of the time must remain for the statement itself.
        let max_wait = self.timeout_for(action, deadline)? / 3;
        let statement = action.statement(&self.tables);
        let prepared = self.prepared.get(&self.session, statement, max_wait).await;
        let mut prepared =
            prepared.map_err(|error| failure::prepare_failed(action.label(), &error))?;

        // S8: actions that differ only in their consistency level share a prepared statement.
        if let Some(statement) = &mut prepared {
            statement.set_consistency(action.consistency());
        }
        Ok(prepared)
    }

    /// Runs a DDL statement and waits for schema agreement.
    #[boxed]
    pub(super) async fn execute_ddl(&self, cql: &str, deadline: Instant) -> Result<(), StoreError> {
        let label = "changing the schema";
        let timeout = deadline.saturating_duration_since(Instant::now());

        let mut statement = Statement::new(cql);
        apply_safe_defaults(&mut statement);
        statement.set_request_timeout(Some(timeout));
        statement.set_load_balancing_policy(Some(Route::new(self.suspects.clone(), None)));

        let sent = self.session.query_unpaged(statement, &() as Values<'_>);
        // The statement timeout does not cover the driver's wait for schema agreement.
        let response = tokio::time::timeout_at(deadline, sent).await;
        let response = response.unwrap_or(Err(ExecutionError::RequestTimeout(timeout)));
        response.map_err(|error| failure::failed(label, &error, timeout))?;
        Ok(())
    }

    /// Computes the routing token, which the driver does only for prepared statements.
    fn partition(&self, action: Action, key: &str) -> (TableSpec<'static>, Token) {
        (self.tables.spec(action.table()), Murmur3Partitioner.hash_one(key.as_bytes()))
    }
}

/// Adds a hint that explains why a statement requires every replica (S6, S37).
fn add_hint(action: Action, error: StoreError) -> StoreError {
    if action.consistency() != Consistency::All || error.hint().is_some() {
        return error;
    }
    error.with_hint(match action {
        Action::ConfirmNoRow | Action::ConfirmNoCreation => {
            "creating a sequence requires a response from every replica that the cluster regards \
             as up; retry later"
        }
        _ => {
            "a replica that has not responded may have writes that the others lack; retry when all \
             nodes are up. If a node will not return, replace it as in docs/guides/operations.md"
        }
    })
}

/// Returns the rows that `action` has read. An undecodable row is corrupt (S9).
pub(super) fn rows_of<T: OwnedRow>(
    action: Action,
    response: QueryResult,
) -> Result<Vec<T>, StoreError> {
    decoded(response)
        .map_err(|error| failure::unreadable(action.label(), StoreErrorKind::Corrupt, error))
}

pub(super) fn decoded<T: OwnedRow>(response: QueryResult) -> Result<Vec<T>, String> {
    let rows: QueryRowsResult = response.into_rows_result().map_err(|error| error.to_string())?;
    let rows = rows.rows::<T>().map_err(|error| error.to_string())?;
    rows.collect::<Result<_, _>>().map_err(|error| error.to_string())
}
