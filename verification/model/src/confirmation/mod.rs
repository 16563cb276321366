//! The model of the quorum read that confirms an applied write (S7).

mod model;
mod paxos;

use std::fmt;

use self::model::{ConfirmationModel, UNIQUE};
use crate::checker::suite::{Case, Outcome, Scenario, Suite};
use crate::checker::trace::{Trace, quantity};

/// A deviation from S42, on which the confirming read relies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// A client does not hear from the other replicas before its write.
    SuspectIgnored,
    /// A client issues a range although a replica has lost its data during the attempt.
    RestartSpanned,
}

/// The first read after an applied write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FirstRead {
    Quorum,
    Serial,
}

/// Bounds of an exploration with two clients, and at most one crash or replacement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    first_read: FirstRead,
    /// How often a replica may hand its row over to a new node.
    handovers: u8,
    /// Whether a proposal or a commit may reach less than a quorum.
    has_timeouts: bool,
}

const QUORUM: Setup = Setup { first_read: FirstRead::Quorum, handovers: 0, has_timeouts: false };

/// All checks of the confirming read.
pub const SUITE: Suite<Setup> = Suite {
    exhaustive: &[Setup { handovers: 3, has_timeouts: true, ..QUORUM }],
    quick: &[Setup { handovers: 1, has_timeouts: true, ..QUORUM }],
    sections: &[("Confirming a write: required rules", &CASES)],
};

const CASES: [Case<Setup>; 3] = [
    Case {
        name: "quorum-beside-suspect",
        rule: "S7",
        description: "a client relies on the quorum read without hearing from the other replicas",
        rules: Some(Flaw::SuspectIgnored),
        setup: QUORUM,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "quorum-spans-restart",
        rule: "S7",
        description: "a client relies on the quorum read although a replica has restarted",
        rules: Some(Flaw::RestartSpanned),
        setup: QUORUM,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "serial-spans-restart",
        rule: "S7",
        description: "a client relies on a serial read although a replica has restarted",
        rules: Some(Flaw::RestartSpanned),
        setup: Setup { first_read: FirstRead::Serial, ..QUORUM },
        outcome: Outcome::Violates(UNIQUE),
    },
];

impl Scenario for Setup {
    type Rules = Option<Flaw>;

    const DESIGN: Option<Flaw> = None;

    fn model(self, flaw: Option<Flaw>) -> impl Trace {
        ConfirmationModel { setup: self, flaw }
    }

    fn smaller(self) -> Self {
        self
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let handovers = quantity(self.handovers, "handover");
        let timeouts = if self.has_timeouts { ", with timeouts" } else { "" };
        write!(f, "3 replicas, 2 clients; up to 1 crash or replacement, and {handovers}{timeouts}")
    }
}
