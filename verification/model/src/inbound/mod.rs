//! The model of the counts that show that a quorum has left out a silent replica (S42).

mod model;

use std::fmt;

use self::model::{InboundModel, LEFT_OUT};
use crate::checker::suite::{Case, Outcome, Scenario, Suite};
use crate::checker::trace::{Trace, quantity};

/// A deviation from S42.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// The client compares the counts of received messages.
    ReceivedCompared,
    /// The client ignores the scheduled messages.
    ScheduledIgnored,
}

/// Bounds of an exploration with one coordinator, whose connection can close at any time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    /// How many messages the silent node sends.
    messages: u8,
}

const SETUP: Setup = Setup { messages: 3 };

/// All checks of the counts.
pub const SUITE: Suite<Setup> = Suite {
    exhaustive: &[Setup { messages: 6 }],
    quick: &[SETUP],
    sections: &[("Messages of a silent node: required rules", &CASES)],
};

const CASES: [Case<Setup>; 2] = [
    case("received-compared", Flaw::ReceivedCompared, "a client compares the received messages"),
    case("scheduled-ignored", Flaw::ScheduledIgnored, "a client ignores the scheduled messages"),
];

const fn case(name: &'static str, flaw: Flaw, description: &'static str) -> Case<Setup> {
    let outcome = Outcome::Violates(LEFT_OUT);
    Case { name, rule: "S42", description, rules: Some(flaw), setup: SETUP, outcome }
}

impl Scenario for Setup {
    type Rules = Option<Flaw>;

    const DESIGN: Option<Flaw> = None;

    fn model(self, flaw: Option<Flaw>) -> impl Trace {
        InboundModel { setup: self, flaw }
    }

    fn smaller(self) -> Self {
        self
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "1 coordinator, 1 client; up to {}", quantity(self.messages, "message"))
    }
}
