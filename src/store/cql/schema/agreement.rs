//! Reads the schema from each node and waits for agreement (S9).
//!
//! A *view* is what one node reports: its schema version, and the *layout*, which describes the
//! keyspace and its tables. The *scope* selects the tables to read.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::Instant;
use uuid::Uuid;

use super::layout::{ExpectedTable, Keyspace, LEASES, Layout, SEQUENCE_TABLES, Table, all};
use super::query::{QUERY_LABEL, Query};
use crate::runtime::boxed;
use crate::runtime::concurrent::join_all;
use crate::store::cql::connection::AGREEMENT_INTERVAL;
use crate::store::cql::executor::Executor;
use crate::store::cql::failure;
use crate::store::cql::tables::Tables;
use crate::store::{StoreError, StoreErrorKind};

/// The part of the schema that the nodes must agree on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// The keyspace and the tables that sequences require.
    ///
    /// Schema versions are not compared, because they differ throughout a rolling upgrade, which
    /// can take hours (see palantir/atlasdb#4683).
    Sequences,
    /// The keyspace and the lease table.
    Leases,
    /// The keyspace and all tables of this store.
    Tables,
    /// The whole schema. Required before and after each DDL statement.
    Schema,
}

impl Scope {
    fn tables(self) -> Vec<&'static str> {
        let expected: Vec<&ExpectedTable> = match self {
            Self::Sequences => SEQUENCE_TABLES.iter().collect(),
            Self::Leases => vec![&LEASES],
            Self::Tables | Self::Schema => all().collect(),
        };
        expected.into_iter().map(|expected| expected.table).collect()
    }
}

/// One node's view of the schema.
struct View {
    /// The schema version, read only for [`Scope::Schema`].
    version: Option<Uuid>,
    layout: Layout,
}

/// Returns the layout once all responding nodes agree on it.
///
/// Table IDs must match too (S9), because concurrent creation on two nodes produces two tables with
/// one name. Unresponsive nodes are ignored; they fetch the schema when they return.
#[boxed]
pub(super) async fn await_agreement(
    executor: &Arc<Executor>,
    scope: Scope,
    deadline: Instant,
) -> Result<Layout, StoreError> {
    // Keep waiting for a node that responded earlier, since it may be the one that disagrees.
    let mut max_responses = 0;
    let mut last_disagreement = None;

    loop {
        let mut views = match read_views(executor, scope, deadline).await {
            Ok(views) => views,
            // An earlier disagreement says more than a read that may only have run out of time.
            Err(error) => return Err(last_disagreement.unwrap_or(error)),
        };
        max_responses = max_responses.max(views.len());
        let all_responded = views.len() == max_responses;

        let Some(reference) = views.pop() else {
            return Err(failure::deadline_passed(QUERY_LABEL));
        };
        let tables_agree =
            all_responded && views.iter().all(|view| view.layout == reference.layout);
        let versions_agree = views.iter().all(|view| view.version == reference.version);
        if tables_agree && versions_agree {
            return Ok(reference.layout);
        }

        let disagreement = if tables_agree { versions_differ() } else { tables_differ() };
        if Instant::now() + AGREEMENT_INTERVAL >= deadline {
            return Err(disagreement);
        }
        last_disagreement = Some(disagreement);
        tokio::time::sleep(AGREEMENT_INTERVAL).await;
    }
}

fn versions_differ() -> StoreError {
    let message = "the nodes have not agreed on the schema; no further changes were made";
    StoreError::new(StoreErrorKind::NotApplied, message).with_hint(
        "retry when `nodetool describecluster` shows a single schema version; during a rolling \
         upgrade, wait until the last node is upgraded",
    )
}

fn tables_differ() -> StoreError {
    StoreError::new(StoreErrorKind::NotApplied, "the nodes have not agreed on the tables yet")
        .with_hint("retry when `nodetool describecluster` shows a single schema version")
}

/// Collects the views of all responding nodes.
async fn read_views(
    executor: &Arc<Executor>,
    scope: Scope,
    deadline: Instant,
) -> Result<Vec<View>, StoreError> {
    let cluster = executor.session.get_cluster_state();
    let nodes = cluster.get_nodes_info();

    // Disconnected nodes are asked only if there are no others. Such a request fails at once, with
    // the reason why the node is disconnected.
    let none_connected = !nodes.iter().any(|node| node.is_connected());
    let mut requests = Vec::new();
    for node in nodes.iter().filter(|node| none_connected || node.is_connected()) {
        let query = Query::new(executor, deadline).on_node(node);
        requests.push(read_view(query, scope, &executor.tables));
    }

    let mut views = Vec::new();
    let mut failure =
        StoreError::new(StoreErrorKind::NotApplied, format!("{QUERY_LABEL}: no node is connected"));
    for response in join_all(requests).await {
        match response {
            Ok(view) => views.push(view),
            Err(error) => failure = error,
        }
    }
    if views.is_empty() { Err(failure) } else { Ok(views) }
}

async fn read_view(query: Query, scope: Scope, tables: &Tables) -> Result<View, StoreError> {
    let version = match scope {
        Scope::Sequences | Scope::Leases | Scope::Tables => None,
        Scope::Schema => {
            let local = "SELECT schema_version FROM system.local WHERE key = 'local'";
            query.rows::<(Uuid,)>(local).await?.first().map(|(version,)| *version)
        }
    };
    Ok(View { version, layout: read_layout(&query, scope, tables).await? })
}

/// Reads the keyspace and the tables in `scope` from the system tables.
async fn read_layout(query: &Query, scope: Scope, tables: &Tables) -> Result<Layout, StoreError> {
    let keyspace = &tables.keyspace;
    let cql = format!(
        "SELECT replication, durable_writes FROM system_schema.keyspaces \
         WHERE keyspace_name = '{keyspace}'"
    );
    let rows: Vec<(BTreeMap<String, String>, Option<bool>)> = query.rows(&cql).await?;
    let Some((replication, durable_writes)) = rows.into_iter().next() else {
        return Ok(Layout::default());
    };

    let keyspace = Keyspace { replication, durable_writes: durable_writes.unwrap_or(true) };
    let tables = read_tables(query, scope, tables).await?;
    Ok(Layout { keyspace: Some(keyspace), tables })
}

/// Reads the options and columns of those tables in `scope` that exist.
async fn read_tables(
    query: &Query,
    scope: Scope,
    tables: &Tables,
) -> Result<BTreeMap<String, Table>, StoreError> {
    type TableRow = (String, Option<Uuid>, Option<i32>, Option<Vec<String>>);
    type ColumnRow = (String, String, String, String);

    let keyspace = &tables.keyspace;
    let names: Vec<_> =
        scope.tables().into_iter().map(|table| format!("'{}'", tables.name(table))).collect();
    let names = names.join(", ");
    let filter = format!("WHERE keyspace_name = '{keyspace}' AND table_name IN ({names})");

    let mut found = BTreeMap::new();
    let cql = format!(
        "SELECT table_name, id, default_time_to_live, flags FROM system_schema.tables {filter}"
    );
    for (name, id, ttl, flags) in query.rows::<TableRow>(&cql).await? {
        let default_ttl = ttl.unwrap_or(0);
        let flags = flags.unwrap_or_default();
        found.insert(name, Table { id, default_ttl, flags, columns: BTreeMap::new() });
    }

    let cql =
        format!("SELECT table_name, column_name, kind, type FROM system_schema.columns {filter}");
    for (table_name, column, kind, column_type) in query.rows::<ColumnRow>(&cql).await? {
        if let Some(table) = found.get_mut(&table_name) {
            table.columns.insert(column, (kind, column_type));
        }
    }
    Ok(found)
}
