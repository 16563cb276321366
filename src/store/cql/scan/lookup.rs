//! Looks a few IDs up in a column that is the partition key of its table.

use scylla::client::session::Session;
use scylla::response::PagingState;
use scylla::statement::{Consistency, Statement};
use scylla::value::Row;
use tokio::time::Instant;

use super::reader::fetch_page;
use super::summary::integer;
use super::table::TableSchema;
use super::{Column, ScanOptions};
use crate::store::StoreError;
use crate::store::cql::tables::quoted;

/// Returns the first of `ids` that `column` has. Returns `None` without reading the table if the
/// column is not its whole partition key.
pub(crate) async fn look_up(
    session: &Session,
    column: &Column,
    ids: &[i64],
    deadline: Instant,
) -> Result<Option<i64>, StoreError> {
    let left = || deadline.saturating_duration_since(Instant::now());
    let schema = TableSchema::read(session, &column.keyspace, &column.table, left()).await?;
    let name = quoted(&column.name);
    if column.has_keys() || schema.partition_key() != [name.as_str()] {
        return Ok(None);
    }

    // The server rejects a number that is too large for the column.
    let possible = schema.check(column)?.ids();
    let list: Vec<_> = ids.iter().filter(|id| possible.contains(id)).map(i64::to_string).collect();
    let table = column.table();
    let cql = format!("SELECT DISTINCT {name} FROM {table} WHERE {name} IN ({})", list.join(", "));

    let read = async |consistency, timeout| {
        let mut statement = Statement::new(cql.clone());
        statement.set_consistency(consistency);
        let options = ScanOptions { awaits_replicas: false, ..ScanOptions::default() };
        fetch_page::<Row>(session, statement, &(), PagingState::start(), options.timeout(timeout))
            .await
    };
    let (rows, _) = match read(Consistency::Quorum, left() / 2).await {
        // With fewer than three replicas, a quorum needs every one.
        Err(error) if error.is_transient() => read(Consistency::One, left()).await?,
        result => result?,
    };

    let found: Vec<_> =
        rows.iter().filter_map(|row| integer(row.columns.first()?.as_ref()?)).collect();
    Ok(ids.iter().copied().find(|id| found.contains(id)))
}
