//! Skips the sequences after each possible loss, and releases them in the guard (S25).
//!
//! `skip.rs` makes the skip of one sequence, and `decision.rs` chooses its target. This file
//! decides when, and `schedule.rs` in which order. `records.rs` shares the result with other
//! clients. A sequence that cannot skip is stopped. `pass.rs` and `absence.rs` deal with the
//! restarts that need no skip.
//!
//! After restarts that may have lost writes (`Losses`), the guard pauses each affected sequence
//! until this file releases it. A stop differs from that pause: a client has found something wrong
//! with the sequence itself.

mod absence;
mod decision;
mod only_copy;
mod pass;
mod records;
mod schedule;
mod skip;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use futures_util::future::{join, join3};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

pub(super) use self::decision::Bound;
use super::guard::{Guard, TICK};
use super::operation::await_disk;
use crate::catalog::{Catalog, disk, inventory};
use crate::crashes::{Losses, POLL_TIMEOUT};
use crate::error::{Error, Suggestion};
use crate::evidence::Entry;
use crate::protocol::handle::{Failures, Recoveries, StoreHandle, StoreHandleExt as _};
use crate::protocol::resume_recovered;
use crate::runtime::{Entropy, Start, lock};
use crate::store::{Listed, NoticeKind};
use crate::values::SequenceName;

/// How many rows are moved at a time. All skips end their wait for the disks together.
const CONCURRENT_WRITES: usize = 16;

/// What the recovery of one sequence has done.
enum Outcome {
    /// Nothing had to move.
    Kept,
    /// Skipping does not apply to the sequence.
    Ignored,
    /// There is no row to skip.
    Missing,
    /// The sequence has moved past its ceiling, over this many IDs.
    Moved { ids: u64 },
    /// The sequence is left to an operator, for this reason.
    Refused(String),
}

/// The skips of one store handle.
pub(super) struct Worker {
    store: StoreHandle,
    guard: Arc<Guard>,
    entropy: Arc<dyn Entropy>,
    /// The sequences that are being recovered.
    active: Mutex<BTreeSet<SequenceName>>,
    writes: Semaphore,
}

impl Worker {
    pub(super) fn new(store: StoreHandle, guard: Arc<Guard>, entropy: Arc<dyn Entropy>) -> Self {
        let writes = Semaphore::new(CONCURRENT_WRITES);
        Self { store, guard, entropy, active: Mutex::default(), writes }
    }

    fn queue(&self) -> &Recoveries {
        self.store.recoveries()
    }

    /// Works until the future is dropped.
    pub(super) async fn run(&self, start: Start) {
        if start == Start::AfterPanic {
            // The interrupted recoveries are no longer active.
            lock(&self.active).clear();
        }
        let passes = join(self.pass_when_due(), self.follow_absences());
        join3(self.serve_callers(), self.sweep_when_due(), passes).await;
    }

    async fn sweep_when_due(&self) {
        let mut saved = BTreeMap::new();
        let mut failures = Failures::default();

        loop {
            if let Some(losses) = self.guard.losses() {
                let result = self.skip_if_due(&losses, &mut saved).await;

                // Callers would otherwise blame the cluster for an unwritable directory.
                self.guard.set_obstacle(match &result {
                    Err(Error::Refused { source, .. }) if source.is_in_directory() => {
                        Some(source.clone())
                    }
                    _ => None,
                });

                let is_recorded = losses.unrepaired.is_empty() && self.guard.due_pass().is_none();
                if is_recorded || result.is_err() {
                    self.guard.end_recording();
                }

                failures.log(&result);
                if result.is_err() {
                    sleep(5 * TICK).await;
                }
            }
            self.guard.changed().await;
        }
    }

    /// S25: skips after a possible loss, and then records the nodes unless they are `saved`.
    async fn skip_if_due(
        &self,
        losses: &Losses,
        saved: &mut BTreeMap<Uuid, Entry>,
    ) -> Result<(), Error> {
        if losses.are_due {
            self.skip_all(losses).await?;
        } else if !self.guard.is_settled() {
            self.save_nodes(losses, saved).await?;
            self.guard.release_all(losses);
        }

        // The nodes may have restarted again, so that `losses` is outdated by now (S25).
        if self.guard.is_outdated(losses.era) || self.guard.may_skip_soon() {
            return Ok(());
        }
        self.save_nodes(losses, saved).await?;
        let swept = self.sweep(self.queue().due(), losses).await;
        swept.and(self.save_ring(losses).await)
    }

    /// Skips the sequences that this handle uses, and the others as soon as they are listed.
    async fn skip_all(&self, losses: &Losses) -> Result<(), Error> {
        let used = BTreeSet::from_iter(self.store.tracked_names());
        let others = async {
            let names = self.names_in_service().await?;
            self.sweep(&names - &used, losses).await
        };

        let (skipped, others) = join(self.sweep(used.clone(), losses), others).await;
        skipped.and(others).inspect_err(|_| self.guard.set_failed(losses))?;
        self.guard.release_all(losses);
        Ok(())
    }

    fn must_skip(&self, name: &SequenceName, losses: &Losses) -> bool {
        losses.are_due && !self.guard.is_released(name)
    }

    /// Recovers one sequence, and lets its generators resume if that succeeds.
    ///
    /// `permit` limits the number of concurrent recoveries. It is released before a wait for the
    /// disk, so that other sequences can proceed meanwhile.
    async fn recover(
        &self,
        name: &SequenceName,
        losses: &Losses,
        permit: Option<SemaphorePermit<'_>>,
    ) -> Result<(), Error> {
        let losses = &losses.of(name);
        let must_skip = self.must_skip(name, losses);
        let was_stopped = self.queue().is_due(name);

        if must_skip && !self.guard.is_outdated(losses.era) {
            // The sequence has yet to skip for `losses`, and no later crash has made that
            // pointless.
            self.check_replicas_respond(losses)?;

            // A new client continues the work of earlier ones at the cost of two reads each.
            if self.store.tracked(name).is_none() && self.has_skipped(name, losses).await? {
                self.guard.release(losses, name);
                return Ok(());
            }

            let outcome = self.skip(name, losses, permit).await?;
            self.report(name, &outcome);
            self.release(name, outcome, losses).await?;
        } else if was_stopped && self.guard.is_current(losses.era).unwrap_or(false) {
            // No new crash explains this stop, so the ceiling may not cover its cause.
            let outcome = self.keep_dropped(name, Outcome::Ignored).await?;
            self.report(name, &outcome);
            self.conclude(name, outcome).await;
        }
        Ok(())
    }

    /// Fails while silent replicas may hide a further loss of the row that `losses` concern (S24).
    fn check_replicas_respond(&self, losses: &Losses) -> Result<(), Error> {
        let location = self.store.location_arc().clone();
        let checked = self.guard.is_current(losses.era).map(drop);
        checked.map_err(|error| Error::from_read_error(location, POLL_TIMEOUT, error))
    }

    /// Ends the pause that a possible loss has imposed on a sequence.
    async fn release(
        &self,
        name: &SequenceName,
        outcome: Outcome,
        losses: &Losses,
    ) -> Result<(), Error> {
        if matches!(outcome, Outcome::Refused(_)) {
            self.stop(name, losses).await?;
        }
        // If a missing sequence is created before all have skipped, it must skip too.
        if !matches!(outcome, Outcome::Missing) {
            self.guard.release(losses, name);
        }

        // A further crash may not have been noticed yet. Releasing is still safe, because each
        // reservation checks the nodes itself.
        if !self.guard.is_outdated(losses.era) {
            self.conclude(name, outcome).await;
        }
        Ok(())
    }

    /// Returns a catalog whose writes show that they belong to an automatic recovery.
    fn catalog(&self) -> Catalog {
        Catalog::automatic(&self.store, &self.entropy)
    }

    /// Returns the sequences that are not dropped. The others issue no IDs, and so need no skip.
    async fn names_in_service(&self) -> Result<BTreeSet<SequenceName>, Error> {
        let catalog = self.catalog().on_fresh_handle();
        let (mut names, _) = catalog.store.list_watermarks(catalog.timeout).await?;
        names.extend(inventory::created_names(&catalog).await?);

        for Listed { name, row } in inventory::rows(&catalog).all().await? {
            if row.is_ok_and(|row| row.retired) {
                names.remove(&name);
            } else {
                names.insert(name);
            }
        }
        Ok(names)
    }

    /// Stops a sequence that cannot skip, for all clients. Fails instead if the cluster may have
    /// crashed again, because that may have caused the refusal, and the next skip deals with it.
    async fn stop(&self, name: &SequenceName, losses: &Losses) -> Result<(), Error> {
        self.guard.await_view(Instant::now() + POLL_TIMEOUT).await;
        // An error means that no recent poll rules out such a crash, so it counts as one.
        if !self.guard.is_current(losses.era.for_all_rows()).unwrap_or(false) {
            return Err(disk::not_on_disk(&self.catalog()));
        }
        let catalog = self.catalog();
        catalog.stop(name).await?;

        // From now on, only that stop holds the sequence back. It is in the journal, on other
        // replicas than the row (S24).
        await_disk(&self.guard, &catalog, losses.era.for_all_rows(), Vec::new()).await?;
        self.record_stop(name, losses).await
    }

    fn report(&self, sequence: &SequenceName, outcome: &Outcome) {
        match outcome {
            Outcome::Kept | Outcome::Ignored | Outcome::Missing => {}
            Outcome::Moved { ids: skipped } => {
                self.queue().add_recovered(sequence, *skipped);
                tracing::warn!(%sequence, skipped, "recovered the sequence automatically");
            }
            Outcome::Refused(reason) => tracing::warn!(
                %sequence,
                hint = format!("run {} to review the evidence", Suggestion::Recover),
                "the sequence is stopped, and was not recovered automatically: {reason}"
            ),
        }
    }

    /// Notifies the followers of a sequence that has moved (S20). One that was stopped here before
    /// its recovery resumes even if another client has done the work.
    async fn conclude(&self, name: &SequenceName, outcome: Outcome) {
        let is_recovered = match outcome {
            Outcome::Moved { .. } => true,
            Outcome::Kept => self.queue().is_recovering(name),
            Outcome::Ignored | Outcome::Missing if self.queue().is_stopped(name) => {
                return self.queue().leave_to_operator(name);
            }
            Outcome::Ignored | Outcome::Missing => return self.queue().finish(name),
            Outcome::Refused(_) => return self.queue().leave_to_operator(name),
        };

        if is_recovered {
            resume_recovered(&self.store, name, self.entropy.clone()).await;
            // The notice makes other clients discard their buffered IDs and resume (S20).
            drop(self.catalog().post(NoticeKind::Change, name).await);
        }
        self.queue().finish(name);
    }
}
