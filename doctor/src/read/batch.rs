//! Chooses the sequences whose replicas and evidence one run examines.

use std::collections::BTreeSet;
use std::ops::Range;

use fastrand::Rng;
use lamport_seq::__private::cql::CqlStoreExt as _;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::cql::scylla::statement::Consistency;

use super::sequences::KEYS_PER_QUERY;
use super::{Options, any_node};

/// The number of sequences examined in one run by default.
const BATCH_SIZE: usize = 1000;

pub(super) struct Batch {
    pub(super) examined: Vec<String>,
    /// The sorted names of the other sequences.
    pub(super) skipped: Vec<String>,
}

impl Batch {
    pub(super) async fn choose(
        store: &CqlStore,
        sequences: BTreeSet<String>,
        options: Options,
    ) -> Self {
        let sequences = Vec::from_iter(sequences);
        if options.all || sequences.len() <= BATCH_SIZE {
            return Self { examined: sequences, skipped: Vec::new() };
        }

        let dropped = read_dropped(store, &sequences, options).await;
        let (dropped, live) = sequences.into_iter().partition(|name| dropped.contains(name));
        Self::sample(live, dropped, &mut Rng::new())
    }

    /// Takes random live sequences, and fills any remaining room with dropped ones.
    fn sample(live: Vec<String>, dropped: Vec<String>, rng: &mut Rng) -> Self {
        let mut examined = Vec::new();
        let mut skipped = Vec::new();
        for mut names in [live, dropped] {
            let chosen = random_range(names.len(), BATCH_SIZE - examined.len(), rng);
            examined.extend(names.drain(chosen));
            skipped.append(&mut names);
        }

        skipped.sort_unstable();
        Self { examined, skipped }
    }
}

/// Returns those of `sequences` that are dropped. One whose row cannot be read counts as live.
async fn read_dropped(
    store: &CqlStore,
    sequences: &[String],
    options: Options,
) -> BTreeSet<String> {
    let cql = &format!("SELECT name, retired FROM {} WHERE name IN ?", store.table("counters"));

    let mut dropped = BTreeSet::new();
    for names in sequences.chunks(KEYS_PER_QUERY) {
        // A quorum read would repair a lagging replica before the replicas are compared.
        let ask = |deadline| store.ask(None, Consistency::One, cql, (names,), deadline);
        let Ok(rows) = any_node::<Vec<(String, Option<bool>)>, _>(options, ask).await else {
            break;
        };

        let retired = rows.into_iter().filter(|(_, retired)| *retired == Some(true));
        dropped.extend(retired.map(|(name, _)| name));
    }
    dropped
}

/// Picks one of the ranges of `size` items that together cover `total` items.
///
/// Runs share no state, and rotating by the clock would pick the same range forever on some cron
/// schedules, so the choice is random. The last range overlaps its predecessor to stay full.
fn random_range(total: usize, size: usize, rng: &mut Rng) -> Range<usize> {
    if total == 0 || size == 0 {
        return 0..0;
    }

    let end = total.min(rng.usize(1..=total.div_ceil(size)) * size);
    end.saturating_sub(size)..end
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_batches_cover_every_sequence() {
        let mut rng = Rng::with_seed(1);
        for total in [0, 1, 999, 1000, 1001, 2000, 10_500] {
            let mut covered = vec![false; total];
            for _ in 0..200 {
                let batch = random_range(total, BATCH_SIZE, &mut rng);
                assert_eq!(batch.len(), total.min(BATCH_SIZE));
                covered[batch].fill(true);
            }
            assert!(!covered.contains(&false), "{total} sequences");
        }
    }

    #[test]
    fn dropped_sequences_only_fill_the_room_that_live_ones_leave() {
        let names = |kind: &str, count: usize| (0..count).map(|n| format!("{kind}{n}")).collect();
        for live in [0, 1, 1000, 1500] {
            let Batch { examined, skipped } =
                Batch::sample(names("live", live), names("dropped", 2000), &mut Rng::with_seed(1));

            let examined_live = examined.iter().filter(|name| name.starts_with("live")).count();
            assert_eq!((examined.len(), examined_live), (BATCH_SIZE, live.min(BATCH_SIZE)));
            assert_eq!(examined.len() + skipped.len(), live + 2000);
            assert!(skipped.is_sorted());
        }
    }
}
