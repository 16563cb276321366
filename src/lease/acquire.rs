//! Waiting for a lease that another client holds, for as long as the caller wants to.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};
use uuid::Uuid;

use super::contender::{Contender, Holder, Settled, Target};
use super::{Lease, timing};
use crate::error::Error;
use crate::runtime::{TIMEOUT, nap};
use crate::values::SequenceName;

/// How long a caller waits for a lease that another client holds.
#[derive(Clone, Copy, Debug)]
pub(super) enum Patience {
    /// Until its future is dropped, and through outages of the store.
    Endless,
    Until(Instant),
    /// Only as long as the holder may have gone.
    UnlessAlive,
}

impl Patience {
    /// By when something has to go on that begins now.
    pub(super) fn deadline(self) -> Instant {
        match self {
            Self::Until(deadline) => deadline,
            Self::Endless | Self::UnlessAlive => Instant::now() + TIMEOUT,
        }
    }

    fn is_over(self) -> bool {
        matches!(self, Self::Until(deadline) if deadline <= Instant::now())
    }

    /// Whether the caller waits for the end of this trouble.
    pub(super) fn outlasts(self, error: &Error) -> bool {
        let is_transient = matches!(error, Error::Unavailable { .. } | Error::LeaseUnknown { .. });
        matches!(self, Self::Endless) && is_transient
    }
}

/// The shortest time between two looks of one client, where it looks at many leases.
const SHORTEST_PAUSE: Duration = Duration::from_millis(10);

impl Contender {
    /// Acquires one of the leases `names`, tried in a circle from a random start. Returns which one.
    pub(super) async fn acquire(
        &self,
        names: Vec<SequenceName>,
        patience: Patience,
    ) -> Result<(usize, Lease), Error> {
        let mut wanted: Vec<_> = names.into_iter().map(Wanted::new).collect();
        let count = wanted.len();
        let start = self.rng.below(count);
        let mut is_warned = false;
        self.stay_away(&wanted[start].target.name, patience).await;
        for tried in 0.. {
            let at = (start + tried) % count;
            let Wanted { target, liveness } = &mut wanted[at];
            let holder = match self.settle(target, patience.deadline()).await {
                Ok(Settled::Granted(lease)) => return Ok((at, lease)),
                Ok(Settled::Held(holder)) => holder,
                Err(error) if patience.outlasts(&error) => {
                    if !std::mem::replace(&mut is_warned, true) {
                        tracing::warn!(lease = %target.name, "still waiting for the lease: {error}");
                    }
                    continue;
                }
                Err(error) => return Err(error),
            };
            let refuses =
                matches!(patience, Patience::UnlessAlive) && liveness.is_alive(self, &holder);
            if refuses && !holder.is_certain {
                // A replica that lags must not turn the caller away.
                target.is_certain = true;
                continue;
            }
            let lease = target.name.clone();
            let is_refused = refuses && wanted.iter().all(|wanted| wanted.liveness.is_shown);
            // All are looked at once before the caller waits.
            if !is_refused && tried + 1 >= count {
                self.wait(&holder, count, patience).await;
            }
            if is_refused || patience.is_over() {
                return Err(Error::Held { lease, holder: holder.row.holder });
            }
        }
        unreachable!("the circle has no end")
    }

    /// Lets others have their turn, if a lease of this name was just released on this store handle.
    async fn stay_away(&self, name: &SequenceName, patience: Patience) {
        let until = self.store.watch(name).cooldown_end();
        while self.now() < until && !patience.is_over() {
            self.nap(until, patience).await;
        }
    }

    /// Waits for the next look: for a random time, so that many clients don't look at once.
    async fn wait(&self, holder: &Holder, count: usize, patience: Patience) {
        let interval = timing::look(holder.row.ttl()).mul_f64(0.5 + self.rng.fraction());
        let share = interval / u32::try_from(count).unwrap_or(u32::MAX);
        self.nap(holder.until.min(self.now() + share.max(SHORTEST_PAUSE)), patience).await;
    }

    async fn nap(&self, until: Duration, patience: Patience) {
        let wait = nap(&**self.store.clock(), until.saturating_sub(self.now()));
        sleep_until((Instant::now() + wait).min(patience.deadline())).await;
    }
}

/// A lease that a caller wants, and what it has seen of its holder.
struct Wanted {
    target: Target,
    liveness: Liveness,
}

impl Wanted {
    fn new(name: SequenceName) -> Self {
        Self { target: Target::new(name), liveness: Liveness::default() }
    }
}

/// Whether a holder lives, for a caller that does not wait for it then.
#[derive(Default)]
struct Liveness {
    /// The renewal that the first look has shown, and until when a caller waits that does not wait for the living.
    first: Option<(Uuid, Duration)>,
    is_shown: bool,
}

impl Liveness {
    /// The holder lives if it has renewed the lease since the first look, or if its renewal was young then. That goes by
    /// the clocks of two machines. If one is wrong, a caller may be turned away once.
    ///
    /// A number whose last holder's clock is too far ahead is not free before this caller's patience ends.
    fn is_alive(&mut self, contender: &Contender, holder: &Holder) -> bool {
        let row = &holder.row;
        let (first, patience) = *self.first.get_or_insert_with(|| {
            let now = contender.store.clock().time_of_day();
            self.is_shown = now.abs_diff(row.renewed()) < row.ttl() / 2;
            let own = Duration::from_millis(contender.ttl_ms.into());
            (row.renewal, contender.now() + timing::watch(row.ttl().max(own)))
        });
        self.is_shown |= first != row.renewal || holder.until > patience;
        self.is_shown
    }
}
