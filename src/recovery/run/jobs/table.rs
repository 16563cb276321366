//! Lets a sequence that has issued nothing continue the IDs of an existing table.
//!
//! Such a sequence is behind its table for one of two reasons: another generator has filled the
//! table, or a restore has undone all its reservations. Its own evidence is the same in both cases,
//! so this job applies only if the rest of the store shows no loss. Otherwise the run is a
//! recovery, which asks the operator.

use tokio::time::Instant;

use crate::error::Error;
use crate::recovery::Plan;
use crate::recovery::answers::Completeness::Unstated;
use crate::recovery::answers::{Answers, Selection};
use crate::recovery::run::decision::{Decision, Job, Planned};
use crate::recovery::run::facts::Facts;
use crate::recovery::run::steps::Step;
use crate::recovery::run::{Input, RecoveryRun};

pub(in crate::recovery::run) fn applies(decision: &Decision, facts: &Facts) -> bool {
    let is_stopped = |it: &Planned| is_named(it) && facts.margins.is_open(&it.name);
    decision.sequences.iter().any(Planned::continues_table)
        && !decision.sequences.iter().any(is_stopped)
        && other_losses(decision).next().is_none()
        && !facts.shows_new_loss()
        && facts.margins.current.is_none()
}

/// Leaves alone every sequence that the operator has not named.
pub(in crate::recovery::run) fn decide(decision: &mut Decision) {
    decision.job = Job::ContinueTables;
    decision.has_new_loss = false;
    decision.sequences.retain(is_named);
}

/// Fails if the only sign of a restore is that further unused sequences are behind their tables.
///
/// Neither guess is harmless: moving every sequence cannot be undone, and moving only the named
/// ones lets the others overwrite rows.
pub(in crate::recovery::run) fn check_other_tables(
    decision: &Decision,
    answers: Answers,
) -> Result<(), Error> {
    let continued = decision.sequences.iter().find(|sequence| sequence.continues_table());
    let Some(Planned { name, .. }) = continued else { return Ok(()) };

    let is_unused =
        |it: &Planned| !it.premises.is_in_doubt() && it.is(Plan::is_unused_behind_table);
    let others: Vec<_> = other_losses(decision).map(|other| format!("`{}`", other.name)).collect();
    if others.is_empty()
        || !other_losses(decision).all(is_unused)
        || answers.completeness() != Unstated
    {
        return Ok(());
    }

    let reason = format!(
        "nothing was changed, because other unused sequences are behind their tables too: {}. If \
         the store was restored or truncated, pass --incomplete, which moves every sequence. If \
         another generator has filled those tables, add these names to the command",
        others.join(", ")
    );
    Err(Error::RecoveryBlocked { sequence: name.clone(), reason })
}

fn other_losses(decision: &Decision) -> impl Iterator<Item = &Planned> {
    decision.sequences.iter().filter(|it| it.proves_new_loss && !it.continues_table())
}

fn is_named(sequence: &Planned) -> bool {
    sequence.premises.selection == Selection::Named
}

impl<I: Input> RecoveryRun<I> {
    pub(in crate::recovery::run) async fn continue_tables(&mut self) -> Result<(), Error> {
        let began = Instant::now();
        self.take_step(Step::Recover).await?;
        self.announce_changes().await?;
        self.await_disks(began).await
    }
}
