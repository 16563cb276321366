//! Scans the application columns that store IDs.

use std::error::Error as _;
use std::sync::Arc;

use lamport_seq::__private::cql::scan::{
    Column, ScanProgress, ScanSummary, scan, scan_keys, session_of,
};
use lamport_seq::__private::recovery::{KeyAdvance, KeyValues, read_evidence};
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::{Row, StoreError, StoreErrorKind};
use lamport_seq::{Catalog, Error, SequenceName, StoreHandle};

use super::{Options, any_node, unreadable};
use crate::facts::{Counters, ReadResult, Unreadable, UnscannedColumn};

/// Compares a column with the cluster's schema, without reading its table.
pub(super) async fn look_up(
    store: &StoreHandle,
    (sequence, column): (SequenceName, Column),
    options: Options,
) -> UnscannedColumn {
    let Ok(session) = session_of(store.store()) else {
        return UnscannedColumn { sequence, column, mismatch: Ok(None) };
    };

    let mismatch = match column.check(session, options.scan).await {
        Ok(()) => Ok(None),
        // A refusal by the server has a source, and says nothing about the schema.
        Err(error) if error.kind() == StoreErrorKind::Refused && error.source().is_none() => {
            Ok(Some(error.to_string()))
        }
        Err(error) => Err(Unreadable::because(&format!("cannot look up {column}"), &error)),
    };
    UnscannedColumn { sequence, column, mismatch }
}

/// Scans `column`, and returns the result with the state of its sequence.
pub(super) async fn read(
    store: &StoreHandle,
    sequence: &SequenceName,
    column: &Column,
    options: Options,
    on_progress: &mut (dyn FnMut(ScanProgress<'_>) + Send),
) -> ReadResult<(ScanSummary, Counters)> {
    let session = session_of(store.store()).map_err(|error| Unreadable::new(error.to_string()))?;

    let before = row(store, sequence, options).await?;
    if column.has_keys() || before.is_some_and(|row| row.is_per_key()) {
        return read_keys(store, session, sequence, column, options, on_progress).await;
    }

    let scan_options = before.map_or(options.scan, |row| options.scan.definition(row.definition()));
    let summary = scan(session, column, scan_options, on_progress).await;
    let summary = summary.map_err(|error| scan_failed(store, column, &error))?;

    // Read the row last, so that it covers the IDs issued during the scan.
    let after = row(store, sequence, options).await?;
    if before.map(|row| row.definition) != after.map(|row| row.definition) {
        return Err(Unreadable::new("the sequence's definition changed during the scan"));
    }
    Ok((summary, Counters::Row(after)))
}

/// Scans a column of a per-key sequence, whose parent row may be lost, and then reads its keys.
async fn read_keys(
    store: &StoreHandle,
    session: &Arc<Session>,
    sequence: &SequenceName,
    column: &Column,
    options: Options,
    on_progress: &mut (dyn FnMut(ScanProgress<'_>) + Send),
) -> ReadResult<(ScanSummary, Counters)> {
    let catalog = &Catalog::new(store).timeout(options.timeout);
    let failed = |error: Error| Unreadable::because("cannot read the keys", &error);
    let evidence = read_evidence(catalog, sequence).await.map_err(failed)?;
    let definition = evidence.definition.filter(|_| evidence.is_per_key);
    let definition = definition
        .ok_or_else(|| Unreadable::new(format!("found no per-key sequence `{sequence}`")))?;

    let mut values = KeyValues::new(definition).map_err(failed)?;
    let definition = values.definition();
    let mut add = |key: &_, id| values.add(key, id);
    let summary = scan_keys(session, column, options.scan, definition, &mut add, on_progress).await;
    let summary = summary.map_err(|error| scan_failed(store, column, &error))?;

    let keys = catalog.keys_unchecked(sequence, definition).await.map_err(failed)?;
    let report = values.check(&keys, KeyAdvance::default().max_jump(u64::MAX), |_, _| ()).await;
    Ok((summary, Counters::Keys(report.map_err(failed)?, definition)))
}

fn scan_failed(store: &StoreHandle, column: &Column, error: &StoreError) -> Unreadable {
    // A wrapper does not show the role that needs the grant.
    let privilege = format!("SELECT ON {}", column.table());
    let cause = match store.downcast::<CqlStore>() {
        Some(store) => unreadable(store, "the table", &privilege)(error.clone()),
        None => Unreadable::because("cannot read the table", error),
    };
    if cause.grant.is_some() { cause } else { cause.hint(error.hint()) }
}

async fn row(
    store: &StoreHandle,
    name: &SequenceName,
    options: Options,
) -> ReadResult<Option<Row>> {
    let row = any_node(options, |deadline| store.store().read(name, deadline)).await;
    row.map_err(|error| Unreadable::because("cannot read the sequence", &error))
}
