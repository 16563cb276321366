//! How many ids to reserve, and when: a generator measures what it gives, and reserves ahead of need.

use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use tokio::time::Instant;

/// Proposes how many ids a reservation asks for.
///
/// The generator raises what is proposed to what callers wait for, and lowers it to what needs no consent and to what the
/// sequence has left. For a strict sequence the application's policy is not asked: an id is reserved for each caller that
/// waits.
pub trait BlockPolicy: Send + Sync + 'static {
    /// The size of the next block, in ids; 0 counts as 1.
    fn next_block(&self, usage: &Usage) -> u64;
}

/// What a generator knows when it is about to reserve.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct Usage {
    /// What the last reservation has brought, in ids; 0 before the first.
    pub last_block: u64,
    /// How many ids a second were given since then.
    pub ids_per_second: f64,
    /// How often another client was first during the last reservation.
    pub conflicts: u64,
    /// How many ids the sequence has left.
    pub left: u64,
    /// The number of IDs issued recently: since a reservation at least 30 seconds ago, or since
    /// the generator was opened.
    pub recently_issued: u64,
}

/// The default: a block lasts about ten seconds, between a floor and a ceiling.
///
/// - It follows demand, and is at most eight times the block before, so that a burst of a moment is not taken for a
///   habit. An idle generator comes down to the floor, so that a restart burns little.
/// - Each conflict during a reservation makes the next block last ten seconds more, up to a minute: where clients are
///   in each other's way, each comes less often. Unknown outcomes have no part in it.
/// - Near the sequence's end it is no more than a 1024th of what is left, floor or not, so that one client can't starve
///   the rest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Adaptive {
    /// The smallest and the largest block, in ids. The default is 100 to 2^20.
    pub sizes: RangeInclusive<u64>,
    /// How long a block should last, one second to one minute. The default is 10 seconds.
    pub lasts: Duration,
}

impl Default for Adaptive {
    fn default() -> Self {
        Self { sizes: 100..=1 << 20, lasts: Duration::from_secs(10) }
    }
}

/// The most that a block may be larger than the one before.
const GROWTH: u64 = 8;
/// No block is meant to last longer.
const LONGEST: Duration = Duration::from_secs(60);
/// The part of what is left that one block may take.
const SHARE: u64 = 1024;
/// How long demand must last before it counts in full as sustained load.
const BURST_WINDOW: Duration = Duration::from_secs(30);

impl BlockPolicy for Adaptive {
    fn next_block(&self, usage: &Usage) -> u64 {
        let periods = u32::try_from(usage.conflicts).unwrap_or(u32::MAX).saturating_add(1);
        adapted(usage, &self.sizes, self.lasts.saturating_mul(periods).min(LONGEST))
    }
}

/// Blocks that last as long as the application wants to be ahead of its need.
#[derive(Clone, Debug)]
pub(crate) struct Stock {
    pub(crate) sizes: RangeInclusive<u64>,
    pub(crate) lasts: Duration,
}

impl BlockPolicy for Stock {
    fn next_block(&self, usage: &Usage) -> u64 {
        adapted(usage, &self.sizes, self.lasts)
    }
}

fn adapted(usage: &Usage, sizes: &RangeInclusive<u64>, lasts: Duration) -> u64 {
    let demand = whole(usage.ids_per_second * lasts.as_secs_f64());
    // The rate during a burst says little about future demand, so also average it over the burst
    // window. For blocks that last up to a minute, this allows twice the recently issued IDs.
    let sustained_rate = per_second(usage.recently_issued, BURST_WINDOW);
    let burst_limit = whole(sustained_rate * lasts.max(LONGEST).as_secs_f64());
    demand
        .min(burst_limit)
        .min(usage.last_block.saturating_mul(GROWTH))
        .max(*sizes.start())
        .min(*sizes.end())
        .min((usage.left / SHARE).max(1))
}

/// Blocks that are all of one size.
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

/// Decides how many ids the next reservation asks for.
///
/// `demand` is what callers wait for. `most` is the largest block that needs no consent (S12). None is larger, since the
/// callers that could consent may have gone by then. A caller that wants more than `most` waits for several reservations.
///
/// Near the sequence's end `Request::plan` takes fewer. For a strict sequence [`Fixed`] stands in for the application's
/// policy, with one id, so that `demand` decides.
pub(crate) fn size(policy: &dyn BlockPolicy, usage: &Usage, demand: u64, most: u64) -> u64 {
    policy.next_block(usage).max(1).max(demand).min(most)
}

/// A whole number of ids; 0 if it is not a number.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it saturates")]
fn whole(ids: f64) -> u64 {
    ids.ceil() as u64
}

/// What one generator has measured.
#[derive(Debug)]
pub(crate) struct Gauge {
    /// When the last reservation began.
    began: Instant,
    /// When demand was measured last, and how many ids had been given by then.
    measured: (Instant, u64),
    ids_per_second: f64,
    /// The start of the current burst window, and the total issued at that time.
    window: (Instant, u64),
    /// The total issued at the start of the previous burst window.
    previous_window: u64,
    recently_issued: u64,
    last_block: u64,
    conflicts: u64,
    /// The slowest reservation lately.
    slowest: Duration,
}

/// A reservation is begun when what is left lasts for this many reservations,
const REFILLS_AHEAD: u32 = 4;
/// and for at least this time.
pub(crate) const LEAST_AHEAD: Duration = Duration::from_secs(3);

impl Gauge {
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
        }
    }

    /// A reservation begins; `given` is how many ids were given until now.
    pub(crate) fn begin(&mut self, given: u64) {
        let now = Instant::now();
        self.began = now;
        let (since, before) = self.measured;
        let (time, ids) = (now - since, given.saturating_sub(before));
        // A few ids in a short time give no usable rate.
        let is_usable = time >= Duration::from_secs(1) || ids > self.last_block / 4;
        if is_usable && !time.is_zero() {
            self.ids_per_second = per_second(ids, time);
            self.measured = (now, given);
        }
        if now - self.window.0 >= BURST_WINDOW {
            (_, self.previous_window) = std::mem::replace(&mut self.window, (now, given));
        }
        self.recently_issued = given.saturating_sub(self.previous_window);
    }

    pub(crate) fn usage(&self, left: u64) -> Usage {
        let Self { last_block, ids_per_second, conflicts, recently_issued, .. } = *self;
        Usage { last_block, ids_per_second, conflicts, left, recently_issued }
    }

    /// The reservation that began last has brought a block.
    pub(crate) fn end(&mut self, brought: u64, conflicts: u64) {
        (self.last_block, self.conflicts) = (brought, conflicts);
        // A slow one is remembered for some time.
        self.slowest = self.began.elapsed().max(self.slowest.mul_f64(0.9));
    }

    /// What the last reservation has brought.
    pub(crate) fn last_block(&self) -> u64 {
        self.last_block
    }

    /// With fewer ids than this left it is time to reserve more: they last for `ahead`, or for some reservations if that is
    /// longer. At most a block, or every call would reserve another one.
    pub(crate) fn low_water(&self, ahead: Duration) -> u64 {
        let refills = self.slowest.saturating_mul(REFILLS_AHEAD).max(LEAST_AHEAD);
        let most = if ahead > refills { self.last_block } else { self.last_block / 2 };
        whole(self.ids_per_second * ahead.max(refills).as_secs_f64()).min(most)
    }
}

#[expect(clippy::cast_precision_loss, reason = "a measured number")]
fn per_second(ids: u64, time: Duration) -> f64 {
    ids as f64 / time.as_secs_f64()
}
