//! Reports to the `metrics` facade after each reservation, so that an id alone costs nothing. Without feature `metrics`
//! it does nothing.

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
    /// The figures of the last report: counters take the difference. In a box: an idle generator reports nothing.
    #[cfg(feature = "metrics")]
    told: Mutex<Option<Box<Statistics>>>,
    #[cfg(feature = "metrics")]
    labels: Vec<Label>,
}

#[cfg(feature = "metrics")]
impl Metrics {
    /// `labelled`: each metric names the sequence.
    pub(crate) fn new(sequence: &SequenceName, labelled: bool) -> Self {
        let label = labelled.then(|| Label::new("sequence", sequence.to_string()));
        Self { told: Mutex::default(), labels: label.into_iter().collect() }
    }

    /// Reports the figures as they are now.
    pub(crate) fn tell(&self, now: Statistics, remaining: u64) {
        // The lock is given back before the application's recorder is called.
        let told = lock(&self.told).replace(Box::new(now));
        let told = told.unwrap_or_default();
        let count = |name: &'static str, now: u64, before: u64| {
            counter!(name, self.labels.clone()).increment(now.saturating_sub(before));
        };
        count("lamport_seq_ids_total", now.given, told.given);
        count("lamport_seq_burned_ids_total", now.burned, told.burned);
        count("lamport_seq_reservations_total", now.reservations, told.reservations);
        count("lamport_seq_conflicts_total", now.conflicts, told.conflicts);
        count("lamport_seq_unknown_outcomes_total", now.unknown, told.unknown);
        #[expect(clippy::cast_precision_loss, reason = "a gauge is for people")]
        let show = |name: &'static str, value: u64| {
            gauge!(name, self.labels.clone()).set(value as f64);
        };
        show("lamport_seq_block_size", now.block_size);
        show("lamport_seq_remaining_ids", remaining);
    }

    /// Reports how long a reservation took, also if it failed.
    pub(crate) fn took(&self, time: Duration) {
        histogram!("lamport_seq_refill_seconds", self.labels.clone()).record(time.as_secs_f64());
    }
}

#[cfg(not(feature = "metrics"))]
#[expect(clippy::unused_self, reason = "as the other needs it")]
impl Metrics {
    pub(crate) fn new(_: &SequenceName, _labelled: bool) -> Self {
        Self {}
    }

    pub(crate) fn tell(&self, _: Statistics, _remaining: u64) {}

    pub(crate) fn took(&self, _: Duration) {}
}
