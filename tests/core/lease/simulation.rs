//! A sample of lease simulations. `cargo run -p lamport-seq-simulate -- --leases` runs thousands.

use std::collections::BTreeMap;

use lamport_seq_simulate::leases::run;

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn lease_simulations_find_no_violations() {
    let mut happened: BTreeMap<&str, u64> = BTreeMap::new();
    for seed in 0..100 {
        let run = run(seed);
        assert!(run.is_clean(), "{run}");
        for (what, times) in run.happened {
            *happened.entry(what).or_default() += times;
        }
    }
    for what in [
        "grant",
        "row of a lease lost",
        "row of a lease restored",
        "lease broken",
        "write accepted",
        "write refused",
    ] {
        assert!(happened.get(what).is_some_and(|times| *times > 10), "{what}: {happened:?}");
    }
}

#[test]
fn lease_simulations_are_deterministic() {
    assert_eq!(run(7).happened, run(7).happened);
}
