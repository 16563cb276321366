//! Reports to the `metrics` facade after each reservation, which keeps it off the hot path. A no-op
//! without the `metrics` feature.

#[cfg(feature = "metrics")]
use std::sync::Mutex;
use std::time::Duration;

#[cfg(feature = "metrics")]
use metrics::{Label, counter, gauge, histogram};

use super::state::Statistics;
#[cfg(feature = "metrics")]
use crate::runtime::lock;
use crate::values::SequenceName;

/// The metrics of one generator.
#[derive(Debug, Default)]
pub(crate) struct Metrics {
    /// The previous report, used to compute counter increments. Boxed to keep idle generators
    /// small.
    #[cfg(feature = "metrics")]
    previous: Mutex<Option<Box<Statistics>>>,
    #[cfg(feature = "metrics")]
    labels: Vec<Label>,
}

#[cfg(feature = "metrics")]
impl Metrics {
    pub(crate) fn new(sequence: &SequenceName, labeled: bool) -> Self {
        let label = labeled.then(|| Label::new("sequence", sequence.to_string()));
        Self { previous: Mutex::default(), labels: label.into_iter().collect() }
    }

    /// Reports the current statistics.
    pub(crate) fn report(&self, now: Statistics, remaining: u64) {
        // Release the lock before calling the application's recorder.
        let previous = lock(&self.previous).replace(Box::new(now));
        let previous = previous.unwrap_or_default();
        let count = |name: &'static str, now: u64, before: u64| {
            counter!(name, self.labels.clone()).increment(now.saturating_sub(before));
        };
        count("lamport_seq_ids_total", now.given, previous.given);
        count("lamport_seq_burned_ids_total", now.burned, previous.burned);
        count("lamport_seq_reservations_total", now.reservations, previous.reservations);
        count("lamport_seq_conflicts_total", now.conflicts, previous.conflicts);
        count("lamport_seq_unknown_outcomes_total", now.unknown, previous.unknown);
        #[expect(clippy::cast_precision_loss, reason = "gauges are approximate")]
        let show = |name: &'static str, value: u64| {
            gauge!(name, self.labels.clone()).set(value as f64);
        };
        show("lamport_seq_block_size", now.block_size);
        show("lamport_seq_remaining_ids", remaining);
    }

    /// Reports the latency of a reservation, successful or not.
    pub(crate) fn took(&self, time: Duration) {
        histogram!("lamport_seq_refill_seconds", self.labels.clone()).record(time.as_secs_f64());
    }
}

#[cfg(not(feature = "metrics"))]
#[expect(clippy::unused_self, reason = "the signatures must match the real implementation")]
impl Metrics {
    pub(crate) fn new(_: &SequenceName, _labeled: bool) -> Self {
        Self {}
    }

    pub(crate) fn report(&self, _: Statistics, _remaining: u64) {}

    pub(crate) fn took(&self, _: Duration) {}
}
