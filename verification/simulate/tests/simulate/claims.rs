//! A sample of the simulations of claims.

use std::collections::BTreeSet;

use lamport_seq_simulate::claims;

#[test]
fn the_first_seeds_find_no_violations() {
    for seed in 0..2 {
        let run = claims::run(seed);
        assert!(run.is_clean(), "{run}");
    }
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn s29_s30_s31_s32_claim_simulations_are_deterministic_and_find_no_violations() {
    let mut missing = BTreeSet::from([
        "store went back",
        "store split",
        "store emptied",
        "rows deleted",
        "new tables",
        "watermark store went back",
        "watermark store split",
        "power loss",
        "reconciled by a server",
        "reconciled by a command",
        "drop",
        "revival",
        "widening",
        "loss during a slow claim",
        "keys checked for gaps",
        "double loss",
        "short loss",
        "reserve",
        "outage",
        "loss during a restart",
        "loss during an election",
    ]);
    // Any change to a client's requests changes what happens for a seed.
    for seed in 0..128 {
        let run = claims::run(seed);
        assert!(run.is_clean(), "{run}");
        if seed < 4 {
            assert_eq!(run.happened, claims::run(seed).happened, "seed {seed}");
        }
        missing.retain(|event| !run.happened.contains_key(event));
        if seed >= 31 && missing.is_empty() {
            return;
        }
    }
    panic!("these events never happened: {missing:?}");
}
