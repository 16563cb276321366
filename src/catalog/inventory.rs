//! Lists the sequences of a store, including those that have lost their row, their creation record
//! or both (S6).

use std::collections::BTreeSet;

use super::columns::with_configured_names;
use super::read::inspect;
use super::{Catalog, Operation};
use crate::error::Error;
use crate::error::missing::KnownNames;
use crate::protocol::handle::StoreHandleExt as _;
use crate::protocol::{Creator, creation_grace};
use crate::runtime::boxed;
use crate::store::pages::Pages;
use crate::store::{DurableWatermark, Listed, WatermarkStore};
use crate::values::SequenceName;

pub(crate) const PAGE_SIZE: u32 = 1000;

/// The number of names that a missing name is compared with.
const MAX_KNOWN_NAMES: u32 = 10_000;

/// Lists the rows of the sequences, without comparing them.
pub(crate) fn rows(catalog: &Catalog) -> Pages<'_, Listed, Error> {
    let read =
        move |after: Option<_>| async move { catalog.list_rows(after.as_ref(), PAGE_SIZE).await };
    Pages::new(read, |listed| &listed.name)
}

/// Lists the rows of the sequences and of their keys.
pub(crate) fn rows_with_keys(catalog: &Catalog) -> Pages<'_, Listed, Error> {
    let read = move |after: Option<_>| async move {
        catalog.retry(&|until| catalog.store.store().list(after.as_ref(), PAGE_SIZE, until)).await
    };
    Pages::new(read, |listed| &listed.name)
}

/// Lists the watermarks that `location` keeps in `scope`.
pub(crate) fn watermarks<'a>(
    catalog: &'a Catalog,
    location: &'a dyn WatermarkStore,
    scope: &'a str,
) -> Pages<'a, (SequenceName, DurableWatermark), Error> {
    let read = move |after: Option<_>| async move {
        catalog.retry(&|until| location.scan_watermarks(scope, after.as_ref(), until)).await
    };
    Pages::new(read, |(name, _)| name)
}

/// Returns the sequences that have a creation record but no row.
pub(super) async fn list_missing(catalog: &Catalog) -> Result<Vec<SequenceName>, Error> {
    // Creation records are scanned first, so a sequence created between the two scans is not a
    // candidate.
    let candidates = unlisted(catalog, created_names(catalog).await?).await?;
    if !candidates.is_empty() {
        // Give a concurrent creator time to insert its row.
        let (_, deadline) = catalog.begin().await?;
        tokio::time::sleep_until(creation_grace(deadline)).await;
    }

    // A listing is not linearizable, so confirm each candidate.
    let mut missing = Vec::new();
    for name in candidates {
        let read = |until| catalog.store.store().read(&name, until);
        if catalog.retry(&read).await?.is_none() {
            missing.push(name);
        }
    }
    Ok(missing)
}

/// Returns the sequences that [`list`](Catalog::list) omits because they have no creation record.
///
/// To avoid reading every key, a store may list only the rows that have one. This finds the
/// others by their watermarks.
pub async fn list_omitted(catalog: &Catalog) -> Result<Vec<SequenceName>, Error> {
    let rows = rows_with_keys(catalog).next().await?.unwrap_or_default();
    if rows.len() < PAGE_SIZE as usize && !rows.iter().any(Listed::is_key) {
        return Ok(Vec::new());
    }

    let mut omitted = BTreeSet::new();
    for name in unrecorded_names(catalog).await? {
        let read = |operation: Operation| async move { operation.read_and_complete().await };
        match catalog.run(&name, read).await {
            Ok((Some(_), None)) => omitted.extend([name]),
            Ok(_) | Err(Error::IsKey { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    unlisted(catalog, omitted).await.map(Vec::from_iter)
}

/// Returns those of `names` that [`rows`] does not list.
async fn unlisted(
    catalog: &Catalog,
    mut names: BTreeSet<SequenceName>,
) -> Result<BTreeSet<SequenceName>, Error> {
    let mut pages = rows(catalog);
    while !names.is_empty()
        && let Some(page) = pages.next().await?
    {
        for listed in page {
            names.remove(&listed.name);
        }
    }
    Ok(names)
}

/// Returns the sequences that have lost both their row and their creation record, so that only
/// a watermark shows that they existed.
pub async fn list_lost(catalog: &Catalog) -> Result<Vec<SequenceName>, Error> {
    let mut lost = Vec::new();
    for name in unrecorded_names(catalog).await? {
        match inspect(catalog, &name).await {
            Err(Error::Stopped(_)) => lost.push(name),
            Ok(_)
            | Err(Error::NotFound { .. } | Error::NotAdopted { .. } | Error::IsKey { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(lost)
}

/// Rewrites lost creation records from the identities in their rows, and returns their number.
/// This reads every key. On a cluster, use `Schema::plan`, which does not reset `created_at`.
pub async fn restore_creations(catalog: &Catalog, dry_run: bool) -> Result<u64, Error> {
    let mut pages = rows_with_keys(catalog);
    let mut count = 0;
    while let Some(page) = pages.next().await? {
        // S21: keys have no creation records.
        for Listed { name, row } in page.into_iter().filter(|listed| !listed.is_key()) {
            // A row that is corrupt or has no identity offers nothing to restore.
            let Some(created) = row.ok().and_then(|row| row.created) else { continue };

            // The operation returns how many records it has restored, or would restore: 0 or 1.
            let restore = catalog.run(&name, |operation| async move {
                let protocol = &operation.protocol;
                let deadline = operation.deadline;
                if protocol.read_creation(deadline).await?.is_some() {
                    return Ok(0);
                }
                if dry_run {
                    return Ok(1);
                }

                let replaces = None;
                let creator = protocol.write_creation(created, replaces, deadline).await?;
                Ok(u64::from(creator == Creator::ThisCall))
            });
            count += restore.await?;
        }
    }
    Ok(count)
}

/// Returns the names that have a watermark but no creation record.
async fn unrecorded_names(catalog: &Catalog) -> Result<BTreeSet<SequenceName>, Error> {
    let (watermarked, failures) = catalog.store.list_watermarks(catalog.timeout).await?;
    catalog.store.check_watermark_failures(failures, catalog.timeout).await?;
    Ok(&watermarked - &created_names(catalog).await?)
}

/// Returns the names that have a creation record.
#[boxed]
pub async fn created_names(catalog: &Catalog) -> Result<BTreeSet<SequenceName>, Error> {
    let store = catalog.store.store();
    let read = |after: Option<_>| async move {
        catalog.retry(&|until| store.list_creations(after.as_ref(), PAGE_SIZE, until)).await
    };
    Pages::new(read, |name| name).all().await.map(BTreeSet::from_iter)
}

/// Returns the names to suggest instead of a missing one, without reading any key rows.
/// After a failure, the result is empty and incomplete.
pub async fn known_names(catalog: &Catalog) -> KnownNames {
    let list = |until| catalog.store.store().list_creations(None, MAX_KNOWN_NAMES, until);
    let Ok(names) = catalog.retry(&list).await else { return KnownNames::default() };
    let is_complete = names.len() < MAX_KNOWN_NAMES as usize;
    with_configured_names(&catalog.store, KnownNames::new(names, is_complete))
}
