//! Keeps a clone that has inherited its original's watermark store from deciding for both.
//!
//! Claims keep the IDs of the two apart (S29), but a drop, a move or a widening applies to every
//! store in the scope. A clone looks like a restore into new tables, so only an operator can tell
//! the two apart, and does so by running `lseq init`.

use uuid::Uuid;

use super::{Catalog, moves};
use crate::error::{Error, Suggestion};
use crate::evidence::{Access, Kind, WatermarkKind, name_of, refused};
use crate::runtime::boxed;

/// Fails if the store has declared a watermark store, but may not record a decision there.
#[boxed]
pub(crate) async fn check_original(catalog: &Catalog) -> Result<(), Error> {
    let store = &catalog.store;
    match catalog.check_settings(Access::Read).await {
        // The store has only registered a watermark store (S32).
        Err(Error::Refused { .. })
            if !store.protection().has_complete_evidence() && !store.has_independent_store() => {}
        result => result?,
    }
    if standing(catalog).await? != Standing::PossibleClone {
        return Ok(());
    }

    let message = "this store may be a clone that shares the watermark store of its original, \
        so nothing was changed";
    let hint = format!(
        "if it is a clone, detach it as docs/reference/lost-writes.md describes; if it has \
         replaced the original, run {} and try again",
        Suggestion::Init
    );
    Err(store.refused(refused(message, hint)))
}

/// Records that the store is no clone. Without an operator, only the first store of a scope counts.
#[boxed]
pub(crate) async fn record_original(catalog: &Catalog) -> Result<(), Error> {
    match standing(catalog).await? {
        Standing::Original => Ok(()),
        Standing::PossibleClone if catalog.automatic.is_some() => Ok(()),
        Standing::First | Standing::PossibleClone => {
            let name = &name_of(moves::store_tag(catalog).await?);
            catalog.open_entry(Kind::Original, name, Uuid::nil()).await
        }
    }
}

/// What the declared watermark store knows about a store.
#[derive(PartialEq, Eq)]
enum Standing {
    /// It has recorded this store, or none is declared.
    Original,
    /// It has recorded no store in this scope.
    First,
    /// It has recorded only other stores.
    PossibleClone,
}

async fn standing(catalog: &Catalog) -> Result<Standing, Error> {
    if !catalog.store.protection().has_complete_evidence() {
        return Ok(Standing::Original);
    }
    let known =
        catalog.with_journal(|journal| journal.list(Kind::Original, WatermarkKind::Independent));
    let known = known.await?;
    let tags = moves::store_tags(catalog).await?;

    Ok(if tags.into_iter().any(|tag| known.contains_key(&name_of(tag))) {
        Standing::Original
    } else if known.is_empty() {
        Standing::First
    } else {
        Standing::PossibleClone
    })
}
