//! Estimates each sequence's consumption rate for the status page.

use std::collections::HashMap;
use std::sync::Mutex;
use std::time::Duration;

use lamport_seq::__private::lock;
use lamport_seq::SequenceName;
use tokio::time::Instant;

use crate::ids::Generator;

pub(super) const SAMPLE_INTERVAL: Duration = Duration::from_secs(10);
/// Rates are averaged over one to two windows, so that a short pause or burst does not distort the
/// projected exhaustion time.
const WINDOW: Duration = Duration::from_secs(300);
/// No rate is reported for a shorter period.
const MIN_PERIOD: Duration = Duration::from_secs(5);

/// For each sequence, the samples at the start of the previous and the current window.
#[derive(Default)]
pub(super) struct Rates(Mutex<HashMap<SequenceName, [Sample; 2]>>);

#[derive(Clone, Copy)]
struct Sample {
    at: Instant,
    issued: u64,
    left: u64,
}

/// Consumption in IDs per second.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Rate {
    /// IDs issued by this server.
    pub(super) issued: f64,
    /// IDs reserved by all clients, as far as this server has observed.
    pub(super) used: f64,
}

impl Rates {
    /// Samples all sequences. Call this every [`SAMPLE_INTERVAL`].
    pub(super) fn sample(&self, sequences: &[Generator]) {
        let mut rates = lock(&self.0);
        for sequence in sequences {
            let now = Sample::of(sequence);
            let [before, last] = rates.entry(sequence.name().clone()).or_insert([now; 2]);
            if now.at - last.at >= WINDOW {
                (*before, *last) = (*last, now);
            }
        }
    }

    /// Returns the rate of a sequence, or `None` if it has not been observed for long enough.
    pub(super) fn of(&self, sequence: &Generator) -> Option<Rate> {
        let [before, _] = *lock(&self.0).get(sequence.name())?;
        Sample::of(sequence).since(before)
    }
}

impl Sample {
    fn of(sequence: &Generator) -> Self {
        let issued = sequence.statistics().given;
        Self { at: Instant::now(), issued, left: sequence.remaining() }
    }

    #[expect(clippy::cast_precision_loss, reason = "rates are estimates")]
    fn since(self, before: Self) -> Option<Rate> {
        let time = self.at - before.at;
        // The subtractions saturate because widening a sequence increases its remaining IDs.
        let rate = |ids: u64| ids as f64 / time.as_secs_f64();
        (time >= MIN_PERIOD).then(|| Rate {
            issued: rate(self.issued.saturating_sub(before.issued)),
            used: rate(before.left.saturating_sub(self.left)),
        })
    }
}

#[cfg(test)]
mod tests {
    use lamport_seq::__private::open_sequence;
    use lamport_seq::testing::MemoryStore;
    use lamport_seq::{Definition, StoreHandle};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn rate_reflects_only_recent_minutes() {
        let store = StoreHandle::new(MemoryStore::new());
        let opening = open_sequence(&store, "orders").create_if_missing(Definition::default());
        let sequence = opening.await.unwrap();
        let orders = Generator::Ordinary(sequence.clone());
        let rates = Rates::default();
        assert_eq!(rates.of(&orders), None);
        for (ids, expected) in [(100, 10.0), (100, 10.0), (0, 0.0)] {
            // After two windows, earlier traffic no longer affects the rate.
            for _ in 0..60 {
                rates.sample(std::slice::from_ref(&orders));
                tokio::time::sleep(SAMPLE_INTERVAL).await;
                if ids > 0 {
                    sequence.next_ids(ids).await.unwrap();
                }
            }
            let rate = rates.of(&orders).unwrap();
            assert!((rate.issued - expected).abs() < 0.5, "{rate:?}");
            assert!((rate.used - expected).abs() < 0.5, "{rate:?}");
        }
    }
}
