//! Checks that simulations are deterministic and exercise every kind of fault.

use lamport_seq_simulate::sequences::run;
use lamport_seq_simulate::{keys, rollbacks};

/// Runs each scenario with debug assertions, which the optimized tests lack.
#[test]
fn the_first_seeds_find_no_violations() {
    for seed in 0..3 {
        let (sequence, rollback, key) = (run(seed), rollbacks::run(seed), keys::run(seed));
        assert!(sequence.is_clean(), "{sequence}");
        assert!(rollback.is_clean(), "{rollback}");
        assert!(key.is_clean(), "{key}");
    }
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn the_same_seed_produces_an_identical_history() {
    for seed in 0..50 {
        let (one, again) = (run(seed), run(seed));
        assert_eq!(one.histories, again.histories, "seed {seed}");
        assert_eq!(one.stuck, again.stuck, "seed {seed}");
    }
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn s17_s18_s19_rollback_simulations_are_deterministic_and_find_no_violations() {
    let mut happened = std::collections::BTreeSet::new();
    for seed in 1_000_000..1_000_030 {
        let run = rollbacks::run(seed);
        assert!(run.is_clean(), "{run}");
        assert_eq!(run.happened, rollbacks::run(seed).happened, "seed {seed}");
        happened.extend(run.happened.into_keys());
    }
    for event in [
        "keyspace rolled back",
        "row rolled back",
        "start on a fresh host",
        "start without watermarks",
        "refusal on open",
        "stop",
    ] {
        assert!(happened.contains(event), "{event} is missing from {happened:?}");
    }
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn s21_s22_s23_per_key_simulations_are_deterministic_and_find_no_violations() {
    let mut missing = vec![
        "key insert conflict",
        "key inserted late",
        "key evicted during an unknown outcome",
        "key checked for gaps",
        "call canceled",
        "crash",
        "graceful restart",
        "truncation",
        "recovery repeated",
        "ID after resuming",
        "name taken by an ordinary sequence",
        "ordinary creation lost to a key",
        "client without watermarks",
        "key rolled back",
        "backup restored",
        "refusal for a recent key",
        "refusal for a mark",
    ];
    // Some events are rare, and any change of the requests moves them to other seeds.
    for seed in 0..1000 {
        let run = keys::run(seed);
        assert!(run.is_clean(), "{run}");
        if seed % 4 == 0 {
            assert_eq!(run.happened, keys::run(seed).happened, "seed {seed}");
        }
        missing.retain(|event| !run.happened.contains_key(event));
        if seed >= 60 && missing.is_empty() {
            return;
        }
    }
    panic!("no seed had the events {missing:?}");
}

/// `cargo xtask test` runs 10,000 seeds.
#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn simulations_cover_all_faults_and_find_no_violations() {
    let (mut unknown, mut stops, mut ids, mut refused) = (0, 0, 0, 0);
    let mut accidents = std::collections::BTreeSet::new();
    let mut happened = std::collections::BTreeSet::new();
    for seed in 1_000_000..1_000_400 {
        let run = run(seed);
        assert!(run.is_clean(), "{run}");
        let summary = &run.report.summary;
        unknown += summary.unknown;
        stops += summary.stops;
        ids += summary.ids;
        refused += summary.failed;
        accidents.extend(summary.faults.keys().cloned());
        happened.extend(run.happened.keys().copied());
    }
    assert!(
        unknown > 1000 && stops > 50 && ids > 100_000 && refused > 1000,
        "{unknown} {stops} {ids} {refused}"
    );
    let expected = ["drop", "plain_write", "recreate", "restore", "row_deleted"];
    assert!(accidents.iter().eq(&expected), "{accidents:?}");
    let faults = [
        "answer lost",
        "crash",
        "late",
        "outage",
        "panic",
        "pause",
        "refused",
        "request lost",
        "slow",
        "ticket corrupted",
        "waiting list lost",
        "waiting list's clock wrong",
    ];
    assert!(happened.iter().eq(&faults), "{happened:?}");
}
