//! Keeps a new independent store from starting with rows that have lost writes. Its evidence counts
//! as complete, so no later recovery would add a margin.

use uuid::Uuid;

use super::{apply, reconcile};
use crate::catalog::{Catalog, PAGE_SIZE, inventory};
use crate::error::{Error, Suggestion};
use crate::evidence::{Entry, Kind, name_of, refused};

/// Writes a heartbeat that a later restore would lose, and fails if the store shows an earlier
/// one. A command that `is_resumed` has checked that before it suspended the declaration.
pub(super) async fn begin(catalog: &Catalog, run: Uuid, is_resumed: bool) -> Result<Entry, Error> {
    let name = &name_of(run);
    let heartbeat = catalog.with_journal(|it| it.set(Kind::Heartbeat, name, false, run)).await?;
    if !is_resumed {
        check_no_loss(catalog).await?;
    }
    Ok(heartbeat)
}

async fn check_no_loss(catalog: &Catalog) -> Result<(), Error> {
    let mut pages = inventory::sequences(catalog, PAGE_SIZE);
    while let Some(page) = pages.next().await? {
        if let Some(lost) = page.iter().flatten().find(|info| info.rollback.is_some()) {
            let name = &lost.name;
            let message =
                format!("`{name}` has lost writes, so the independent store was not added");
            let hint = "first follow docs/guides/recovery.md with the clients' current settings";
            return Err(catalog.store.refused(refused(message, hint)));
        }
    }
    Ok(())
}

/// Fills the independent store, and returns whether the store has kept `heartbeat` until then.
/// Otherwise stops every sequence until a recovery has moved it by the margin.
pub(super) async fn finish(catalog: &Catalog, heartbeat: Entry) -> Result<bool, Error> {
    reconcile::reconcile(catalog, &mut |_| ()).await?;
    let name = &name_of(heartbeat.tag);
    if catalog.with_journal(|it| it.has_kept(Kind::Heartbeat, name, heartbeat)).await? {
        return Ok(true);
    }
    for name in inventory::created_names(catalog).await? {
        apply::stop(catalog, &name).await?;
    }
    Ok(false)
}

pub(super) fn lost_writes(catalog: &Catalog) -> Error {
    let message = "the independent store was added, but writes were lost in the meantime, so \
                   every sequence was stopped";
    let hint = format!("run {} and follow docs/guides/recovery.md", Suggestion::Recover);
    catalog.store.refused(refused(message, hint))
}
