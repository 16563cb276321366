//! Decides what a run does, from its facts and the operator's answers. Performs no I/O.

use super::earlier::InputKind;
use super::facts::{Examined, Facts};
use super::jobs::{recover, revive, table};
use crate::error::Error;
use crate::recovery::answers::Completeness::Unstated;
use crate::recovery::answers::{Answers, Coverage, Premises, Selection};
use crate::recovery::{Action, Concern, Observation, Plan, Source};
use crate::values::SequenceName;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Job {
    /// Compares the rows with their evidence, for a backup or a move.
    #[default]
    Check,
    Publish,
    Recover,
    /// A recovery that also returns dropped sequences to service.
    Revive,
    /// What a recovery of named sequences comes to if they are unused and the store shows no loss.
    ContinueTables,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Request {
    pub(super) job: Job,
    pub(super) answers: Answers,
}

#[derive(Debug, Default)]
pub(super) struct Decision {
    pub(super) job: Job,
    pub(super) sequences: Vec<Planned>,
    /// Whether the store has lost writes that no earlier run has dealt with.
    pub(super) has_new_loss: bool,
    /// Whether the operator must say if the evidence is complete.
    pub(super) is_unanswered: bool,
}

#[derive(Debug)]
pub(super) struct Planned {
    pub(super) name: SequenceName,
    pub(super) premises: Premises,
    pub(super) plan: Result<Plan, Error>,
    pub(super) part: Part,
    /// Whether the sequence shows lost writes that no earlier run has dealt with.
    pub(super) proves_new_loss: bool,
}

/// What a run does with a sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// Only looks for a loss in it.
    Examined,
    /// Reports that it needs no change, unless it was restored.
    Shown,
    /// Applies its plan, unless that is blocked.
    Included,
}

/// Returns the plans of a run. Fails if the request as a whole must be refused.
pub(super) fn decide(facts: &Facts, request: Request) -> Result<Decision, Error> {
    let answers = request.answers;
    let mut decision = Decision::for_each_sequence(facts, request);
    if matches!(request.job, Job::Check | Job::Publish) {
        return Ok(decision);
    }

    revive::check_sequences_of_target(&decision, facts, answers)?;
    table::check_other_tables(&decision, answers)?;
    if request.job == Job::Recover && table::applies(&decision, facts) {
        table::decide(&mut decision);
    } else {
        recover::decide(&mut decision, facts, answers);
    }

    decision.check_unused_margins(facts, answers);
    decision.require_answer(facts, answers);
    decision.require_earlier_inputs(facts, answers);
    Ok(decision)
}

impl Decision {
    /// Plans each sequence by itself, whatever the others show.
    pub(super) fn for_each_sequence(facts: &Facts, request: Request) -> Self {
        let plan = |(name, Examined { selection, evidence }): (&SequenceName, &Examined)| {
            let premises = facts.premises(request, name, *selection, evidence.as_ref().ok());
            let plan = evidence.clone().map(|evidence| Plan::new(evidence, premises));
            let is_included = *selection != Selection::Unnamed || premises.is_in_doubt();
            let proves_new_loss = facts.margins.shows_restore(name)
                || plan.as_ref().is_ok_and(|plan| proves_new_loss(plan, facts));
            let part = if is_included { Part::Included } else { Part::Examined };
            Planned { name: name.clone(), premises, plan, part, proves_new_loss }
        };
        let sequences: Vec<_> = facts.sequences.iter().map(plan).collect();
        let has_new_loss = facts.shows_new_loss() || sequences.iter().any(|it| it.proves_new_loss);
        Self { job: request.job, sequences, has_new_loss, is_unanswered: false }
    }

    pub(super) fn is_in_doubt(&self) -> bool {
        self.sequences.iter().any(|sequence| sequence.premises.is_in_doubt())
    }

    /// Returns whether the store has lost writes, or the operator has said so.
    pub(super) fn has_loss(&self) -> bool {
        self.has_new_loss || self.is_unanswered || self.is_in_doubt()
    }

    /// Blocks a plan whose operator has given a margin, and so expects a loss that no source shows.
    fn check_unused_margins(&mut self, facts: &Facts, answers: Answers) {
        let has_loss = self.has_loss();
        let is_settled = answers.stated != Unstated || facts.margins.current.is_some();
        let is_unused_margin = |concern: &Concern| matches!(concern, Concern::MarginNotApplied(_));

        for plan in self.sequences.iter_mut().flat_map(|sequence| sequence.plan.as_mut()) {
            if has_loss {
                plan.warnings.retain(|concern| !is_unused_margin(concern));
            } else if !is_settled && plan.evidence.may_be_incomplete() && !may_miss_restore(plan) {
                plan.block_on(is_unused_margin);
            }
        }
    }

    /// Blocks the plans that depend on whether the evidence is complete, if the operator has not
    /// said so. Without a sign of lost writes, these are the plans that could have missed a
    /// restore.
    fn require_answer(&mut self, facts: &Facts, answers: Answers) {
        // An interrupted run may not have stopped every sequence, so the run that continues it must
        // also account for those that the operator has not named.
        let covers_all = facts.margins.current.is_some() && !self.is_unanswered;
        let ends_stops = self.is_in_doubt() && facts.margins.current.is_none();

        for sequence in self.sequences.iter_mut().filter(|it| it.is_included() || covers_all) {
            // The unfinished recovery has moved this sequence for any restore before it.
            let is_settled = answers.completeness() != Unstated
                || facts.margins.is_part_of_current(&sequence.name);
            let Ok(plan) = &mut sequence.plan else { continue };

            if self.is_unanswered && plan.action != Action::Skip {
                plan.block(Concern::Unanswered);
            } else if is_settled || !plan.blockers.is_empty() || !may_miss_restore(plan) {
                // The plan does not depend on an answer.
            } else if ends_stops && plan.action == Action::Keep {
                plan.warnings.push(Concern::MayBeRestored);
                sequence.part = Part::Shown;
            } else {
                plan.block(Concern::MayBeRestored);
                sequence.part = Part::Included;
            }
        }
    }

    /// Blocks the plans that lack a kind of input with which an earlier run would have moved them.
    fn require_earlier_inputs(&mut self, facts: &Facts, answers: Answers) {
        let plans = self.sequences.iter_mut().flat_map(|sequence| sequence.plan.as_mut());
        // The operator presents a key list as current, so it replaces any other input.
        let in_doubt = plans.filter(|it| it.premises.is_in_doubt() && !it.evidence.has_key_list);
        for plan in in_doubt.filter(|plan| plan.target.is_some()) {
            let Some(earlier) = facts.earlier_inputs.get(&plan.evidence.name) else { continue };
            for kind in earlier - &InputKind::of_plan(plan) {
                let concern = Concern::EarlierInput(kind.options());
                if answers.ignore_unreadable {
                    plan.warnings.push(concern);
                } else {
                    plan.block(concern);
                }
            }
        }
    }
}

impl Planned {
    /// Returns whether the sequence has a plan that satisfies `predicate`.
    pub(super) fn is(&self, predicate: impl FnOnce(&Plan) -> bool) -> bool {
        self.plan.as_ref().is_ok_and(predicate)
    }

    pub(super) fn is_included(&self) -> bool {
        self.part == Part::Included
    }

    pub(super) fn has_failed(&self) -> bool {
        !self.is(|plan| plan.action != Action::Blocked)
    }

    pub(super) fn continues_table(&self) -> bool {
        self.is(Plan::continues_table)
    }

    pub(super) fn shows_loss(&self) -> bool {
        self.is(shows_loss)
    }

    pub(super) fn plan_with(&mut self, coverage: Coverage) {
        self.premises.coverage = coverage;
        if let Ok(plan) = &mut self.plan {
            *plan = Plan::new(plan.evidence.clone(), self.premises);
        }
    }
}

/// Returns whether the store has lost writes to a sequence.
fn shows_loss(plan: &Plan) -> bool {
    let evidence = &plan.evidence;
    let is_stored = |it: &Observation| matches!(it.source, Source::Watermark(_) | Source::Records);
    // An unconfirmed jump or an impossible ID from the operator is probably a mistake.
    let is_suspect = |it: &Concern| matches!(it, Concern::LargeJump(_) | Concern::OutOfBounds(_));
    let is_mistake = !evidence.is_per_key && plan.blockers.iter().any(is_suspect);

    evidence.is_awaiting_recovery()
        || evidence.contradictions().any(is_stored)
        || (plan.shows_lost_writes() && !is_mistake)
}

fn proves_new_loss(plan: &Plan, facts: &Facts) -> bool {
    let evidence = &plan.evidence;
    // If the operator names the sequence, its backup may describe another store.
    let is_only_saved = plan.premises.selection == Selection::All
        && evidence.row.is_none()
        && evidence.supplied.saved.iter().any(|saved| !saved.is_dropped);
    let is_known = facts.margins.is_unfinished(&evidence.name) || facts.has_late_keys(evidence);
    ((shows_loss(plan) || is_only_saved) && !is_known) || evidence.decisions().show_loss()
}

/// Returns whether a plan leaves its sequence in service without a margin, although none of its
/// sources would show a restore.
fn may_miss_restore(plan: &Plan) -> bool {
    let evidence = &plan.evidence;
    let is_in_service = plan.target.is_some() && !plan.stays_dropped;
    // The operator presents a key list as current. A scan has no such effect, because its table may
    // have been restored with the store.
    is_in_service && evidence.may_be_incomplete() && !evidence.has_key_list && !plan.is_behind()
}
