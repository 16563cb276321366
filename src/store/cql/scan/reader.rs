//! Builds the queries of a scan and reads their pages.

use std::sync::Arc;
use std::time::Duration;

use scylla::client::session::Session;
use scylla::response::PagingState;
use scylla::statement::{Consistency, Statement};
use scylla::value::Row;
use tokio::time::{Instant, sleep};

use super::column::Column;
use super::options::ScanOptions;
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
/// The CQL types of key columns, which have one conventional text form.
const KEY_TYPES: [&str; 9] =
    ["text", "ascii", "uuid", "timeuuid", "date", "tinyint", "smallint", "int", "bigint"];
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
        let cql = "SELECT position, column_name, kind, type FROM system_schema.columns \
                   WHERE keyspace_name = ? AND table_name = ?";
        let mut columns: Vec<(i32, String, String, String)> =
            system_rows(&session, cql, &(&column.keyspace, &column.table), options.timeout).await?;

        // Returns the index of a column's type in `types`.
        let find_type = |name: &str, types: &[&str], problem: &str| {
            let column = Column::new(&column.keyspace, &column.table, name);
            let Some((.., cql_type)) = columns.iter().find(|(_, found, ..)| found == name) else {
                let hint = "check the spelling; names with uppercase letters need double quotes";
                return Err(refused(format!("column {column} does not exist")).with_hint(hint));
            };
            types.iter().position(|supported| supported == cql_type).ok_or_else(|| {
                refused(format!("column {column} {problem}: its type is {cql_type}"))
                    .with_hint(format!("supported types: {}", types.join(", ")))
            })
        };
        let integer_types = ColumnType::ALL.map(ColumnType::name);
        let column_type =
            ColumnType::ALL[find_type(&column.name, &integer_types, "is not an integer")?];
        for key in &column.keys {
            find_type(key, &KEY_TYPES, "cannot be part of a key")?;
        }

        columns.retain(|(_, _, kind, _)| kind == "partition_key");
        columns.sort();
        let mut key_columns: Vec<_> = columns.iter().map(|(_, name, ..)| quoted(name)).collect();
        let key = key_columns.join(", ");
        let name = quoted(&column.name);
        let selection = match key_columns.iter().position(|part| *part == name) {
            _ if column.has_keys() => {
                column.keys.iter().fold(name, |names, key| format!("{names}, {}", quoted(key)))
            }
            // DISTINCT reads one row per partition, but must select the whole partition key.
            Some(index) => {
                key_columns.swap(0, index);
                format!("DISTINCT {}", key_columns.join(", "))
            }
            None => name,
        };
        let select = format!("SELECT {selection} FROM {}", column.table());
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
            match fetch_page(session, statement.clone(), &(), state.clone(), options.timeout).await
            {
                // The tombstone limit applies to each page, and counts unselected columns too.
                Err(error) if is_read_failure(&error) && page_size > 1 => {
                    page_size = (page_size / 10).max(1);
                }
                result => break result?,
            }
        };
        let page_size = (page_size * 2).min(PAGE_SIZE);
        Ok((rows, next.map(|state| Cursor { start, end, state, page_size })))
    }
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
async fn system_rows<T: OwnedRow>(
    session: &Session,
    cql: &str,
    values: Values<'_>,
    timeout: Duration,
) -> Result<Vec<T>, StoreError> {
    let mut statement = Statement::new(cql);
    statement.set_consistency(Consistency::One);
    let (mut rows, mut next) = (Vec::new(), Some(PagingState::start()));
    while let Some(state) = next {
        let (page, rest) =
            fetch_page::<T>(session, statement.clone(), values, state, timeout).await?;
        rows.extend(page);
        next = rest;
    }
    Ok(rows)
}

/// Reads one page, retrying transient errors until `timeout`.
async fn fetch_page<T: OwnedRow>(
    session: &Session,
    mut statement: Statement,
    values: Values<'_>,
    state: PagingState,
    timeout: Duration,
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
            Err(error) => failure::failed(LABEL, &error, limit),
        };
        if !error.is_transient() {
            // The default hints are about the store's own tables.
            return Err(error.with_hint(
                "check that the table exists and that this role has the SELECT privilege on it",
            ));
        }
        let is_late = Instant::now() + 2 * RETRY_DELAY >= deadline;
        // A smaller page may succeed, and the same one cannot get past its tombstones.
        let is_final = statement.get_page_size() > 1 || failure::is_tombstone_limit(&error);
        if is_read_failure(&error) && (is_final || is_late) {
            return Err(error);
        }
        if is_late {
            return Err(error.with_hint(
                "check that all nodes are up, or retry with a longer timeout or a lower rate",
            ));
        }
        sleep(RETRY_DELAY).await;
    };
    let rows = decoded(result)
        .map_err(|error| failure::unreadable(LABEL, StoreErrorKind::Refused, error))?;
    Ok((rows, paging.into_paging_control_flow().continue_value()))
}
