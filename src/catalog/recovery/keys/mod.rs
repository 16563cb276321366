//! Recovery of the keys of a per-key sequence.
//!
//! Keys have no watermarks or records, so all evidence about them comes from the caller.

mod advance;
mod table;
mod values;

pub use self::advance::KeyAdvance;
pub use self::values::KeyValues;
use super::{Concern, Plan, RecoveryOptions};
use crate::catalog::Catalog;
use crate::error::{Error, invalid};
use crate::values::{InvalidName, SequenceName};

/// A proposed recovery of a per-key sequence and its keys.
#[derive(Debug)]
pub struct KeyRecovery {
    catalog: Catalog,
    plan: Plan,
    values: KeyValues,
    advance: KeyAdvance,
    ignore_unreadable: bool,
}

impl Catalog {
    /// Compares the keys of a per-key sequence with `values` and proposes a recovery. Changes
    /// nothing. `on_progress` receives the number of keys done and their total.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidOption`] unless `values` has the [definition](super::Evidence::definition)
    /// that [`plan_recovery`](Self::plan_recovery) finds. Otherwise see [`KeyValues::check`].
    pub async fn plan_key_recovery<N>(
        &self,
        name: N,
        options: &RecoveryOptions,
        mut values: KeyValues,
        on_progress: impl FnMut(u64, u64) + Send,
    ) -> Result<KeyRecovery, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let options = options.clone().per_key(true);
        // S5: the sequence may have stopped on the caller's handle.
        let catalog = Self { store: self.store.fresh(), ..self.clone() };
        let mut plan = catalog.plan_recovery(name, &options).await?;
        let mut advance = KeyAdvance::default().max_jump(options.max_jump);
        if let Some(target) = plan.target {
            if target.definition != values.definition {
                return Err(invalid("the key values were collected for another definition"));
            }
            advance = advance.margin(target.margin);
            let keys = catalog.keys_unchecked(&plan.evidence.name, target.definition).await?;
            let report = values.check(&keys, advance, on_progress).await?;
            plan = Plan::new(plan.evidence, Some(report), &options);
        }
        let ignore_unreadable = options.ignore_unreadable;
        Ok(KeyRecovery { catalog, plan, values, advance, ignore_unreadable })
    }
}

impl KeyRecovery {
    /// Returns the proposal.
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Advances the keys, and then restores the parent row if needed (S22). Returns the plan with
    /// the changes that were made to the keys.
    ///
    /// # Errors
    ///
    /// See [`Catalog::recover`]. After an interruption, a lost or dropped sequence stays stopped.
    pub async fn execute(self, on_progress: impl FnMut(u64, u64) + Send) -> Result<Plan, Error> {
        let Self { catalog, mut plan, mut values, advance, ignore_unreadable } = self;
        let Some(target) = plan.approved_target()? else { return Ok(plan) };
        let keys = catalog.keys_unchecked(&plan.evidence.name, target.definition).await?;
        let report = values.advance(&keys, advance, on_progress).await?;
        if report.failed > 0 && !ignore_unreadable {
            return Err(plan.blocked(Concern::KeysFailed(report.failed)));
        }
        plan.keys = Some(report);
        catalog.recover_parent(&plan, target.definition).await?;
        Ok(plan)
    }
}
