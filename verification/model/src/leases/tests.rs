//! States that are taken for one have the same future.

use std::time::Instant;

use stateright::{Checker as _, Model as _};

use super::model::Leases;
use super::rules::Rules;
use super::runs::QUICK;
use super::setup::Setup;
use super::state::Form;
use crate::cases::Outcome;
use crate::explored::Explored as _;
use crate::run::{Found, report};
use crate::suite::LEASES;

/// The longest histories whose shorter ones are all tried within seconds.
const SHORT: usize = 18;

/// Every name counts, and nothing is forgotten.
fn plain(setup: Setup, rules: Rules) -> Leases {
    Leases { form: Form::AsIs, tidies: false, ..Leases::new(setup, rules) }
}

#[test]
fn states_that_differ_only_in_names_or_in_what_can_t_matter_have_the_same_future() {
    for setup in QUICK.map(|setup| Setup { renewals: 1, operations: 1, ..setup }) {
        let found = setup.exhaust(Rules::PUBLISHED);
        let model = plain(setup, Rules::PUBLISHED);
        let plain: Found = report(&model.checker().spawn_dfs().join(), Instant::now());
        assert_eq!(plain.holds, found.holds, "{setup:?}");
        assert_eq!(plain.possible, found.possible, "{setup:?}");
        assert!(plain.states > found.states, "{setup:?}: {} > {}", plain.states, found.states);
    }
}

#[test]
fn no_shorter_history_is_hidden_behind_a_name() {
    for case in LEASES.cases() {
        let Outcome::Violates(property) = case.outcome else {
            continue;
        };
        let steps = case.run().violations[0].steps;
        if steps > SHORT {
            continue;
        }
        let shorter = plain(case.setup, case.rules).checker().target_max_depth(steps + 1);
        let found = report(&shorter.spawn_bfs().join(), Instant::now());
        assert!(found.holds.contains(&property), "{}", case.name);
    }
}
