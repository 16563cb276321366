//! The per-key model: first use of a key, the parent check and eviction (S21 to S23).

mod cases;
mod client;
mod legacy;
mod model;
mod operator;
mod property;
pub mod setup;
mod state;
mod trace;

use self::model::KeyModel;
use self::setup::{Flaw, Loss, Recovery, Setup};
use crate::checker::suite::{Scenario, Suite};
use crate::checker::trace::Trace;

/// All checks of per-key sequences.
pub const SUITE: Suite<Setup> =
    Suite { exhaustive: &setups(4), quick: &setups(2), sections: &cases::SECTIONS };

const fn setups(calls: u8) -> [Setup; 4] {
    let base = Setup { calls, faults: 1, ..Setup::BASE };
    [
        Setup { faults: 2, ..base },
        Setup { legacy_client: true, ..base },
        Setup { loss: Some(Loss::Table), recovery: Some(Recovery::Complete), ..base },
        Setup { loss: Some(Loss::Key), requires_unique: false, ..base },
    ]
}

impl Scenario for Setup {
    type Rules = Option<Flaw>;

    const DESIGN: Option<Flaw> = None;

    fn model(self, flaw: Option<Flaw>) -> impl Trace {
        KeyModel::new(self, flaw)
    }

    fn smaller(self) -> Self {
        Self { calls: self.calls.min(2), ..self }
    }
}
