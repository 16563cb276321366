//! What the journal says about moves to another store (S27).

use std::collections::BTreeMap;

use uuid::Uuid;

use super::{Catalog, Operation};
use crate::error::Error;
use crate::evidence::{Decisions, Entry, Kind, WatermarkKind};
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
    let entry = entry.filter(|entry| !decisions.supersede_move(*entry)).or(decisions.arrival());
    let entry = entry.filter(|entry| !entry.tag.is_nil());

    // A restore can bring back the entry of an earlier move, so the departure names the target.
    let Some(target) = decisions.target() else { return Ok(entry) };
    let finished = Entry { tag: target, ..Entry::default() };
    Ok(Some(entry.filter(|entry| entry.tag == target).unwrap_or(finished)))
}

/// Returns the UUID by which the journal names this store.
#[boxed]
pub async fn store_tag(catalog: &Catalog) -> Result<Uuid, Error> {
    catalog.retry(&|until| Box::pin(catalog.store.locations().tag(until))).await
}

/// Returns every UUID by which an existing entry may name this store.
#[boxed]
pub(crate) async fn store_tags(catalog: &Catalog) -> Result<Vec<Uuid>, Error> {
    catalog.retry(&|until| Box::pin(catalog.store.locations().own_tags(until))).await
}

async fn lacks_watermarks(catalog: &Catalog) -> Result<bool, Error> {
    let Some(table) = catalog.store.store().watermarks() else { return Ok(true) };
    Ok(!catalog.retry(&|until| table.exists(until)).await?)
}

/// Lets a dropped sequence be revived although a move has involved it.
#[boxed]
pub(crate) async fn forget_move(catalog: &Catalog, name: &SequenceName) -> Result<(), Error> {
    let forget = catalog.run(name, |Operation { protocol, deadline, .. }| async move {
        let decisions = protocol.position(deadline).await?.evidence.decisions;
        if decisions.arrival().is_some() {
            protocol.close_entry(Kind::Arrival, Uuid::nil(), deadline).await?;
        }

        let has_left = decisions.target().is_some();
        if has_left {
            protocol.close_entry(Kind::Departure, Uuid::nil(), deadline).await?;
        }
        Ok(has_left)
    });
    let had_departure = forget.await?;

    if had_departure {
        for (name, lock) in locks(catalog).await?.iter().filter(|(_, lock)| lock.is_open) {
            catalog.close_entry(Kind::MoveLock, name, lock.tag).await?;
        }
    }
    catalog.close_entry(Kind::Move, name, Uuid::nil()).await?;
    set_replaced(catalog, None).await
}

/// Returns the name of the lock that one `run` of a move takes. It begins with the store's tag,
/// because the target may share the store's scope in the watermark store.
pub(crate) async fn lock_name(catalog: &Catalog, run: Uuid) -> Result<SequenceName, Error> {
    Ok(SequenceName::new(format!("{}.{run}", store_tag(catalog).await?))?)
}

/// Returns the move locks that either database has for this store (S28).
#[boxed]
pub(crate) async fn locks(catalog: &Catalog) -> Result<BTreeMap<SequenceName, Entry>, Error> {
    let tags = store_tags(catalog).await?;
    let list =
        catalog.with_journal(|journal| journal.list(Kind::MoveLock, WatermarkKind::Independent));
    let mut locks = list.await?;
    locks.retain(|name, _| tags.iter().any(|tag| name.as_str().starts_with(&tag.to_string())));

    for (name, own) in catalog.list_entries(Kind::MoveLock).await? {
        locks.entry(name).and_modify(|lock| *lock = own.max(*lock)).or_insert(own);
    }
    Ok(locks)
}

/// Copies the entries about moves of the whole store to the locations that lack them.
pub(crate) async fn spread(catalog: &Catalog) -> Result<(), Error> {
    for name in locks(catalog).await?.keys() {
        catalog.with_journal(|journal| journal.spread(Kind::MoveLock, name)).await?;
    }
    let name = &Kind::Replacement.name();
    catalog.with_journal(|journal| journal.spread(Kind::Replacement, name)).await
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
