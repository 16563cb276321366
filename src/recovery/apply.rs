//! Carries out the plan for one sequence, or publishes its evidence.

use uuid::Uuid;

use super::{Action, Evidence, Plan, Source, Target, dropped, parent};
use crate::catalog::{Advance, Catalog, moves};
use crate::error::Error;
use crate::evidence::{Entry, Kind, Subject};
use crate::runtime::boxed;
use crate::store::{NoticeKind, Row};
use crate::values::{Definition, SequenceName};

/// Moves a sequence to its plan's target, and notifies the clients that follow the store (S20).
/// Fails if the plan has a blocker. After any other error, plan and recover again.
#[boxed]
pub async fn apply_plan(catalog: &Catalog, plan: &Plan) -> Result<(), Error> {
    let Some(target) = plan.approved_target()? else { return Ok(()) };

    // S5: the sequence may have stopped on the caller's handle.
    let catalog = catalog.for_recovery();
    if plan.evidence.keys.as_ref().is_some_and(|keys| keys.outdated() > 0) {
        return Err(plan.blocked("its keys must be advanced by `KeyRecovery::apply`"));
    }

    recover_row(&catalog, plan, target).await
}

/// Moves an ordinary row or a parent row to `target`, and ends its stop for a restore.
#[boxed]
pub(super) async fn recover_row(
    catalog: &Catalog,
    plan: &Plan,
    target: Target,
) -> Result<(), Error> {
    if plan.evidence.is_per_key {
        parent::recover(catalog, plan, target).await?;
    } else {
        recover_ordinary(catalog, plan, target).await?;
    }

    if plan.evidence.decisions().show_restore() {
        end_stop(catalog, plan, Ending::RestoreOnly).await?;
    }
    Ok(())
}

/// Restores the headroom from a backup, unless the store has a choice of its own.
#[boxed]
pub(super) async fn restore_headroom(catalog: &Catalog, plan: &Plan) -> Result<(), Error> {
    let saved = &plan.evidence.supplied.saved;
    let chosen = saved.iter().map(|saved| saved.headroom).rfind(|it| it.ids().is_some());
    let Some(headroom) = chosen.filter(|_| plan.target.is_some()) else { return Ok(()) };

    let catalog = catalog.for_recovery();
    let name = &plan.evidence.name;
    if catalog.with_journal(|journal| journal.read_headroom(name)).await?.is_none() {
        catalog.with_journal(|journal| journal.write_headroom(name, headroom)).await?;
    }
    Ok(())
}

/// Which stop in the journal a recovery may end.
#[derive(Clone, Copy)]
pub(super) enum Ending {
    /// Only one for a restore (S39), which needs no margin if the evidence is complete.
    RestoreOnly,
    /// Any, because the recovery with this tag has applied the margin. That is recorded even if the
    /// sequence was not stopped.
    AfterMargin(Uuid),
}

/// Returns a recovered sequence to service. Returns the entry that was written, if any.
#[boxed]
pub(super) async fn end_stop(
    catalog: &Catalog,
    plan: &Plan,
    ending: Ending,
) -> Result<Option<Entry>, Error> {
    let catalog = catalog.for_recovery();
    let name = &plan.evidence.name;
    let instances = &plan.evidence.instances();

    let read = catalog.with_journal(|journal| journal.of(instances).read(Kind::Margin, name));
    let stop = read.await?.filter(|entry| entry.is_open);
    let has_sign = plan.evidence.decisions().has_restore_sign();
    record_signs(&catalog, plan).await?;

    let tag = match ending {
        Ending::AfterMargin(tag) => tag,
        Ending::RestoreOnly if stop.is_some_and(Entry::is_restore_stop) => Uuid::nil(),
        Ending::RestoreOnly if stop.is_none() && has_sign => Uuid::nil(),
        Ending::RestoreOnly => return Ok(None),
    };
    let closed = catalog
        .with_journal(|journal| journal.of(instances).close(Kind::Margin, name, tag))
        .await?;

    // The open entry has kept followers from resuming after the notice of the recovery itself
    // (S20).
    if (stop.is_some() || has_sign)
        && let Err(error) = catalog.post(NoticeKind::Change, name).await
    {
        catalog.notice_error.get_or_init(|| error);
    }
    Ok(Some(closed))
}

/// Ends the stop that the cluster's signs have caused, by recording them as they were before the
/// plan was made (S43). The sequence must have moved, or have an open entry in the journal.
#[boxed]
pub(super) async fn record_signs(catalog: &Catalog, plan: &Plan) -> Result<(), Error> {
    let Evidence { name, signs, .. } = &plan.evidence;
    let Some(signs) = signs.as_ref().filter(|_| plan.evidence.decisions().has_restore_sign())
    else {
        return Ok(());
    };
    catalog.with_journal(|journal| journal.record_signs(Subject::Sequence(name), signs)).await
}

/// Gives an ordinary sequence the value and bounds of `target`, and raises its watermarks. If the
/// plan says so, first recreates a missing row or revives a dropped one.
async fn recover_ordinary(catalog: &Catalog, plan: &Plan, target: Target) -> Result<(), Error> {
    let name = &plan.evidence.name;
    let Target { value, definition, .. } = target;

    // If the store has lost a drop or a move, record that again before the row is read.
    dropped::restore_decisions(catalog, plan).await?;
    let (row, _) = catalog.read_row(name).await?;
    let stored_definition = row.map_or(definition, |row| row.definition());

    // If the row has changed since planning, recreating it could undo a new drop. Two changes are
    // harmless: the drop that was just repeated, and a repair of the dropped row from the same
    // evidence.
    let is_as_planned = row == plan.evidence.effective_row()
        || row.is_some_and(|row| row.retired && plan.evidence.explains(&row));
    let must_recreate = matches!(plan.action, Action::Restore | Action::Revive) && is_as_planned;

    if plan.stays_dropped {
        return dropped::recover(catalog, plan, target).await;
    }
    if must_recreate && plan.evidence.was_moved() {
        // The sequence returns from another store. Advance its row past that store's IDs while it
        // is still dropped, and only then remove the record of the move, which prevents a revival.
        dropped::recover(catalog, plan, target).await?;
        moves::forget_move(catalog, name).await?;
    }

    // Planning has already checked the size of the jump, so these advances have no limit (S12).
    let above = |value| Advance { is_recovery: true, ..Advance::above(value).max_jump(u64::MAX) };
    if must_recreate {
        // A dropped sequence cannot be widened, so it returns with its stored bounds, and moves
        // only as far as they allow. The advance below covers the rest.
        let value = if stored_definition.is_beyond(value, stored_definition.end()) {
            stored_definition.end()
        } else {
            value
        };
        catalog.advance(name, above(value).recreate(definition)).await?;
    }
    let has_lost_bounds = !definition.widens_to(&stored_definition);
    if has_lost_bounds {
        restore_bounds(catalog, name, definition).await?;
    }

    catalog.advance(name, above(value)).await?;

    // If the row was at the target already, the advance has not raised the watermarks (S18).
    let (recovered, _) = catalog.read_row(name).await?;
    raise_to(catalog, name, recovered).await?;
    catalog.store.flush_records(catalog.timeout).await;
    Ok(())
}

/// Widens a sequence without waiting for a skip, which would hide a restore.
pub(super) async fn restore_bounds(
    catalog: &Catalog,
    name: &SequenceName,
    to: Definition,
) -> Result<Definition, Error> {
    let min = Some(to.min_value());
    let max = Some(to.max_value());
    catalog.run(name, |operation| async move { operation.alter(min, max).await }).await
}

/// Copies the journal's entries, and the watermarks that contradict a plan's row, to every
/// location, so that all clients refuse the sequence and any recovery finds them. Moves no row.
#[boxed]
pub(super) async fn publish(catalog: &Catalog, plan: &Plan) -> Result<(), Error> {
    let evidence = &plan.evidence;
    let name = &evidence.name;
    let lost = lost_rows(evidence);
    // A stop is permanent on its handle, so write through a new one.
    let fresh = catalog.for_recovery();

    let decisions = evidence.decisions();
    let instances = &evidence.instances();
    fresh.with_journal(|journal| decisions.publish(journal.of(instances), name)).await?;

    // If the watermark store may have lost writes too, stop the sequence first. Otherwise clients
    // would take the copies below for complete evidence, and repair the row from them (S30). Keys
    // that the operator has supplied prove no loss, because the list may be the wrong one.
    let has_lost_keys =
        evidence.keys.as_ref().is_some_and(|keys| keys.lost > 0) && !evidence.has_key_values;
    let has_lost_writes = has_lost_keys || !lost.is_empty();
    if has_lost_writes && evidence.has_claims() && evidence.may_be_incomplete() {
        fresh.with_journal(|journal| journal.of(instances).stop(name)).await?;
    }

    // If the sequence was moved, also copy the entry that forbids new sequences in this store.
    if decisions.target().is_some() {
        let name = &Kind::Replacement.name();
        fresh.with_journal(|journal| journal.spread(Kind::Replacement, name)).await?;
    }

    if lost.is_empty() && !decisions.show_loss() {
        return Ok(());
    }
    raise_to(&fresh, name, lost).await?;
    catalog.notify_of_loss(name).await
}

/// Like [`publish`], but also records the furthest ID in the application's data as a watermark.
pub(super) async fn publish_with_data(catalog: &Catalog, plan: &Plan) -> Result<(), Error> {
    publish(catalog, plan).await?;

    let Evidence { name, row: Some(row), .. } = &plan.evidence else { return Ok(()) };
    let scanned = plan.evidence.contradictions().filter(|it| matches!(it.source, Source::Data(_)));
    let ids = scanned.filter_map(|seen| row.definition().align(seen.value));
    let rows: Vec<_> = ids.map(|id| Row { timestamp: id.into(), ..*row }).collect();
    raise_to(&catalog.for_recovery(), name, rows).await?;
    catalog.notify_of_loss(name).await
}

/// Returns the rows to publish for the watermarks that contradict the stored row.
fn lost_rows(evidence: &Evidence) -> Vec<Row> {
    let stored_value = evidence.row.map(|row| row.timestamp.value);
    let mut rows = Vec::new();
    for found in &evidence.applicable {
        if !found.watermark.contradicts(evidence.row.as_ref()) {
            continue;
        }

        // A location keeps one watermark for each value. If another attempt has reserved the same
        // value again, only a watermark for the next ID can show that.
        let mut row = found.watermark.row;
        if stored_value == Some(row.timestamp.value)
            && let Some(next) = row.definition().ids_after(row.timestamp.value, 1)
        {
            row.timestamp.value = next.first();
        }
        rows.push(row);
    }
    rows
}

/// Raises a sequence's watermarks to confirmed rows (S18).
pub(super) async fn raise_to(
    catalog: &Catalog,
    name: &SequenceName,
    rows: impl IntoIterator<Item = Row>,
) -> Result<(), Error> {
    let rows = Vec::from_iter(rows);
    if rows.is_empty() {
        return Ok(());
    }
    catalog
        .run(name, |operation| async move {
            for row in rows {
                operation.protocol.raise_watermarks(&row, operation.deadline).await?;
            }
            Ok(())
        })
        .await
}
