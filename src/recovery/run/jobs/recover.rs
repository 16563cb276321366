//! Recovers a store that may have lost writes.
//!
//! A crash or a restore rarely affects only one sequence. Unless the evidence is complete, a loss
//! in any sequence may therefore have affected all of them, and each moves by the margin.

use tokio::time::Instant;

use crate::catalog::{Batch, identity};
use crate::error::Error;
use crate::evidence::{Identities, Journal, Kind, Subject, refused};
use crate::recovery::answers::Completeness::{Complete, Incomplete, Unstated};
use crate::recovery::answers::{Answers, Coverage};
use crate::recovery::apply::{Ending, end_stop};
use crate::recovery::run::decision::{Decision, Job, Part, Planned};
use crate::recovery::run::facts::Facts;
use crate::recovery::run::steps::Step;
use crate::recovery::run::{Input, RecoveryRun};
use crate::recovery::{Action, Concern, Plan};

/// Decides which sequences may have lost writes that no evidence shows, and whether that needs an
/// answer from the operator.
pub(in crate::recovery::run) fn decide(decision: &mut Decision, facts: &Facts, answers: Answers) {
    let Decision { sequences, has_new_loss, is_unanswered, .. } = decision;
    let has_all_evidence = |it: &Planned| it.is(|plan| !plan.evidence.may_be_incomplete());
    // A loss that the watermark store does not cover shows that a client bypasses it.
    let is_bypassed = sequences.iter().any(|it| it.shows_loss() && !has_all_evidence(it));

    let falls_into_doubt = |sequence: &Planned| {
        let may_lack_evidence = match answers.completeness() {
            Complete => false,
            Incomplete => true,
            Unstated => is_bypassed || !has_all_evidence(sequence),
        };
        let may_have_lost_keys =
            sequence.is(|plan| facts.has_late_keys(&plan.evidence) || has_lost_parent(plan));
        (*has_new_loss || may_have_lost_keys) && may_lack_evidence
    };

    // The operator must consent to a gap in IDs that should be consecutive, and may not know of the
    // loss when asking to continue a table. The evidence of an emptied store may lack whole
    // sequences.
    let mut undecided: Vec<_> =
        sequences.iter_mut().filter(|sequence| !sequence.premises.is_in_doubt()).collect();
    let needs_answer = |sequence: &&mut Planned| {
        sequence.continues_table() || (falls_into_doubt(sequence) && sequence.is(would_gain_gaps))
    };
    *is_unanswered = answers.completeness() == Unstated
        && (facts.lost_protection.is_some() || undecided.iter().any(needs_answer));

    for sequence in &mut undecided {
        let is_in_doubt = falls_into_doubt(sequence);
        if is_in_doubt {
            sequence.part = Part::Included;
        }
        if is_in_doubt && !*is_unanswered {
            sequence.plan_with(Coverage::InDoubt);
        } else if *is_unanswered || (sequence.is(is_strict) && has_all_evidence(sequence)) {
            // Until the operator has answered, the plans show the smallest change.
            sequence.plan_with(Coverage::Complete);
        }
    }
}

/// Returns whether a margin would put a gap that the operator has not chosen into numbers that are
/// meant to be consecutive.
fn would_gain_gaps(plan: &Plan) -> bool {
    let is_chosen = plan.premises.margin().is_some() && plan.is_behind();
    let is_in_service = plan.action != Action::Skip && !plan.stays_dropped;
    is_in_service && (plan.evidence.is_per_key || (is_strict(plan) && !is_chosen))
}

fn is_strict(plan: &Plan) -> bool {
    !plan.evidence.is_per_key && plan.evidence.definition.is_some_and(|it| it.is_strict())
}

/// Returns whether a per-key sequence returns to service without its parent row, so that any of its
/// keys may be gone.
fn has_lost_parent(plan: &Plan) -> bool {
    let evidence = &plan.evidence;
    evidence.is_per_key && evidence.row.is_none() && plan.target.is_some() && !plan.stays_dropped
}

impl<I: Input> RecoveryRun<I> {
    pub(in crate::recovery::run) async fn recover(&mut self) -> Result<(), Error> {
        self.check_emptied_store()?;
        let began = Instant::now();
        let is_answered = !self.decision.is_unanswered;
        let has_loss = self.decision.has_loss();

        // Stop the sequences that need the margin first, so that an interrupted run cannot leave
        // one in service without it. The same goes for keys, which can take a long time.
        if is_answered {
            self.record_inputs().await?;
            self.facts.margins.open(&self.catalog, &self.decision).await?;
        }
        self.note_replaced_store().await?;
        self.take_step(Step::Stop).await.inspect_err(|_| self.decision.sequences.clear())?;
        if self.decision.job == Job::Revive {
            self.revive().await?;
        } else {
            self.take_step(Step::Recover).await?;
        }
        if has_loss && is_answered {
            self.end_restore_stops().await?;
        }
        self.announce_changes().await?;

        if has_loss && self.omitted().next().is_none() {
            // The hosts that have published their evidence must not count in the next recovery.
            self.close_hosts().await?;
            self.record_signs().await?;
        }
        self.await_disks(began).await?;
        if is_answered {
            self.restore_protection().await?;
        }
        self.facts.margins.finish(&self.catalog).await.map_err(Error::after_change)?;

        let unproven = self.decision.sequences.iter().find(|it| it.part == Part::Shown);
        let unproven = unproven.and_then(|sequence| sequence.plan.as_ref().ok());
        unproven.map_or(Ok(()), |plan| Err(plan.blocked(Concern::MayBeRestored)))
    }

    /// Lets the callers of ID servers accept this store if it receives a sequence that it has no
    /// record of. That comes from a store whose identity may be lost too.
    async fn note_replaced_store(&self) -> Result<(), Error> {
        let is_foreign = |plan: &Plan| {
            let is_new = plan.continues_table();
            plan.action == Action::Restore && plan.evidence.creation.is_none() && !is_new
        };
        if !self.decision.sequences.iter().any(|it| it.is_included() && it.is(is_foreign)) {
            return Ok(());
        }

        let unknown = Identities { has_unknown: true, ..Identities::default() };
        match identity::add(&self.catalog.for_recovery(), &unknown).await {
            // The plans report a location that cannot be used.
            Err(Error::Refused { .. }) => Ok(()),
            added => added.map(drop),
        }
    }

    /// Fails if no source names any sequence of an emptied store. If that returned to service, a
    /// client could create each of them from its start.
    fn check_emptied_store(&self) -> Result<(), Error> {
        if self.facts.lost_protection.is_none() || !self.decision.sequences.is_empty() {
            return Ok(());
        }
        Err(self.catalog.store.refused(refused(
            "the store has lost its contents, and no evidence names its sequences; nothing was \
             changed",
            "pass --from with its latest backup, or --config with a file that lists its tables \
             under [columns]. If its IDs no longer matter, drop the keyspace and start again",
        )))
    }

    /// Ends the remaining stops for a restore (S39): those of sequences that needed no change, and
    /// those that a client has written during this run.
    async fn end_restore_stops(&self) -> Result<(), Error> {
        let entries = self.list_entries(Kind::Margin).await?;
        let is_due = |it: &&Planned| {
            // The cluster's signs stop a sequence without an entry.
            let is_stopped = entries.get(&it.name).is_some_and(|entry| entry.is_restore_stop())
                || self.facts.margins.shows_restore(&it.name);
            is_stopped && !it.has_failed() && it.part != Part::Shown
        };
        let due = self.decision.sequences.iter().filter(is_due);
        let recovered = due.filter(|it| it.is_included() || !it.shows_loss());
        let plans: Vec<_> = recovered.flat_map(|sequence| &sequence.plan).collect();

        let ended = Batch::new(&self.catalog).try_run(plans, |catalog, plan| async move {
            end_stop(&catalog, plan, Ending::RestoreOnly).await
        });
        ended.await.map(drop)
    }

    /// Lets clients create sequences again after a restore (S43).
    async fn record_signs(&self) -> Result<(), Error> {
        let Some(signs) = &self.facts.signs else { return Ok(()) };
        let record = |journal| Journal::record_signs(journal, Subject::Store, signs);
        self.catalog.with_journal(record).await.map_err(Error::after_change)
    }

    /// Returns an emptied store to service (S32). The recovered rows must already be on disk, or a
    /// crash could leave the store in service without them.
    async fn restore_protection(&mut self) -> Result<(), Error> {
        let Some(protection) = self.facts.lost_protection else { return Ok(()) };
        let began = Instant::now();
        let catalog = self.catalog.for_recovery();
        let restored = catalog.with_journal(|journal| journal.restore_declaration(protection));
        restored.await.map_err(Error::after_change)?;

        // With `skip-ahead`, this also records the nodes' start times again, without which a crash
        // would go unnoticed.
        self.await_disks(began).await
    }
}
