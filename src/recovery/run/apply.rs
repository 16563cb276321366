//! Carries out or publishes the plans of a recovery.
//!
//! A *candidate* is a sequence that the run has examined, and its *proposal* holds its plan. The
//! *margin* is the number of IDs to leave out beyond the evidence. `self.margins` has the journal
//! entries that, while *open*, stop a sequence until it has moved that far. `recovery/mod.rs`
//! defines the other terms.

use futures_util::future::try_join;
use tokio::time::Instant;

use super::candidate::Candidate;
use super::{Input, Proposal, RecoveryRun, Timeouts};
use crate::catalog::{Catalog, admission, disk};
use crate::error::Error;
use crate::evidence::Kind;
use crate::recovery::apply::Ending;
use crate::recovery::{Action, Concern, Plan, Target, apply, dropped, parent, transfer};
use crate::store::StoreErrorKind;

impl<I: Input> RecoveryRun<I> {
    /// Carries out the plans, and waits until running servers have had time to react and the
    /// changes are on disk. Fails if any plan is blocked or fails.
    pub async fn apply(&mut self) -> Result<(), Error> {
        self.check_emptied_store()?;

        let began = Instant::now();
        if !self.is_unanswered {
            // Stop the sequences that need the margin first, so that an interrupted run cannot
            // leave one in service without it.
            self.open_margins().await?;
        }

        let mut candidates = std::mem::take(&mut self.candidates);
        let applied = self.apply_each(&mut candidates).await;
        self.candidates = candidates;
        applied?;
        if self.has_loss() && !self.is_unanswered {
            self.end_restore_stops().await?;
        }

        let has_changes = self.plans().any(|(_, plan)| plan.is_ok_and(|it| it.action.is_change()));
        if has_changes {
            // S20: until they see the notices, servers may issue IDs from a lost range.
            self.wait_for_servers().await;
        }
        if let Err(error) = self.check_result() {
            // The other sequences are back in service. Without a checkpoint, each of them would
            // wait for the disks at its next reservation (S33).
            if has_changes && let Err(error) = self.await_recovered_rows().await {
                tracing::debug!(%error, "cannot record that the recovered rows are on disk");
            }
            return Err(error);
        }

        if self.has_loss() && self.omitted().next().is_none() {
            // The loss is dealt with in every sequence. Reset the list of the hosts that have
            // published their evidence, so that they do not count in the next recovery.
            self.close_hosts().await?;
        }

        let catalog = self.catalog.clone();
        try_join(disk::await_sync(&catalog, began), self.await_skip()).await?;
        self.restore_protection().await?;
        self.margins.finish(&catalog).await.map_err(Error::after_change)
    }

    /// Ends the remaining stops for a restore (S39): those of sequences that needed no change, and
    /// those that a client has written during this run.
    async fn end_restore_stops(&self) -> Result<(), Error> {
        let is_recovered = |candidate: &&Candidate| {
            candidate.plan().is_ok_and(|plan| plan.action != Action::Blocked)
                && (candidate.is_included() || !candidate.shows_loss())
        };

        for (name, entry) in self.list_entries(Kind::Margin).await? {
            let candidate = self.candidates.iter().find(|candidate| candidate.name == name);
            if entry.is_restore_stop()
                && let Some(Ok(plan)) = candidate.filter(is_recovered).map(Candidate::plan)
            {
                apply::end_stop(&self.catalog, plan, Ending::RestoreOnly).await?;
            }
        }
        Ok(())
    }

    /// Fails if the applied plans leave anything for the operator to do.
    fn check_result(&self) -> Result<(), Error> {
        self.check_plans()?;

        let is_outdated = |plan: &&Plan| plan.evidence.was_moved && plan.action == Action::Advance;
        if let Some(plan) = self.plans().flat_map(|(_, plan)| plan).find(is_outdated) {
            return Err(transfer::behind_source(&plan.evidence.name));
        }

        if let Some(error) = self.catalog.notice_error()
            && self.catalog.store.store().notices().is_some()
            && !self.options.ignore_unreadable
        {
            return Err(not_notified(error.clone()));
        }
        Ok(())
    }

    /// If the store declares `skip-ahead`, waits for any skip that is due, and until the recovered
    /// rows are on disk (S33). Fails if a crash has undone the recovery.
    ///
    /// The skip runs only after the recovery, because moving the rows earlier would hide a restore.
    pub(super) async fn await_skip(&mut self) -> Result<(), Error> {
        let catalog = self.catalog.for_recovery();
        let is_unwatched = || catalog.store.protection().crash_recovery().is_none();
        let entered = match admission::enter_if_declared(&catalog).await {
            // The store is not known to skip, and the operator has accepted unreadable sources.
            Err(_) if self.options.ignore_unreadable && is_unwatched() => {
                return Ok(());
            }
            entered => entered.map_err(Error::after_change)?,
        };
        if !entered.is_watched() {
            return Ok(());
        }

        let plans = self.plans().flat_map(|(_, plan)| plan);
        let plans: Vec<_> = plans.filter(|plan| plan.action != Action::Skip).collect();
        // Wait until the rows of these sequences are on disk.
        entered.leave(plans.iter().map(|plan| plan.evidence.name.clone()).collect()).await?;

        // The wait notices only the crashes since it began, so check that each row still has its
        // target.
        for plan in plans {
            let Some(Target { value, definition, .. }) = plan.target else { continue };
            let is_kept = match catalog.get(&plan.evidence.name).await {
                Ok(found) => {
                    found.retired == plan.stays_dropped
                        && !definition.is_beyond(value, found.timestamp.value)
                }
                Err(Error::NotFound { .. }) => false,
                Err(error) => return Err(error.after_change()),
            };
            if !is_kept {
                return Err(disk::not_on_disk(&catalog));
            }
        }
        Ok(())
    }

    /// Waits until the rows that have moved are on disk, in a run that has left others blocked.
    async fn await_recovered_rows(&self) -> Result<(), Error> {
        let plans = self.plans().flat_map(|(_, plan)| plan);
        let moved = plans.filter(|plan| plan.action.is_change());
        let names = moved.map(|plan| plan.evidence.name.clone()).collect();

        let entered = admission::enter(&self.catalog.for_recovery()).await?;
        if entered.is_watched() { entered.leave(names).await } else { Ok(()) }
    }

    /// Stops the sequences that need the margin, until they have moved by it.
    async fn open_margins(&mut self) -> Result<(), Error> {
        let in_doubt = self.candidates.iter().filter(|candidate| candidate.options.is_in_doubt);
        let mut in_doubt: Vec<_> = in_doubt.collect();
        // An open entry makes a loss count as known, so the sequences that show one come last.
        in_doubt.sort_by_key(|candidate| candidate.shows_loss());

        if in_doubt.is_empty() {
            return Ok(());
        }

        let tag = match self.margins.unfinished_recovery().filter(|_| !self.has_new_loss) {
            Some(tag) => tag,
            None => self.catalog.begin().await?.0.creation()?,
        };
        self.margins.begin(&self.catalog, tag).await?;
        for candidate in in_doubt {
            self.margins.open(&self.catalog, candidate, tag).await?;
        }
        Ok(())
    }

    /// Recovers the candidates, and stores each failure in its candidate. Fails only if the store
    /// is unavailable, and then removes the unfinished candidates so that they are not reported as
    /// done.
    async fn apply_each(&mut self, candidates: &mut Vec<Candidate>) -> Result<(), Error> {
        // Recovering keys can take a long time, so first stop every sequence that is unsafe
        // meanwhile.
        let mut timeouts = Timeouts::default();
        for index in 0..candidates.len() {
            let candidate = &mut candidates[index];
            let stopped = stop(&self.catalog, candidate, &self.input).await;
            let outage = timeouts.check(stopped.as_ref().err());
            candidate.keep_error(stopped);
            if outage.is_err() {
                candidates.clear();
                return outage;
            }
        }

        // Ordinary sequences come first, so that they do not wait for keys. Undoing a move lets
        // clients create sequences again, so it comes last, and only if the others were recovered.
        candidates.sort_by_key(|candidate| {
            (candidate.undoes_move(), candidate.plan().is_ok_and(|plan| plan.evidence.is_per_key))
        });
        let first_undo = candidates.partition_point(|candidate| !candidate.undoes_move());
        for index in 0..candidates.len() {
            let allowed = candidates[index].check_after(&candidates[..first_undo]);
            let candidate = &mut candidates[index];
            candidate.keep_error(allowed);

            let recovered = self.recover(candidate).await;
            let outage = timeouts.check(recovered.as_ref().err());
            candidate.keep_error(recovered);
            if outage.is_err() {
                candidates.truncate(index);
                return outage;
            }
        }

        candidates.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(())
    }

    /// Applies one candidate's plan, unless it is blocked or was only examined. Then closes the
    /// journal entry that stops the sequence until it has moved by the margin.
    async fn recover(&mut self, candidate: &mut Candidate) -> Result<(), Error> {
        let is_blocked = candidate.plan().is_ok_and(|plan| plan.action == Action::Blocked);
        if !candidate.is_included() || is_blocked {
            return Ok(());
        }

        let Ok(proposal) = &mut candidate.proposal else { return Ok(()) };
        proposal.apply(&self.catalog, &self.input).await?;

        // A dropped sequence makes no reservations, so nothing else copies its evidence to the
        // locations that lack it.
        if let Ok(plan) = candidate.plan()
            && plan.action == Action::Skip
            && plan.evidence.is_dropped()
        {
            dropped::spread(&self.catalog, plan).await?;
        }

        // If the operator's margin was applied, write a closed entry even though none was open. A
        // second run of the same command can then tell that its work is done.
        let has_used_margin = candidate.options.margin > Some(0)
            && candidate.plan().is_ok_and(|plan| plan.action.is_change());
        let was_open = self.margins.is_open(&candidate.name);
        if was_open || has_used_margin {
            // Keep the tag of the recovery that last involved the sequence, or nil if none has.
            let tag = self.margins.tag(&candidate.name).unwrap_or_default();
            self.margins.close(&self.catalog, candidate, tag).await?;
        }
        Ok(())
    }

    pub(super) async fn publish_all(&mut self) -> Result<(), Error> {
        let began = Instant::now();
        let mut timeouts = Timeouts::default();
        for candidate in &mut self.candidates {
            let published = match &mut candidate.proposal {
                Ok(Proposal::Row(plan)) => apply::publish(&self.catalog, plan).await,
                Ok(Proposal::Keys(keys)) => keys.publish(&mut self.input.progress()).await,
                Err(_) => Ok(()),
            };
            let outage = timeouts.check(published.as_ref().err());
            candidate.keep_error(published);
            outage?;

            if let Ok(proposal) = &mut candidate.proposal {
                proposal.plan_mut().blockers.retain(hides_evidence);
            }
        }

        self.check_plans()?;
        self.announce_host().await?;
        disk::await_sync(&self.catalog, began).await
    }

    fn check_plans(&self) -> Result<(), Error> {
        self.plans()
            .try_for_each(|(_, plan)| plan.map_err(Error::clone)?.approved_target().map(drop))
    }
}

/// Makes all clients refuse a sequence that has lost writes and is not recovered at once, and the
/// keys of one that is in doubt (S19).
async fn stop(
    catalog: &Catalog,
    candidate: &mut Candidate,
    input: &impl Input,
) -> Result<(), Error> {
    let Ok(plan) = candidate.plan() else { return Ok(()) };
    dropped::restore_decisions(catalog, plan).await?;

    // Either answer moves the sequence past its tables. Until then, clients must not issue their
    // IDs, and the next run must find them even if it scans nothing.
    if matches!(plan.blockers[..], [Concern::Unanswered]) && plan.is_behind_table() {
        return match &mut candidate.proposal {
            Ok(Proposal::Keys(keys)) => keys.publish(&mut input.progress()).await,
            Ok(Proposal::Row(plan)) => apply::publish_with_data(catalog, plan).await,
            Err(_) => Ok(()),
        };
    }

    let stays_behind = !plan.evidence.is_repairable()
        && (!candidate.is_included() || plan.action == Action::Blocked);
    // A run that was killed may have closed the sequence's entry only on this host.
    let is_finished =
        plan.action == Action::Keep && plan.evidence.decisions().has_unpublished_recovery();
    if stays_behind || is_finished {
        apply::publish(catalog, plan).await?;
    }

    if plan.is_in_doubt || (stays_behind && has_unsafe_keys(plan)) {
        parent::stop_keys(catalog, plan).await?;
    }
    Ok(())
}

fn not_notified(error: Error) -> Error {
    let Error::Refused { location, source } = error else { return error };
    let context = "the rows are recovered, but running servers were not notified";
    Error::Refused { location, source: source.context(StoreErrorKind::Refused, context) }
}

fn has_unsafe_keys(plan: &Plan) -> bool {
    // The operator's keys alone are no reason to stop: the list may be the wrong one.
    (plan.shows_lost_writes() && !plan.evidence.has_key_values)
        || plan.blockers.iter().any(Concern::is_about_keys)
}

/// Returns whether a blocker means that some of this host's watermarks were not published.
fn hides_evidence(blocker: &Concern) -> bool {
    !matches!(
        blocker,
        Concern::NoDefinition
            | Concern::NoEvidence
            | Concern::NoKeyEvidence
            | Concern::UnnamedKeys
            | Concern::OutOfBounds(_)
            | Concern::LargeJump(_)
    )
}
