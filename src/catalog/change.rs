//! Advances a sequence, after raising its ceiling if it has one (S33).
//!
//! An advance also sets a floor and tells the followers, which may have earlier IDs buffered (S20).

use super::admission::Admission;
use super::columns::{self, NewSequence};
use super::{
    Advance, Advanced, Catalog, MOVED, MOVING, Operation, admission, blocked, dropping, moves,
};
use crate::error::Error;
use crate::evidence::Verdict;
use crate::protocol::headroom::Need;
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::SequenceName;

#[boxed]
pub(super) async fn advance(
    catalog: &Catalog,
    name: &SequenceName,
    advance: Advance,
) -> Result<Advanced, Error> {
    let advance = check_columns(catalog, name, advance).await?;
    let may_wait = !advance.is_recovery && !advance.dry_run;
    let admission = if may_wait { Some(admission::enter(catalog).await?) } else { None };
    let is_watched = admission.as_ref().is_some_and(Admission::is_watched);

    if let Some(admission) = admission.as_ref().filter(|_| is_watched) {
        // The row moves only after the wait, so that the other clients continue meanwhile. An
        // advance that will be refused must not raise the ceiling, which is never lowered.
        let planned = run(catalog, name, advance.dry_run(), Watermarks::Raise).await?;
        if !planned.recreated {
            admission.await_room(name, Need::to_reach(planned.after)).await?;
        }
    }

    let defers = is_watched && advance.recreate.is_some();
    let watermarks = if defers { Watermarks::Defer } else { Watermarks::Raise };
    let advanced = run(catalog, name, advance, watermarks).await?;

    if let Some(admission) = admission.filter(|_| advance.recreate.is_some()) {
        finish_recreation(catalog, name, &admission, advanced)
            .await
            .map_err(Error::after_change)?;
    }
    Ok(advanced)
}

/// When an advance raises the watermarks.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Watermarks {
    Raise,
    /// Later, once the ceiling is on disk. A watermark beyond the ceiling proves a restore (S39).
    Defer,
}

async fn run(
    catalog: &Catalog,
    name: &SequenceName,
    advance: Advance,
    watermarks: Watermarks,
) -> Result<Advanced, Error> {
    let owned = catalog.clone();
    let work = |mut operation: Operation| async move {
        operation.protocol.defers_watermarks = watermarks == Watermarks::Defer;
        apply_advance(&owned, operation, advance).await
    };
    catalog.run(name, work).await
}

/// Waits until a new or revived row is on disk, and then raises the deferred watermarks.
async fn finish_recreation(
    catalog: &Catalog,
    name: &SequenceName,
    admission: &Admission,
    advanced: Advanced,
) -> Result<(), Error> {
    if advanced.before.is_some() {
        // A revival closes the journal entry of the drop, which must survive a crash too. An
        // earlier call may have been interrupted during this wait.
        admission.leave(vec![name.clone()]).await?;
    }
    let Some(row) = admission.await_room(name, Need::default()).await? else { return Ok(()) };

    let raise = |operation: Operation| async move {
        operation.protocol.raise_watermarks(&row, operation.deadline).await
    };
    catalog.run(name, raise).await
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
        value: definition.furthest(definition.initial_value(), advance.above),
        has_explicit_start: true,
        ..NewSequence::new(name, definition, false)
    };
    Ok(advance.recreate(columns::check(catalog, &new).await?))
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
        if advance.is_recovery && !advance.dry_run {
            let after = operation.plan_advance(&row, advance)?.after;
            operation.raise_ceiling(&Row { timestamp: after.into(), ..row }).await?;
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
