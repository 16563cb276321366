//! Searches a column for an ID that a new sequence must not repeat.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use scylla::client::session::Session;
use scylla::statement::Consistency;
use scylla::value::Row;

use super::reader::{count_replicas, may_have_rows};
use super::summary::integer;
use super::table::TableSchema;
use super::{Column, ScanOptions, for_each_page};
use crate::runtime::boxed;
use crate::store::StoreError;
use crate::values::ColumnType;

/// Returns the type of an integer column. This needs no privilege on its table.
pub(crate) async fn column_type(
    session: &Session,
    column: &Column,
    timeout: Duration,
) -> Result<ColumnType, StoreError> {
    TableSchema::read(session, &column.keyspace, &column.table, timeout).await?.check(column)
}

/// Searches `column` for a matching ID, and stops at the first. `timeout` applies to each page.
pub(crate) async fn find_id(
    session: &Arc<Session>,
    column: &Column,
    is_match: &(dyn Fn(i64) -> bool + Sync),
    timeout: Duration,
) -> Result<Option<i64>, StoreError> {
    let options = ScanOptions::default().timeout(timeout);
    let from_all = ScanOptions { awaits_replicas: false, ..options };
    let mut found = first_match(session, column, from_all, is_match).await;

    // A table has rows on every node, and one node that is down must not prevent all creations.
    if found.as_ref().is_err_and(StoreError::is_transient) {
        // A quorum of two replicas is both, so either has every row that was written to a quorum.
        let has_two_replicas = count_replicas(session, column, timeout).await? == Some(2);
        let consistency = if has_two_replicas { Consistency::One } else { Consistency::Quorum };
        tracing::info!(%column, %consistency, "cannot read all replicas; trying fewer of them");
        let options = options.consistency(consistency);
        found = first_match(session, column, options, is_match).await;
    }
    found
}

#[boxed]
async fn first_match(
    session: &Arc<Session>,
    column: &Column,
    options: ScanOptions,
    is_match: &(dyn Fn(i64) -> bool + Sync),
) -> Result<Option<i64>, StoreError> {
    if !may_have_rows(session, column, options).await? {
        return Ok(None);
    }

    tracing::info!(%column, "scanning the table for IDs that the new sequence would repeat");
    let mut found = None;
    let mut on_page = |rows: &[Row]| {
        let mut ids = rows.iter().filter_map(|row| integer(row.columns.first()?.as_ref()?));
        found = ids.find(|id| is_match(*id));
        Ok(if found.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    };
    for_each_page(session, column, options, &mut |_| (), &mut on_page).await?;
    Ok(found)
}
