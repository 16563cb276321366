//! Carries out or publishes the plan for one sequence.

use super::{Action, Evidence, Plan, Target, dropped, parent};
use crate::catalog::{Advance, Catalog, moves};
use crate::error::Error;
use crate::evidence::Kind;
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::{Definition, SequenceName};

#[boxed]
pub(super) async fn recover(catalog: &Catalog, plan: &Plan) -> Result<(), Error> {
    let name = &plan.evidence.name;
    let Some(target) = plan.approved_target()? else { return Ok(()) };
    let Target { value, definition, .. } = target;
    // S5: the sequence may have stopped on the caller's handle.
    let catalog = catalog.for_recovery();
    if plan.keys.as_ref().is_some_and(|keys| keys.outdated() > 0) {
        return Err(plan.blocked("its keys must be advanced by `KeyRecovery::execute`"));
    }
    if plan.evidence.is_per_key {
        return parent::recover(&catalog, plan, target).await;
    }
    dropped::restore_decisions(&catalog, plan).await?;
    let (row, _) = catalog.read_row(name).await?;
    let stored = row.map_or(definition, |row| row.definition());
    // If the row has changed since planning, recreating it could undo a new drop.
    let is_recreated = matches!(plan.action, Action::Restore | Action::Revive)
        && (row == plan.evidence.effective_row()
            || row.is_some_and(|row| row.retired && plan.evidence.explains(&row)));
    // A sequence counts as moved until its row covers the IDs of the other store.
    let returns = is_recreated && plan.evidence.was_moved;
    if plan.stays_dropped || returns {
        dropped::recover(&catalog, plan, target).await?;
        if plan.stays_dropped {
            return Ok(());
        }
        moves::forget_move(&catalog, name).await?;
    }
    // S12: planning has already checked the jump.
    let above = |value| Advance { is_recovery: true, ..Advance::above(value).max_jump(u64::MAX) };
    if is_recreated {
        // A dropped sequence cannot be altered, so it returns with its stored bounds.
        let value = if stored.is_beyond(value, stored.end()) { stored.end() } else { value };
        catalog.advance(name, above(value).recreate(definition)).await?;
    }
    if !definition.widens_to(&stored) {
        restore_bounds(&catalog, name, definition).await?;
    }
    let expected = plan.evidence.row.filter(|_| plan.is_conditional).map(|row| row.timestamp);
    catalog.advance(name, Advance { expected, ..above(value) }).await?;
    // S18: an advance that does not move the row leaves the watermarks alone.
    raise_to(&catalog, name, catalog.read_row(name).await?.0).await?;
    catalog.store.flush_records(catalog.timeout).await;
    Ok(())
}

/// Widens a sequence without waiting for a skip, of which this recovery may be a part.
pub(super) async fn restore_bounds(
    catalog: &Catalog,
    name: &SequenceName,
    to: Definition,
) -> Result<Definition, Error> {
    let (min, max) = (Some(to.min_value()), Some(to.max_value()));
    catalog.run(name, |operation| async move { operation.alter(min, max).await }).await
}

/// Copies the journal's entries, and the watermarks that contradict a plan's row, to every
/// location, so that all clients refuse the sequence and any recovery finds them. Moves no row.
#[boxed]
pub(super) async fn publish(catalog: &Catalog, plan: &Plan) -> Result<(), Error> {
    let Evidence { name, row, applicable, .. } = &plan.evidence;
    let watermarks = applicable.iter().map(|found| found.watermark);
    let ahead = watermarks.filter(|watermark| watermark.contradicts(row.as_ref()));
    let mut rows: Vec<_> = ahead.map(|watermark| watermark.row).collect();
    // A location keeps one watermark for each value. If another attempt has reserved the same
    // value again, only a watermark for the next ID can show that.
    for tied in rows
        .iter_mut()
        .filter(|it| row.is_some_and(|row| row.timestamp.value == it.timestamp.value))
    {
        let next = tied.definition().ids_after(tied.timestamp.value, 1);
        tied.timestamp.value = next.map_or(tied.timestamp.value, |ids| ids.first());
    }
    let (fresh, decisions) = (catalog.for_recovery(), plan.evidence.decisions());
    let instances = &plan.evidence.instances();
    fresh.with_journal(|journal| decisions.publish(journal.of(instances), name)).await?;
    // S30: clients would take the copies in the watermark store for complete evidence.
    let has_lost_keys =
        plan.keys.as_ref().is_some_and(|keys| keys.lost > 0) && !plan.evidence.has_key_values;
    if (has_lost_keys || !rows.is_empty())
        && plan.evidence.has_claims()
        && plan.evidence.may_be_incomplete()
    {
        fresh.with_journal(|journal| journal.of(instances).stop(name)).await?;
    }
    if decisions.target().is_some() {
        let name = &Kind::Replacement.name();
        fresh.with_journal(|journal| journal.spread(Kind::Replacement, name)).await?;
    }
    if rows.is_empty() && !decisions.show_loss() {
        return Ok(());
    }
    raise_to(&fresh, name, rows).await?;
    notify_of_loss(catalog, name).await
}

/// Tells followers to check a sequence, if the store has notices.
pub(super) async fn notify_of_loss(catalog: &Catalog, name: &SequenceName) -> Result<(), Error> {
    match catalog.request_evidence(name).await {
        Err(Error::Refused { .. }) => Ok(()),
        result => result,
    }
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

/// Makes every client refuse a sequence until an operator has recovered it (S25).
pub(super) async fn stop(catalog: &Catalog, name: &SequenceName) -> Result<(), Error> {
    catalog.with_journal(|journal| journal.stop(name)).await?;
    notify_of_loss(catalog, name).await
}
