//! Moves a dropped sequence past its evidence without putting it back into service.

use uuid::Uuid;

use super::Plan;
use crate::catalog::{Catalog, Operation, changed};
use crate::error::Error;
use crate::evidence::{Kind, Verdict};
use crate::store::{Change, Row};
use crate::values::{Definition, LamportTimestamp, SequenceName};

impl Catalog {
    /// Repeats a drop that the plan's row has lost (S27), and keeps a move that only a backup shows.
    pub(super) async fn repair(&self, plan: &Plan) -> Result<(), Error> {
        if let Some(target) = plan.evidence.saved_move {
            self.set_entry(Kind::Move, &plan.evidence.name, false, target).await?;
        }
        if plan.evidence.verdict() == Verdict::DropLost {
            self.repeat_drop(&plan.evidence.name, true).await?;
        }
        Ok(())
    }

    /// Gives every location the evidence of a dropped sequence. No reservation does that, so a new
    /// independent store would otherwise never learn of it.
    pub(super) async fn spread_drop(&self, plan: &Plan) -> Result<(), Error> {
        let (catalog, evidence) = (self.for_recovery(), &plan.evidence);
        catalog.raise_to(&evidence.name, evidence.row).await?;
        catalog.publish(plan).await
    }

    /// Gives the dropped `row` a later value and wider bounds.
    pub(super) async fn advance_dropped(
        &self,
        name: &SequenceName,
        mut row: Row,
        value: i64,
        definition: Definition,
    ) -> Result<(), Error> {
        self.run(name, |operation| async move {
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
    pub(super) async fn restore_dropped(
        &self,
        plan: &Plan,
        value: i64,
        definition: Definition,
    ) -> Result<(), Error> {
        let (is_per_key, creation) = (plan.evidence.is_per_key, plan.evidence.creation);
        self.run(&plan.evidence.name, |operation| async move {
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
        self.add_drop_entry(&plan.evidence.name).await
    }

    /// Gives a row that was written as dropped its entry in the journal.
    pub(super) async fn add_drop_entry(&self, name: &SequenceName) -> Result<(), Error> {
        self.run(name, |Operation { protocol, deadline, .. }| async move {
            match protocol.position(deadline).await?.evidence.decisions.drop() {
                Some(_) => Ok(()),
                None => protocol.decide(Kind::Drop, true, Uuid::nil(), deadline).await,
            }
        })
        .await
    }
}
