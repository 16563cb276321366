//! Reports to the `metrics` facade after each reservation, which keeps it off the hot path. A no-op
//! without the `metrics` feature.

#[cfg(feature = "metrics")]
use std::sync::Mutex;
use std::time::Duration;

#[cfg(feature = "metrics")]
use metrics::{Label, counter, gauge, histogram};

use super::state::Statistics;
use crate::protocol::Protocol;
#[cfg(feature = "metrics")]
use crate::runtime::lock;

/// The metrics of one generator.
#[derive(Debug, Default)]
pub(crate) struct Metrics {
    /// The previous report, used to compute counter increments. Boxed to keep idle generators
    /// small.
    #[cfg(feature = "metrics")]
    previous: Mutex<Option<Box<Statistics>>>,
    #[cfg(feature = "metrics")]
    labels: Vec<Label>,
    #[cfg(feature = "metrics")]
    is_key: bool,
}

#[cfg(feature = "metrics")]
impl Metrics {
    pub(crate) fn new(protocol: &Protocol, labeled: bool) -> Self {
        let label = labeled.then(|| Label::new("sequence", protocol.root().name().to_string()));
        let is_key = protocol.parent.is_some();
        Self { previous: Mutex::default(), labels: label.into_iter().collect(), is_key }
    }

    /// Reports the current statistics.
    pub(crate) fn report(&self, mut now: Statistics, remaining: u64) {
        if self.is_key {
            // Count the callers that are about to be served, since the key may not be used again.
            now.given = now.reserved.saturating_sub(now.burned);
        }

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

        // The keys of a sequence share its labels, so their gauges would overwrite each other.
        if self.is_key {
            return;
        }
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
    pub(crate) fn new(_: &Protocol, _labeled: bool) -> Self {
        Self {}
    }

    pub(crate) fn report(&self, _: Statistics, _remaining: u64) {}

    pub(crate) fn took(&self, _: Duration) {}
}
