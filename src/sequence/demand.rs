//! Measures a generator's demand, and decides from it when to prefetch.
//!
//! In a store that skips ahead after a crash, the demand also tells how far ahead the sequence's
//! ceiling must be kept (S33). Uniqueness depends on none of this.

use std::time::Duration;

use tokio::time::Instant;

use super::block_size::{BURST_WINDOW, SUSTAINED_IDS, Usage, ceil_to_u64, per_second};

/// The total number of IDs that a generator had issued at one time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) at: Instant,
    pub(super) issued: u64,
}

/// Measures one generator's demand and reservation latency.
#[derive(Debug)]
pub(crate) struct DemandTracker {
    /// When the last reservation began.
    began: Instant,
    /// When the rate was last measured.
    measured: Sample,
    ids_per_second: f64,
    /// The start of the current burst window.
    window: Sample,
    /// The total issued at the start of the previous burst window.
    previous_window: u64,
    recently_issued: u64,
    last_block: u64,
    conflicts: u64,
    /// A decaying maximum of reservation latency.
    slowest: Duration,
    /// Whether callers ran out of IDs while the last block waited for the disk.
    was_starved: bool,
    /// Whether the latest block was cut to leave room for other clients.
    was_cut: bool,
    /// If the next reservation begins before this time, callers have spent most of their time
    /// waiting for a block that was cut. Their rate then shows the supply rather than their demand.
    throttled_until: Option<Instant>,
}

/// Prefetching starts when the buffer would last this many times the reservation latency.
const REFILLS_AHEAD: u32 = 4;
/// The factor by which each reservation reduces the remembered maximum latency.
const LATENCY_DECAY: f64 = 0.9;
/// The minimum and default lookahead.
pub(crate) const MIN_LOOKAHEAD: Duration = Duration::from_secs(3);
/// The maximum ratio of the IDs that are expected within a minute to those issued recently. The
/// rate during a short burst says little, and a ceiling is never lowered.
const MAX_EXPECTED_GROWTH: u64 = 16;

impl DemandTracker {
    pub(crate) fn new() -> Self {
        let now = Instant::now();
        Self {
            began: now,
            measured: Sample { at: now, issued: 0 },
            ids_per_second: 0.0,
            window: Sample { at: now, issued: 0 },
            previous_window: 0,
            recently_issued: 0,
            last_block: 0,
            conflicts: 0,
            slowest: Duration::ZERO,
            was_starved: false,
            was_cut: false,
            throttled_until: None,
        }
    }

    /// Records the start of a reservation. `issued` is the total number of IDs issued so far.
    pub(crate) fn begin(&mut self, issued: u64) {
        let now = Instant::now();
        self.began = now;

        let time = now - self.measured.at;
        let ids = issued.saturating_sub(self.measured.issued);
        // A few IDs over a short interval are too small a sample.
        let is_usable = time >= Duration::from_secs(1) || ids > self.last_block / 4;
        if is_usable && !time.is_zero() {
            let rate = per_second(ids, time);
            let is_throttled = self.throttled_until.is_some_and(|until| now < until);
            self.ids_per_second = if is_throttled { rate.max(self.ids_per_second) } else { rate };
            self.measured = Sample { at: now, issued };
        }

        if now - self.window.at >= BURST_WINDOW {
            self.previous_window = self.window.issued;
            self.window = Sample { at: now, issued };
        }
        self.recently_issued = issued.saturating_sub(self.previous_window);
    }

    pub(crate) fn usage(&self, left: u64) -> Usage {
        let Self { last_block, ids_per_second, conflicts, recently_issued, .. } = *self;
        Usage { last_block, ids_per_second, conflicts, left, recently_issued }
    }

    /// Returns how many IDs the callers are expected to take within a minute.
    pub(super) fn per_minute(&self) -> u64 {
        let ids = self.ids_for(Duration::from_mins(1));
        if self.recently_issued > SUSTAINED_IDS {
            return ids;
        }
        ids.min(self.recently_issued * MAX_EXPECTED_GROWTH)
    }

    /// Notes whether the next block is smaller than the policy has asked for.
    pub(super) fn set_cut(&mut self, is_cut: bool) {
        self.was_cut = is_cut;
    }

    /// Returns how many IDs the callers take within `time`.
    fn ids_for(&self, time: Duration) -> u64 {
        ceil_to_u64(self.ids_per_second * time.as_secs_f64())
    }

    /// Records that the current reservation has added `size` IDs to the `buffered` ones.
    ///
    /// If it has left callers without IDs during a wait for the disk, `starved_at` is the total
    /// issued. That time says nothing about their demand, so the measurement starts over.
    pub(crate) fn end(
        &mut self,
        size: u64,
        buffered: u64,
        conflicts: u64,
        starved_at: Option<u64>,
    ) {
        self.last_block = size;
        self.conflicts = conflicts;

        self.was_starved = starved_at.is_some();
        if let Some(issued) = starved_at {
            self.measured = Sample { at: Instant::now(), issued };
        }

        let took = self.began.elapsed();
        self.throttled_until = (self.was_cut && buffered == 0).then(|| Instant::now() + took);
        self.slowest = took.max(self.slowest.mul_f64(LATENCY_DECAY));
    }

    pub(crate) fn last_block(&self) -> u64 {
        self.last_block
    }

    /// Returns the buffer level below which to prefetch: enough IDs for `ahead`, or for several
    /// reservations if that is longer. It is capped at one block, or every call would prefetch.
    pub(crate) fn low_water(&self, ahead: Duration) -> u64 {
        let refills = self.slowest.saturating_mul(REFILLS_AHEAD).max(MIN_LOOKAHEAD);
        // Callers that were starved show their demand by taking the first half of the block.
        let is_whole = ahead > refills && !self.was_starved;
        let limit = if is_whole { self.last_block } else { self.last_block / 2 };
        self.ids_for(ahead.max(refills)).min(limit)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const BLOCK: u64 = 1_000_000;
    const LATENCY: Duration = Duration::from_millis(20);

    /// Returns the measured rate of callers that take a large block at once, then wait for a block
    /// that is cut, and use that up within `time`.
    async fn rate_after_cut_block(time: Duration) -> u64 {
        let mut tracker = DemandTracker::new();
        advance(LATENCY).await;
        tracker.begin(BLOCK);

        let size = BLOCK / 16;
        tracker.set_cut(true);
        advance(LATENCY).await;
        tracker.end(size, 0, 0, None);

        advance(time).await;
        tracker.begin(BLOCK + size);
        tracker.ids_for(Duration::from_secs(1))
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_for_a_cut_block_does_not_lower_the_measured_demand() {
        assert!(rate_after_cut_block(Duration::from_millis(1)).await > 40 * BLOCK);
        assert!(rate_after_cut_block(Duration::from_secs(1)).await < BLOCK / 10);
    }
}
