//! The model of claims: a store and a watermark store, either of which loses data (S29 to S32).

mod cases;
mod client;
mod faults;
mod model;
mod operator;
pub mod setup;
mod state;
mod trace;

use self::model::ClaimModel;
use self::setup::Feature::{
    Creation, Host, Init, Key, LostDeclaration, Move, NewTables, Reconcile, SlowClaims, Split,
    Timeouts, Unconfigured,
};
use self::setup::{Flaw, Losses, Setup};
use crate::checker::suite::{Scenario, Suite};
use crate::checker::trace::Trace;

/// All checks of claims.
pub const SUITE: Suite<Setup> =
    Suite { exhaustive: &setups(3), quick: &setups(2), sections: &cases::SECTIONS };

const fn setups(ids: u8) -> [Setup; 15] {
    [
        Setup::new(ids + 1, Losses::None, &[Key, Reconcile]),
        Setup::new(ids, Losses::Store, &[Split, Move]),
        Setup::new(ids, Losses::Store, &[Timeouts, Reconcile, Host]),
        Setup::new(ids, Losses::Store, &[NewTables, Move]),
        Setup::new(ids, Losses::Store, &[Key, NewTables, Split]),
        Setup::new(ids, Losses::Store, &[Creation, Split]),
        Setup::new(ids, Losses::Store, &[Key, Unconfigured, LostDeclaration, Reconcile]),
        Setup::new(ids, Losses::Independent, &[Split, Timeouts, Move]),
        Setup::new(ids, Losses::InTurn, &[Reconcile, Move]),
        Setup::new(ids, Losses::InTurn, &[Reconcile, Split]),
        Setup::new(ids - 1, Losses::InTurn, &[Key, Reconcile, NewTables]),
        Setup::new(ids, Losses::InTurn, &[Init, Unconfigured, Reconcile]),
        Setup::new(ids, Losses::InTurn, &[Reconcile, SlowClaims, Timeouts]),
        Setup::new(ids, Losses::Both, &[Host, Move]),
        Setup::new(ids - 1, Losses::Both, &[Key, NewTables]),
    ]
}

impl Scenario for Setup {
    type Rules = Option<Flaw>;

    const DESIGN: Option<Flaw> = None;

    fn model(self, flaw: Option<Flaw>) -> impl Trace {
        ClaimModel { setup: self, flaw }
    }

    fn smaller(self) -> Self {
        Self { ids: 2, ..self }
    }
}
