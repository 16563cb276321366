//! Checks that state reduction hides no behavior.

use super::state::Form;
use super::*;
use crate::checker::explore::{assert_equivalent, is_shortest};
use crate::checker::suite::Outcome;

/// The greatest depth to which the unreduced model can be explored in seconds.
const MAX_STEPS: usize = 18;

fn unreduced(setup: Setup, rules: Rules) -> LeaseModel {
    LeaseModel { form: Form::AsIs, reduces: false, ..LeaseModel::new(setup, rules) }
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn reduction_preserves_all_properties() {
    for setup in QUICK.map(|setup| Setup { renewals: 1, operations: 1, ..setup }) {
        let reduced = setup.exhaust(Rules::DESIGN);
        assert_equivalent(&reduced, unreduced(setup, Rules::DESIGN), &setup.to_string());
    }
}

#[test]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
fn reduction_hides_no_shorter_counterexample() {
    for case in SUITE.cases().filter(|case| matches!(case.outcome, Outcome::Violates(_))) {
        let found = &case.run().violations[0];
        if found.steps <= MAX_STEPS {
            assert!(is_shortest(unreduced(case.setup, case.rules), found), "{}", case.name);
        }
    }
}
