//! A sample of the simulations of claims.

use lamport_seq_simulate::claims;

#[test]
fn s29_s30_s31_s32_claim_simulations_are_deterministic_and_find_no_violations() {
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
        "revival",
        "widening",
        "ID from release 0.1.4",
        "keys checked for gaps",
        "double loss",
        "short loss",
        "reserve",
        "revival",
        "outage",
    ] {
        assert!(happened.contains(event), "{event} is missing from {happened:?}");
    }
}
