//! The acquisition loop, which polls held leases according to the caller's wait policy.
//!
//! The caller may accept any of several leases. For each, the loop tracks whether its holder has
//! shown signs of running, such as a renewal.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use uuid::Uuid;

use super::contender::{Acquisition, Contender, Holder, Target};
use super::{Lease, timing};
use crate::error::Error;
use crate::runtime::{TIMEOUT, boxed, sleep_interval};
use crate::values::SequenceName;

/// How long a caller waits for a lease that another client holds.
#[derive(Clone, Copy, Debug)]
pub(super) enum WaitPolicy {
    /// Wait until the future is dropped, even through store outages.
    Forever,
    Until(Instant),
    /// Wait only while the holder might be dead.
    UnlessAlive,
}

impl WaitPolicy {
    /// Returns the deadline for an operation that starts now.
    pub(super) fn deadline(self) -> Instant {
        match self {
            Self::Until(deadline) => deadline,
            Self::Forever | Self::UnlessAlive => Instant::now() + TIMEOUT,
        }
    }

    /// Returns `time`, unless the caller stops waiting before that.
    pub(super) fn limit(self, time: Instant) -> Instant {
        if let Self::Until(deadline) = self { deadline.min(time) } else { time }
    }

    fn is_over(self) -> bool {
        matches!(self, Self::Until(deadline) if deadline <= Instant::now())
    }

    /// Returns whether to keep waiting despite `error`.
    pub(super) fn tolerates(self, error: &Error) -> bool {
        let is_transient = matches!(error, Error::Unavailable { .. } | Error::LeaseUnknown { .. });
        matches!(self, Self::Forever) && is_transient
    }
}

/// The minimum delay between polls, which limits the load when a client polls many leases.
const MIN_POLL_DELAY: Duration = Duration::from_millis(10);

impl Contender {
    /// Acquires one of `names`, trying them round-robin from a random start. Returns its index and
    /// the lease.
    #[boxed]
    pub(super) async fn acquire(
        &self,
        names: Vec<SequenceName>,
        policy: WaitPolicy,
    ) -> Result<(usize, Lease), Error> {
        let mut candidates: Vec<_> = names.into_iter().map(Candidate::new).collect();
        let count = candidates.len();
        let start = self.rng.below(count);
        let mut is_warned = false;
        // If this handle has just released the lease, give other clients a turn first.
        self.wait_for_cooldown(&candidates[start].target.name, policy).await;

        for tried in 0.. {
            let at = (start + tried) % count;
            let Candidate { target, liveness } = &mut candidates[at];
            let holder = match self.try_acquire(target, policy).await {
                Ok(Acquisition::Granted(lease)) => return Ok((at, lease)),
                Ok(Acquisition::Held(holder)) => holder,
                Err(error) if policy.tolerates(&error) => {
                    if !is_warned {
                        is_warned = true;
                        tracing::warn!(lease = %target.name, "retrying acquisition: {error}");
                    }
                    continue;
                }
                Err(error) => return Err(error),
            };

            // A caller that does not wait gives up once every candidate has a live holder.
            let rules_out_lease =
                matches!(policy, WaitPolicy::UnlessAlive) && liveness.is_alive(self, &holder);
            if rules_out_lease && !holder.is_linearizable {
                // Confirm with a linearizable read, so a lagging replica cannot cause a refusal.
                target.is_linearizable = true;
                continue;
            }

            let lease = target.name.clone();
            let is_refused =
                rules_out_lease && candidates.iter().all(|candidate| candidate.liveness.is_proven);

            // Poll every lease once before the first sleep.
            if !is_refused && tried + 1 >= count {
                self.wait(&holder, count, policy).await;
            }
            if is_refused || policy.is_over() {
                return Err(Error::Held { lease, holder: holder.row.holder });
            }
        }
        unreachable!("the loop only exits by returning")
    }

    /// Waits out the cooldown after this handle released the lease, so other clients get a turn.
    async fn wait_for_cooldown(&self, name: &SequenceName, policy: WaitPolicy) {
        let until = self.store.watch(name).cooldown_end();
        while self.now() < until && !policy.is_over() {
            self.sleep_until(until, policy).await;
        }
    }

    /// Sleeps until the next poll, with jitter so that clients do not poll in lockstep.
    async fn wait(&self, holder: &Holder, count: usize, policy: WaitPolicy) {
        let interval = timing::poll_interval(holder.row.ttl()).mul_f64(0.5 + self.rng.fraction());
        let share = interval / u32::try_from(count).unwrap_or(u32::MAX);
        self.sleep_until(holder.until.min(self.now() + share.max(MIN_POLL_DELAY)), policy).await;
    }

    async fn sleep_until(&self, until: Duration, policy: WaitPolicy) {
        let wait = sleep_interval(&**self.store.clock(), until.saturating_sub(self.now()));
        sleep_until((Instant::now() + wait).min(policy.deadline())).await;
    }
}

/// A lease being polled, and the evidence about its holder.
struct Candidate {
    target: Target,
    liveness: Liveness,
}

impl Candidate {
    fn new(name: SequenceName) -> Self {
        Self { target: Target::new(name), liveness: Liveness::default() }
    }
}

/// Tracks whether a holder is alive, for `no_wait` callers.
#[derive(Default)]
struct Liveness {
    first_poll: Option<FirstPoll>,
    is_proven: bool,
}

#[derive(Clone, Copy)]
struct FirstPoll {
    renewal: Uuid,
    /// When the caller stops waiting.
    give_up_at: Duration,
}

impl Liveness {
    /// Returns whether the holder has renewed since the first poll, or had just renewed before it.
    /// The latter compares two machines' clocks, so skew can cause one spurious refusal.
    ///
    /// A worker ID also counts as held if its last holder's clock is so far ahead that it will not
    /// become available before the caller stops waiting.
    fn is_alive(&mut self, contender: &Contender, holder: &Holder) -> bool {
        let row = &holder.row;
        let first = *self.first_poll.get_or_insert_with(|| {
            let now = contender.store.clock().time_of_day();
            self.is_proven = now.abs_diff(row.renewed()) < row.ttl() / 2;

            let own_ttl = Duration::from_millis(contender.ttl_ms.into());
            let give_up_at = contender.now() + timing::takeover_delay(row.ttl().max(own_ttl));
            FirstPoll { renewal: row.renewal, give_up_at }
        });

        let has_renewed = first.renewal != row.renewal;
        self.is_proven |= has_renewed || holder.until > first.give_up_at;
        self.is_proven
    }
}
