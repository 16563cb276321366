//! The quorum lease model: a client holds the lease if two of three independent stores grant it.

mod client;
mod model;
mod state;
mod trace;

use std::fmt;

use self::model::QuorumModel;
use super::property::ONE_HOLDER;
use super::rules::{Rules, Since, Token};
use crate::checker::suite::{Case, Outcome, Scenario, Suite};
use crate::checker::trace::{Trace, quantity};

/// Bounds of the quorum model. Any message may be delayed or lost, and either of the two clients
/// may pause at any point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    /// Total number of grants. Each is sent to all available stores.
    pub grants: u8,
    /// Total number of renewals.
    pub renewals: u8,
    /// Maximum number of times that a store loses its row.
    pub losses: u8,
}

impl Scenario for Setup {
    type Rules = Rules;

    const DESIGN: Rules = Rules::DESIGN;

    fn model(self, rules: Rules) -> impl Trace {
        QuorumModel::new(self, rules)
    }

    fn smaller(self) -> Self {
        Self { grants: self.grants.min(2), renewals: 0, ..self }
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "3 independent stores, 2 clients, up to {} grants", self.grants)?;
        if self.renewals > 0 {
            write!(f, ", {}", quantity(self.renewals, "renewal"))?;
        }
        if self.losses > 0 {
            write!(f, "; up to {}", quantity(self.losses, "lost row"))?;
        }
        Ok(())
    }
}

/// All checks of the quorum lease protocol.
pub const SUITE: Suite<Setup> = Suite {
    exhaustive: &[
        Setup { grants: 3, renewals: 0, losses: 0 },
        Setup { grants: 2, renewals: 1, losses: 0 },
        Setup { grants: 2, renewals: 0, losses: 2 },
    ],
    quick: &[
        Setup { grants: 2, renewals: 0, losses: 0 },
        Setup { grants: 2, renewals: 0, losses: 1 },
    ],
    sections: &[("Leases over independent stores", &REQUIRED)],
};

/// Holds even if stores lose their rows.
const UNIQUE_TOKEN: &str = "no two holders share a token";

const REQUIRED: [Case<Setup>; 2] = [
    Case {
        name: "quorum-from-response",
        rule: "L2",
        description: "the holder measures its TTL from the response that completes its quorum",
        rules: Rules { held: Since::Received, ..Rules::DESIGN },
        setup: Setup { grants: 2, renewals: 0, losses: 0 },
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "quorum-token-counted",
        rule: "L8",
        description: "each token is the highest observed token + 1, and stores lose their rows",
        rules: Rules { token: Token::Counted, ..Rules::DESIGN },
        setup: Setup { grants: 2, renewals: 0, losses: 2 },
        outcome: Outcome::Violates(UNIQUE_TOKEN),
    },
];
