//! A controllable clock for lease tests.

use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use tokio::time::Instant;

use crate::runtime::{Clock, lock};

/// The monotonic and wall clocks of a simulated machine.
///
/// Both follow Tokio's clock, which a test can pause. Tests can also inject drift, wall clock jumps
/// and system suspends.
///
/// ```
/// use std::sync::Arc;
///
/// use lamport_seq::testing::{MemoryStore, SimulatedClock};
/// use lamport_seq::{Lease, StoreHandle};
///
/// # #[tokio::main(flavor = "current_thread", start_paused = true)]
/// # async fn main() -> Result<(), lamport_seq::Error> {
/// let clock = Arc::new(SimulatedClock::new());
/// let store = StoreHandle::with_clock(MemoryStore::new(), clock.clone());
/// let lease = Lease::acquire(&store, "nightly-report").await?;
/// clock.sleep_machine(std::time::Duration::from_secs(60));
/// assert!(lease.remaining().is_zero(), "the lease expires during a long suspend");
/// # Ok(())
/// # }
/// ```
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
