//! The model of the probes that show for how long a node has not served (S38).

mod model;

use std::fmt;

use self::model::{AbsenceModel, ON_QUORUM};
use crate::checker::suite::{Case, Outcome, Scenario, Suite};
use crate::checker::trace::{Trace, quantity};

/// A deviation from S38.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// A node counts as down if a single coordinator answers `Unavailable`.
    OneCoordinator,
    /// The pass begins right after the first probe.
    PassAtOnce,
    /// The pass counts although no probe has followed it.
    PassUnconfirmed,
    /// The probes may pause for any time.
    GapIgnored,
    /// The node may start at any time after the last probe.
    LateStart,
}

/// Bounds of an exploration with three replicas and one client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    /// How often the node may stop.
    stops: u8,
}

const SETUP: Setup = Setup { stops: 3 };

/// All checks of an absent node.
pub const SUITE: Suite<Setup> = Suite {
    exhaustive: &[Setup { stops: 6 }],
    quick: &[SETUP],
    sections: &[("An absent node: required rules", &CASES)],
};

const CASES: [Case<Setup>; 5] = [
    case("probe-through-one", Flaw::OneCoordinator, "a client probes through one coordinator"),
    case("pass-at-once", Flaw::PassAtOnce, "the pass begins right after the first probe"),
    case("pass-unconfirmed", Flaw::PassUnconfirmed, "no probe follows the pass"),
    case("probes-paused", Flaw::GapIgnored, "an absence continues although the probes have paused"),
    case(
        "start-unprobed",
        Flaw::LateStart,
        "the pass counts for a start long after the last probe",
    ),
];

const fn case(name: &'static str, flaw: Flaw, description: &'static str) -> Case<Setup> {
    let outcome = Outcome::Violates(ON_QUORUM);
    Case { name, rule: "S38", description, rules: Some(flaw), setup: SETUP, outcome }
}

impl Scenario for Setup {
    type Rules = Option<Flaw>;

    const DESIGN: Option<Flaw> = None;

    fn model(self, flaw: Option<Flaw>) -> impl Trace {
        AbsenceModel { setup: self, flaw }
    }

    fn smaller(self) -> Self {
        self
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "3 replicas, 1 client; up to {} of node 1", quantity(self.stops, "stop"))
    }
}
