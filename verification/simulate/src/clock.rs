//! A controllable clock for lease tests.

use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use lamport_seq::__private::lock;
use lamport_seq::__private::simulation::Clock;
use tokio::time::Instant;

/// The monotonic and wall clocks of a simulated machine.
///
/// Both follow Tokio's clock, which a test can pause. Tests can also inject drift, wall clock jumps
/// and system suspends.
#[derive(Debug)]
pub struct SimulatedClock {
    start: Instant,
    state: Mutex<ClockState>,
}

#[derive(Debug)]
struct ClockState {
    /// When the rate last changed. `elapsed` is the monotonic reading at that instant.
    set_at: Instant,
    elapsed: Duration,
    rate: f64,
    /// The Unix time at `start`, adjusted for later jumps and suspends.
    wall_offset: Duration,
}

/// 2026-12-01 as Unix time.
#[expect(clippy::duration_suboptimal_units, reason = "a Unix timestamp")]
const INITIAL_TIME: Duration = Duration::from_secs(1_796_083_200);

impl Default for SimulatedClock {
    fn default() -> Self {
        Self::new()
    }
}

impl SimulatedClock {
    /// Creates a clock without drift whose wall time starts on 2026-12-01.
    pub fn new() -> Self {
        let start = Instant::now();
        let elapsed = Duration::ZERO;
        let state = ClockState { set_at: start, elapsed, rate: 1.0, wall_offset: INITIAL_TIME };
        Self { start, state: Mutex::new(state) }
    }

    fn state(&self) -> MutexGuard<'_, ClockState> {
        lock(&self.state)
    }

    /// Makes the monotonic clock run at `rate` times normal speed, clamped to the range 0.5 to 2.
    ///
    /// The wall clock does not drift, as on a machine that synchronizes its time.
    pub fn set_rate(&self, rate: f64) {
        let elapsed = self.elapsed();
        let mut state = self.state();
        state.elapsed = elapsed;
        state.set_at = Instant::now();
        state.rate = rate.clamp(0.5, 2.0);
    }

    /// Sets the wall clock to `time` since the Unix epoch. This does not affect lease expiry.
    pub fn set_time_of_day(&self, time: Duration) {
        self.state().wall_offset = time.saturating_sub(self.start.elapsed());
    }

    /// Simulates a system suspend: both clocks advance by `time`, but Tokio's timers do not.
    pub fn sleep_machine(&self, time: Duration) {
        let mut state = self.state();
        state.elapsed += time;
        state.wall_offset += time;
    }
}

impl Clock for SimulatedClock {
    fn elapsed(&self) -> Duration {
        let state = self.state();
        state.elapsed + state.set_at.elapsed().mul_f64(state.rate)
    }

    fn time_of_day(&self) -> Duration {
        self.state().wall_offset + self.start.elapsed()
    }

    fn timer(&self, time: Duration) -> Duration {
        time.div_f64(self.state().rate)
    }
}
