//! Runs a randomized migration for each seed, and reports the results.
//!
//! `LSEQ_TEST_SEEDS=500` sets the number of seeds, and `LSEQ_TEST_FIRST_SEED=100` the first one.
//! `LSEQ_TEST_SEED=7` replays one and prints its transcript; the timing of the writes differs on
//! each run.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::seeds::{report, seeds};

#[derive(Default)]
pub(super) struct Outcome {
    /// The error of a step that ended the migration early.
    pub(super) refusal: Option<String>,
    /// What went wrong although no step had refused.
    pub(super) faults: BTreeSet<String>,
    /// The rarer circumstances that the migration met.
    pub(super) features: BTreeSet<&'static str>,
    pub(super) transcript: String,
}

/// Runs every seed, so that one long run reports all failures. A seed fails with a fault or a panic.
/// `is_enough` receives the number of verified migrations, and the number of all.
pub(super) fn run_seeds(
    default_seeds: u64,
    is_enough: fn(usize, usize) -> bool,
    migrate: impl Fn(u64) -> Outcome,
) {
    let total = seeds(default_seeds).count();
    let (mut verified, mut failed) = (0, BTreeSet::new());
    let mut coverage = BTreeMap::<_, u32>::new();
    let first = std::env::var("LSEQ_TEST_FIRST_SEED").map_or(0, |text| text.parse().unwrap());
    let test = std::thread::current().name().unwrap_or_default().to_owned();
    for seed in seeds(default_seeds).map(|seed: u64| first + seed) {
        let Ok(outcome) = catch_unwind(AssertUnwindSafe(|| migrate(seed))) else {
            failed.insert(seed);
            continue;
        };
        let Outcome { refusal, faults, features, transcript } = outcome;
        // A fault may depend on timing, so a replay is not certain to show it again.
        if total == 1 || refusal.is_some() || !faults.is_empty() {
            report(&transcript);
        }
        match refusal {
            Some(reason) => report(&format!("{test} seed {seed} {features:?}: refused: {reason}")),
            None => verified += 1,
        }
        for feature in &features {
            *coverage.entry(*feature).or_default() += 1;
        }
        for fault in faults {
            report(&format!("{test} seed {seed} {features:?}: {fault}"));
            failed.insert(seed);
        }
    }
    report(&format!("{test}: {verified} of {total} migrations were verified"));
    report(&format!("{test}: migrations by feature: {coverage:?}"));
    assert!(failed.is_empty(), "failed seeds: {failed:?}");
    assert!(total == 1 || is_enough(verified, total), "too few migrations were verified");
}
