//! Listings, page by page in the order of the ring.

use std::sync::Arc;

use scylla::deserialize::row::DeserializeRow;
use tokio::time::Instant;

use super::client::Client;
use super::rows::{Counter, Creation, Lease};
use super::statements::Action;
use crate::store::{Listed, ListedLease, StoreError};
use crate::values::SequenceName;

/// How many rows are asked for at once.
const PAGE: u32 = 1000;

/// A row of a table that can be listed.
pub(super) trait Listable: for<'frame, 'metadata> DeserializeRow<'frame, 'metadata> {
    /// What a caller gets of it.
    type Line;
    /// The statement for the first page, and that for the others.
    const PAGES: (Action, Action);

    fn name(&self) -> Option<&str>;
    fn line(&self, name: SequenceName) -> Option<Self::Line>;
}

impl Listable for Counter {
    type Line = Listed;
    const PAGES: (Action, Action) = (Action::ListFirst, Action::ListAfter);

    fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    fn line(&self, name: SequenceName) -> Option<Listed> {
        Some(Listed { name, row: self.row() })
    }
}

impl Listable for Creation {
    type Line = SequenceName;
    const PAGES: (Action, Action) = (Action::ListFirstCreations, Action::ListCreationsAfter);

    fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    fn line(&self, name: SequenceName) -> Option<SequenceName> {
        Some(name)
    }
}

impl Listable for Lease {
    type Line = ListedLease;
    const PAGES: (Action, Action) = (Action::ListFirstLeases, Action::ListLeasesAfter);

    fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    fn line(&self, name: SequenceName) -> Option<ListedLease> {
        Some(ListedLease { name, row: self.row().transpose()? })
    }
}

/// Up to `limit` rows after `after`.
///
/// Rows whose name can't be a sequence's are skipped: they can't be opened. (Two names with the same 64-bit token
/// would be one step in this order; nothing is decided by a list.)
pub(super) async fn list<T: Listable>(
    client: &Arc<Client>,
    after: Option<&SequenceName>,
    limit: u32,
    deadline: Instant,
) -> Result<Vec<T::Line>, StoreError> {
    let limit = usize::try_from(limit).unwrap_or(usize::MAX);
    let mut listed = Vec::new();
    let mut last = after.map(|name| name.as_str().to_owned());
    while listed.len() < limit {
        let wanted = i32::try_from(limit - listed.len()).unwrap_or(i32::MAX);
        let wanted = wanted.min(i32::try_from(PAGE).unwrap_or(i32::MAX));
        let rows: Vec<T> = page(client, last.as_deref(), wanted, deadline).await?;
        let full = i32::try_from(rows.len()).is_ok_and(|found| found == wanted);
        last = rows.last().and_then(|row| row.name().map(str::to_owned));
        listed.extend(rows.iter().filter_map(line));
        if !full {
            break;
        }
    }
    Ok(listed)
}

async fn page<T: Listable>(
    client: &Arc<Client>,
    after: Option<&str>,
    wanted: i32,
    deadline: Instant,
) -> Result<Vec<T>, StoreError> {
    let (first, next) = T::PAGES;
    match after {
        None => client.read(first, None, (wanted,), deadline).await,
        Some(name) => client.read(next, None, (name, wanted), deadline).await,
    }
}

fn line<T: Listable>(row: &T) -> Option<T::Line> {
    match SequenceName::try_from(row.name()?) {
        Ok(name) => row.line(name),
        Err(error) => {
            tracing::debug!("a row is not listed: {error}");
            None
        }
    }
}
