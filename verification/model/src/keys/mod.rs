//! The per-key model: first use of a key, the parent check, eviction and rollbacks (S17 to S23).

mod cases;
mod client;
mod legacy;
mod model;
mod operator;
mod property;
mod rollback;
pub mod setup;
mod state;
mod trace;

use self::model::KeyModel;
use self::setup::{Flaw, Locations, Loss, Recovery, Setup};
use crate::checker::suite::{Scenario, Suite};
use crate::checker::trace::Trace;

/// All checks of per-key sequences.
pub const SUITE: Suite<Setup> =
    Suite { exhaustive: &setups(4, 1), quick: &setups(2, 0), sections: &cases::SECTIONS };

/// Setups with watermarks have many more states, so `extra` raises their bounds separately.
const fn setups(calls: u8, extra: u8) -> [Setup; 11] {
    let base = Setup { calls, faults: 1, ..Setup::BASE };
    let independent =
        Setup { calls: 2 + extra, faults: extra, locations: Locations::Independent, ..base };
    let recovered = Setup { recovery: Some(Recovery::Watermarks), is_idle: true, ..independent };
    let hosts = Setup { calls: 2, locations: Locations::Hosts, claim: None, ..recovered };
    let key = Some(Loss::Key);
    let backup = Some(Loss::Backup);
    let table = Some(Loss::Table);
    [
        Setup { faults: 2, ..base },
        Setup { legacy_client: true, ..base },
        Setup { loss: table, recovery: Some(Recovery::Complete), ..base },
        Setup { loss: key, claim: None, ..base },
        Setup { unprotected_client: true, faults: 1, ..independent },
        Setup { loss: key, locations: Locations::Store, faults: 1, ..recovered },
        Setup { loss: backup, ..recovered },
        Setup { loss: table, ..recovered },
        Setup { loss: backup, is_idle: false, ..hosts },
        Setup { loss: backup, unprotected_client: true, ..hosts },
        Setup { loss: backup, keys: 2, recovery: Some(Recovery::Published), ..hosts },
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
