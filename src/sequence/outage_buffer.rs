//! Keeps enough IDs buffered for a long outage, whether or not anybody calls the generator.
//!
//! This outage buffer consists of ordinary blocks, so every safety rule applies to it. This file
//! only decides when to reserve them, and how large they are.

use std::ops::RangeInclusive;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use tokio::time::{Instant, sleep_until, timeout_at};

use super::block_size::{BURST_WINDOW, Fixed, REMAINING_DIVISOR, ceil_to_u64, per_second};
use super::demand::Sample;
use super::generator::Generator;
use crate::protocol::headroom::Need;
use crate::protocol::pacing::RoomWaits;
use crate::runtime::{Tag, boxed, lock};
use crate::store::{Record, RecordKind, RecordPage, day};

/// How often the buffer is compared with the demand.
const INTERVAL: Duration = Duration::from_secs(1);
/// The rate in IDs per second that a slower or unused sequence is prepared for.
const MIN_RATE: f64 = 1.0;
/// A generator may burn 1% of the remaining IDs for each day that it has been open. However often
/// its process restarts, buffers then cost no more than that.
const BURN_PERIOD: Duration = Duration::from_hours(100 * 24);
/// How long a buffer may stay too short before each warning.
const WARNING_INTERVAL: Duration = Duration::from_secs(600);
/// How many reservation records show the load on other servers.
const RECENT_RECORDS: u32 = 50;

/// Decides how many IDs one generator keeps buffered for an outage.
#[derive(Debug)]
pub(crate) struct OutageBuffer {
    lasts: Duration,
    /// The smallest buffer, and the largest block. The buffer holds at most two of those.
    sizes: RangeInclusive<u64>,
    opened: Instant,
    state: Mutex<State>,
    /// Held by the task that keeps the buffer filled.
    task: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Debug)]
struct State {
    /// The start of the previous burst window, from which the rate is measured.
    previous_window: Sample,
    /// The start of the current burst window.
    window: Sample,
    ids_per_second: f64,
    /// The largest block that any client has buffered recently.
    largest_block: u64,
    /// The row's value at the last search for that block.
    searched: Option<i64>,
    /// The IDs that writes with an unknown outcome may have burned.
    in_doubt: u64,
    /// When the buffer last covered its time, or was last reported for not doing so.
    reviewed: Instant,
}

impl OutageBuffer {
    pub(super) fn new(lasts: Duration, sizes: RangeInclusive<u64>) -> Self {
        let opened = Instant::now();
        let state = State {
            previous_window: Sample { at: opened, issued: 0 },
            window: Sample { at: opened, issued: 0 },
            ids_per_second: 0.0,
            largest_block: 0,
            searched: None,
            in_doubt: 0,
            reviewed: opened,
        };
        Self { lasts, sizes, opened, state: Mutex::new(state), task: Arc::default() }
    }

    /// Returns how long `ids` IDs last at the rate that the buffer is prepared for.
    #[expect(clippy::cast_precision_loss, reason = "the time is an estimate")]
    pub(super) fn time_of(&self, ids: u64) -> Duration {
        Duration::from_secs(ceil_to_u64(ids as f64 / self.rate()))
    }

    fn rate(&self) -> f64 {
        lock(&self.state).ids_per_second.max(MIN_RATE)
    }

    /// Updates the rate. It is averaged over at least one window, so a short burst counts for less.
    fn measure(&self, issued: u64) {
        let state = &mut *lock(&self.state);
        if state.window.at.elapsed() >= BURST_WINDOW {
            state.previous_window = state.window;
            state.window = Sample { at: Instant::now(), issued };
        }

        let ids = issued.saturating_sub(state.previous_window.issued);
        let time = state.previous_window.at.elapsed().max(BURST_WINDOW);
        state.ids_per_second = per_second(ids, time);
    }

    /// Warns if the buffer has been too short for a while.
    fn warn_if_short(&self, generator: &Generator) {
        let time = self.time_of(generator.statistics().buffered);
        let sequence = generator.protocol.name();
        let reviewed = lock(&self.state).reviewed;

        if time < self.lasts {
            if reviewed.elapsed() < WARNING_INTERVAL {
                return;
            }
            tracing::warn!(
                %sequence,
                hint = "see the limits under \"Outages\" in docs/guides/production.md",
                "the buffer covers an outage of only {} s instead of {} s",
                time.as_secs(),
                self.lasts.as_secs()
            );
        }
        lock(&self.state).reviewed = Instant::now();
    }

    /// Returns the largest buffer that a sequence with `left` IDs can afford.
    fn limit(&self, left: u64, burned: u64) -> u64 {
        let age = self.opened.elapsed().max(INTERVAL).as_secs();
        let earned = u128::from(left) * u128::from(age) / u128::from(BURN_PERIOD.as_secs());
        let spent = burned.saturating_add(lock(&self.state).in_doubt);
        let budget = u64::try_from(earned).unwrap_or(u64::MAX).saturating_sub(spent);
        budget.min(left / REMAINING_DIVISOR).min(2 * self.sizes.end())
    }

    /// Returns the size of the block to add now, which may be 0.
    fn next_block(&self, generator: &Generator) -> u64 {
        let statistics = generator.statistics();
        self.measure(statistics.given);

        let needed = ceil_to_u64(self.rate() * self.lasts.as_secs_f64());
        // Another server's load may move here at any time. Half of its block lasts for a quarter of
        // the time, and is too little for two idle servers to make each other's buffers grow.
        let needed = needed.max(lock(&self.state).largest_block / 2).max(*self.sizes.start());

        let limit = self.limit(generator.remaining(), statistics.burned);
        if statistics.buffered >= needed.min(limit / 2) {
            return 0;
        }

        // Add half as much again, so that reservations are rare.
        let missing = needed.saturating_add(needed / 2).min(limit) - statistics.buffered;
        missing.min(*self.sizes.end())
    }
}

impl Generator {
    /// Starts the task that fills the outage buffer, unless there is none or the task is running.
    pub(super) fn keep_outage_buffer(self: &Arc<Self>) {
        let Some(buffer) = &self.outage_buffer else { return };
        let Ok(running) = buffer.task.clone().try_lock_owned() else { return };
        let generator = Arc::downgrade(self);
        let tasks = self.protocol.handle.tasks().clone();

        self.policy.spawn(Box::pin(async move {
            tasks.supervise("outage buffer", |_| keep(generator.clone())).await;
            drop(running);
        }));
    }

    /// Reserves a block if too few IDs are buffered to last through an outage. Gives up if the
    /// buffers of other sequences keep the store busy until `end`.
    #[boxed]
    async fn fill_outage_buffer(&self, end: Instant) {
        let Some(buffer) = &self.outage_buffer else { return };
        buffer.warn_if_short(self);

        // Another server's load may move here, so the buffer also depends on the largest block that
        // any client has reserved recently. If the row has moved, that must be looked up again.
        let value = self.protocol.state.furthest_row().map(|row| row.timestamp.value);
        let has_moved = lock(&buffer.state).searched != value;
        if buffer.next_block(self) == 0 && !has_moved {
            return;
        }

        // No caller needs this block yet, so it must not hold a slot or the permit while it waits
        // for room below the ceiling. After a failure, the refill reports the cause.
        let need = Need { ids: buffer.next_block(self), ..Need::default() };
        if need.ids > 0 && !self.protocol.had_room(need) {
            let deadline = Instant::now() + self.policy.timeout;
            drop(self.protocol.await_room(need, &mut RoomWaits::default(), deadline).await);
        }

        // The slots limit how many buffers are filled at once. Sequences in use have their own, so
        // that idle ones do not delay them.
        let is_in_use = lock(&buffer.state).ids_per_second > 0.0;
        let slot = self.protocol.handle.background_slots(is_in_use).acquire();
        let Ok(_slot) = timeout_at(end, slot).await else { return };

        if has_moved {
            let largest = self.largest_recent_block(buffer.lasts).await;
            let state = &mut *lock(&buffer.state);
            // If no recent record can be read, the other clients' load is left out.
            state.largest_block = largest.unwrap_or(0);
            state.searched = value;
        }
        if buffer.next_block(self) > 0 {
            self.add_outage_block(buffer).await;
        }
    }

    /// Reserves the missing IDs, and counts those that unknown outcomes may have burned.
    async fn add_outage_block(&self, buffer: &OutageBuffer) {
        let deadline = Instant::now() + self.policy.timeout;
        let Some(permit) = self.in_flight.acquire(deadline).await else { return };

        // The reservation that held the permit may have added enough.
        let ids = buffer.next_block(self);
        if ids == 0 {
            return;
        }

        let unknown_outcomes = || self.protocol.counts.unknown.load(Ordering::Relaxed);
        let unknown_before = unknown_outcomes();

        // If the refill panics, its block may be lost too, and each restart would lose another.
        let in_doubt = lock(&buffer.state).in_doubt;
        lock(&buffer.state).in_doubt = in_doubt.saturating_add(ids);
        self.refill(permit, &Fixed(ids), deadline).await;

        let state = &mut *lock(&buffer.state);
        let possibly_burned = ids.saturating_mul(unknown_outcomes() - unknown_before);
        state.in_doubt = in_doubt.saturating_add(possibly_burned);
    }

    /// Estimates the load on the busiest client: returns the size of the largest block that was
    /// buffered within `period`, according to the latest reservation records.
    async fn largest_recent_block(&self, period: Duration) -> Option<u64> {
        let records = self.protocol.store.records()?;
        let definition = self.known_row().definition();
        let now = self.protocol.handle.clock().time_of_day();
        let since = now.saturating_sub(period);

        let mut found = Vec::new();
        for day in day(since)..=day(now) {
            let page = RecordPage::furthest(day, definition, RECENT_RECORDS);
            let deadline = Instant::now() + self.policy.timeout;
            found.extend(records.read_records(self.protocol.name(), page, deadline).await.ok()?);
        }

        // A range that went to one caller says nothing about the load.
        found.retain(|record| {
            let was_buffered = record.kind == RecordKind::Reserved && record.given != record.last;
            was_buffered && record.at >= since
        });

        let step = definition.increment_by().unsigned_abs();
        let size = |record: &Record| record.last.abs_diff(record.first) / step;
        let largest = found.iter().map(size).max()?;
        if self.protocol.protection().max_wait().is_zero() {
            return Some(largest);
        }

        // Where reservations can wait for the disks, a buffer may be filled in small blocks, which
        // understate the load (S33). Elsewhere it takes two blocks, so half of a client's total
        // counts as one block.
        let total_of = |client: &Record| {
            let own =
                found.iter().filter(|record| Tag::of(record.attempt) == Tag::of(client.attempt));
            own.map(size).fold(0, u64::saturating_add)
        };
        Some(largest.max(found.iter().map(total_of).max()? / 2))
    }
}

/// Runs until the generator is dropped, closed or stopped.
async fn keep(weak: Weak<Generator>) {
    while let Some(generator) = weak.upgrade().filter(|generator| generator.lock().is_ok()) {
        let end = Instant::now() + INTERVAL;
        generator.fill_outage_buffer(end).await;
        drop(generator);
        sleep_until(end).await;
    }
}
