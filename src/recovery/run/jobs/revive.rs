//! Returns dropped sequences to service, which undoes any move that has dropped them.
//!
//! The source of a move creates no sequences until the first moved one returns. By then, it must
//! have taken over those that were created in the target, or its clients could create them again
//! from their start. The target must also have dropped them, or both stores would issue their IDs.

use crate::error::Error;
use crate::recovery::answers::Answers;
use crate::recovery::run::decision::{Decision, Planned};
use crate::recovery::run::facts::Facts;
use crate::recovery::run::steps::Step;
use crate::recovery::run::{Input, RecoveryRun};

/// Checks the sequences that a backup has but this store does not, because they may have been
/// created in the target of a move.
pub(in crate::recovery::run) fn check_sequences_of_target(
    decision: &Decision,
    facts: &Facts,
    answers: Answers,
) -> Result<(), Error> {
    let is_undo = decision.sequences.iter().any(undoes_move);
    for (name, saved) in &facts.unknown {
        let is_selected = facts.sequences.contains_key(name);
        let is_final = answers.new_store_lost || saved.iter().any(|saved| saved.is_dropped);

        let remedy = if is_undo && is_final && !is_selected {
            "name it together with the other sequences"
        } else if !is_final && (is_undo || (is_selected && facts.is_replaced)) {
            "keep using that store or, to undo the move, drop the sequence there, write a new \
             backup, and recover it together with the other sequences. If that store is lost, stop \
             its clients, and pass --new-store-lost"
        } else {
            continue;
        };
        let reason = format!("only the new store has it, so nothing was changed; {remedy}");
        return Err(Error::RecoveryBlocked { sequence: name.clone(), reason });
    }
    Ok(())
}

fn undoes_move(sequence: &Planned) -> bool {
    sequence.premises.answers.revive && sequence.is(|plan| plan.evidence.was_moved())
}

impl<I: Input> RecoveryRun<I> {
    /// Applies the plans. Those that undo a move come last, and only if the others have succeeded.
    pub(super) async fn revive(&mut self) -> Result<(), Error> {
        let sequences = &mut self.decision.sequences;
        let mut returning: Vec<_> = sequences.extract_if(.., |it| undoes_move(it)).collect();
        self.take_step(Step::Recover).await?;

        let mut others = self.decision.sequences.iter();
        if let Some(failed) = others.find(|it| it.premises.answers.revive && it.has_failed()) {
            for Planned { name, plan, .. } in &mut returning {
                let reason = format!(
                    "its move was not undone, because `{}` was not recovered; resolve that, and \
                     run the command again",
                    failed.name
                );
                *plan = Err(Error::RecoveryBlocked { sequence: name.clone(), reason });
            }
        }
        self.take_step_for(Step::Recover, returning).await
    }
}
