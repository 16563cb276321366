//! Runs the quick model checks and verifies that the documentation matches the models.

use std::collections::BTreeSet;
use std::process::Command;

use lamport_seq_model::ceiling::{commands, conversion, late_start, replicas};
use lamport_seq_model::checker::report::{check_case, check_setup};
use lamport_seq_model::checker::suite::{Case, Outcome, Scenario, Suite};
use lamport_seq_model::lease::{self, quorum};
use lamport_seq_model::sequence::setup::Setup;
use lamport_seq_model::{
    absence, changes, claims, confirmation, crash, document, inbound, keys, moves, ring, rollback,
    sequence,
};

fn assert_passes((report, passed): (String, bool)) {
    assert!(passed, "{report}");
}

/// Checks the unmodified rules and every variant that is expected to be safe.
fn assert_holds<S: Scenario>(suite: &Suite<S>) {
    suite.quick.iter().map(check_setup).for_each(assert_passes);
    for case in suite.cases().filter(|case| matches!(case.outcome, Outcome::Holds(_))) {
        assert_passes(check_case(&case.smaller()));
    }
}

/// Checks that the unmodified rules hold in the setup of each variant, once for each setup.
fn assert_flaws_are_needed<S: Scenario + PartialEq>(suite: &Suite<S>) {
    let mut checked = Vec::new();
    for case in suite.cases().filter(|case| case.rules != S::DESIGN) {
        if !checked.contains(&case.setup) {
            assert!(case.setup.exhaust(S::DESIGN).violations.is_empty(), "{}", case.name);
            checked.push(case.setup);
        }
    }
}

#[test]
fn all_properties_hold_in_small_setups() {
    assert_passes(check_setup(&Setup::processes(2, 2).faults(1)));
    assert_passes(check_setup(&keys::SUITE.quick[0]));
    assert_passes(check_setup(&lease::SUITE.quick[0]));
    assert_passes(check_setup(&quorum::SUITE.quick[0]));
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn sequence_properties_hold() {
    assert_holds(&sequence::SUITE);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn lease_properties_hold() {
    assert_holds(&lease::SUITE);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn quorum_lease_properties_hold() {
    assert_holds(&quorum::SUITE);
}

#[test]
fn rollback_properties_hold() {
    assert_holds(&rollback::SUITE);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn rollback_counterexamples_disappear_under_the_unmodified_rules() {
    assert_flaws_are_needed(&rollback::SUITE);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn per_key_properties_hold() {
    assert_holds(&keys::SUITE);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn per_key_counterexamples_disappear_under_the_unmodified_rules() {
    assert_flaws_are_needed(&keys::SUITE);
}

#[test]
fn crash_properties_hold() {
    assert_holds(&crash::SUITE);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn crash_counterexamples_disappear_under_the_unmodified_rules() {
    assert_flaws_are_needed(&crash::SUITE);
}

#[test]
fn ring_properties_hold() {
    assert_holds(&ring::SUITE);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn ring_properties_hold_in_the_full_setups() {
    ring::SUITE.exhaustive.iter().map(check_setup).for_each(assert_passes);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn ring_counterexamples_disappear_under_the_unmodified_rules() {
    assert_flaws_are_needed(&ring::SUITE);
}

/// Returns the setup of the case `stale-ring`: three replicas, two crashes and one ring change.
fn changing_ring() -> ring::setup::Setup {
    let case = ring::SUITE.cases().find(|case| case.name == "stale-ring");
    case.expect("the case should exist").setup
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn the_ring_must_be_read_again_while_two_nodes_remain_silent() {
    let setup = ring::setup::Setup { crashes: 3, ..changing_ring() };
    let flaw = ring::setup::Flaw::StaleRingWhileSilent;
    assert!(!setup.exhaust(Some(flaw)).violations.is_empty());
}

#[test]
fn a_ring_that_changes_back_can_hide_a_crash() {
    let setup = ring::setup::Setup { replicas: 2, ring_changes: 2, ..changing_ring() };
    assert!(!setup.exhaust(None).violations.is_empty());
}

#[test]
fn observations_of_a_silent_node_hold_and_need_each_rule() {
    assert_holds(&absence::SUITE);
    assert_holds(&inbound::SUITE);
    assert_flaws_are_needed(&absence::SUITE);
    assert_flaws_are_needed(&inbound::SUITE);
}

#[test]
fn a_quorum_read_confirms_a_write_beside_a_suspect_or_a_new_node() {
    assert_holds(&confirmation::SUITE);
    assert_flaws_are_needed(&confirmation::SUITE);
}

#[test]
fn ceiling_properties_hold() {
    assert_holds(&replicas::SUITE);
    assert_holds(&late_start::SUITE);
    assert_holds(&commands::SUITE);
    assert_holds(&conversion::SUITE);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn ceiling_counterexamples_disappear_under_the_unmodified_rules() {
    assert_flaws_are_needed(&replicas::SUITE);
    assert_flaws_are_needed(&late_start::SUITE);
    assert_flaws_are_needed(&commands::SUITE);
    assert_flaws_are_needed(&conversion::SUITE);
}

#[test]
fn move_properties_hold() {
    assert_holds(&moves::SUITE);
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn claim_properties_hold() {
    assert_holds(&claims::SUITE);
}

#[test]
fn change_properties_hold() {
    assert_holds(&changes::SUITE);
}

#[test]
fn claim_counterexamples_disappear_under_the_unmodified_rules() {
    assert_flaws_are_needed(&claims::SUITE);
}

#[test]
fn a_vacuous_setup_fails() {
    let (report, passed) = check_setup(&Setup::processes(1, 1));
    assert!(!passed, "{report}");
}

#[test]
fn the_command_finds_counterexamples_and_rejects_invalid_arguments() {
    for (args, code) in [
        ("--rule claim-false", 0),
        ("--leases --rule uuid-per-host", 0),
        ("--leases --rule claim-false", 2),
        ("--leases --document", 2),
        ("--quick --list", 2),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_lamport-seq-model"));
        let output = command.args(args.split(' ')).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{args}: {output:?}");
    }
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn the_documented_counterexamples_are_current() {
    let actual = std::fs::read_to_string("../counterexamples.md").unwrap();
    let expected = document::render().expect("every expected counterexample should be found");
    let difference = actual.lines().zip(expected.lines()).find(|(a, b)| a != b);
    let hint = "regenerate it with `cargo run --release -p lamport-seq-model -- --document`";
    assert!(actual == expected, "counterexamples.md differs at {difference:?}; {hint}");
}

/// Returns the names of all cases, and the names of the cases that use the unmodified rules.
fn names<S: Scenario>(suite: &Suite<S>) -> (Vec<&'static str>, Vec<&'static str>) {
    let name = |case: &Case<S>| case.name;
    let unbroken = suite.cases().filter(|case| case.rules == S::DESIGN);
    (suite.cases().map(name).collect(), unbroken.map(name).collect())
}

#[test]
fn case_names_are_unique_and_only_known_limitations_use_unmodified_rules() {
    let (names, unbroken): (Vec<_>, Vec<_>) = [
        names(&sequence::SUITE),
        names(&lease::SUITE),
        names(&quorum::SUITE),
        names(&rollback::SUITE),
        names(&keys::SUITE),
        names(&crash::SUITE),
        names(&ring::SUITE),
        names(&absence::SUITE),
        names(&inbound::SUITE),
        names(&confirmation::SUITE),
        names(&replicas::SUITE),
        names(&late_start::SUITE),
        names(&commands::SUITE),
        names(&conversion::SUITE),
        names(&moves::SUITE),
        names(&claims::SUITE),
        names(&changes::SUITE),
    ]
    .into_iter()
    .unzip();
    let names = names.concat();
    assert_eq!(names.iter().collect::<BTreeSet<_>>().len(), names.len());
    assert_eq!(
        unbroken.concat(),
        [
            "further-on",
            "late-insertion",
            "renewals-shadowed",
            "evidence-elsewhere",
            "rollback-after-check",
            "rollback-before-recording",
            "coalesced-write",
            "legacy-client",
            "buffered-ids",
            "key-evidence-elsewhere",
            "key-rollback-in-flight",
            "key-legacy-client",
            "burned-by-stop",
            "key-recovered-early",
            "key-name-reused",
            "ceiling-on-one-disk",
            "both-databases-lose",
            "reservation-spans-losses",
            "declaration-reverted"
        ]
    );
}

#[test]
fn the_design_links_to_every_case() {
    let design = std::fs::read_to_string("../../docs/design.md").unwrap();
    for name in [
        names(&sequence::SUITE).0,
        names(&rollback::SUITE).0,
        names(&keys::SUITE).0,
        names(&crash::SUITE).0,
        names(&ring::SUITE).0,
        names(&absence::SUITE).0,
        names(&inbound::SUITE).0,
        names(&confirmation::SUITE).0,
        names(&replicas::SUITE).0,
        names(&late_start::SUITE).0,
        names(&commands::SUITE).0,
        names(&conversion::SUITE).0,
        names(&moves::SUITE).0,
        names(&claims::SUITE).0,
        names(&changes::SUITE).0,
    ]
    .concat()
    {
        let target = format!("\n[{name}]: ../verification/counterexamples.md#{name}\n");
        let mentioned = design.matches(&format!("[{name}]")).count() > 1;
        assert!(mentioned && design.contains(&target), "docs/design.md does not mention {name}");
    }
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn no_interleaving_of_the_hot_path_issues_a_duplicate() {
    let status = Command::new(env!("CARGO_BIN_EXE_interleavings")).status().unwrap();
    assert!(status.success());
}
