//! Finds and rejects tables that run on Accord instead of Paxos.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::Instant;

use super::layout::all;
use super::query::{Query, first_response};
use crate::error::Suggestion;
use crate::server::Server;
use crate::server::accord::{PAXOS_OPTION, unsupported_option};
use crate::store::cql::executor::Executor;
use crate::store::cql::tables::quoted;
use crate::store::{StoreError, refused};

/// Returns the store's tables that may run on Accord, each with the option that shows it.
pub(in crate::store::cql) async fn tables(
    executor: &Arc<Executor>,
    deadline: Instant,
) -> Result<BTreeMap<String, String>, StoreError> {
    // `system_schema.tables` does not have the mode. `DESCRIBE` requires no privilege.
    let cql = &format!("DESCRIBE KEYSPACE {}", quoted(&executor.tables.keyspace));
    let describe = |query: Query| async move { query.rows(cql).await };
    let rows: Vec<(String, String, String, String)> =
        first_response(executor, deadline, describe).await?;

    let mut found = BTreeMap::new();
    for (_keyspace, kind, name, statement) in rows {
        let name = name.trim_matches('"');
        let is_our_table =
            kind == "table" && all().any(|expected| executor.tables.name(expected.table) == name);
        if is_our_table && let Some(option) = unsupported_option(&statement) {
            found.insert(name.to_owned(), option);
        }
    }
    Ok(found)
}

/// Fails unless all existing tables of the store run on Paxos (S9). The keyspace must exist.
pub(super) async fn require_paxos(
    executor: &Arc<Executor>,
    server: &Server,
    deadline: Instant,
) -> Result<(), StoreError> {
    if !server.has_accord() {
        return Ok(());
    }
    let Some((table, option)) = tables(executor, deadline).await?.pop_first() else {
        return Ok(());
    };

    let keyspace = &executor.tables.keyspace;
    let message = format!("table {keyspace}.{table} has {option}, but Accord is not supported");
    let hint =
        format!("migrate it to `{PAXOS_OPTION}`; {} prints the commands", Suggestion::Doctor);
    Err(refused(message).with_hint(hint))
}
