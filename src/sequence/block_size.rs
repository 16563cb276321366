//! The policies that choose the size of a block.

use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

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
/// - Unless a maximum is set, a block exceeds 1,048,576 IDs only once more than ten million were
///   issued recently, and then takes at most a millionth of the remaining IDs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Adaptive {
    /// The minimum and maximum block size. Defaults to `100..=u64::MAX`, which sets no maximum.
    pub sizes: RangeInclusive<u64>,
    /// How long a block should last, from one second to one minute. Defaults to 10 seconds.
    pub lasts: Duration,
}

impl Default for Adaptive {
    fn default() -> Self {
        Self { sizes: 100..=NO_MAXIMUM, lasts: Duration::from_secs(10) }
    }
}

const NO_MAXIMUM: u64 = u64::MAX;
/// The largest block of a short burst or a small sequence, unless a maximum is set.
const LARGE_BLOCK: u64 = 1 << 20;
/// Callers that have recently taken this many IDs are no burst.
pub(super) const SUSTAINED_IDS: u64 = 10_000_000;
/// The maximum ratio between consecutive block sizes.
const MAX_GROWTH: u64 = 8;
/// The longest that an [`Adaptive`] block is sized to last. A longer lookahead is covered in the
/// background.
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
    let growth_limit = usage.last_block.saturating_mul(MAX_GROWTH);
    let wanted = demand.min(burst_limit).min(growth_limit);

    // Near the end of the sequence, leaving IDs to other clients matters more than the minimum.
    let fair_share = (usage.left / REMAINING_DIVISOR).max(1);
    wanted.min(default_maximum(usage, sizes)).max(*sizes.start()).min(*sizes.end()).min(fair_share)
}

/// Returns the limit that applies if `sizes` has no maximum. A restart burns up to two blocks, so
/// only a sustained load on a large sequence justifies very large ones.
fn default_maximum(usage: &Usage, sizes: &RangeInclusive<u64>) -> u64 {
    match *sizes.end() {
        NO_MAXIMUM if usage.recently_issued > SUSTAINED_IDS => {
            (usage.left / LARGE_BLOCK).max(LARGE_BLOCK)
        }
        NO_MAXIMUM => LARGE_BLOCK,
        chosen => chosen,
    }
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

#[expect(clippy::cast_precision_loss, reason = "a rate is approximate")]
pub(super) fn per_second(ids: u64, time: Duration) -> f64 {
    ids as f64 / time.as_secs_f64()
}

#[cfg(test)]
mod tests {
    use super::*;

    const BIGINT: u64 = 1 << 63;
    const INT: u64 = 1 << 31;

    #[test]
    fn only_a_sustained_load_on_a_large_sequence_gets_very_large_blocks() {
        let block = |sizes, recently_issued, left| {
            let usage = Usage {
                last_block: 1 << 30,
                ids_per_second: 1e8,
                conflicts: 0,
                left,
                recently_issued,
            };
            Adaptive { sizes, ..Adaptive::default() }.next_block(&usage)
        };
        let default = || Adaptive::default().sizes;

        assert_eq!(block(default(), 3_000_000_000, BIGINT), 1_000_000_000);
        assert_eq!(block(default(), SUSTAINED_IDS, BIGINT), 1_048_576);
        assert_eq!(block(default(), 1_000_000_000, INT), 1_048_576);
        assert_eq!(block(100..=5_000_000, SUSTAINED_IDS, BIGINT), 5_000_000);
    }
}
