//! Reads the schema from each node and waits for agreement (S9).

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
        let mut views = match views(executor, scope, deadline).await {
            Ok(views) => views,
            Err(error) => return Err(last_disagreement.unwrap_or(error)),
        };
        max_responses = max_responses.max(views.len());
        let is_complete = views.len() == max_responses;
        let Some(first) = views.pop() else {
            return Err(failure::deadline_passed(QUERY_LABEL));
        };
        let tables_agree = is_complete && views.iter().all(|view| view.layout == first.layout);
        if tables_agree && views.iter().all(|view| view.version == first.version) {
            return Ok(first.layout);
        }
        let disagreement = last_disagreement.insert(disagreement(tables_agree));
        if Instant::now() + AGREEMENT_INTERVAL >= deadline {
            return Err(disagreement.clone());
        }
        tokio::time::sleep(AGREEMENT_INTERVAL).await;
    }
}

fn disagreement(tables_agree: bool) -> StoreError {
    let (message, hint) = if tables_agree {
        (
            "the nodes have not agreed on the schema; no further changes were made",
            "retry when `nodetool describecluster` shows a single schema version; during a rolling \
             upgrade, wait until the last node is upgraded",
        )
    } else {
        (
            "the nodes have not agreed on the tables yet",
            "retry when `nodetool describecluster` shows a single schema version",
        )
    };
    StoreError::new(StoreErrorKind::NotApplied, message).with_hint(hint)
}

/// Collects the views of all responding nodes.
async fn views(
    executor: &Arc<Executor>,
    scope: Scope,
    deadline: Instant,
) -> Result<Vec<View>, StoreError> {
    let cluster = executor.session.get_cluster_state();
    let mut requests = Vec::new();
    let nodes = cluster.get_nodes_info();
    // A request to a disconnected node fails at once, with the reason why it is disconnected.
    let none_connected = !nodes.iter().any(|node| node.is_connected());
    for node in nodes.iter().filter(|node| none_connected || node.is_connected()) {
        let query = Query::new(executor, deadline).on_node(node);
        requests.push(view(query, scope, &executor.tables));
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

async fn view(query: Query, scope: Scope, tables: &Tables) -> Result<View, StoreError> {
    let version = match scope {
        Scope::Sequences | Scope::Leases | Scope::Tables => None,
        Scope::Schema => {
            let local = "SELECT schema_version FROM system.local WHERE key = 'local'";
            query.rows::<(Uuid,)>(local).await?.first().map(|(version,)| *version)
        }
    };
    Ok(View { version, layout: layout(&query, scope, tables).await? })
}

/// Reads the keyspace and the tables in `scope` from the system tables.
async fn layout(query: &Query, scope: Scope, tables: &Tables) -> Result<Layout, StoreError> {
    type Described = Vec<(String, Option<Uuid>, Option<i32>, Option<Vec<String>>)>;
    let keyspace = &tables.keyspace;
    let keyspaces: Vec<(BTreeMap<String, String>, Option<bool>)> = query
        .rows(&format!(
            "SELECT replication, durable_writes FROM system_schema.keyspaces \
             WHERE keyspace_name = '{keyspace}'"
        ))
        .await?;
    let Some((replication, durable_writes)) = keyspaces.into_iter().next() else {
        return Ok(Layout::default());
    };
    let ours: Vec<_> =
        scope.tables().into_iter().map(|table| format!("'{}'", tables.name(table))).collect();
    let ours = ours.join(", ");
    let ours = format!("WHERE keyspace_name = '{keyspace}' AND table_name IN ({ours})");
    let described: Described = query
        .rows(&format!(
            "SELECT table_name, id, default_time_to_live, flags FROM system_schema.tables {ours}"
        ))
        .await?;
    let columns: Vec<(String, String, String, String)> = query
        .rows(&format!(
            "SELECT table_name, column_name, kind, type FROM system_schema.columns {ours}"
        ))
        .await?;
    let described = described.into_iter().map(|(name, id, ttl, flags)| {
        let of_table = columns.iter().filter(|(table, ..)| *table == name);
        let columns = of_table
            .map(|(_, column, kind, column_type)| {
                (column.clone(), (kind.clone(), column_type.clone()))
            })
            .collect();
        let (default_ttl, flags) = (ttl.unwrap_or(0), flags.unwrap_or_default());
        (name, Table { id, default_ttl, flags, columns })
    });
    let durable_writes = durable_writes.unwrap_or(true);
    Ok(Layout {
        tables: described.collect(),
        keyspace: Some(Keyspace { replication, durable_writes }),
    })
}
