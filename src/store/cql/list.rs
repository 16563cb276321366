//! Paged table scans in token order.

use std::sync::Arc;

use tokio::time::Instant;

use super::executor::Executor;
use super::rows::{Counter, Creation, CreationFromAll, Lease, OwnedRow};
use super::statements::Action;
use crate::runtime::concurrent::try_join_all;
use crate::store::{Listed, ListedLease, StoreError};
use crate::values::SequenceName;

const PAGE_SIZE: i32 = 1000;
/// How many rows one `IN` query selects. Servers commonly limit this to 20 or more.
const NAMES_PER_QUERY: usize = 20;
/// How many rows are read by name concurrently.
const NAMES_PER_ROUND: u32 = 200;

/// A row of a table that can be listed.
pub(super) trait Listable: OwnedRow {
    /// The item returned to the caller.
    type Entry;
    /// The statement that selects the first page.
    const FIRST_PAGE: Action;
    /// The statement that selects the page after a name.
    const NEXT_PAGE: Action;

    fn name(&self) -> Option<&str>;
    fn entry(&self, name: SequenceName) -> Option<Self::Entry>;
}

impl Listable for Counter {
    type Entry = Listed;
    const FIRST_PAGE: Action = Action::ListFirst;
    const NEXT_PAGE: Action = Action::ListAfter;

    fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    fn entry(&self, name: SequenceName) -> Option<Listed> {
        Some(Listed { name, row: self.row() })
    }
}

impl Listable for Creation {
    type Entry = SequenceName;
    const FIRST_PAGE: Action = Action::ListFirstCreations;
    const NEXT_PAGE: Action = Action::ListCreationsAfter;

    fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    fn entry(&self, name: SequenceName) -> Option<SequenceName> {
        Some(name)
    }
}

impl Listable for CreationFromAll {
    type Entry = SequenceName;
    const FIRST_PAGE: Action = Action::ListFirstCreationsAll;
    const NEXT_PAGE: Action = Action::ListCreationsAfterAll;

    fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    fn entry(&self, name: SequenceName) -> Option<SequenceName> {
        Some(name)
    }
}

impl Listable for Lease {
    type Entry = ListedLease;
    const FIRST_PAGE: Action = Action::ListFirstLeases;
    const NEXT_PAGE: Action = Action::ListLeasesAfter;

    fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    fn entry(&self, name: SequenceName) -> Option<ListedLease> {
        Some(ListedLease { name, row: self.row().transpose()? })
    }
}

/// Lists up to `limit` rows that follow `after`.
///
/// Rows with invalid names are skipped, since they cannot be opened. If two names share a 64-bit
/// token, one may be missed at a page boundary, which is acceptable for an informational listing.
pub(super) async fn list<T: Listable>(
    executor: &Arc<Executor>,
    after: Option<&SequenceName>,
    limit: u32,
    deadline: Instant,
) -> Result<Vec<T::Entry>, StoreError> {
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    let mut listed = Vec::new();
    let mut last = after.map(|name| name.as_str().to_owned());

    while listed.len() < limit {
        let wanted = i32::try_from(limit - listed.len()).unwrap_or(i32::MAX).min(PAGE_SIZE);
        let rows: Vec<T> = read_page(executor, last.as_deref(), wanted, deadline).await?;
        listed.extend(rows.iter().filter_map(entry));
        last = rows.last().and_then(|row| row.name().map(str::to_owned));

        let is_full_page = i32::try_from(rows.len()) == Ok(wanted);
        if !is_full_page {
            break;
        }
    }
    Ok(listed)
}

/// Lists up to `limit` rows that have a creation record, without reading any key.
pub(super) async fn list_created(
    executor: &Arc<Executor>,
    after: Option<&SequenceName>,
    limit: u32,
    deadline: Instant,
) -> Result<Vec<Listed>, StoreError> {
    let mut listed = Vec::new();
    let mut after = after.cloned();

    while listed.len() < limit as usize {
        let wanted = limit.min(NAMES_PER_ROUND);
        let names = list::<Creation>(executor, after.as_ref(), wanted, deadline).await?;
        let Some(last) = names.last() else { break };
        after = Some(last.clone());

        let reads =
            names.chunks(NAMES_PER_QUERY).map(|names| read_named(executor, names, deadline));
        let rows = try_join_all(reads).await?.into_iter().flatten();
        // An earlier release can leave a creation record under a key's name.
        listed.extend(rows.filter(|row| !row.is_key()));
    }

    listed.truncate(limit as usize);
    Ok(listed)
}

/// Reads the existing rows among `names`, in that order.
async fn read_named(
    executor: &Arc<Executor>,
    names: &[SequenceName],
    deadline: Instant,
) -> Result<Vec<Listed>, StoreError> {
    let names: Vec<_> = names.iter().map(SequenceName::as_str).collect();
    let rows: Vec<Counter> = executor.read(Action::ListNamed, None, (&names,), deadline).await?;

    let find = |name| rows.iter().find(|row| row.name() == Some(name));
    Ok(names.into_iter().filter_map(find).filter_map(entry).collect())
}

async fn read_page<T: Listable>(
    executor: &Arc<Executor>,
    after: Option<&str>,
    wanted: i32,
    deadline: Instant,
) -> Result<Vec<T>, StoreError> {
    match after {
        None => executor.read(T::FIRST_PAGE, None, (wanted,), deadline).await,
        Some(name) => executor.read(T::NEXT_PAGE, None, (name, wanted), deadline).await,
    }
}

fn entry<T: Listable>(row: &T) -> Option<T::Entry> {
    match SequenceName::try_from(row.name()?) {
        Ok(name) => row.entry(name),
        Err(error) => {
            tracing::debug!("skipping a row with an invalid name: {error}");
            None
        }
    }
}
