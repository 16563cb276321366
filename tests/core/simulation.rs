//! Checks that simulations are deterministic and exercise every kind of fault.

use lamport_seq::testing::simulation::{keys, rollbacks, run};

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
fn s21_s22_s23_per_key_simulations_are_deterministic_and_find_no_violations() {
    let mut happened = std::collections::BTreeSet::new();
    for seed in 0..60 {
        let run = keys::run(seed);
        assert!(run.is_clean(), "{run}");
        if seed % 4 == 0 {
            assert_eq!(run.happened, keys::run(seed).happened, "seed {seed}");
        }
        happened.extend(run.happened.into_keys());
    }
    for event in [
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
    ] {
        assert!(happened.contains(event), "{event} is missing from {happened:?}");
    }
}

#[test]
#[cfg(feature = "sqlite")]
fn s29_s30_s31_s32_claim_simulations_are_deterministic_and_find_no_violations() {
    use lamport_seq::testing::simulation::claims;

    let mut happened = std::collections::BTreeSet::new();
    for seed in 0..32 {
        let run = claims::run(seed);
        assert!(run.is_clean(), "{run}");
        if seed < 4 {
            assert_eq!(run.happened, claims::run(seed).happened, "seed {seed}");
        }
        happened.extend(run.happened.into_keys());
    }
    for event in [
        "store went back",
        "store split",
        "store emptied",
        "rows deleted",
        "new tables",
        "independent store went back",
        "independent store split",
        "power loss",
        "reconciled by a server",
        "reconciled by a command",
        "drop",
        "ID from release 0.1.4",
        "keys checked for gaps",
        "double loss",
    ] {
        assert!(happened.contains(event), "{event} is missing from {happened:?}");
    }
}

#[cfg(feature = "sqlite")]
mod crashes {
    use std::collections::BTreeSet;

    use lamport_seq::testing::simulation::crashes::{Deployment, run_on};

    /// Asserts that the first `seeds` runs are clean, and that together they cover `events`.
    fn assert_clean(deployment: Deployment, seeds: u64, events: &[&str]) {
        let mut happened = BTreeSet::new();
        for seed in 0..seeds {
            let run = run_on(deployment, seed);
            assert!(run.is_clean(), "{run}");
            if seed == 0 {
                assert_eq!(run.happened, run_on(deployment, seed).happened, "not deterministic");
            }
            happened.extend(run.happened.into_keys());
        }
        for event in events {
            assert!(happened.contains(event), "{event} is missing from {happened:?}");
        }
    }

    #[test]
    fn s24_faults_that_lose_no_write_cause_no_skip() {
        let events = ["rolling restart", "one node lost", "cut off", "server replaced"];
        assert_clean(Deployment::Undamaged, 12, &events);
    }

    #[test]
    fn s24_a_cluster_that_syncs_every_write_never_skips() {
        assert_clean(Deployment::Synced, 6, &["power loss", "server replaced"]);
    }

    #[test]
    fn s25_power_losses_cause_no_duplicate_and_no_lasting_stop() {
        let events = [
            "power loss",
            "two nodes lost power",
            "recovery cut short",
            "server restarted",
            "server replaced",
            "recovered automatically",
            "skip refused",
        ];
        assert_clean(Deployment::Unsynced, 20, &events);
    }

    #[test]
    fn s33_commands_and_large_ranges_survive_power_losses_in_a_declared_store() {
        let events = [
            "power loss",
            "command",
            "large range",
            "revived sequence used",
            "recovered automatically",
        ];
        assert_clean(Deployment::Declared, 6, &events);
    }

    #[test]
    fn s26_sequences_and_keys_continue_from_an_independent_store() {
        let events = ["power loss", "drop", "recovered automatically", "resumed after a stop"];
        assert_clean(Deployment::Independent, 10, &events);
    }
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
    ];
    assert!(happened.iter().eq(&faults), "{happened:?}");
}

/// In this run, a second crash overlaps the examination of a sequence that has already skipped.
#[test]
fn s25_a_further_crash_does_not_make_a_recovery_refuse_its_sequence() {
    let run = lamport_seq::testing::simulation::crashes::run(1199);
    assert!(run.is_clean(), "{run}");
}
