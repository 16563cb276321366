//! Keeps a sequence's ceiling ahead of its generators, and lets them wait for it (S33).

use std::time::Duration;

use tokio::time::Instant;

use super::SkipAhead;
use super::gate::{ask, retry_later};
use super::renewal::Renewal;
use crate::crashes::POLL_TIMEOUT;
use crate::protocol::headroom::Need;
use crate::protocol::pacing::{Additions, Pacing, Wait, WaitingFor};
use crate::protocol::protection::Step;
use crate::protocol::{Protocol, Retry};
use crate::runtime::{BoxFuture, halfway_to};
use crate::store::Row;
use crate::values::SequenceName;

impl Pacing for SkipAhead {
    fn sync_time(&self) -> Duration {
        self.guard.sync_time()
    }

    fn max_wait(&self) -> Duration {
        self.guard.max_wait()
    }

    fn last_wait(&self, name: &SequenceName) -> Option<Instant> {
        self.guard.last_wait(name)
    }

    fn wait(&self, name: &SequenceName) -> Option<Wait> {
        let (disks, replica) = match self.guard.admit(Some(name)) {
            Ok(_) => {
                (self.last_wait(name).map(|began| began + self.max_wait()), self.replica_wait(name))
            }
            Err(_) => (self.guard.skip_wait(name), self.guard.start_wait()),
        };
        let disks = disks.map(|end| Wait { cause: WaitingFor::Disks, end });
        let replica = replica.map(|end| Wait { cause: WaitingFor::Replica, end });
        disks.into_iter().chain(replica).max_by_key(|wait| wait.end)
    }

    fn had_room(&self, protocol: &Protocol, need: Need) -> bool {
        let Some(row) = row_with_ceiling(protocol) else { return true };
        let known = self.guard.known_ceiling(protocol.name(), &row);
        known.is_some_and(|known| self.guard.room(known.ceiling.as_ref(), &row).holds(&row, need))
    }

    fn await_room<'a>(
        &'a self,
        protocol: &'a Protocol,
        need: Need,
        additions: &'a mut Additions,
        deadline: Instant,
    ) -> Step<'a, ()> {
        Box::pin(async move {
            let guard = &self.guard;
            let name = protocol.name();
            let retry = &mut Retry::until(deadline);

            protocol.handle.start_background_work(protocol.rng.entropy());
            loop {
                let Some(era) = ask(guard, protocol, retry, || guard.admit(Some(name))).await?
                else {
                    return Ok(());
                };
                let row = row_with_ceiling(protocol);
                let Some(mut renewal) = row.and_then(|row| guard.renewal(era, name, row)) else {
                    return Ok(());
                };

                let began = Instant::now();
                let on_wait = || guard.begin_wait(name);
                match renewal.await_room(need, additions, deadline, &on_wait).await {
                    Ok(()) => return Ok(()),
                    // The reservation that follows waits for the skip, or reports the outage.
                    Err(_) if guard.is_outdated(era) || guard.last_wait(name) >= Some(began) => {
                        return Ok(());
                    }
                    Err(error) => retry_later(protocol, retry, error).await?,
                }
            }
        })
    }

    fn keep_ahead<'a>(
        &'a self,
        protocol: &'a Protocol,
        per_minute: u64,
        deadline: Instant,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let need = Need { per_minute, ..Need::default() };
            let Some(mut renewal) = self.due_renewal(protocol, need) else { return };

            // The caller has its IDs already, so it must not run out of time here.
            let deadline = halfway_to(deadline).min(Instant::now() + POLL_TIMEOUT);
            if let Err(error) = renewal.renew(need, None, deadline).await {
                tracing::debug!(%error, sequence = %renewal.name, "cannot raise the ceiling yet");
            }
        })
    }
}

impl SkipAhead {
    /// Returns until when the reservations of this sequence wait, or have waited, for the cluster
    /// to regard a silent replica as down (S42).
    pub(super) fn replica_wait(&self, name: &SequenceName) -> Option<Instant> {
        // With any other obstacle, the cluster's verdict on a silent node would not help.
        self.guard.admit(Some(name)).ok()??;
        let survey = self.guard.survey(name).ok()?;
        self.guard.with_waits(|waits| waits.end(&survey.suspects))
    }

    /// Returns a renewal if the ceiling that the latest attempt has read needs one.
    fn due_renewal(&self, protocol: &Protocol, need: Need) -> Option<Renewal<'_>> {
        let row = row_with_ceiling(protocol)?;
        let known = self.guard.known_ceiling(protocol.name(), &row)?;
        let renewal = self.guard.renewal(known.era, protocol.name(), row)?;
        renewal.is_due(&known.ceiling?, need).then_some(renewal)
    }
}

/// Returns the furthest known row of a sequence, unless it needs no ceiling.
fn row_with_ceiling(protocol: &Protocol) -> Option<Row> {
    let has_ceiling = protocol.parent.is_none() && protocol.store.ceilings().is_some();
    protocol.state.furthest_row().filter(|_| has_ceiling)
}
