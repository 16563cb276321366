//! A mergeable, serializable latency histogram.

use std::time::Duration;

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};

/// Equal to the longest supported timeout.
const MAX_LATENCY: Duration = Duration::from_secs(3600);

/// Latencies in nanoseconds, with 1% precision.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(from = "Vec<(u64, u64)>", into = "Vec<(u64, u64)>")]
pub(crate) struct Latency(Histogram<u64>);

impl Latency {
    pub(crate) fn add(&mut self, time: Duration, calls: u64) {
        self.0.saturating_record_n(nanos(time), calls);
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        self.0 += &other.0;
    }

    pub(crate) fn calls(&self) -> u64 {
        self.0.len()
    }

    /// Returns a latency percentile in nanoseconds, or 0 if there were no calls.
    pub(crate) fn percentile(&self, percent: f64) -> f64 {
        #[expect(clippy::cast_precision_loss, reason = "the histogram is less precise than f64")]
        return self.0.value_at_percentile(percent) as f64;
    }
}

fn nanos(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

impl Default for Latency {
    fn default() -> Self {
        match Histogram::new_with_bounds(1, nanos(MAX_LATENCY), 2) {
            Ok(histogram) => Self(histogram),
            Err(error) => unreachable!("the bounds are constants: {error}"),
        }
    }
}

/// Converts to `(nanoseconds, count)` pairs.
impl From<Latency> for Vec<(u64, u64)> {
    fn from(latency: Latency) -> Self {
        let recorded = latency.0.iter_recorded();
        recorded.map(|value| (value.value_iterated_to(), value.count_at_value())).collect()
    }
}

impl From<Vec<(u64, u64)>> for Latency {
    fn from(recorded: Vec<(u64, u64)>) -> Self {
        let mut latency = Self::default();
        for (time, calls) in recorded {
            latency.0.saturating_record_n(time, calls);
        }
        latency
    }
}
