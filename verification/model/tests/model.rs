//! The rules hold where they are explored, each broken one does harm, and docs/counterexamples.md shows how.

use std::collections::BTreeSet;
use std::process::Command;

use lamport_seq_model::cases::{Case, Outcome};
use lamport_seq_model::explored::Explored;
use lamport_seq_model::rules::Rules;
use lamport_seq_model::setup::Setup;
use lamport_seq_model::suite::{LEASES, QUORUM, SEQUENCES, Suite};
use lamport_seq_model::{document, report};

/// Tests run in the folder of their package.
const DOCS: &str = "../../docs";

/// The rules as they are, and those that are not needed, in small models.
fn holds<S: Explored>(suite: &Suite<S>) {
    for setup in suite.quick {
        let (lines, good) = report::exhaustive(setup, &setup.exhaust(S::PUBLISHED));
        assert!(good, "{}", lines.join("\n"));
    }
    for case in suite.cases().filter(|case| matches!(case.outcome, Outcome::Holds(_))) {
        let case = case.smaller();
        let (lines, good) = report::case(&case, &case.run());
        assert!(good, "{}", lines.join("\n"));
    }
}

#[test]
fn the_rules_hold_and_nothing_that_must_be_possible_is_impossible() {
    holds(&SEQUENCES);
}

#[test]
fn the_rules_of_leases_hold() {
    holds(&LEASES);
}

#[test]
fn the_rules_of_leases_hold_over_independent_stores() {
    holds(&QUORUM);
}

#[test]
fn a_model_in_which_nothing_can_happen_does_not_pass() {
    let alone = Setup::processes(1, 1);
    let (lines, good) = report::exhaustive(&alone, &alone.exhaust(Rules::PUBLISHED));
    assert!(!good, "{}", lines.join("\n"));
}

#[test]
fn every_broken_rule_does_the_harm_that_the_document_shows() {
    let shown = std::fs::read_to_string(format!("{DOCS}/counterexamples.md")).unwrap();
    let written = document::write().expect("a broken rule violates something");
    let different = shown.lines().zip(written.lines()).find(|(shown, written)| shown != written);
    let hint = "write it anew: cargo run --release -p lamport-seq-model -- --document";
    assert!(shown == written, "docs/counterexamples.md is old at {different:?}; {hint}");
}

/// The names of all cases, and of those that break no rule.
fn names<S: Explored>(suite: &Suite<S>) -> (Vec<&'static str>, Vec<&'static str>) {
    let name = |case: &Case<S>| case.name;
    let unbroken = suite.cases().filter(|case| case.rules == S::PUBLISHED);
    (suite.cases().map(name).collect(), unbroken.map(name).collect())
}

#[test]
fn every_case_has_a_name_of_its_own_and_breaks_a_rule_unless_it_shows_a_shortfall() {
    let (names, unbroken): (Vec<_>, Vec<_>) =
        [names(&SEQUENCES), names(&LEASES), names(&QUORUM)].into_iter().unzip();
    let names = names.concat();
    assert_eq!(names.iter().collect::<BTreeSet<_>>().len(), names.len());
    assert_eq!(unbroken.concat(), ["further-on", "late-insertion", "renewals-shadowed"]);
}

#[test]
fn the_design_links_to_every_case() {
    let design = std::fs::read_to_string(format!("{DOCS}/design.md")).unwrap();
    for case in SEQUENCES.cases() {
        let name = case.name;
        let target = format!("\n[{name}]: counterexamples.md#{name}\n");
        let mentioned = design.matches(&format!("[{name}]")).count() > 1;
        assert!(mentioned && design.contains(&target), "docs/design.md does not mention {name}");
    }
}

/// The hot path of the library, under loom.
#[test]
fn no_order_of_atomic_operations_gives_an_id_twice() {
    let status = Command::new(env!("CARGO_BIN_EXE_interleavings")).status().unwrap();
    assert!(status.success());
}
