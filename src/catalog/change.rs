//! Advances and widens a sequence, and waits for the disk if the store skips (S33).
//!
//! An advance sets a *floor*, beyond which all later IDs lie, and tells the *followers*: running
//! clients that may have earlier IDs buffered. A sequence's *position* is its row together with the
//! *evidence*, its watermarks and journal entries. `catalog/mod.rs` defines the other terms.

use super::admission::Admission;
use super::batch::{Batch, Outcomes};
use super::columns::{self, NewSequence};
use super::{
    Advance, Advanced, Catalog, MOVED, MOVING, Operation, admission, blocked, clones, dropping,
    moves,
};
use crate::error::Error;
use crate::evidence::Verdict;
use crate::protocol::pacing::warn_that_others_wait;
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::{Definition, SequenceName};

#[boxed]
pub(super) async fn advance(
    catalog: &Catalog,
    name: &SequenceName,
    advance: Advance,
) -> Result<Advanced, Error> {
    let advance = check_columns(catalog, name, advance).await?;
    let admission =
        if may_wait_for_disks(advance) { Some(admission::enter(catalog).await?) } else { None };

    let owned = catalog.clone();
    let is_watched = admission.as_ref().is_some_and(Admission::is_watched);
    let work = |mut operation: Operation| async move {
        // If a crash left the row over a margin behind a watermark, it would prove a restore (S39).
        operation.protocol.defers_watermarks = is_watched;
        apply_advance(&owned, operation, advance).await
    };
    let advanced = catalog.run(name, work).await?;

    if let Some(admission) = admission {
        if advance.recreate.is_some() && advanced.before.is_some() {
            // A revival closes the journal entry of the drop, which must survive a crash too.
            admission.leave(vec![name.clone()]).await?;
        }
        if let Some(row) = admission.cover(name).await? {
            let raise = |operation: Operation| async move {
                operation.protocol.raise_watermarks(&row, operation.deadline).await
            };
            catalog.run(name, raise).await.map_err(Error::after_change)?;
        }
    }
    Ok(advanced)
}

/// Fails if `advance` would give a sequence a new row that is behind its listed columns. Otherwise
/// returns it with the limit that they set for that row.
async fn check_columns(
    catalog: &Catalog,
    name: &SequenceName,
    advance: Advance,
) -> Result<Advance, Error> {
    // A recovery scans the columns by itself.
    let is_listed = !advance.is_recovery && columns::is_configured(&catalog.store, name);
    let Some(definition) = advance.recreate.filter(|_| is_listed) else { return Ok(advance) };
    let (None, _) = catalog.read_row(name).await? else { return Ok(advance) };

    let new = NewSequence {
        name: name.clone(),
        definition,
        value: definition.furthest(definition.initial_value(), advance.above),
        is_per_key: false,
        has_explicit_start: true,
    };
    Ok(advance.recreate(columns::check(catalog, &new).await?))
}

fn may_wait_for_disks(advance: Advance) -> bool {
    !advance.is_recovery && !advance.dry_run
}

/// Recreates or advances the sequence, and notifies its followers.
async fn apply_advance(
    catalog: &Catalog,
    mut operation: Operation,
    advance: Advance,
) -> Result<Advanced, Error> {
    // A recovery has already compared its target with the evidence, when it made its plan.
    if !advance.is_recovery {
        prepare_advance(catalog, &operation, advance).await?;
    }

    // A sequence that turns out not to need recreating gets an ordinary advance.
    let advanced = if let Some(definition) = advance.recreate
        && let Some(recreated) = operation.recreate(advance, definition).await?
    {
        recreated
    } else {
        let row = operation.existing().await?;
        operation.check_ordinary(row.created)?;
        operation.start_history(&row);
        if may_wait_for_disks(advance) {
            warn_if_others_wait(catalog, operation.protocol.name(), &row, advance).await;
        }
        operation.advance(advance).await?
    };

    if !advance.dry_run {
        // After an ordinary advance, followers may keep the buffered IDs beyond the floor. A notice
        // without a floor makes them discard all of theirs.
        let discards_all_buffers = advance.is_recovery || advanced.recreated;
        let floor = if discards_all_buffers { None } else { Some(advance.above) };
        catalog.notify_above(&operation.protocol, floor, operation.deadline).await;
    }
    Ok(advanced)
}

/// Warns if an advance from `row` will make the other clients wait for the disks.
async fn warn_if_others_wait(catalog: &Catalog, name: &SequenceName, row: &Row, advance: Advance) {
    let definition = row.definition();
    let ids = definition.ids_between(row.timestamp.value, advance.above);
    let allowed = definition.max_unconfirmed_jump(row.timestamp.value);
    if ids > allowed.max(advance.max_jump.unwrap_or(0)) {
        // The advance will be refused.
        return;
    }

    let protection = catalog.store.protection();
    let on_disk = protection.read_synced(name, row).await;
    if protection.room(name, row, on_disk).is_some_and(|room| room.is_used_up_by(ids)) {
        warn_that_others_wait(protection, name, ids);
    }
}

/// Fails if clients would still refuse the sequence after `advance`, or if `advance` would revive a
/// sequence that has moved to another store.
///
/// Except in a dry run, this may also write. It repairs the row from a declared watermark store.
/// Before a recreation, it repeats a drop that the row has lost, so that the sequence gets a new
/// identity.
#[boxed]
async fn prepare_advance(
    catalog: &Catalog,
    operation: &Operation,
    advance: Advance,
) -> Result<(), Error> {
    let protocol = &operation.protocol;
    let name = operation.protocol.name();
    let position = if advance.dry_run {
        protocol.position(operation.deadline).await?
    } else {
        protocol.repaired_position(operation.deadline).await?
    };
    operation.check_passes_evidence(&position, advance)?;

    let verdict = position.evidence.verdict(position.row.as_ref());
    let is_dropped = matches!(verdict, Verdict::Dropped(_) | Verdict::DropLost);
    if advance.recreate.is_none() || !is_dropped {
        return Ok(());
    }

    // Reviving a sequence that has moved would let two stores issue the same IDs.
    if let Some(entry) = moves::read_move(catalog, name, &position.evidence.decisions).await? {
        return Err(blocked(name, if entry.is_open { MOVING } else { MOVED }));
    }
    if verdict == Verdict::DropLost && !advance.dry_run {
        dropping::repeat_drop(catalog, name, dropping::Clones::Include).await?;
    }
    Ok(())
}

/// A request to widen the bounds of a sequence.
#[derive(Clone, Debug)]
pub struct Widening {
    /// The sequence's name.
    pub name: SequenceName,
    /// The new minimum, or `None` to keep it.
    pub min_value: Option<i64>,
    /// The new maximum, or `None` to keep it.
    pub max_value: Option<i64>,
}

pub(super) async fn alter(catalog: &Catalog, widening: &Widening) -> Result<Definition, Error> {
    clones::check_original(catalog).await?;
    let admission = admission::enter_if_declared(catalog).await?;
    let definition = widen(catalog, widening).await?;
    admission.leave(Vec::new()).await?;
    Ok(definition)
}

/// Widens several sequences, which share one wait for the disks.
///
/// If one of them cannot have the new bounds, nothing is changed. Only a failure of the store or a
/// concurrent change can leave the request half done.
#[boxed]
pub async fn alter_all(
    catalog: &Catalog,
    widenings: &[Widening],
) -> Result<Outcomes<Definition>, Error> {
    clones::check_original(catalog).await?;
    let admission = admission::enter_if_declared(catalog).await?;

    // A single sequence is checked by its write, before which nothing has changed.
    let batch = Batch::new(catalog);
    if widenings.len() > 1 {
        let checked = batch.try_run(widenings, |catalog, widening| async move {
            let operation = catalog.operation(&widening.name).await?;
            let found = operation.existing().await?.definition();
            operation.widened(found, widening.min_value, widening.max_value)
        });
        checked.await?;
    }

    let widened = batch
        .run_until_failure(widenings, |catalog, it| async move { widen(&catalog, it).await })
        .await;
    if widened.results.iter().flatten().any(Result::is_ok) {
        admission.leave(Vec::new()).await?;
    }
    Ok(widened)
}

#[boxed]
async fn widen(catalog: &Catalog, widening: &Widening) -> Result<Definition, Error> {
    let Widening { ref name, min_value, max_value } = *widening;
    let alter = |operation: Operation| async move {
        operation.protocol.repair(operation.deadline).await?;
        operation.alter(min_value, max_value).await
    };
    catalog.run(name, alter).await
}
