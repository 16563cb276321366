//! The sequence model: one row, the clients that reserve IDs from it, and the operators that drop
//! and recreate it.

mod action;
mod canonical;
mod cases;
mod client;
mod create;
mod encoding;
mod event;
mod faults;
mod model;
mod property;
mod reduce;
pub mod rules;
pub mod setup;
mod state;
mod store;
mod symmetry;
#[cfg(test)]
mod tests;
mod trace;
mod validate;

use self::model::SequenceModel;
use self::rules::Rules;
use self::setup::Setup;
use crate::checker::fault_kind::{Kind, Kinds};
use crate::checker::suite::{Scenario, Suite};
use crate::checker::trace::Trace;

/// All checks of the sequence protocol.
pub const SUITE: Suite<Setup> =
    Suite { exhaustive: &EXHAUSTIVE, quick: &QUICK, sections: &cases::SECTIONS };

const LOSE: Kinds = Kinds::of(&[Kind::Lose]);
const ROLLBACK_OR_LOSS: Kinds = Kinds::ROLLBACK.union(LOSE);
const RECREATION: Kinds = Kinds::OPERATORS.union(LOSE);

const EXHAUSTIVE: [Setup; 14] = [
    Setup::processes(3, 2).faults(2),
    Setup::processes(3, 2).first_two_share().faults(2),
    Setup::processes(3, 2).faults(1).disasters(1, Kinds::DISASTERS),
    Setup::processes(3, 2).first_two_share().disasters(1, Kinds::DISASTERS),
    Setup::processes(3, 1).first_two_share().faults(1).disasters(1, Kinds::DISASTERS),
    Setup::processes(2, 3).blocks([1, 2, 1]).faults(2).disasters(1, Kinds::DISASTERS),
    Setup::processes(2, 3).first_two_share().faults(2).disasters(1, Kinds::DISASTERS),
    Setup::processes(2, 3).faults(1).disasters(2, ROLLBACK_OR_LOSS),
    Setup::processes(2, 2).absent().faults(2).disasters(2, RECREATION),
    Setup::processes(3, 2).faults(1).disasters(2, Kinds::OPERATORS),
    Setup::processes(2, 3).faults(2).disasters(2, Kinds::OPERATORS),
    Setup::processes(3, 2).recreating().faults(1),
    Setup::processes(3, 2).peeking().faults(1),
    Setup::processes(2, 3).peeking().faults(1).disasters(1, Kinds::DISASTERS),
];

const QUICK: [Setup; 8] = [
    Setup::processes(3, 2).faults(1),
    Setup::processes(3, 1).first_two_share().disasters(1, Kinds::DISASTERS),
    Setup::processes(2, 2).first_two_share().faults(1).disasters(1, Kinds::DISASTERS),
    Setup::processes(2, 2).faults(1).disasters(1, Kinds::DISASTERS),
    Setup::processes(2, 1).absent().faults(1).disasters(2, RECREATION),
    Setup::processes(2, 2).recreating(),
    Setup::processes(2, 2).peeking().faults(1).disasters(1, Kinds::DISASTERS),
    Setup::processes(2, 2).first_two_share().peeking().faults(1).disasters(2, Kinds::OPERATORS),
];

impl Scenario for Setup {
    type Rules = Rules;

    const DESIGN: Rules = Rules::DESIGN;

    fn model(self, rules: Rules) -> impl Trace {
        SequenceModel::new(self, rules)
    }

    fn smaller(self) -> Self {
        Self {
            reservations: self.reservations.min(2),
            clients: self.clients.min(2),
            faults: self.faults.min(2u8.saturating_sub(self.disasters)),
            last_id: self.last_id.min(4),
            ..self
        }
    }
}
