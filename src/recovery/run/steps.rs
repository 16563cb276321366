//! The writes and waits that the jobs share.

use std::collections::BTreeMap;

use futures_util::future::try_join;
use tokio::time::Instant;
use uuid::Uuid;

use super::decision::Planned;
use super::facts::Facts;
use super::margins::Written;
use super::{Input, RecoveryRun};
use crate::catalog::{Batch, Catalog, admission, disk};
use crate::error::Error;
use crate::evidence::Kind;
use crate::recovery::keys::Progress;
use crate::recovery::{
    Action, Concern, KeyRecovery, Plan, Target, apply, apply_plan, dropped, parent, transfer,
};
use crate::runtime::boxed;
use crate::store::StoreErrorKind;

/// What a run does with all of its sequences before it goes on.
#[derive(Clone, Copy)]
pub(super) enum Step {
    /// Makes all clients refuse what has lost writes and is not recovered at once (S19).
    Stop,
    /// Applies the plans, and returns their sequences to service.
    Recover,
    Publish,
}

impl Step {
    /// Returns the sequence's new margin entry, if the step has written one.
    #[boxed]
    async fn take<'a>(
        self,
        catalog: &'a Catalog,
        sequence: &'a mut Planned,
        keys: Option<&'a mut KeyRecovery>,
        facts: &'a Facts,
        on_progress: &'a mut Progress<'_>,
    ) -> Result<Written, Error> {
        let is_due = sequence.is_included() && !sequence.has_failed();
        let Ok(plan) = &mut sequence.plan else { return Ok(None) };
        match (self, keys) {
            (Self::Stop, keys) => stop(catalog, plan, keys, is_due, on_progress).await?,
            (Self::Recover, _) if !is_due => {}
            (Self::Recover, keys) => {
                match recover(catalog, plan, keys, on_progress).await {
                    // This takes several writes, so an outage may follow a change.
                    Err(error) if error.is_retryable() => return Err(error.after_change()),
                    recovered => recovered?,
                }
                let name = &plan.evidence.name;
                if facts.earlier_inputs.contains_key(name) {
                    catalog.for_recovery().close_entry(Kind::Inputs, name, Uuid::nil()).await?;
                }
                return facts.margins.close(catalog, plan).await;
            }
            (Self::Publish, Some(keys)) => keys.publish(plan, on_progress).await?,
            (Self::Publish, None) => apply::publish(catalog, plan).await?,
        }
        Ok(None)
    }
}

impl<I: Input> RecoveryRun<I> {
    /// Takes `step` for each sequence, and stores each failure in place of its plan. If the store
    /// is unavailable, fails and removes the sequences that were not reached, so that they are not
    /// reported as done.
    pub(super) async fn take_step(&mut self, step: Step) -> Result<(), Error> {
        let sequences = std::mem::take(&mut self.decision.sequences);
        self.take_step_for(step, sequences).await
    }

    /// Like [`take_step`](Self::take_step), for `sequences` that were taken out of the decision.
    pub(super) async fn take_step_for(
        &mut self,
        step: Step,
        sequences: Vec<Planned>,
    ) -> Result<(), Error> {
        let Self { catalog, input, facts, keys, decision, .. } = self;
        let mut keys = BTreeMap::from_iter(keys);
        let with_keys = sequences.into_iter().map(|it| (keys.remove(&it.name), it));
        // Ordinary sequences come first, so that they do not wait for keys.
        let (ordinary, per_key): (Vec<_>, Vec<_>) = with_keys.partition(|(keys, _)| keys.is_none());

        for (batch, mut group) in
            [(Batch::new(catalog), ordinary), (Batch::one_at_a_time(catalog), per_key)]
        {
            let known = &*facts;
            let outcomes = batch.run(&mut group, |catalog, (keys, sequence)| {
                let keys = keys.as_deref_mut();
                let mut on_progress = input.progress();
                async move { step.take(&catalog, sequence, keys, known, &mut on_progress).await }
            });
            let outcomes = outcomes.await;

            for ((_, mut sequence), result) in group.into_iter().zip(outcomes.results) {
                match result {
                    Some(Ok(written)) => facts.margins.entries.extend(written),
                    Some(Err(error)) => sequence.plan = Err(error),
                    None => continue,
                }
                decision.sequences.push(sequence);
            }
            decision.sequences.sort_by(|a, b| a.name.cmp(&b.name));
            outcomes.end.map_or(Ok(()), Err)?;
        }
        Ok(())
    }

    /// Lets running servers react to the applied plans. Fails if those leave anything for the
    /// operator to do.
    pub(super) async fn announce_changes(&mut self) -> Result<(), Error> {
        let plans = self.plans().flat_map(|(_, plan)| plan).filter(|plan| plan.action.is_change());
        let moved: Vec<_> = plans.map(|plan| plan.evidence.name.clone()).collect();
        if moved.is_empty() {
            return self.check_result();
        }

        // S20: until they see the notices, servers may issue IDs from a lost range.
        self.wait_for_servers().await;
        let Err(error) = self.check_result() else { return Ok(()) };

        // The moved sequences are back in service, and would each wait for the disks (S33).
        let recorded = match admission::enter(&self.catalog.for_recovery()).await {
            Ok(entered) if entered.is_watched() => entered.leave(moved).await,
            entered => entered.map(drop),
        };
        if let Err(error) = recorded {
            tracing::debug!(%error, "cannot record that the recovered rows are on disk");
        }
        Err(error)
    }

    fn check_result(&self) -> Result<(), Error> {
        self.check_plans()?;

        let is_outdated = |it: &&Plan| it.evidence.was_moved() && it.action == Action::Advance;
        if let Some(plan) = self.plans().flat_map(|(_, plan)| plan).find(is_outdated) {
            return Err(transfer::behind_source(&plan.evidence.name));
        }

        let has_followers = self.catalog.store.store().notices().is_some();
        match self.catalog.notice_error().filter(|_| has_followers).cloned() {
            Some(Error::Refused { location, source }) => {
                let context = "the rows are recovered, but running servers were not notified";
                let source = source.context(StoreErrorKind::Refused, context);
                Err(Error::Refused { location, source })
            }
            error => error.map_or(Ok(()), Err),
        }
    }

    pub(super) fn check_plans(&self) -> Result<(), Error> {
        self.plans()
            .try_for_each(|(_, plan)| plan.map_err(Error::clone)?.approved_target().map(drop))
    }

    /// S36: waits until the writes since `began` would survive a crash, under any protection.
    pub(super) async fn await_disks(&mut self, began: Instant) -> Result<(), Error> {
        let catalog = self.catalog.clone();
        try_join(disk::await_sync(&catalog, began), self.await_skip()).await.map(drop)
    }

    /// If the store declares `skip-ahead`, waits for any skip that is due, and until the recovered
    /// rows are on disk (S33). Fails if a crash has undone the recovery.
    ///
    /// The skip runs only after the recovery, because moving the rows earlier would hide a restore.
    async fn await_skip(&mut self) -> Result<(), Error> {
        let catalog = self.catalog.for_recovery();
        let is_unwatched = || catalog.store.protection().crash_recovery().is_none();
        let entered = match admission::enter_if_declared(&catalog).await {
            // The store is not known to skip, and the operator has accepted unreadable sources.
            Err(_) if self.options.answers.ignore_unreadable && is_unwatched() => return Ok(()),
            entered => entered.map_err(Error::after_change)?,
        };
        if !entered.is_watched() {
            return Ok(());
        }

        let plans = self.plans().flat_map(|(_, plan)| plan);
        let plans: Vec<_> = plans.filter(|plan| plan.action != Action::Skip).collect();
        entered.leave(plans.iter().map(|plan| plan.evidence.name.clone()).collect()).await?;

        // The wait notices only the crashes since it began.
        Batch::new(&catalog).try_run(plans, check_kept).await.map(drop)
    }
}

/// Takes [`Step::Stop`] for one sequence. `is_due` says whether the run will apply its plan.
async fn stop(
    catalog: &Catalog,
    plan: &mut Plan,
    keys: Option<&mut KeyRecovery>,
    is_due: bool,
    on_progress: &mut Progress<'_>,
) -> Result<(), Error> {
    dropped::restore_decisions(catalog, plan).await?;

    // Either answer moves the sequence past its tables. Until then, clients must not issue their
    // IDs, and the next run must find them even if it scans nothing.
    if matches!(plan.blockers[..], [Concern::Unanswered]) && plan.is_behind_table() {
        return match keys {
            Some(keys) => keys.publish(plan, on_progress).await,
            None => apply::publish_with_data(catalog, plan).await,
        };
    }

    let stays_behind = !is_due && !plan.evidence.is_repairable();
    // A run that was killed may have closed the sequence's entry only on this host.
    let is_finished =
        plan.action == Action::Keep && plan.evidence.decisions().has_unpublished_recovery();
    if stays_behind || is_finished {
        apply::publish(catalog, plan).await?;
    }

    // The operator's keys alone are no reason to stop: the list may be the wrong one.
    let has_unsafe_keys = (plan.shows_lost_writes() && !plan.evidence.has_key_values)
        || plan.blockers.iter().any(Concern::is_about_keys);
    if plan.premises.is_in_doubt() || (stays_behind && has_unsafe_keys) {
        parent::stop_keys(catalog, plan).await?;
    }
    Ok(())
}

async fn recover(
    catalog: &Catalog,
    plan: &mut Plan,
    keys: Option<&mut KeyRecovery>,
    on_progress: &mut Progress<'_>,
) -> Result<(), Error> {
    // This comes first, because the recovery raises the ceiling by the headroom.
    apply::restore_headroom(catalog, plan).await?;
    match keys {
        Some(keys) => keys.apply(plan, on_progress).await?,
        None => apply_plan(catalog, plan).await?,
    }

    if plan.action == Action::Skip && plan.evidence.is_dropped() {
        dropped::spread(catalog, plan).await?;
    }
    Ok(())
}

/// Fails if the row of a recovered sequence no longer has its target.
async fn check_kept(catalog: Catalog, plan: &Plan) -> Result<(), Error> {
    let Some(Target { value, definition, .. }) = plan.target else { return Ok(()) };
    let is_kept = match catalog.get(&plan.evidence.name).await {
        Ok(found) => {
            found.retired == plan.stays_dropped
                && !definition.is_beyond(value, found.timestamp.value)
        }
        Err(Error::NotFound { .. }) => false,
        Err(error) => return Err(error.after_change()),
    };
    if is_kept { Ok(()) } else { Err(disk::not_on_disk(&catalog)) }
}
