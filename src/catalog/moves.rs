//! What the journal says about moves to another store (S27).

use uuid::Uuid;

use super::{Catalog, Operation};
use crate::error::Error;
use crate::evidence::{Decisions, Entry, Kind};
use crate::runtime::boxed;
use crate::values::SequenceName;

/// Returns the entry of a move that keeps a dropped sequence out of service, because another
/// store issues its IDs or has yet to hand them over. It is open if the move is unfinished.
#[boxed]
pub(crate) async fn read_move(
    catalog: &Catalog,
    name: &SequenceName,
    decisions: &Decisions,
) -> Result<Option<Entry>, Error> {
    let entry = match catalog.read_entry(Kind::Move, name).await {
        // A move needs the table of watermarks, which older installations lack.
        Err(Error::Refused { .. }) if lacks_watermarks(catalog).await? => None,
        result => result?,
    };
    // A restore can bring back the entry of an earlier move, so the departure names the target.
    let entry = entry.filter(|entry| decisions.target().is_none_or(|tag| tag == entry.tag));
    let finished = decisions.target().map(|tag| Entry { tag, ..Entry::default() });
    Ok(entry.filter(|entry| !entry.tag.is_nil()).or(finished))
}

/// Returns the UUID by which the journal names this store.
#[boxed]
pub async fn store_tag(catalog: &Catalog) -> Result<Uuid, Error> {
    catalog.retry(&|until| Box::pin(catalog.store.locations().tag(until))).await
}

async fn lacks_watermarks(catalog: &Catalog) -> Result<bool, Error> {
    let Some(table) = catalog.store.store().watermarks() else { return Ok(true) };
    Ok(!catalog.retry(&|until| table.exists(until)).await?)
}

/// Lets a dropped sequence be revived although a move has involved it.
#[boxed]
pub(crate) async fn forget_move(catalog: &Catalog, name: &SequenceName) -> Result<(), Error> {
    let forget = catalog.run(name, |Operation { protocol, deadline, .. }| async move {
        let has_left = protocol.position(deadline).await?.evidence.decisions.target().is_some();
        if has_left {
            protocol.decide(Kind::Departure, false, Uuid::nil(), deadline).await?;
        }
        Ok(has_left)
    });
    if forget.await? {
        catalog.close_entries(Kind::MoveLock).await?;
    }
    catalog.set_entry(Kind::Move, name, false, Uuid::nil()).await?;
    set_replaced(catalog, None).await
}

/// Returns the tag of the store that has replaced this one, if any.
pub(crate) async fn replacement(catalog: &Catalog) -> Result<Option<Uuid>, Error> {
    let entry = catalog.read_entry(Kind::Replacement, &Kind::Replacement.name()).await?;
    Ok(entry.filter(|entry| entry.is_open).map(|entry| entry.tag))
}

/// Declares which store has replaced this one, if any. Clients then create no sequences here.
pub(crate) async fn set_replaced(catalog: &Catalog, target: Option<Uuid>) -> Result<(), Error> {
    let name = &Kind::Replacement.name();
    if replacement(catalog).await?.is_some() || target.is_some() {
        catalog
            .set_entry(Kind::Replacement, name, target.is_some(), target.unwrap_or_default())
            .await?;
    }
    Ok(())
}

/// Returns whether this store has an unfinished move of a sequence to `target`.
pub(crate) async fn is_moving(
    catalog: &Catalog,
    name: &SequenceName,
    target: Uuid,
) -> Result<bool, Error> {
    let entry = catalog.read_entry(Kind::Move, name).await?;
    Ok(entry.is_some_and(|entry| entry.is_open && entry.tag == target))
}
