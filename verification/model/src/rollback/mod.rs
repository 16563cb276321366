//! The rollback model: durable watermarks, recovery and followers (S17 to S20).

mod cases;
mod client;
mod model;
mod operator;
mod property;
pub mod setup;
mod state;
mod trace;

use self::model::RollbackModel;
use self::setup::{Claim, Command, Flaw, Hosts, Loss, Setup, Timing};
use crate::checker::suite::{Scenario, Suite};
use crate::checker::trace::Trace;

/// All checks of rollback protection.
pub const SUITE: Suite<Setup> =
    Suite { exhaustive: &setups(4), quick: &setups(2), sections: &cases::SECTIONS };

const fn setups(reservations: u8) -> [Setup; 9] {
    let base = Setup { reservations, faults: 1, ..Setup::BASE };
    let unique = Setup { claim: Some(Claim::Unique), timing: Timing::Idle, ..base };
    let row = Some(Loss::Row);
    let keyspace = Some(Loss::Keyspace);
    [
        Setup { hosts: Hosts::Separate, independent: true, coalesced: true, ..unique },
        Setup { legacy_client: true, command: Some(Command::Advance), ..unique },
        Setup { loss: row, ..unique },
        Setup { loss: keyspace, hosts: Hosts::Shared, ..unique },
        Setup { loss: keyspace, independent: true, command: Some(Command::Recover), ..unique },
        Setup { loss: row, legacy_client: true, ..base },
        Setup { loss: keyspace, hosts: Hosts::Separate, ..base },
        Setup { loss: keyspace, independent: true, coalesced: true, ..base },
        Setup { loss: keyspace, command: Some(Command::Recover), ..base },
    ]
}

impl Scenario for Setup {
    type Rules = Option<Flaw>;

    const DESIGN: Option<Flaw> = None;

    fn model(self, flaw: Option<Flaw>) -> impl Trace {
        RollbackModel::new(self, flaw)
    }

    fn smaller(self) -> Self {
        Self { reservations: self.reservations.min(2), ..self }
    }
}
