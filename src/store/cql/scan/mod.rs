//! Finds the smallest and largest ID in a column of an application table.
//!
//! `SELECT max(id)` reads a whole table in one request, which cannot be throttled or retried in
//! parts. [`scan()`] instead pages through several token ranges at a time, and holds at most one
//! page per request in memory.
//!
//! ```no_run
//! use lamport_seq::store::cql::CqlStore;
//! use lamport_seq::__private::cql::scan::{ScanOptions, scan};
//!
//! # async fn example(store: CqlStore) -> Result<(), Box<dyn std::error::Error>> {
//! let column = "shop.orders.id".parse()?;
//! let summary = scan(store.session(), &column, ScanOptions::default(), &mut |_| ()).await?;
//! println!("the largest ID is {:?}", summary.max);
//! # Ok(())
//! # }
//! ```

mod column;
mod guess;
mod keys;
mod lookup;
mod options;
mod reader;
mod search;
mod summary;
mod table;

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use scylla::client::session::Session;
use scylla::response::PagingState;
use scylla::value::Row;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

pub use self::column::{Column, InvalidColumn};
pub(crate) use self::guess::{Guess, guess_columns};
pub use self::keys::scan_keys;
pub(crate) use self::lookup::look_up;
pub use self::options::ScanOptions;
use self::reader::{Cursor, Reader};
pub(crate) use self::search::{column_type, find_id};
pub use self::summary::ScanSummary;
pub(crate) use self::summary::fits;
pub(crate) use super::failure::is_select_denied;
use crate::runtime::boxed;
use crate::store::{Store, StoreError, StoreErrorKind, refused};
use crate::values::ColumnType;

/// Enough for the highest concurrency and for smooth progress, yet quick on a small table.
const TOKEN_RANGES: u64 = 256;

/// The progress of a scan, reported after each page.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct ScanProgress<'a> {
    /// The column being scanned.
    pub column: &'a Column,
    /// The number of completed token ranges.
    pub done: u64,
    /// The total number of token ranges.
    pub total: u64,
    /// The number of rows read so far.
    pub rows: u64,
}

/// Returns the session with which to read the application's tables. Fails unless `store` is a
/// cluster, or a wrapper around one.
pub fn session_of(store: &Arc<dyn Store>) -> Result<&Arc<Session>, StoreError> {
    store.session().ok_or_else(|| refused("the store is not a Cassandra or ScyllaDB cluster"))
}

/// Reads every value of an integer column. Dropping the future cancels the scan.
///
/// A scan is not a snapshot: it may miss rows written while it runs. To compare the result with a
/// sequence, read the sequence afterward.
///
/// # Errors
///
/// Fails if the column does not exist or is not an integer, if the cluster does not use
/// `Murmur3Partitioner`, or if any page cannot be read. A partial result is never returned.
pub fn scan<'a>(
    session: &'a Arc<Session>,
    column: &'a Column,
    options: ScanOptions,
    on_progress: &'a mut (dyn FnMut(ScanProgress<'_>) + Send),
) -> impl Future<Output = Result<ScanSummary, StoreError>> + Send + 'a {
    Box::pin(async move {
        if column.has_keys() {
            return Err(refused("only a per-key sequence has key columns"));
        }

        let mut summary = ScanSummary::default();
        let mut on_page = |rows: &[Row]| {
            for row in rows {
                summary.add_row(row.columns.first().and_then(Option::as_ref), options.definition);
            }
            Ok(ControlFlow::Continue(()))
        };

        summary.column_type =
            for_each_page(session, column, options, on_progress, &mut on_page).await?;
        Ok(summary)
    })
}

type OnPage<'a> = dyn FnMut(&[Row]) -> Result<ControlFlow<()>, StoreError> + Send + 'a;

/// Reads all token ranges unless `on_page` breaks, and returns the column's type. Each row starts
/// with the ID, followed by any key columns.
#[boxed]
async fn for_each_page(
    session: &Arc<Session>,
    column: &Column,
    options: ScanOptions,
    on_progress: &mut (dyn FnMut(ScanProgress<'_>) + Send),
    on_page: &mut OnPage<'_>,
) -> Result<ColumnType, StoreError> {
    let reader = Arc::new(Reader::new(session.clone(), column, options).await?);
    let read = |cursor| reader.clone().read(cursor);

    // These first requests set the concurrency, because each response starts at most one more.
    let mut ranges = (0..TOKEN_RANGES).map(token_range);
    let mut pages: JoinSet<_> =
        ranges.by_ref().take(options.concurrency.into()).map(read).collect();

    let mut throttle = Throttle::new(options.rate);
    let mut progress = ScanProgress { column, done: 0, total: TOKEN_RANGES, rows: 0 };
    while let Some(joined) = pages.join_next().await {
        let page = joined.map_err(|error| {
            StoreError::new(StoreErrorKind::NotApplied, "the scan was interrupted")
                .with_source(error)
        })?;
        let (rows, rest_of_range) = page?;
        if on_page(&rows)?.is_break() {
            break;
        }

        progress.rows += rows.len() as u64;
        if rest_of_range.is_none() {
            progress.done += 1;
        }
        on_progress(progress);

        if let Some(cursor) = rest_of_range.or_else(|| ranges.next()) {
            throttle.wait(rows.len()).await;
            pages.spawn(read(cursor));
        }
    }
    Ok(reader.column_type)
}

/// Returns a cursor at the start of a token range. Murmur3 never yields `i64::MIN`, so excluding
/// the start of the first range skips nothing.
fn token_range(index: u64) -> Cursor {
    let width = u64::MAX / TOKEN_RANGES + 1;
    let start = i64::MIN.saturating_add_unsigned(width * index);
    let end = start.saturating_add_unsigned(width);
    Cursor { start, end, state: PagingState::start(), page_size: reader::PAGE_SIZE }
}

/// Limits the rows read per second. Unused time is not saved up, so no burst follows a stall.
struct Throttle {
    rate: u32,
    last_request: Instant,
}

impl Throttle {
    fn new(rate: u32) -> Self {
        Self { rate, last_request: Instant::now() }
    }

    /// Waits until the rate allows another request after a page of `rows`.
    async fn wait(&mut self, rows: usize) {
        if let Some(interval) = Duration::from_secs(rows as u64).checked_div(self.rate) {
            self.last_request = Instant::now().max(self.last_request + interval);
            sleep_until(self.last_request).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_ranges_cover_the_ring() {
        let mut covered = i64::MIN;
        for Cursor { start, end, .. } in (0..TOKEN_RANGES).map(token_range) {
            assert!(start == covered && start < end, "({start}, {end}] after {covered}");
            covered = end;
        }
        assert_eq!(covered, i64::MAX);
    }

    async fn time_ten_pages(throttle: &mut Throttle) -> Duration {
        let started = Instant::now();
        for _ in 0..10 {
            throttle.wait(1000).await;
        }
        started.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn throttle_holds_the_rate_even_after_a_stall() {
        let mut throttle = Throttle::new(500);
        assert_eq!(time_ten_pages(&mut throttle).await, Duration::from_secs(20));
        tokio::time::advance(Duration::from_secs(60)).await;
        assert_eq!(time_ten_pages(&mut throttle).await, Duration::from_secs(18));
        assert_eq!(time_ten_pages(&mut Throttle::new(0)).await, Duration::ZERO);
    }
}
