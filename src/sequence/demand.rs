//! Measures a generator's demand, and decides from it when to prefetch.
//!
//! In a store that skips ahead after a crash, only a *margin* of IDs may be reserved beyond the
//! value that is on the cluster's disks (S33). A reservation that exceeds the remaining *room*
//! waits for the disks, so the demand also adjusts the size of a block. Uniqueness depends on none
//! of this.

use std::time::Duration;

use tokio::time::Instant;

use super::block_size::{BURST_WINDOW, Usage, ceil_to_u64, per_second};
use crate::protocol::pacing::{MARGIN_IDS, Room};

/// What constrains a block in a store whose reservations can wait for the disks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub(super) room: Room,
    /// The longest wait for the disks.
    pub(super) wait: Duration,
    /// The size below which the block must not be cut.
    pub(super) least: u64,
    /// The size beyond which it must not be raised.
    pub(super) most: u64,
}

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
    /// The IDs to keep buffered for a wait for the disks, which another client can cause at any
    /// time.
    lead: u64,
    /// The lead once the current reservation has succeeded.
    next_lead: u64,
}

/// Prefetching starts when the buffer would last this many times the reservation latency.
const REFILLS_AHEAD: u32 = 4;
/// The factor by which each reservation reduces the remembered maximum latency.
const LATENCY_DECAY: f64 = 0.9;
/// The minimum and default lookahead.
pub(crate) const MIN_LOOKAHEAD: Duration = Duration::from_secs(3);
/// The maximum ratio of a block that waits for the disks to the recently issued IDs. Other blocks
/// grow more slowly, but here each step takes a whole wait.
const MAX_GROWTH_PER_WAIT: u64 = 32;
/// Callers that take this many IDs from one block have outlasted a wait, so they are no burst.
const SUSTAINED_IDS: u64 = 10 * MARGIN_IDS;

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
            lead: 0,
            next_lead: 0,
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

    /// Returns the size of the next block, given the `preferred` one. Also plans the *lead*: how
    /// many IDs to keep buffered afterward, in case a later reservation must wait for the disks.
    ///
    /// `limits` is `None` if the block need not be adjusted for such waits. Its `room` is how many
    /// IDs all clients can still reserve without one. `ahead` is how long the application wants its
    /// buffer to last.
    pub(super) fn fit(&mut self, preferred: u64, ahead: Duration, limits: Option<Limits>) -> u64 {
        self.was_cut = false;
        let Some(Limits { room, wait, least, most }) = limits else {
            self.next_lead = 0;
            return preferred;
        };

        // The full lead lasts for one wait, or for the application's lookahead if that is longer.
        let lookahead = self.ids_for(ahead).min(preferred);
        let full_lead = (self.waiting_block(wait) / 2).max(lookahead).min(most);

        // Take only a share of the room, so that other clients can reserve without a wait.
        let size = preferred.min(room.share().max(Room::SMALL_REQUEST)).max(least);
        if !room.holds(size) || self.is_far_beyond_margin(wait) {
            // This reservation must wait anyway, so make the block large enough to serve the
            // callers during the next wait.
            self.next_lead = full_lead;
            return size.max(self.waiting_block(wait).min(most));
        }

        // The lead grows no faster than callers take IDs, so that a burst leaves little buffered.
        // It is at least half a block, because the rate is unknown until the second reservation.
        let growth = if room >= Room::AMPLE { size / 2 } else { 0 };
        let least_lead = size.min(Room::SMALL_REQUEST) / 2;
        self.next_lead = full_lead.min(self.lead + growth).max(least_lead);
        self.was_cut = size < preferred;
        size
    }

    /// Returns the size of a block that lasts for two waits for the disks.
    pub(super) fn waiting_block(&self, wait: Duration) -> u64 {
        if self.is_far_beyond_margin(wait) {
            return self.ids_for(2 * wait);
        }
        let burst_limit = self.recently_issued.saturating_mul(MAX_GROWTH_PER_WAIT).max(MARGIN_IDS);
        self.ids_for(2 * wait).min(burst_limit)
    }

    /// Returns whether the callers keep taking far more IDs than the margin holds.
    fn is_far_beyond_margin(&self, wait: Duration) -> bool {
        self.last_block.min(self.recently_issued).min(self.ids_for(wait)) > SUSTAINED_IDS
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

        // A buffer that starts below its low-water mark is not checked again until it is half
        // empty.
        let most_of_block = size - size.div_ceil(8);
        self.lead = self.next_lead.min(buffered.saturating_add(most_of_block));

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
    /// reservations if that is longer. It is capped at one block, or every call would prefetch,
    /// unless it takes more to last through a wait for the disk.
    pub(crate) fn low_water(&self, ahead: Duration) -> u64 {
        let refills = self.slowest.saturating_mul(REFILLS_AHEAD).max(MIN_LOOKAHEAD);
        // Callers that were starved show their demand by taking the first half of the block.
        let is_whole = ahead > refills && !self.was_starved;
        let limit = if is_whole { self.last_block } else { self.last_block / 2 };
        self.ids_for(ahead.max(refills)).min(limit).max(self.lead)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const LATENCY: Duration = Duration::from_millis(20);

    /// Returns the measured rate of callers that take a large block at once, then wait for a block
    /// that is cut, and use that up within `time`.
    async fn rate_after_cut_block(time: Duration) -> u64 {
        let mut tracker = DemandTracker::new();
        advance(LATENCY).await;
        tracker.begin(MARGIN_IDS);

        let wait = Duration::from_secs(25);
        let limits = Limits { room: Room::AMPLE, wait, least: 1, most: u64::MAX };
        let size = tracker.fit(MARGIN_IDS, MIN_LOOKAHEAD, Some(limits));
        advance(LATENCY).await;
        tracker.end(size, 0, 0, None);

        advance(time).await;
        tracker.begin(MARGIN_IDS + size);
        tracker.ids_for(Duration::from_secs(1))
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_for_a_cut_block_does_not_lower_the_measured_demand() {
        assert!(rate_after_cut_block(Duration::from_millis(1)).await > 40 * MARGIN_IDS);
        assert!(rate_after_cut_block(Duration::from_secs(1)).await < MARGIN_IDS / 10);
    }
}
