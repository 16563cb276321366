//! Recovers the sequences of a store handle without an operator (S24 to S26).
//!
//! The guard finds possible losses, `skip.rs` and `evidence.rs` plan and apply the recovery of one
//! sequence, and this file decides when. A sequence that cannot be recovered is stopped.

mod evidence;
mod progress;
mod skip;
mod task;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::future::join;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::time::sleep;
use uuid::Uuid;

use super::Plan;
use crate::catalog::Catalog;
use crate::error::{Error, Suggestion};
use crate::evidence::{Entry, Guard, Kind, Losses, Method, TICK, Verdict};
use crate::handle::{Recoveries, StoreHandle};
use crate::protocol::resume_recovered;
use crate::runtime::{ClientRng, Entropy, Tag};
use crate::store::NoticeKind;
use crate::values::SequenceName;

/// How many sequences are recovered at a time.
const CONCURRENCY: usize = 8;
/// How often a recovery is tried, since that of another client can interfere with it.
const ATTEMPTS: u32 = 4;

/// What the recovery of one sequence has done.
enum Outcome {
    /// Nothing had to move. The row may show another client's skip that is not yet on disk.
    Kept { is_synced: bool },
    /// The method does not apply to the sequence.
    Ignored,
    /// The sequence has moved past its evidence, by this margin.
    Moved(u64),
    /// The sequence is left to an operator, for this reason.
    Refused(String),
}

/// The automatic recovery of one store handle.
struct Automatic {
    store: StoreHandle,
    entropy: Arc<dyn Entropy>,
    method: Method,
}

impl Automatic {
    fn guard(&self) -> &Guard {
        self.store.guard()
    }

    fn queue(&self) -> &Recoveries {
        self.store.recoveries()
    }

    async fn work(&self) {
        let (mut saved, mut registered) = (BTreeMap::new(), None);
        loop {
            if let Some(losses) = self.guard().losses() {
                let result = match self.method {
                    Method::Skip => self.skip_if_due(&losses, &mut saved).await,
                    Method::Claims => self.continue_if_due(&losses).await,
                    Method::Evidence => {
                        let continued = self.continue_if_due(&losses).await;
                        continued.and(self.register_if_due(&losses, &mut registered).await)
                    }
                };
                if let Err(error) = result {
                    tracing::warn!(%error, hint = error.hint(), "automatic recovery will be retried");
                    sleep(5 * TICK).await;
                }
            }
            self.guard().changed().await;
        }
    }

    /// Registers the independent store at the start and after each possible loss, which may have
    /// undone that. `registered` is the number of losses at the last time.
    async fn register_if_due(
        &self,
        losses: &Losses,
        registered: &mut Option<u64>,
    ) -> Result<(), Error> {
        if *registered == Some(losses.count) {
            return Ok(());
        }
        let (catalog, locations) = (self.catalog(0), self.store.locations());
        let tag = catalog.begin().await?.0.attempt()?;
        match catalog.retry(|until| Box::pin(locations.register_with_scope(tag, until))).await {
            Err(error) if error.is_retryable() => return Err(error),
            // Reservations make the same check, and fail if another store or scope is registered.
            Err(error) => {
                tracing::warn!(%error, hint = error.hint(), "cannot register the independent store");
            }
            Ok(()) => {}
        }
        *registered = Some(losses.count);
        Ok(())
    }

    /// S25: skips after a possible loss, and then records the nodes unless they are `saved`.
    async fn skip_if_due(
        &self,
        losses: &Losses,
        saved: &mut BTreeMap<Uuid, Entry>,
    ) -> Result<(), Error> {
        if losses.count == 0 {
            self.save_nodes(losses, saved).await?;
            self.guard().release(losses, &[], true);
        } else if !self.guard().is_settled(losses) {
            self.skip_all(losses).await?;
        }
        // S25: `losses` may be outdated by now.
        if !self.guard().is_settled(losses) || self.guard().may_skip_soon() {
            return Ok(());
        }
        self.save_nodes(losses, saved).await?;
        // No new crash explains these stops, so the margin may not cover their cause.
        let pass = |name, _| async move { self.pass_lost_skip(&name).await };
        let (outcomes, result) = self.recover_each(self.queue().due(), pass).await;
        if outcomes.values().any(|outcome| matches!(outcome, Outcome::Moved(_))) {
            self.wait_for_sync(losses, &[]).await;
        }
        self.conclude(outcomes, false).await;
        result
    }

    /// Skips the sequences that this handle uses, and the others while those wait for the disk.
    async fn skip_all(&self, losses: &Losses) -> Result<(), Error> {
        let skip = async |mut names: BTreeSet<_>| {
            names.retain(|name| !self.guard().is_released(name));
            let skip = |name, is_last| async move { self.skip(&name, losses, is_last).await };
            self.recover_each(names, skip).await
        };
        let used = BTreeSet::from_iter(self.store.tracked_names());
        let (outcomes, skipped) = skip(used.clone()).await;
        let others = async {
            let (names, listed) = self.names().await;
            let (outcomes, skipped) = skip(&names - &used).await;
            self.release(outcomes, losses).await.and(listed).and(skipped)
        };
        let (released, others) = join(self.release(outcomes, losses), others).await;
        skipped.and(released).and(others)?;
        self.guard().release(losses, &[], true);
        Ok(())
    }

    /// Lets sequences continue once their skips are on disk. A stop must be on disk too, before
    /// the verdict is all that holds its sequence back.
    async fn release(
        &self,
        outcomes: BTreeMap<SequenceName, Outcome>,
        losses: &Losses,
    ) -> Result<(), Error> {
        let may_be_unsynced = |outcome: &Outcome| {
            !matches!(outcome, Outcome::Ignored | Outcome::Kept { is_synced: true })
        };
        let unsynced = outcomes.iter().filter(|(_, outcome)| may_be_unsynced(outcome));
        let unsynced: Vec<_> = unsynced.map(|(name, _)| name.clone()).collect();
        if !unsynced.is_empty() {
            self.wait_for_sync(losses, &unsynced).await;
        }
        if self.guard().is_outdated(losses.ticket) {
            return Ok(());
        }
        // S25: the next reservation hides the skip, so other clients must find it recorded.
        let saves = stream::iter(unsynced).map(|name| self.save_skip(name, losses));
        saves.buffer_unordered(CONCURRENCY).try_collect::<()>().await?;
        // A crash during the wait may not have been seen yet, but a reservation waits for that.
        if self.guard().release(losses, &outcomes.keys().cloned().collect::<Vec<_>>(), false) {
            self.conclude(outcomes, true).await;
        }
        Ok(())
    }

    /// Waits until the skips of `names` are on disk, or a further loss has made that pointless.
    async fn wait_for_sync(&self, losses: &Losses, names: &[SequenceName]) {
        while self.catalog(0).await_disk(losses.ticket, names.to_vec()).await.is_err()
            && !self.guard().is_outdated(losses.ticket)
        {
            sleep(TICK).await;
        }
    }

    /// S26: recovers the stopped sequences. After any loss, also examines the others.
    async fn continue_if_due(&self, losses: &Losses) -> Result<(), Error> {
        let catalog = &self.catalog(0);
        let recover =
            |name, is_last| async move { evidence::recover(catalog, &name, is_last).await };
        let stopped = self.queue().due();
        let (outcomes, result) = self.recover_each(stopped.clone(), recover).await;
        let has_loss = outcomes.values().any(|outcome| matches!(outcome, Outcome::Moved(_)))
            || (losses.count > 0 && !self.guard().is_settled(losses));
        self.conclude(outcomes, true).await;
        // S31: with claims, reconciliation examines the others.
        if !has_loss || self.method == Method::Claims {
            return result;
        }
        let (names, listed) = self.names().await;
        let (outcomes, swept) = self.recover_each(&names - &stopped, recover).await;
        self.conclude(outcomes, false).await;
        result.and(listed).and(swept)?;
        self.guard().release(losses, &[], true);
        Ok(())
    }

    /// Returns a catalog whose writes show that they belong to an automatic recovery at `time`.
    fn catalog(&self, time: i64) -> Catalog {
        let (entropy, automatic) = (self.entropy.clone(), Some(Tag::of_recovery(time)));
        Catalog { entropy, automatic, ..Catalog::new(&self.store) }
    }

    /// Returns all sequences or, with an error, those that this handle uses.
    async fn names(&self) -> (BTreeSet<SequenceName>, Result<(), Error>) {
        let mut names = BTreeSet::from_iter(self.store.tracked_names());
        let listed = self.catalog(0).on_fresh_handle().inventory().await;
        let listed = listed.map(|inventory| names.extend(inventory.names));
        (names, listed)
    }

    /// Recovers sequences concurrently. Omits those that the store was unavailable for, and returns
    /// that error too. `recover` is told whether the attempt is the last.
    async fn recover_each<F: Future<Output = Result<Outcome, Error>>>(
        &self,
        names: BTreeSet<SequenceName>,
        recover: impl Fn(SequenceName, bool) -> F,
    ) -> (BTreeMap<SequenceName, Outcome>, Result<(), Error>) {
        let (recover, mut names) = (&recover, Vec::from_iter(names));
        // Clients that work in the same order would contend for every row.
        let start = ClientRng::draw(self.entropy.clone()).map_or(0, |rng| rng.below(names.len()));
        names.rotate_left(start);
        let recoveries = stream::iter(names).map(|name| async move {
            let outcome = with_retries(&name, recover).await?;
            if self.method == Method::Skip && matches!(outcome, Outcome::Refused(_)) {
                self.catalog(0).stop(&name).await?;
            }
            Ok((name, outcome))
        });
        let mut recoveries = recoveries.buffer_unordered(CONCURRENCY);
        let (mut outcomes, mut failures) = (BTreeMap::new(), Vec::new());
        // Further sequences would only wait as long for the store.
        while failures.len() < 2 * CONCURRENCY
            && let Some(result) = recoveries.next().await
        {
            match result {
                Ok((name, outcome)) => {
                    self.report(&name, &outcome);
                    outcomes.insert(name, outcome);
                }
                Err(error) => failures.push(error),
            }
        }
        (outcomes, failures.pop().map_or(Ok(()), Err))
    }

    fn report(&self, sequence: &SequenceName, outcome: &Outcome) {
        match outcome {
            Outcome::Kept { .. } | Outcome::Ignored => {}
            Outcome::Moved(skipped) => {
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

    /// Notifies the followers of the sequences that have moved (S20). Those that were stopped here
    /// before their recovery `may_resume` even if another client has done the work.
    async fn conclude(&self, outcomes: BTreeMap<SequenceName, Outcome>, may_resume: bool) {
        let conclusions = stream::iter(outcomes).map(|(name, outcome)| async move {
            let is_recovered = match outcome {
                Outcome::Moved(_) => true,
                Outcome::Kept { .. } if !may_resume => return,
                Outcome::Kept { .. } => self.queue().is_recovering(&name),
                Outcome::Ignored => {
                    return self.queue().finish(&name, self.queue().is_stopped(&name));
                }
                Outcome::Refused(_) => return self.queue().finish(&name, true),
            };
            if is_recovered {
                resume_recovered(&self.store, &name, self.entropy.clone()).await;
                // Without the notice, a client that has not opted in stays stopped.
                drop(self.catalog(0).post(NoticeKind::Change, &name).await);
            }
            self.queue().finish(&name, false);
        });
        conclusions.buffer_unordered(CONCURRENCY).collect::<()>().await;
    }
}

/// Repeats the recovery of a sequence, and refuses it if that keeps failing.
async fn with_retries<F: Future<Output = Result<Outcome, Error>>>(
    name: &SequenceName,
    recover: impl Fn(SequenceName, bool) -> F,
) -> Result<Outcome, Error> {
    let mut attempts = 1;
    loop {
        match recover(name.clone(), attempts == ATTEMPTS).await {
            Err(error) if error.is_retryable() || error.is_unknown() => return Err(error),
            Err(_) if attempts < ATTEMPTS => sleep(TICK * attempts).await,
            Err(error) => return Ok(Outcome::Refused(reason_of(error))),
            outcome => return outcome,
        }
        attempts += 1;
    }
}

fn reason_of(error: Error) -> String {
    match error {
        Error::RecoveryBlocked { reason, .. } => reason,
        error => error.to_string(),
    }
}

impl Catalog {
    /// S5: the sequence may have stopped on this catalog's handle.
    fn on_fresh_handle(&self) -> Self {
        Self { store: self.store.fresh(), ..self.clone() }
    }

    /// Returns why a plan must not be applied without an operator, if there is such a reason.
    fn objection(&self, plan: &Plan) -> Result<Option<String>, Error> {
        let mut unreadable = plan.evidence.unreadable.iter();
        if let Some(source) = unreadable.find(|source| source.error.is_transient()) {
            let (location, source) =
                (self.store.location_arc().clone(), Some(source.error.clone()));
            return Err(Error::Unavailable { location, waited: self.timeout, source });
        }
        Ok(match plan.evidence.verdict() {
            // Only an operator knows which evidence is missing, or whether a clone was dropped.
            Verdict::InDoubt => Some("it awaits an operator's recovery".to_owned()),
            Verdict::DropLost => Some("a store with the same names has dropped it".to_owned()),
            _ => plan.blockers.first().map(ToString::to_string),
        })
    }

    /// Returns whether a sequence is dropped, and repeats a drop that its row has lost (S27).
    async fn keep_dropped(&self, plan: &Plan) -> Result<bool, Error> {
        match plan.evidence.verdict() {
            Verdict::DropLost => self.repeat_drop(&plan.evidence.name, false).await,
            verdict => Ok(matches!(verdict, Verdict::Dropped(_))),
        }
    }

    /// Makes every client refuse a sequence until an operator has recovered it (S25).
    async fn stop(&self, name: &SequenceName) -> Result<(), Error> {
        if !self.read_entry(Kind::Margin, name).await?.is_some_and(|entry| entry.is_open) {
            self.set_entry(Kind::Margin, name, true, Uuid::nil()).await?;
        }
        self.notify_of_loss(name).await
    }
}
