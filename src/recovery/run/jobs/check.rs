//! Tells a backup or a move whether the rows can be trusted.

use crate::error::{Error, Suggestion};
use crate::evidence::lost_declaration;
use crate::recovery::run::{Input, RecoveryRun};
use crate::values::SequenceName;

impl<I: Input> RecoveryRun<I> {
    /// Returns the sequences that wait for a recovery, but do not suggest that the others have lost
    /// writes.
    pub fn stopped_alone(&self) -> impl Iterator<Item = &SequenceName> {
        let stopped = self.decision.sequences.iter().filter(|it| {
            self.facts.margins.is_open(&it.name)
                && !it.proves_new_loss
                && it.is(|plan| plan.evidence.row.is_some() && plan.evidence.unreadable.is_empty())
        });
        stopped.map(|sequence| &sequence.name)
    }

    /// Fails unless the latest plans show every sequence that is not exempt to be healthy.
    pub fn check_healthy(&self, is_exempt: impl Fn(&SequenceName) -> bool) -> Result<(), Error> {
        if self.facts.lost_protection.is_some() {
            return Err(self.catalog.store.refused(lost_declaration()));
        }
        for sequence in self.decision.sequences.iter().filter(|it| !is_exempt(&it.name)) {
            let plan = sequence.plan.as_ref().map_err(Error::clone)?;
            let is_stopped = self.facts.margins.is_open(&sequence.name);
            if !sequence.shows_loss() && !is_stopped {
                plan.approved_target()?;
                continue;
            }

            let is_repairable = plan.evidence.is_repairable();
            let command = if is_repairable { Suggestion::Init } else { Suggestion::Recover };
            return Err(plan.blocked(if plan.evidence.may_be_dropping() && !is_stopped {
                format!(
                    "its drop is unfinished; wait for the drop, then run this command again. If \
                     this error remains, the drop was interrupted or lost, so run {command}"
                )
            } else if self.facts.margins.shows_restore(&sequence.name) {
                format!("the whole store has lost writes, as in a restore; run {command}")
            } else {
                format!("it has lost writes; run {command}")
            }));
        }
        Ok(())
    }
}
