//! A lease over three independent stores: it is held by the client that has it in two of them.

mod client;
mod model;
mod state;
mod story;

use std::fmt::Write as _;

use self::model::Quorum;
use super::rules::{Rules, Since, Token};
use crate::cases::{Case, Chapter, Outcome};
use crate::explored::Explored;
use crate::run::{self, Found};

/// Two clients that want a lease over three stores. Writes and answers may be late or lost, and clients pause anywhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    /// How many grants are sent, by both clients together, each to all stores.
    pub grants: u8,
    /// How many renewals.
    pub renewals: u8,
    /// How often a store loses its row.
    pub losses: u8,
}

impl Explored for Setup {
    type Rules = Rules;

    const PUBLISHED: Rules = Rules::PUBLISHED;

    fn exhaust(self, rules: Rules) -> Found {
        run::exhaust(Quorum::new(self, rules))
    }

    fn shortest(self, rules: Rules, property: &'static str) -> Found {
        run::shortest(&Quorum::new(self, rules), property)
    }

    fn smaller(self) -> Self {
        Self { grants: self.grants.min(2), renewals: 0, ..self }
    }

    fn text(&self) -> String {
        let Self { grants, renewals, losses } = self;
        let mut text = format!("3 independent stores, 2 clients, up to {grants} grants");
        if *renewals > 0 {
            let _ = write!(text, ", {renewals} renewal{}", if *renewals == 1 { "" } else { "s" });
        }
        if *losses > 0 {
            let _ = write!(text, "; up to {losses} of: a store loses its row");
        }
        text
    }
}

/// The models in which the rules must hold.
pub const EXHAUSTIVE: [Setup; 3] = [
    Setup { grants: 3, renewals: 0, losses: 0 },
    Setup { grants: 2, renewals: 1, losses: 0 },
    Setup { grants: 2, renewals: 0, losses: 2 },
];

/// The same in models that take seconds.
pub const QUICK: [Setup; 2] =
    [Setup { grants: 2, renewals: 0, losses: 0 }, Setup { grants: 2, renewals: 0, losses: 1 }];

/// While no store forgets, and clocks run evenly enough.
const ONE_HOLDER: &str = "no two clients hold the lease";
/// Always.
const OWN_TOKEN: &str = "no two holders have one token";

/// The cases of leases over several stores.
pub const CHAPTERS: [Chapter<Setup>; 1] = [("Leases over independent stores", &BROKEN)];

const BROKEN: [Case<Setup>; 2] = [
    Case {
        name: "quorum-from-answer",
        rule: "L2",
        says: "a holder counts its time from the answer that makes its quorum",
        rules: Rules { held: Since::Answered, ..Rules::PUBLISHED },
        setup: Setup { grants: 2, renewals: 0, losses: 0 },
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "quorum-token-counted",
        rule: "L8",
        says: "a token is the highest one seen + 1, and stores lose their rows",
        rules: Rules { token: Token::Counted, ..Rules::PUBLISHED },
        setup: Setup { grants: 2, renewals: 0, losses: 2 },
        outcome: Outcome::Violates(OWN_TOKEN),
    },
];
