//! Keeps a lease from a second holder if a crash may have lost its grant (L11, L12).
//!
//! Such a holder works until its term ends, and the row no longer says when that is. A grant with a
//! long TTL is therefore used only once it is on disk. A contender that finds the row's replicas
//! freshly started then need only outwait a short term.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

use super::contender::Contender;
use super::{Lease, timing};
use crate::crashes::{MIN_RESTART, POLL_TIMEOUT, Poll, UNREACHABLE_HINT, Uptimes, Verdict};
use crate::error::{Error, StoreError, StoreErrorKind};
use crate::runtime::TIMEOUT;
use crate::store::{LeaseRow, Run, StoreFuture, not_down};
use crate::values::SequenceName;

/// The longest TTL of a grant that is used before it is on disk.
const MAX_UNSYNCED_TTL: Duration = timing::DEFAULT_TTL;

/// What a contender may do about a lease whose row shows it as free or expired.
pub(super) enum Clearance {
    /// It may write a grant. A store that can lose writes has the poll which that relies on.
    Proceed(Option<Poll>),
    /// A holder that the row does not show may work for this long.
    Wait(Duration),
    /// The replicas have yet to answer.
    Retry(StoreError),
}

/// Returns a row that stands for a holder whose grant may have been lost, and who may work for
/// this much longer.
pub(super) fn unknown_holder(time: Duration) -> LeaseRow {
    LeaseRow {
        fencing_token: 0,
        node: Uuid::nil(),
        renewal: Uuid::nil(),
        ttl_ms: u32::try_from(MAX_UNSYNCED_TTL.as_millis()).unwrap_or(u32::MAX),
        holder: format!(
            "no known client, but a recent restart of the cluster may have lost a grant, so retry \
             in {} s",
            time.as_secs().max(1)
        ),
    }
}

impl Contender {
    /// L11: rules out that the row, which was `seen` as available, has lost a grant or a renewal.
    pub(super) async fn clear(
        &self,
        name: &SequenceName,
        seen: Option<&LeaseRow>,
        deadline: Instant,
    ) -> Result<Clearance, Error> {
        let Some(poll) = self.store.recent_poll().await else {
            return Ok(Clearance::Proceed(None));
        };
        let longest_term = seen.map_or(Duration::ZERO, LeaseRow::ttl).max(MAX_UNSYNCED_TTL);
        let period = timing::takeover_delay(longest_term);

        // L12 cannot get a grant to the disk of a node that never syncs.
        if let Err(error) = poll.nodes.check_commit_logs()
            && self.is_skip_declared(deadline).await?
        {
            return Err(self.store.refused(error));
        }

        let mut uptimes = Uptimes::of(&poll.nodes, name);
        let verdict = match poll.nodes.refusal {
            Some(_) => Verdict::Unwatched,
            None => self.judge(&mut uptimes, period, deadline).await,
        };

        match verdict {
            Verdict::Intact => {}
            Verdict::MayHaveLost { for_another } => return Ok(Clearance::Wait(for_another)),
            Verdict::Hear(hearing) => {
                let Some(replicas) = self.store.store().replicas() else {
                    return Ok(Clearance::Proceed(Some(poll)));
                };
                let deadline = deadline.min(Instant::now() + POLL_TIMEOUT);
                match hearing.send(replicas, name, deadline).await {
                    Ok(_) => {}
                    Err(cause) if cause.is_transient() && uptimes.has_silent() => {
                        let nodes = poll.nodes.describe(uptimes.silent());
                        let error = not_down("the lease was not acquired", &nodes, cause);
                        return Ok(Clearance::Retry(error));
                    }
                    Err(error) => return self.retry_or_refuse(error),
                }
            }
            Verdict::Unwatched => {
                // The other protections are for clients that cannot reach the nodes.
                if self.is_skip_declared(deadline).await? {
                    return self.retry_or_refuse(unwatched(&poll));
                }
                return Ok(Clearance::Proceed(None));
            }
        }
        Ok(Clearance::Proceed(Some(poll)))
    }

    /// Like [`Uptimes::judge`], but does not make every new client wait for the same run.
    async fn judge(&self, uptimes: &mut Uptimes, period: Duration, deadline: Instant) -> Verdict {
        let underestimated = uptimes.underestimated(period);
        if !underestimated.is_empty() {
            let deadline = deadline.min(Instant::now() + POLL_TIMEOUT);
            let journal = self.store.locations().journal(deadline);
            // Without the records, the contender only waits longer.
            if let Ok(recorded) = journal.read_nodes(underestimated.iter()).await {
                uptimes.add_recorded(&recorded);
            }
        }
        uptimes.judge(period)
    }

    fn retry_or_refuse(&self, error: StoreError) -> Result<Clearance, Error> {
        if error.is_transient() {
            Ok(Clearance::Retry(error))
        } else {
            Err(self.store.refused(error))
        }
    }

    async fn is_skip_declared(&self, deadline: Instant) -> Result<bool, Error> {
        let journal = self.store.locations().journal(deadline);
        let read = || -> StoreFuture<'_, _> { Box::pin(journal.read_declarations()) };
        let declarations = self.store.retry_read(&self.rng, deadline, read).await?;
        Ok(declarations.current().is_some_and(|entry| entry.choice.is_skip()))
    }

    /// Returns whether the grant of `lease`, which has followed `poll`, may be used. One with a
    /// long TTL first waits for the disks (L12).
    pub(super) async fn may_use(&self, lease: &Lease, poll: &Poll) -> bool {
        let name = lease.name();
        let uptimes = Uptimes::of(&poll.nodes, name);
        let Some(sync_time) = uptimes.sync_time() else { return true };

        // A slow attempt may have spanned a restart, and a silent replica would not show that.
        let is_slow = self.now().saturating_sub(poll.requested) >= MIN_RESTART;
        if is_slow && (uptimes.has_silent() || !self.have_run(name, uptimes.runs()).await) {
            return false;
        }
        if Duration::from_millis(self.ttl_ms.into()) <= MAX_UNSYNCED_TTL {
            return true;
        }

        tracing::warn!(
            target: "lamport_seq::watermarks", lease = %name, wait_seconds = sync_time.as_secs(),
            "waiting until the lease is on the cluster's disks, because its TTL exceeds 30 seconds"
        );
        sleep(sync_time).await;

        // The replicas acknowledge a write only if their disks have kept up (S33). A serial read
        // would not show that, because it need not write anything under Paxos v2.
        let is_renewed = matches!(timeout(TIMEOUT, lease.grant.renew()).await, Ok(Some(_)));
        is_renewed && self.have_run(name, uptimes.runs()).await && !lease.remaining().is_zero()
    }

    /// Returns whether the replicas of a lease are still in these runs.
    async fn have_run(&self, name: &SequenceName, runs: BTreeMap<Uuid, Run>) -> bool {
        let poll = self.store.recent_poll().await;
        poll.is_some_and(|poll| Uptimes::of(&poll.nodes, name).runs() == runs)
    }
}

/// Explains why `poll` cannot show a crash.
fn unwatched(poll: &Poll) -> StoreError {
    poll.nodes.refusal.clone().unwrap_or_else(|| {
        let message = format!(
            "the lease was not acquired, because too few nodes respond to tell whether the cluster \
             has crashed: this client cannot reach {}",
            poll.nodes.describe(&poll.nodes.silent_ids())
        );
        StoreError::new(StoreErrorKind::NotApplied, message).with_hint(UNREACHABLE_HINT)
    })
}

/// Explains why a grant was not used.
pub(super) fn unusable() -> StoreError {
    let message = "the lease was given up again, because a crash may have lost its grant";
    StoreError::new(StoreErrorKind::NotApplied, message)
        .with_hint("retry when the nodes are stable")
}
