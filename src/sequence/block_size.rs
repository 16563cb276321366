//! Block sizing and prefetch thresholds, based on measured demand.

use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use tokio::time::Instant;

use crate::evidence::MARGIN_IDS;

/// Chooses how many IDs each reservation requests.
///
/// The generator raises the result to cover all waiting callers, and caps it at the IDs remaining
/// and at the largest jump that needs no confirmation. Strict sequences ignore the policy and
/// reserve one ID per waiting caller.
pub trait BlockPolicy: Send + Sync + 'static {
    /// Returns the number of IDs in the next block. Zero is treated as 1.
    fn next_block(&self, usage: &Usage) -> u64;
}

/// The measurements available to a [`BlockPolicy`].
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct Usage {
    /// The size of the previous block, or 0 before the first reservation.
    pub last_block: u64,
    /// The most recently measured rate of issuing IDs.
    pub ids_per_second: f64,
    /// The number of conflicts during the previous reservation.
    pub conflicts: u64,
    /// The number of IDs remaining in the sequence.
    pub left: u64,
    /// The number of IDs issued recently: since a reservation at least 30 seconds ago, or since
    /// the generator was opened.
    pub recently_issued: u64,
}

/// The default [`BlockPolicy`], which sizes each block to last about ten seconds.
///
/// - A block is at most twice the [recently issued](Usage::recently_issued) IDs and eight times the
///   previous block, so a short burst does not reserve far more than it needs. Under light load,
///   blocks shrink to the minimum, so a restart burns few IDs.
/// - Each conflict during a reservation makes the next block last one more period, up to a minute,
///   so contending clients reserve less often. Unknown outcomes have no effect.
/// - A block never exceeds 1/1024 of the remaining IDs, even if that is below the minimum, so one
///   client cannot starve the others near the end of the sequence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Adaptive {
    /// The minimum and maximum block size. Defaults to `100..=1 << 20`.
    pub sizes: RangeInclusive<u64>,
    /// How long a block should last, from one second to one minute. Defaults to 10 seconds.
    pub lasts: Duration,
}

impl Default for Adaptive {
    fn default() -> Self {
        Self { sizes: 100..=1 << 20, lasts: Duration::from_secs(10) }
    }
}

/// The maximum ratio between consecutive block sizes.
const MAX_GROWTH: u64 = 8;
/// The longest that an [`Adaptive`] block is sized to last. A longer lookahead needs a reserve.
pub const MAX_BLOCK_TIME: Duration = Duration::from_secs(60);
/// A block takes at most the remaining IDs divided by this.
pub(super) const REMAINING_DIVISOR: u64 = 1024;
/// How long demand must last before it counts in full as sustained load.
pub(super) const BURST_WINDOW: Duration = Duration::from_secs(30);

impl BlockPolicy for Adaptive {
    fn next_block(&self, usage: &Usage) -> u64 {
        let periods = u32::try_from(usage.conflicts).unwrap_or(u32::MAX).saturating_add(1);
        adaptive_size(usage, &self.sizes, self.lasts.saturating_mul(periods).min(MAX_BLOCK_TIME))
    }
}

/// Sizes each block to last for the application's lookahead.
#[derive(Clone, Debug)]
pub(crate) struct LookaheadPolicy(pub(crate) Adaptive);

impl BlockPolicy for LookaheadPolicy {
    fn next_block(&self, usage: &Usage) -> u64 {
        adaptive_size(usage, &self.0.sizes, self.0.lasts)
    }
}

fn adaptive_size(usage: &Usage, sizes: &RangeInclusive<u64>, lasts: Duration) -> u64 {
    let demand = ceil_to_u64(usage.ids_per_second * lasts.as_secs_f64());
    // The rate during a burst says little about future demand, so also average it over the burst
    // window. For blocks that last up to a minute, this allows twice the recently issued IDs.
    let sustained_rate = per_second(usage.recently_issued, BURST_WINDOW);
    let burst_limit = ceil_to_u64(sustained_rate * lasts.max(MAX_BLOCK_TIME).as_secs_f64());
    demand
        .min(burst_limit)
        .min(usage.last_block.saturating_mul(MAX_GROWTH))
        .max(*sizes.start())
        .min(*sizes.end())
        .min((usage.left / REMAINING_DIVISOR).max(1))
}

/// Uses the same size for every block.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fixed(pub(crate) u64);

impl BlockPolicy for Fixed {
    fn next_block(&self, _: &Usage) -> u64 {
        self.0
    }
}

impl fmt::Debug for dyn BlockPolicy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BlockPolicy")
    }
}

/// Returns the number of IDs for the next reservation to request.
///
/// `demand` is the total that callers are waiting for, and `limit` is the largest jump that needs
/// no confirmation (S12). The cap applies even to confirmed requests, because their callers may
/// have been canceled; such requests take several reservations.
///
/// `Request::plan` reserves fewer near the end of the sequence. Strict sequences use `Fixed(1)`, so
/// `demand` decides.
pub(crate) fn size(policy: &dyn BlockPolicy, usage: &Usage, demand: u64, limit: u64) -> u64 {
    policy.next_block(usage).max(1).max(demand).min(limit)
}

/// Rounds up to an integer, saturating. NaN becomes 0.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
pub(super) fn ceil_to_u64(ids: f64) -> u64 {
    ids.ceil() as u64
}

/// Measures one generator's demand and reservation latency.
#[derive(Debug)]
pub(crate) struct DemandTracker {
    /// When the last reservation began.
    began: Instant,
    /// When the rate was last measured, and the total issued at that time.
    measured: (Instant, u64),
    ids_per_second: f64,
    /// The start of the current burst window, and the total issued at that time.
    window: (Instant, u64),
    /// The total issued at the start of the previous burst window.
    previous_window: u64,
    recently_issued: u64,
    last_block: u64,
    conflicts: u64,
    /// A decaying maximum of reservation latency.
    slowest: Duration,
    /// Whether callers ran out of IDs while the last block waited for the disk.
    was_starved: bool,
    /// When a block last came close to waiting for the disk (S33).
    near_wait: Option<Instant>,
    /// The IDs that last through such a wait, or 0 if none is likely.
    lead: u64,
}

/// Prefetching starts when the buffer would last this many times the reservation latency.
const REFILLS_AHEAD: u32 = 4;
/// The minimum and default lookahead.
pub(crate) const MIN_LOOKAHEAD: Duration = Duration::from_secs(3);
/// How long a generator stays prepared for a wait for the disk after it last came close to one.
const WAIT_MEMORY: Duration = Duration::from_secs(300);
/// The maximum ratio of a block that waits for the disk to the recently issued IDs. It exceeds
/// [`MAX_GROWTH`] because each step takes a whole wait.
const MAX_GROWTH_PER_WAIT: u64 = 32;

impl DemandTracker {
    pub(crate) fn new() -> Self {
        let now = Instant::now();
        Self {
            began: now,
            measured: (now, 0),
            ids_per_second: 0.0,
            window: (now, 0),
            previous_window: 0,
            recently_issued: 0,
            last_block: 0,
            conflicts: 0,
            slowest: Duration::ZERO,
            was_starved: false,
            near_wait: None,
            lead: 0,
        }
    }

    /// Records the start of a reservation. `issued` is the total number of IDs issued so far.
    pub(crate) fn begin(&mut self, issued: u64) {
        let now = Instant::now();
        self.began = now;
        let (since, before) = self.measured;
        let (time, ids) = (now - since, issued.saturating_sub(before));
        // A few IDs over a short interval are too small a sample.
        let is_usable = time >= Duration::from_secs(1) || ids > self.last_block / 4;
        if is_usable && !time.is_zero() {
            self.ids_per_second = per_second(ids, time);
            self.measured = (now, issued);
        }
        if now - self.window.0 >= BURST_WINDOW {
            (_, self.previous_window) = std::mem::replace(&mut self.window, (now, issued));
        }
        self.recently_issued = issued.saturating_sub(self.previous_window);
    }

    pub(crate) fn usage(&self, left: u64) -> Usage {
        let Self { last_block, ids_per_second, conflicts, recently_issued, .. } = *self;
        Usage { last_block, ids_per_second, conflicts, left, recently_issued }
    }

    /// Prepares for a `wait` for the disk (S33), given that the next block would end `unsynced` IDs
    /// beyond the value that is on disk. Returns the size to raise that block to, at most `max`.
    ///
    /// From half of the margin, the generator prefetches one wait ahead. A block beyond the margin
    /// waits whatever its size, so it is sized to last for two waits.
    pub(crate) fn prepare_for_wait(&mut self, wait: Duration, unsynced: u64, max: u64) -> u64 {
        if unsynced > MARGIN_IDS / 2 {
            self.near_wait = Some(self.began);
        }
        let burst_limit = self.recently_issued.saturating_mul(MAX_GROWTH_PER_WAIT).max(MARGIN_IDS);
        let demand = ceil_to_u64(self.ids_per_second * 2.0 * wait.as_secs_f64());
        let block = demand.min(burst_limit).min(max);
        let is_near = self.near_wait.is_some_and(|at| self.began - at < WAIT_MEMORY);
        self.lead = if is_near { block / 2 } else { 0 };
        if unsynced > MARGIN_IDS { block } else { 0 }
    }

    /// Records that the current reservation succeeded.
    ///
    /// If it has left callers without IDs during a wait for the disk, `starved_at` is the total
    /// issued. That time says nothing about their demand, so the measurement starts over.
    pub(crate) fn end(&mut self, size: u64, conflicts: u64, starved_at: Option<u64>) {
        (self.last_block, self.conflicts) = (size, conflicts);
        self.was_starved = starved_at.is_some();
        if let Some(issued) = starved_at {
            self.measured = (Instant::now(), issued);
        }
        self.slowest = self.began.elapsed().max(self.slowest.mul_f64(0.9));
    }

    pub(crate) fn last_block(&self) -> u64 {
        self.last_block
    }

    /// Returns the buffer level below which to prefetch: enough IDs for `ahead`, or for several
    /// reservations if that is longer. It is capped at one block, or every call would prefetch,
    /// unless it takes more to last through a wait for the disk.
    pub(crate) fn low_water(&self, ahead: Duration) -> u64 {
        let refills = self.slowest.saturating_mul(REFILLS_AHEAD).max(MIN_LOOKAHEAD);
        // Callers that were starved show their demand by taking the first half of the block.
        let is_whole = ahead > refills && !self.was_starved;
        let limit = if is_whole { self.last_block } else { self.last_block / 2 };
        let ids = ceil_to_u64(self.ids_per_second * ahead.max(refills).as_secs_f64());
        ids.min(limit).max(self.lead)
    }
}

#[expect(clippy::cast_precision_loss, reason = "a rate is approximate")]
pub(super) fn per_second(ids: u64, time: Duration) -> f64 {
    ids as f64 / time.as_secs_f64()
}
