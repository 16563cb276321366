//! The lease model: two clients that compete for one lease, and the resource that it protects.

mod canonical;
mod cases;
mod client;
mod event;
mod model;
mod property;
pub mod quorum;
mod reduce;
mod resource;
pub mod rules;
pub mod setup;
mod state;
mod store;
#[cfg(test)]
mod tests;
mod trace;

use self::model::LeaseModel;
use self::rules::Rules;
use self::setup::{Drift, Setup};
use crate::checker::fault_kind::{Kind, Kinds};
use crate::checker::suite::{Scenario, Suite};
use crate::checker::trace::Trace;

/// All checks of the single-store lease protocol.
pub const SUITE: Suite<Setup> =
    Suite { exhaustive: &EXHAUSTIVE, quick: &QUICK, sections: &cases::SECTIONS };

const TAMPERED: Kinds = Kinds::of(&[Kind::Lose, Kind::Restore, Kind::Break]);

const EXHAUSTIVE: [Setup; 8] = [
    Setup::new(3, 2, 2),
    Setup::new(3, 2, 2).wall_clock(),
    Setup::new(3, 2, 2).drift(Drift::OneTick),
    Setup::new(3, 2, 0).lagging(),
    Setup::new(3, 2, 2).drift(Drift::Unbounded),
    Setup::new(3, 2, 2).wall_clock().disasters(1, TAMPERED),
    Setup::new(3, 1, 2).wall_clock().disasters(2, TAMPERED),
    Setup::new(3, 2, 2).wall_clock().disasters(1, Kinds::of(&[Kind::Shadow])),
];

const QUICK: [Setup; 4] = [
    Setup::new(2, 1, 2),
    Setup::new(2, 1, 1).drift(Drift::OneTick),
    Setup::new(2, 1, 2).drift(Drift::Unbounded),
    Setup::new(2, 1, 1).wall_clock().disasters(1, TAMPERED),
];

impl Scenario for Setup {
    type Rules = Rules;

    const DESIGN: Rules = Rules::DESIGN;

    fn model(self, rules: Rules) -> impl Trace {
        LeaseModel::new(self, rules)
    }

    fn smaller(self) -> Self {
        Self {
            grants: self.grants.min(2),
            renewals: self.renewals.min(1),
            operations: self.operations.min(2),
            ..self
        }
    }
}
