//! Reads the schema from each node and waits for agreement (S9).
//!
//! Each node reports its schema version, the keyspace and the tables that `Scope` selects. When a
//! client starts, most nodes report only the IDs of those tables.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::Instant;
use uuid::Uuid;

use super::layout::{
    CEILINGS, ExpectedTable, Keyspace, LEASES, Layout, SEQUENCE_TABLES, Table, all,
};
use super::query::{NODES_ASKED, QUERY_LABEL, Query, ranked_nodes};
use crate::runtime::boxed;
use crate::runtime::concurrent::join_all;
use crate::store::cql::connection::AGREEMENT_INTERVAL;
use crate::store::cql::executor::Executor;
use crate::store::cql::tables::Tables;
use crate::store::{StoreError, StoreErrorKind};

/// The part of the schema that the nodes must agree on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Scope {
    /// The keyspace and the tables that sequences require, and `ceilings` if it exists.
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
            Self::Sequences => SEQUENCE_TABLES.iter().chain([&CEILINGS]).collect(),
            Self::Leases => vec![&LEASES],
            Self::Tables | Self::Schema => all().collect(),
        };
        expected.into_iter().map(|expected| expected.table).collect()
    }

    /// Returns how many nodes are asked for their whole layout.
    fn layouts(self) -> usize {
        match self {
            Self::Sequences | Self::Leases => NODES_ASKED,
            Self::Tables | Self::Schema => usize::MAX,
        }
    }
}

/// One node's view of the schema.
struct View {
    /// The schema version, read only for [`Scope::Schema`].
    version: Option<Uuid>,
    table_ids: BTreeMap<String, Option<Uuid>>,
    /// `None` if the node was asked only for the IDs.
    layout: Option<Layout>,
}

impl View {
    fn agrees_on_tables(&self, reference: &Self) -> bool {
        self.table_ids == reference.table_ids
            && (self.layout.is_none() || self.layout == reference.layout)
    }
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

        let reference = views.remove(0);
        let tables_agree =
            all_responded && views.iter().all(|view| view.agrees_on_tables(&reference));
        let versions_agree = views.iter().all(|view| view.version == reference.version);
        if let Some(layout) = reference.layout
            && tables_agree
            && versions_agree
        {
            return Ok(layout);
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

/// Collects the views of all responding nodes. Fails unless the first of them has a layout.
async fn read_views(
    executor: &Arc<Executor>,
    scope: Scope,
    deadline: Instant,
) -> Result<Vec<View>, StoreError> {
    let nodes = ranked_nodes(executor);

    // Disconnected nodes are asked only if there are no others. Such a request fails at once, with
    // the reason why the node is disconnected.
    let none_connected = !nodes.iter().any(|node| node.is_connected());
    let mut requests = Vec::new();
    for node in nodes.iter().filter(|node| none_connected || node.is_connected()) {
        let query = Query::new(executor, deadline).on_node(node);
        let needs_layout = requests.len() < scope.layouts();
        requests.push(async move {
            if needs_layout {
                read_view(query, scope, &executor.tables).await
            } else {
                read_table_ids(query, scope, &executor.tables).await
            }
        });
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
    if views.first().is_some_and(|view| view.layout.is_some()) { Ok(views) } else { Err(failure) }
}

async fn read_view(query: Query, scope: Scope, tables: &Tables) -> Result<View, StoreError> {
    let version = match scope {
        Scope::Sequences | Scope::Leases | Scope::Tables => None,
        Scope::Schema => {
            let local = "SELECT schema_version FROM system.local WHERE key = 'local'";
            query.rows::<(Uuid,)>(local).await?.first().map(|(version,)| *version)
        }
    };
    let layout = read_layout(&query, scope, tables).await?;
    let table_ids = layout.tables.iter().map(|(name, table)| (name.clone(), table.id)).collect();
    Ok(View { version, table_ids, layout: Some(layout) })
}

async fn read_table_ids(query: Query, scope: Scope, tables: &Tables) -> Result<View, StoreError> {
    let filter = table_filter(scope, tables);
    let cql = format!("SELECT table_name, id FROM system_schema.tables {filter}");
    let rows: Vec<(String, Option<Uuid>)> = query.rows(&cql).await?;
    Ok(View { version: None, table_ids: rows.into_iter().collect(), layout: None })
}

/// Returns the `WHERE` clause that selects the tables in `scope`.
fn table_filter(scope: Scope, tables: &Tables) -> String {
    let names: Vec<_> =
        scope.tables().into_iter().map(|table| format!("'{}'", tables.name(table))).collect();
    format!("WHERE keyspace_name = '{}' AND table_name IN ({})", tables.keyspace, names.join(", "))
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

    let filter = table_filter(scope, tables);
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
