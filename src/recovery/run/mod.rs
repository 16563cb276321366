//! One run of a recovery over the whole store.
//!
//! A run gathers its facts (`gather.rs`), turns them and the operator's answers into plans without
//! any I/O (`decision.rs`), and applies those. `jobs/` has what each kind of run decides and does.

mod data;
mod decision;
mod earlier;
mod facts;
mod gather;
mod hosts;
mod id;
mod input;
mod jobs;
mod margins;
mod steps;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use self::decision::{Decision, Job, Part, Planned, Request, decide};
use self::facts::Facts;
use self::gather::Servers;
pub use self::hosts::Host;
pub use self::input::Input;
use super::answers::Completeness::{Complete, Incomplete};
use super::{KeyRecovery, Plan, RecoveryOptions, Unreadable};
use crate::catalog::Catalog;
use crate::error::{Error, invalid};
use crate::values::SequenceName;

/// The recovery behind [`Recovery`](crate::recovery::Recovery), with what `lseq recover` needs
/// besides: evidence from outside the store, the full plans, and a pause before they are applied.
#[derive(Debug)]
pub struct RecoveryRun<I = ()> {
    catalog: Catalog,
    options: RecoveryOptions,
    names: BTreeSet<SequenceName>,
    input: I,
    facts: Facts,
    /// The keys of the per-key sequences, which may be too many to keep in memory with the facts.
    keys: BTreeMap<SequenceName, KeyRecovery>,
    decision: Decision,
}

impl RecoveryRun {
    /// Prepares a recovery of every sequence that the store or its watermarks know.
    pub fn new(catalog: &Catalog, options: RecoveryOptions) -> Self {
        Self::with_input(catalog, options, ())
    }
}

impl<I: Input> RecoveryRun<I> {
    /// Like [`new`](RecoveryRun::new), with evidence from outside the store.
    pub fn with_input(catalog: &Catalog, options: RecoveryOptions, input: I) -> Self {
        Self {
            catalog: catalog.clone(),
            options,
            names: BTreeSet::new(),
            input,
            facts: Facts::default(),
            keys: BTreeMap::new(),
            decision: Decision::default(),
        }
    }

    /// See [`Recovery::only`](crate::recovery::Recovery::only).
    #[must_use]
    pub fn only(mut self, names: impl IntoIterator<Item = SequenceName>) -> Self {
        self.names.extend(names);
        self
    }

    /// Gathers the evidence and proposes a [plan](Self::plans) for each sequence. Changes nothing.
    pub async fn plan(&mut self) -> Result<(), Error> {
        self.plan_job(self.requested_change(), Servers::Ignore).await
    }

    /// Like [`plan`](Self::plan), but first asks running servers for their evidence, so that the
    /// plans can be [applied](Self::apply).
    pub async fn prepare(&mut self) -> Result<(), Error> {
        self.plan_job(self.requested_change(), Servers::Ask).await
    }

    /// Carries out the plans, and waits until running servers have had time to react and the
    /// changes are on disk. Fails if any plan is blocked or fails.
    pub async fn apply(&mut self) -> Result<(), Error> {
        match self.decision.job {
            Job::Recover | Job::Revive => self.recover().await,
            Job::ContinueTables => self.continue_tables().await,
            Job::Publish => self.publish_evidence().await,
            Job::Check => Ok(()),
        }
    }

    /// Prepares the plans and applies them.
    pub async fn execute(&mut self) -> Result<(), Error> {
        self.prepare().await?;
        self.apply().await
    }

    /// Copies this host's evidence of lost writes to the store, and moves no row.
    pub async fn publish(&mut self) -> Result<(), Error> {
        self.plan_job(Job::Publish, Servers::Ignore).await?;
        self.apply().await
    }

    /// Gathers the evidence for a caller that only [checks](Self::check_healthy) the store.
    pub async fn survey(&mut self) -> Result<(), Error> {
        self.plan_job(Job::Check, Servers::Ignore).await
    }

    pub(super) async fn survey_with_servers(&mut self) -> Result<(), Error> {
        self.plan_job(Job::Check, Servers::Ask).await
    }

    fn requested_change(&self) -> Job {
        if self.options.answers.revive { Job::Revive } else { Job::Recover }
    }

    async fn plan_job(&mut self, job: Job, servers: Servers) -> Result<(), Error> {
        let mut answers = self.options.answers;
        if job == Job::Publish {
            // No margin is applied, so nothing depends on the evidence of other hosts.
            answers.stated = Complete;
        } else if answers.stated == Incomplete && answers.margin == Some(0) {
            return Err(invalid("incomplete evidence needs a margin of at least 1"));
        }

        // S5: sequences may have stopped on the caller's handle.
        let mut locations = self.catalog.store.locations().options();
        if answers.all_watermarks {
            locations = locations.with_copies();
        }
        self.catalog.store = self.catalog.store.with_watermarks(locations);
        self.catalog.notice_error = Arc::default();
        (self.facts, self.keys, self.decision) = Default::default();

        let request = Request { job, answers };
        self.gather(request, servers).await?;
        self.decision = decide(&self.facts, request)?;
        Ok(())
    }

    /// Returns the plan of each sequence in the latest run, or the reason why it failed.
    pub fn plans(&self) -> impl Iterator<Item = (&SequenceName, Result<&Plan, &Error>)> {
        let shown = self.decision.sequences.iter().filter(|it| it.part != Part::Examined);
        shown.map(|sequence| (&sequence.name, sequence.plan.as_ref()))
    }

    /// Returns the sequences that have lost writes, but were not named and stay stopped.
    pub fn omitted(&self) -> impl Iterator<Item = &SequenceName> {
        let omitted = self.decision.sequences.iter().filter(|it| it.part == Part::Examined);
        omitted.filter(|sequence| sequence.shows_loss()).map(|sequence| &sequence.name)
    }

    /// Returns the watermark locations that could not be listed, and were ignored.
    pub fn unlisted(&self) -> &[Unreadable] {
        &self.facts.unlisted
    }

    /// Returns whether the operator must say if the evidence is complete. The plans assume it.
    pub fn is_unanswered(&self) -> bool {
        self.decision.is_unanswered
    }

    /// Returns the sequences that the run leaves alone while it recovers stopped ones, although
    /// they may have been restored.
    pub fn unproven(&self) -> impl Iterator<Item = &SequenceName> {
        let shown = self.decision.sequences.iter().filter(|it| it.part == Part::Shown);
        shown.map(|sequence| &sequence.name)
    }

    /// Returns whether the run has found no loss, and each of its sequences continues a table.
    pub fn only_continues_tables(&self) -> bool {
        self.decision.job == Job::ContinueTables
            && self.decision.sequences.iter().all(Planned::continues_table)
    }

    /// Returns the ID of the recovery that the latest run has left unfinished, or was refused for.
    pub fn unfinished(&self) -> Option<Uuid> {
        self.facts.margins.current
    }

    /// Returns how many lost recoveries the margins of that recovery allow for.
    pub fn lost_recoveries(&self) -> u8 {
        self.facts.margins.lost_recoveries
    }

    /// Returns whether the operator must choose between continuing a recovery and starting over.
    pub fn needs_choice(&self) -> bool {
        self.facts.margins.needs_choice
    }

    /// Returns whether any sequence moves by the margin because the evidence may be incomplete.
    pub fn is_in_doubt(&self) -> bool {
        self.decision.is_in_doubt()
    }

    /// Returns the time since the last recovery that the store records, unless one is unfinished or
    /// the store has lost writes since. A recovery without a margin may leave no record.
    pub fn time_since_last(&self) -> Option<Duration> {
        self.facts.margins.time_since_finished().filter(|_| !self.decision.has_new_loss)
    }

    /// Returns the caller's input.
    pub fn input(&self) -> &I {
        &self.input
    }
}
