//! Scans the application columns that store IDs.

use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::cql::scan::{Column, ScanProgress, ScanSummary, scan};
use lamport_seq::store::{Row, Store as _};
use lamport_seq::{SequenceName, StoreHandle};

use super::{Options, any_node, unreadable};
use crate::facts::{ReadResult, Unreadable};

/// Scans `column`, and returns the result with the row of its sequence.
pub(super) async fn read(
    store: &StoreHandle,
    sequence: &SequenceName,
    column: &Column,
    options: Options,
    on_progress: &mut (dyn FnMut(ScanProgress<'_>) + Send),
) -> ReadResult<(ScanSummary, Option<Row>)> {
    let store = store
        .downcast::<CqlStore>()
        .ok_or_else(|| Unreadable::new("the store is not a Cassandra or ScyllaDB cluster"))?;
    let before = row(store, sequence, options).await?;
    let scan_options = before.map_or(options.scan, |row| options.scan.definition(row.definition()));
    let summary =
        scan(store.session(), column, scan_options, on_progress).await.map_err(|error| {
            let privilege = format!("SELECT ON {}", column.table());
            let cause = unreadable(store, "the table", &privilege)(error.clone());
            if cause.grant.is_some() { cause } else { cause.hint(error.hint()) }
        })?;
    // Read the row last, so that it covers the IDs issued during the scan.
    let after = row(store, sequence, options).await?;
    if before.map(|row| row.definition) != after.map(|row| row.definition) {
        return Err(Unreadable::new("the sequence's definition changed during the scan"));
    }
    Ok((summary, after))
}

async fn row(store: &CqlStore, name: &SequenceName, options: Options) -> ReadResult<Option<Row>> {
    let row = any_node(options, |deadline| store.read(name, deadline)).await;
    row.map_err(|error| Unreadable::because("cannot read the sequence", &error))
}
