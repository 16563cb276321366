//! Reads what a store's protection means for its sequences, so that messages can say so.

use tokio::time::Instant;

use super::{Catalog, inventory};
use crate::error::Error;
use crate::evidence::{Declaration, Durability, POLL_TIMEOUT, SkipObstacle, WatermarkKind};
use crate::handle::StoreHandle;
use crate::runtime::{boxed, deadline};
use crate::store::Listed;
use crate::values::SequenceName;

/// Reads the store's protection, even if the catalog lacks the settings that it requires.
#[boxed]
pub async fn read_protection(catalog: &Catalog) -> Result<Declaration, Error> {
    let Catalog { store, timeout, .. } = catalog;
    let journal = store.locations().journal(deadline(*timeout)?);

    match journal.read_declarations().await {
        Ok(found) => Ok(found.current().unwrap_or_default().choice.declaration()),
        Err(error) => Err(Error::from_read_error(store.location_arc().clone(), *timeout, error)),
    }
}

/// Fails if the store is not initialized, or if its own watermarks exist but cannot be read.
/// [`read_protection`] would take such a store to have no protection.
#[boxed]
pub async fn check_own_watermarks(catalog: &Catalog) -> Result<(), Error> {
    let (_, mut failures) = catalog.store.list_watermarks(catalog.timeout).await?;
    failures.retain(|failure| failure.origin.kind == WatermarkKind::Store);
    catalog.store.check_watermark_failures(failures, catalog.timeout).await
}

/// Returns whether a crash can lose reservations. That is assumed if a node does not respond.
#[boxed]
pub async fn can_lose_reservations(catalog: &Catalog) -> bool {
    let deadline = Instant::now() + catalog.timeout;
    Durability::of(&**catalog.store.store(), deadline).await != Durability::Synced
}

/// Lists the sequences that would have to skip ahead under `protection` but cannot, by name.
#[boxed]
pub async fn skip_obstacles(
    catalog: &Catalog,
    protection: Declaration,
) -> Result<Vec<(SequenceName, SkipObstacle)>, Error> {
    let mut found = Vec::new();
    if !matches!(protection, Declaration::Skip { .. }) || !can_lose_reservations(catalog).await {
        return Ok(found);
    }

    for Listed { name, row } in inventory::rows(catalog).all().await? {
        if let Some(obstacle) = row.ok().and_then(|row| SkipObstacle::of(&row, protection)) {
            found.push((name, obstacle));
        }
    }
    found.sort_by(|(a, _), (b, _)| a.cmp(b));
    Ok(found)
}

/// Returns whether this handle holds back the IDs of a sequence until a reservation or a skip is
/// on the cluster's disks.
pub fn is_waiting_for_disks(store: &StoreHandle, name: &SequenceName) -> bool {
    let guard = store.guard();
    // Without a view of the nodes, the cause of a delay is an outage.
    let Some(losses) = guard.losses().filter(|_| guard.is_declared()) else { return false };

    let awaits_skip = losses.count > 0 && !guard.is_released(name);
    let longest_wait = guard.sync_time() + POLL_TIMEOUT;
    awaits_skip || guard.last_wait(name).is_some_and(|began| began.elapsed() < longest_wait)
}
