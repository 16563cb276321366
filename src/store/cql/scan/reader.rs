//! Builds the queries of a scan and reads their pages.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use scylla::client::session::Session;
use scylla::response::PagingState;
use scylla::statement::{Consistency, Statement};
use scylla::value::Row;
use tokio::time::{Instant, sleep};

use super::column::Column;
use super::options::ScanOptions;
use super::table::TableSchema;
use crate::store::cql::executor::{Values, decoded};
use crate::store::cql::failure::{self, is_read_failure};
use crate::store::cql::rows::OwnedRow;
use crate::store::cql::statements::apply_safe_defaults;
use crate::store::cql::tables::quoted;
use crate::store::{StoreError, StoreErrorKind, refused};
use crate::values::ColumnType;

const LABEL: &str = "scanning the table";
/// Smaller than the driver's default, because a server may load whole rows to return one column.
pub(super) const PAGE_SIZE: i32 = 1000;
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// A position in the token range `(start, end]`.
pub(super) struct Cursor {
    pub(super) start: i64,
    pub(super) end: i64,
    pub(super) state: PagingState,
    pub(super) page_size: i32,
}

/// Reads one column by token range.
pub(super) struct Reader {
    session: Arc<Session>,
    options: ScanOptions,
    /// The query without its `WHERE` clause. The scanned column is selected first.
    select: String,
    /// The comma-separated partition key columns.
    key: String,
    pub(super) column_type: ColumnType,
}

impl Reader {
    /// Checks that `column` can be scanned, and looks up the partition key of its table.
    pub(super) async fn new(
        session: Arc<Session>,
        column: &Column,
        options: ScanOptions,
    ) -> Result<Self, StoreError> {
        check_partitioner(&session, options.timeout).await?;
        let schema =
            TableSchema::read(&session, &column.keyspace, &column.table, options.timeout).await?;
        let column_type = schema.check(column)?;

        let partition_key = schema.partition_key();
        let key = partition_key.join(", ");
        let select = format!("SELECT {} FROM {}", selection(column, partition_key), column.table());
        Ok(Self { session, options, select, key, column_type })
    }

    /// Returns the page at `cursor`, and the next cursor unless the range is complete.
    pub(super) async fn read(
        self: Arc<Self>,
        cursor: Cursor,
    ) -> Result<(Vec<Row>, Option<Cursor>), StoreError> {
        let Self { session, options, select, key, .. } = &*self;
        let Cursor { start, end, state, mut page_size } = cursor;

        // Unprepared, because preparing waits for every node, including a stalled one (S13).
        let mut statement = Statement::new(format!(
            "{select} WHERE token({key}) > {start} AND token({key}) <= {end}"
        ));
        statement.set_consistency(options.consistency);

        let (rows, next) = loop {
            statement.set_page_size(page_size);
            let page = fetch_page(session, statement.clone(), &(), state.clone(), *options);
            match page.await {
                // The tombstone limit applies to each page, and counts unselected columns too.
                Err(error) if is_read_failure(&error) && page_size > 1 => {
                    page_size = (page_size / 10).max(1);
                }
                result => break result?,
            }
        };

        // A page that had to shrink grows back gradually, since more tombstones may follow.
        let page_size = (page_size * 2).min(PAGE_SIZE);
        Ok((rows, next.map(|state| Cursor { start, end, state, page_size })))
    }
}

/// Returns `false` if the table of `column` is empty. Reads at most one row.
pub(super) async fn may_have_rows(
    session: &Session,
    column: &Column,
    options: ScanOptions,
) -> Result<bool, StoreError> {
    let schema =
        TableSchema::read(session, &column.keyspace, &column.table, options.timeout).await?;
    let key = schema.partition_key().join(", ");
    let mut statement = Statement::new(format!("SELECT {key} FROM {} LIMIT 1", column.table()));
    statement.set_consistency(options.consistency);
    match fetch_page::<Row>(session, statement, &(), PagingState::start(), options).await {
        // ScyllaDB can return an empty page before the end of the table.
        Ok((rows, next)) => Ok(!rows.is_empty() || next.is_some()),
        // A scan divides the table, so each of its reads meets fewer tombstones.
        Err(error) if is_read_failure(&error) => Ok(true),
        Err(error) => Err(error),
    }
}

/// Returns the number of replicas of the table of `column`, if its keyspace states that in numbers.
pub(super) async fn count_replicas(
    session: &Session,
    column: &Column,
    timeout: Duration,
) -> Result<Option<u32>, StoreError> {
    let cql = "SELECT replication FROM system_schema.keyspaces WHERE keyspace_name = ?";
    let rows: Vec<(HashMap<String, String>,)> =
        system_rows(session, cql, &(&column.keyspace,), timeout).await?;

    let factors = rows.iter().flat_map(|(options,)| options).filter(|(name, _)| *name != "class");
    Ok(factors.map(|(_, factor)| factor.parse::<u32>().ok()).sum())
}

/// Returns the text between `SELECT` and `FROM`. Its first column is the scanned one.
fn selection(column: &Column, mut partition_key: Vec<String>) -> String {
    let name = quoted(&column.name);
    if column.has_keys() {
        let keys: Vec<_> = column.keys.iter().map(|key| quoted(key)).collect();
        return format!("{name}, {}", keys.join(", "));
    }

    let Some(index) = partition_key.iter().position(|part| *part == name) else { return name };
    // DISTINCT reads one row per partition, but must select the whole partition key.
    partition_key.swap(0, index);
    format!("DISTINCT {}", partition_key.join(", "))
}

/// Rejects partitioners whose tokens are not 64-bit integers, since the scan would miss rows.
async fn check_partitioner(session: &Session, timeout: Duration) -> Result<(), StoreError> {
    let rows: Vec<(String,)> =
        system_rows(session, "SELECT partitioner FROM system.local", &(), timeout).await?;
    match rows.first() {
        Some((name,)) if name.ends_with("Murmur3Partitioner") => Ok(()),
        _ => Err(refused("scanning requires a cluster that uses Murmur3Partitioner")),
    }
}

/// Reads all rows of a query on a node-local table.
pub(super) async fn system_rows<T: OwnedRow>(
    session: &Session,
    cql: &str,
    values: Values<'_>,
    timeout: Duration,
) -> Result<Vec<T>, StoreError> {
    let mut statement = Statement::new(cql);
    statement.set_consistency(Consistency::One);

    let options = ScanOptions::default().timeout(timeout);
    let mut rows = Vec::new();
    let mut next = Some(PagingState::start());
    while let Some(state) = next {
        let (page, rest) =
            fetch_page::<T>(session, statement.clone(), values, state, options).await?;
        rows.extend(page);
        next = rest;
    }
    Ok(rows)
}

/// Reads one page, retrying transient errors until `timeout`.
pub(super) async fn fetch_page<T: OwnedRow>(
    session: &Session,
    mut statement: Statement,
    values: Values<'_>,
    state: PagingState,
    ScanOptions { timeout, awaits_replicas, .. }: ScanOptions,
) -> Result<(Vec<T>, Option<PagingState>), StoreError> {
    apply_safe_defaults(&mut statement);
    let deadline = Instant::now() + timeout;

    let (result, paging) = loop {
        // Leave time for a second attempt.
        let limit = deadline.saturating_duration_since(Instant::now()).min(timeout / 2);
        statement.set_request_timeout(Some(limit));
        let error = match session.query_single_page(statement.clone(), values, state.clone()).await
        {
            Ok(response) => break response,
            Err(error) if !awaits_replicas && failure::is_unavailable(&error) => {
                return Err(failure::failed(LABEL, &error, limit));
            }
            Err(error) => failure::failed(LABEL, &error, limit),
        };

        check_retryable(error, &statement, deadline)?;
        sleep(RETRY_DELAY).await;
    };

    let rows = decoded(result)
        .map_err(|error| failure::unreadable(LABEL, StoreErrorKind::Refused, error))?;
    Ok((rows, paging.into_paging_control_flow().continue_value()))
}

/// Fails with `error`, and with a suitable hint, unless the same request is worth repeating.
fn check_retryable(
    error: StoreError,
    statement: &Statement,
    deadline: Instant,
) -> Result<(), StoreError> {
    if !error.is_transient() {
        // The default hints are about the store's own tables.
        return Err(error.with_hint(
            "check that the table exists and that this role has the SELECT privilege on it",
        ));
    }

    let is_late = Instant::now() + 2 * RETRY_DELAY >= deadline;
    // A smaller page may succeed, and the same one cannot get past its tombstones.
    let needs_smaller_page = statement.get_page_size() > 1 || failure::is_tombstone_limit(&error);
    if is_read_failure(&error) && (needs_smaller_page || is_late) {
        return Err(error);
    }

    if is_late {
        let hint = if statement.get_consistency() == Some(Consistency::All) {
            "if a node is down, start it or pass --scan-consistency quorum; otherwise retry with a \
             longer timeout or a lower rate"
        } else {
            "check that the nodes are up, or retry with a longer timeout or a lower rate"
        };
        return Err(error.with_hint(hint));
    }
    Ok(())
}
