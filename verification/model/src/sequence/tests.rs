//! Checks that state reduction hides no behavior.

use super::*;
use crate::checker::explore::{assert_equivalent, is_shortest};
use crate::checker::suite::Outcome;

fn without_symmetry(setup: Setup, rules: Rules, reduces: bool) -> SequenceModel {
    let model = SequenceModel::new(setup, rules);
    SequenceModel { symmetry: model.symmetry.disabled(), reduces, ..model }
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn reduction_preserves_all_properties() {
    for setup in QUICK.map(Setup::smaller) {
        let mut result = setup.exhaust(Rules::DESIGN);
        for reduces in [true, false] {
            let model = without_symmetry(setup, Rules::DESIGN, reduces);
            result = assert_equivalent(&result, model, &setup.to_string());
        }
    }
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn reduction_hides_no_shorter_counterexample() {
    for case in SUITE.cases().filter(|case| matches!(case.outcome, Outcome::Violates(_))) {
        let model = without_symmetry(case.setup, case.rules, false);
        assert!(is_shortest(model, &case.run().violations[0]), "{}", case.name);
    }
}
