//! System clocks, and the clock abstraction used by leases.
//!
//! On Linux, `Instant` and Tokio's timers pause during system suspend, but a lease still expires.

use std::fmt;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

#[cfg(unix)]
use rustix::time::{ClockId, clock_gettime};

/// The longest sleep between clock reads, because a timer set before a suspend fires late.
const MAX_SLEEP: Duration = Duration::from_secs(1);

/// A machine's clocks. Simulations substitute their own implementation.
#[cfg_attr(not(feature = "__simulation"), expect(unreachable_pub, reason = "exported for tests"))]
pub trait Clock: Send + Sync + 'static {
    /// Returns monotonic time since an arbitrary origin, including time spent suspended.
    fn elapsed(&self) -> Duration;

    /// Returns wall-clock time since the Unix epoch, which may be wrong or jump.
    fn time_of_day(&self) -> Duration;

    /// Returns how long a Tokio timer must run for [`elapsed`](Self::elapsed) to advance by `time`.
    fn timer(&self, time: Duration) -> Duration {
        time
    }
}

impl fmt::Debug for dyn Clock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Clock").field(&self.elapsed()).finish()
    }
}

/// Returns how long to sleep before rechecking `clock`, when `left` remains to wait.
pub(crate) fn sleep_interval(clock: &dyn Clock, left: Duration) -> Duration {
    clock.timer(left.min(MAX_SLEEP))
}

/// The operating system's clocks.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct OsClock;

impl Clock for OsClock {
    fn elapsed(&self) -> Duration {
        since_boot()
    }

    fn time_of_day(&self) -> Duration {
        SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
    }
}

/// Returns the time since boot, including suspend. All processes on a machine share this clock.
#[cfg(unix)]
pub fn since_boot() -> Duration {
    #[cfg(target_os = "linux")]
    const CLOCK: ClockId = ClockId::Boottime;
    // The monotonic clock includes suspend on macOS. Other systems make no guarantee.
    #[cfg(not(target_os = "linux"))]
    const CLOCK: ClockId = ClockId::Monotonic;
    read(CLOCK)
}

/// Returns the time since this process first read the clock, for lack of a boot clock.
#[cfg(not(unix))]
pub fn since_boot() -> Duration {
    monotonic()
}

/// Reads the monotonic clock. On Linux it is shared by all processes and pauses during suspend.
#[cfg(unix)]
pub fn monotonic() -> Duration {
    read(ClockId::Monotonic)
}

/// Returns the time since this process first read the clock.
#[cfg(not(unix))]
pub fn monotonic() -> Duration {
    static BEGAN: std::sync::LazyLock<std::time::Instant> =
        std::sync::LazyLock::new(std::time::Instant::now);
    BEGAN.elapsed()
}

#[cfg(unix)]
fn read(clock: ClockId) -> Duration {
    // These clocks are never negative.
    Duration::try_from(clock_gettime(clock)).unwrap_or_default()
}
