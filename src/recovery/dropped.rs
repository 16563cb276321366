//! Moves a dropped sequence past its evidence without putting it back into service.

use super::{Plan, Target, apply};
use crate::catalog::{Catalog, changed, dropping};
use crate::error::Error;
use crate::evidence::{Kind, RepairWrite, Verdict};
use crate::protocol::Retry;
use crate::runtime::boxed;
use crate::store::{Row, Swapped};
use crate::values::{LamportTimestamp, SequenceName};

/// Repeats a drop that the plan's row has lost (S27), and keeps a move that only a backup shows.
pub(super) async fn restore_decisions(catalog: &Catalog, plan: &Plan) -> Result<(), Error> {
    if let Some(target) = plan.evidence.saved_move {
        catalog.close_entry(Kind::Move, &plan.evidence.name, target).await?;
    }
    if plan.evidence.verdict() == Verdict::DropLost {
        dropping::repeat_drop(catalog, &plan.evidence.name, dropping::Clones::Include).await?;
    }
    Ok(())
}

/// Gives every location the evidence of a dropped sequence. No reservation does that, so a new
/// watermark store would otherwise never learn of it.
pub(super) async fn spread(catalog: &Catalog, plan: &Plan) -> Result<(), Error> {
    let catalog = catalog.for_recovery();
    let evidence = &plan.evidence;
    apply::raise_to(&catalog, &evidence.name, evidence.row).await?;
    apply::publish(&catalog, plan).await
}

/// Gives a dropped sequence the value and bounds of its plan's `target`.
pub(super) async fn recover(catalog: &Catalog, plan: &Plan, target: Target) -> Result<(), Error> {
    let evidence = &plan.evidence;
    let Target { value, definition, .. } = target;
    let (rng, _) = catalog.begin().await?;
    let attempt = rng.attempt()?;

    let mut goal = match evidence.repair().goal(evidence.creation, attempt) {
        Some(goal) if goal.created.is_some() && goal.is_per_key() == evidence.is_per_key => goal,
        _ if evidence.is_per_key => Row::parent(definition, rng.creation()?),
        _ => Row::unused(definition, rng.creation()?),
    };
    if !evidence.is_per_key && definition.is_beyond(value, goal.timestamp.value) {
        goal.timestamp = LamportTimestamp::new(value, attempt);
    }

    // Only a backup shows this drop. Without an entry, a repair would put the row into service.
    if evidence.row.is_none() && !evidence.decisions().is_dropped() {
        dropping::add_entry(catalog, &evidence.name).await?;
    }
    write(catalog, &evidence.name, Row { definition: Some(definition), ..goal }).await
}

/// Brings a row that is dropped or missing up to `goal`. A missing row is inserted as dropped, so
/// that no client can reserve from it.
#[boxed]
pub(super) async fn write(catalog: &Catalog, name: &SequenceName, goal: Row) -> Result<(), Error> {
    let goal = Row { definition: Some(goal.definition()), retired: true, written: None, ..goal };
    let write = catalog.run(name, |operation| async move {
        let protocol = &operation.protocol;
        let mut retry = Retry::until(operation.deadline);
        loop {
            let (row, creation) = operation.read_and_complete().await?;
            if row.is_some_and(|row| !row.retired) {
                return Err(changed(protocol.name()));
            }

            let Some(write) = RepairWrite::toward(goal, row, creation) else {
                protocol.record_bounds(goal.definition(), retry.deadline).await?;
                return protocol.raise_watermarks(&row.unwrap_or(goal), retry.deadline).await;
            };

            retry.check(&protocol.state)?;
            if protocol.send_repair(write, &mut retry).await? != Swapped::Applied {
                operation.back_off(&mut retry).await?;
            }
        }
    });
    write.await
}
