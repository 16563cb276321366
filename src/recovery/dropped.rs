//! Moves a dropped sequence past its evidence without putting it back into service.

use uuid::Uuid;

use super::{Plan, apply};
use crate::catalog::{Catalog, Operation, changed, dropping};
use crate::error::Error;
use crate::evidence::{Kind, Verdict};
use crate::runtime::boxed;
use crate::store::{Change, Row};
use crate::values::{Definition, LamportTimestamp, SequenceName};

/// Repeats a drop that the plan's row has lost (S27), and keeps a move that only a backup shows.
pub(super) async fn restore_decisions(catalog: &Catalog, plan: &Plan) -> Result<(), Error> {
    if let Some(target) = plan.evidence.saved_move {
        catalog.set_entry(Kind::Move, &plan.evidence.name, false, target).await?;
    }
    if plan.evidence.verdict() == Verdict::DropLost {
        dropping::repeat_drop(catalog, &plan.evidence.name, true).await?;
    }
    Ok(())
}

/// Gives every location the evidence of a dropped sequence. No reservation does that, so a new
/// independent store would otherwise never learn of it.
pub(super) async fn spread(catalog: &Catalog, plan: &Plan) -> Result<(), Error> {
    let (catalog, evidence) = (catalog.for_recovery(), &plan.evidence);
    apply::raise_to(&catalog, &evidence.name, evidence.row).await?;
    apply::publish(&catalog, plan).await
}

/// Gives the dropped `row` a later value and wider bounds.
pub(super) async fn advance(
    catalog: &Catalog,
    name: &SequenceName,
    mut row: Row,
    value: i64,
    definition: Definition,
) -> Result<(), Error> {
    catalog
        .run(name, |operation| async move {
            let to = LamportTimestamp::new(value, operation.protocol.rng.attempt()?);
            let widen = (definition != row.definition()).then_some(Change::Widen { definition });
            let advance = (value != row.timestamp.value).then_some(Change::Move { to });
            for change in widen.into_iter().chain(advance) {
                if !operation.try_change(&row, change).await? {
                    return Err(changed(operation.protocol.name()));
                }
                row = row.changed(change);
            }
            operation.protocol.raise_watermarks(&row, operation.deadline).await
        })
        .await
}

/// Recreates a lost row as dropped, in one write, so that no client can reserve from it.
pub(super) async fn restore(
    catalog: &Catalog,
    plan: &Plan,
    value: i64,
    definition: Definition,
) -> Result<(), Error> {
    let (is_per_key, creation) = (plan.evidence.is_per_key, plan.evidence.creation);
    catalog
        .run(&plan.evidence.name, |operation| async move {
            let row = if is_per_key {
                Row::parent(definition, operation.protocol.rng.creation()?)
            } else {
                operation.new_row_at(value, definition)?
            };
            let is_restored =
                operation.replace(None, creation, row.changed(Change::Retire)).await?;
            if is_restored { Ok(()) } else { Err(changed(operation.protocol.name())) }
        })
        .await?;
    add_entry(catalog, &plan.evidence.name).await
}

/// Gives a row that was written as dropped its entry in the journal.
#[boxed]
pub(super) async fn add_entry(catalog: &Catalog, name: &SequenceName) -> Result<(), Error> {
    catalog
        .run(name, |Operation { protocol, deadline, .. }| async move {
            match protocol.position(deadline).await?.evidence.decisions.drop() {
                Some(_) => Ok(()),
                None => protocol.decide(Kind::Drop, true, Uuid::nil(), deadline).await,
            }
        })
        .await
}
