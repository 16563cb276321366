//! The measurement loop of one task.

use std::time::{Duration, Instant};

use lamport_seq::Error;
use serde::{Deserialize, Serialize};

use super::{IdTracker, Latency, Source};

/// The number of buffered calls between yields. Only the first call of each batch is timed.
const BATCH: u64 = 4096;

/// The measured interval. Calls that end before it count as warm-up.
#[derive(Clone, Copy)]
pub(crate) struct Window {
    pub(crate) from: Instant,
    pub(crate) until: Instant,
}

impl Window {
    /// Returns a window that is preceded by a warm-up until `end`, and has no measured time.
    pub(crate) fn empty_at(end: Instant) -> Self {
        Self { from: end, until: end }
    }
}

/// One caller's share of a fixed-rate schedule: call `number`, then every `stride`-th call, out of
/// `rate` calls per second in total.
#[derive(Clone, Copy)]
pub(crate) struct Schedule {
    pub(crate) began: Instant,
    pub(crate) number: u64,
    pub(crate) stride: u64,
    pub(crate) rate: u64,
}

impl Schedule {
    fn due(&self) -> Instant {
        let nanos = u128::from(self.number) * 1_000_000_000 / u128::from(self.rate);
        self.began + Duration::from_nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
    }

    /// Counts the remaining calls that are due before `until`, including the current one.
    fn left(&self, until: Instant) -> u64 {
        let nanos = until.saturating_duration_since(self.began).as_nanos();
        let all = (nanos * u128::from(self.rate)).div_ceil(1_000_000_000);
        let left = all.saturating_sub(u128::from(self.number)).div_ceil(self.stride.into());
        u64::try_from(left).unwrap_or(u64::MAX)
    }
}

/// The results of the calls within the window.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Tally {
    pub(crate) ids: u64,
    /// Calls that found the buffer empty.
    pub(crate) waits: u64,
    /// Calls that failed with a transient error or an unknown outcome.
    pub(crate) failed: u64,
    /// Calls that were due but had not started when the window closed.
    pub(crate) late: u64,
    pub(crate) latency: Latency,
}

impl Tally {
    pub(crate) fn merge(&mut self, other: &Self) {
        self.ids += other.ids;
        self.waits += other.waits;
        self.failed += other.failed;
        self.late += other.late;
        self.latency.merge(&other.latency);
    }
}

pub(crate) struct Caller {
    source: Source,
    tracker: IdTracker,
    window: Window,
    tally: Tally,
}

impl Caller {
    pub(crate) fn new(source: Source, tracker: IdTracker) -> Self {
        Self { source, tracker, window: Window::empty_at(Instant::now()), tally: Tally::default() }
    }

    /// Requests IDs until `window` closes or a permanent error occurs.
    pub(crate) async fn run(
        &mut self,
        window: Window,
        schedule: Option<&mut Schedule>,
    ) -> Result<(), Error> {
        self.window = window;
        match schedule {
            None => self.run_unthrottled().await,
            Some(schedule) => self.run_scheduled(schedule).await,
        }
    }

    /// Returns the results since the previous call.
    pub(crate) fn take_tally(&mut self) -> Tally {
        std::mem::take(&mut self.tally)
    }

    /// Returns the number of IDs that were out of order.
    pub(crate) fn finish(self) -> u64 {
        self.tracker.finish()
    }

    /// Takes IDs as fast as possible until the round ends. Calls during the warm-up are not
    /// counted.
    async fn run_unthrottled(&mut self) -> Result<(), Error> {
        loop {
            let began = Instant::now();
            if began >= self.window.until {
                return Ok(());
            }

            if self.take_buffered(1) == 0 {
                self.wait(began).await?;
                continue;
            }
            let took = began.elapsed();

            // Reading the clock for every buffered call would distort the result, so the call that
            // was timed above stands for a whole batch.
            let ids = 1 + self.take_buffered(BATCH - 1);
            if began >= self.window.from {
                self.tally.ids += ids;
                self.tally.latency.add(took, ids);
            }

            // A short batch means that the buffer is empty, so the next call has to wait.
            if ids < BATCH {
                self.wait(Instant::now()).await?;
            }
            // Let the refill task run.
            tokio::task::yield_now().await;
        }
    }

    /// Takes up to `max` buffered IDs and returns how many it took.
    fn take_buffered(&mut self, max: u64) -> u64 {
        self.source.take_buffered(max, &mut self.tracker)
    }

    /// Makes calls on schedule. Latency is measured from when each call was due, which avoids
    /// coordinated omission: a slow call also counts against the calls it delays.
    async fn run_scheduled(&mut self, schedule: &mut Schedule) -> Result<(), Error> {
        loop {
            let due = schedule.due();
            sleep_until(due.min(self.window.until)).await;
            let now = Instant::now();
            if due < self.window.from && now >= self.window.from {
                // Discard any backlog from the warm-up or the previous round.
                schedule.number += schedule.left(self.window.from) * schedule.stride;
                continue;
            }
            if now >= self.window.until {
                self.add_late(*schedule);
                return Ok(());
            }

            // All callers share one schedule, in which this caller makes every `stride`-th call.
            schedule.number += schedule.stride;
            if self.take_buffered(1) == 1 {
                let ended = Instant::now();
                if ended >= self.window.from {
                    self.tally.ids += 1;
                    self.tally.latency.add(ended - due, 1);
                }
            } else {
                self.wait(due).await?;
            }
        }
    }

    /// Records the calls that never started, with their wait so far, in up to 1,000 samples.
    fn add_late(&mut self, schedule: Schedule) {
        let until = self.window.until;
        let left = schedule.left(until);
        let part = left.div_ceil(1000).max(1);
        for done in (0..left).step_by(usize::try_from(part).unwrap_or(usize::MAX)) {
            let number = schedule.number + done * schedule.stride;
            let due = Schedule { number, ..schedule }.due();
            let waited = until.saturating_duration_since(due);
            self.tally.latency.add(waited, part.min(left - done));
        }
        self.tally.late += left;
    }

    /// Makes a call that has to wait for the store.
    async fn wait(&mut self, began: Instant) -> Result<(), Error> {
        let taken = self.source.wait().await;
        let ended = Instant::now();
        if ended >= self.window.from {
            self.tally.waits += 1;
            self.tally.latency.add(ended - began, 1);
        }
        match taken {
            Ok(taken) => {
                self.tracker.add_range(taken.first, taken.last);
                if (self.window.from..self.window.until).contains(&ended) {
                    self.tally.ids += taken.ids;
                }
            }
            Err(error) if error.is_retryable() || error.is_unknown() => self.tally.failed += 1,
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

/// Sleeps, then spins for the last moments, since the timer can fire a millisecond late.
///
/// A caller that is late still yields now and then, so that the refill task can run. Yielding before
/// every call would take over a microsecond, and limit the rate.
async fn sleep_until(due: Instant) {
    const TIMER: Duration = Duration::from_millis(2);
    tokio::task::coop::consume_budget().await;
    while let Some(left) = due.checked_duration_since(Instant::now()) {
        match left.checked_sub(TIMER) {
            Some(long) => tokio::time::sleep(long).await,
            None => tokio::task::yield_now().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use super::super::IssuedIds;
    use super::*;

    #[test]
    fn calls_are_spread_over_all_callers() {
        let began = Instant::now();
        let until = began + Duration::from_secs(1);
        let schedule = |number| Schedule { began, number, stride: 3, rate: 100 };
        assert_eq!([0, 1, 2].map(|number| schedule(number).left(until)), [34, 33, 33]);
        assert_eq!(schedule(50).due(), began + Duration::from_millis(500));
        assert_eq!([99, 100, 200].map(|number| schedule(number).left(until)), [1, 0, 0]);
    }

    #[tokio::test]
    async fn a_late_caller_yields_but_not_for_every_call() {
        let due = Instant::now().checked_sub(Duration::from_secs(1)).unwrap();
        let mut calls = std::pin::pin!(async {
            for _ in 0..10_000 {
                sleep_until(due).await;
            }
        });
        let mut polls = 0;
        let count_polls = std::future::poll_fn(|context| {
            polls += 1;
            calls.as_mut().poll(context)
        });
        count_polls.await;
        assert!((10..1000).contains(&polls), "{polls}");
    }

    #[tokio::test]
    async fn warm_up_backlog_is_discarded() {
        let from = Instant::now();
        let began = from.checked_sub(Duration::from_secs(1)).unwrap();
        let tracker = IdTracker::new(1, &Arc::new(Mutex::new(IssuedIds::new(1))));
        let mut caller = Caller::new(Source::Noop(0), tracker);
        let window = Window { from, until: from + Duration::from_millis(50) };
        let mut schedule = Schedule { began, number: 0, stride: 1, rate: 1000 };

        caller.run(window, Some(&mut schedule)).await.unwrap();
        let tally = caller.take_tally();
        assert_eq!((tally.ids + tally.late, tally.latency.calls()), (50, 50), "{tally:?}");
    }
}
