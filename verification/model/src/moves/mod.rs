//! The model of drops and moves: simultaneous moves, and a restore of the old store (S27, S28).

mod cases;
mod model;
pub mod setup;
mod trace;

use self::model::MoveModel;
use self::setup::{Flaw, Setup};
use crate::checker::suite::{Scenario, Suite};
use crate::checker::trace::Trace;

/// All checks of drops and moves.
pub const SUITE: Suite<Setup> = Suite {
    exhaustive: &[Setup { reservations: 6 }],
    quick: &[Setup::BASE],
    sections: &cases::SECTIONS,
};

impl Scenario for Setup {
    type Rules = Option<Flaw>;

    const DESIGN: Option<Flaw> = None;

    fn model(self, flaw: Option<Flaw>) -> impl Trace {
        MoveModel { setup: self, flaw }
    }

    fn smaller(self) -> Self {
        Self::BASE
    }
}
