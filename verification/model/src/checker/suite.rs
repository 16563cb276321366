//! The setups and rule variants to check for a protocol.

use std::fmt::{Debug, Display};

use super::explore::{self, Exploration};
use super::trace::Trace;

/// A bounded setup of a protocol, which can be explored under different rules.
pub trait Scenario: Copy + Debug + Display + 'static {
    /// The protocol's rule switches.
    type Rules: Copy + Debug + PartialEq;

    /// The rules as specified in `docs/design.md`.
    const DESIGN: Self::Rules;

    /// Builds the state machine.
    fn model(self, rules: Self::Rules) -> impl Trace;

    /// Lowers the bounds so that exploration takes seconds.
    #[must_use]
    fn smaller(self) -> Self;

    /// Explores every reachable state.
    fn exhaust(self, rules: Self::Rules) -> Exploration {
        explore::exhaust(self.model(rules))
    }
}

/// A variant of the rules and its expected outcome.
#[derive(Clone, Copy, Debug)]
pub struct Case<S: Scenario> {
    /// The argument to `--rule`, and the heading in `verification/counterexamples.md`.
    pub name: &'static str,
    /// The affected rules, such as `S4`.
    pub rule: &'static str,
    /// How the variant differs from the design.
    pub description: &'static str,
    /// The modified rules.
    pub rules: S::Rules,
    /// The setup to explore.
    pub setup: S,
    /// The expected outcome.
    pub outcome: Outcome,
}

/// The expected outcome of a [`Case`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The named invariant is violated.
    Violates(&'static str),
    /// All invariants hold, for the given reason.
    Holds(&'static str),
}

impl<S: Scenario> Case<S> {
    /// Finds the shortest counterexample if one is expected, and otherwise explores every state.
    pub fn run(&self) -> Exploration {
        match self.outcome {
            Outcome::Violates(name) => explore::shortest(&self.setup.model(self.rules), name),
            Outcome::Holds(_) => self.setup.exhaust(self.rules),
        }
    }

    /// Lowers the bounds, unless the case needs them to reach a counterexample.
    #[must_use]
    pub fn smaller(&self) -> Self {
        match self.outcome {
            Outcome::Violates(_) => *self,
            Outcome::Holds(_) => Self { setup: self.setup.smaller(), ..*self },
        }
    }
}

/// A heading and the cases listed under it.
pub type Section<S> = (&'static str, &'static [Case<S>]);

/// All checks of one protocol.
#[derive(Clone, Copy, Debug)]
pub struct Suite<S: Scenario> {
    /// Full-size setups in which the unmodified rules must hold.
    pub exhaustive: &'static [S],
    /// Smaller setups for `--quick` and the tests.
    pub quick: &'static [S],
    /// Variants of the rules.
    pub sections: &'static [Section<S>],
}

impl<S: Scenario> Suite<S> {
    /// Returns the cases of all sections.
    pub fn cases(&self) -> impl Iterator<Item = &'static Case<S>> {
        self.sections.iter().flat_map(|(_, cases)| *cases)
    }
}
