//! Every rule that can be broken, and what comes of it.

mod broken;
mod shortfalls;
mod spared;

use self::broken::BROKEN;
use self::shortfalls::SHORTFALLS;
use self::spared::SPARED;
use crate::explored::Explored;
use crate::rules::Rules;
use crate::run::Found;
use crate::setup::{Kind, Kinds, Setup};

/// A variant of the rules, where it is tried, and what has to come of it.
#[derive(Clone, Copy, Debug)]
pub struct Case<S: Explored = Setup> {
    /// What it is called on the command line.
    pub name: &'static str,
    /// The rule that it changes.
    pub rule: &'static str,
    /// What is done instead.
    pub says: &'static str,
    /// The rules, changed.
    pub rules: S::Rules,
    /// Where they are tried.
    pub setup: S,
    /// What has to come of it.
    pub outcome: Outcome,
}

/// What has to come of a case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// This property is violated.
    Violates(&'static str),
    /// Everything holds, for this reason.
    Holds(&'static str),
}

impl<S: Explored> Case<S> {
    /// Tries it: looks for the shortest counterexample where one has to be, and otherwise explores everything.
    pub fn run(&self) -> Found {
        let (setup, rules) = (self.setup, self.rules);
        match self.outcome {
            Outcome::Violates(property) => setup.shortest(rules, property),
            Outcome::Holds(_) => setup.exhaust(rules),
        }
    }

    /// The same, where a case that explores everything does so in a model that takes seconds.
    #[must_use]
    pub fn smaller(&self) -> Self {
        match self.outcome {
            Outcome::Violates(_) => *self,
            Outcome::Holds(_) => Self { setup: self.setup.smaller(), ..*self },
        }
    }
}

/// Cases of which the same comes, and what that tells.
pub type Chapter<S = Setup> = (&'static str, &'static [Case<S>]);

/// The cases of sequences.
pub const CHAPTERS: [Chapter; 3] = [
    ("Without a rule", &BROKEN),
    ("Rules that are not needed against what is modelled", &SPARED),
    ("Where the rules as they are fall short", &SHORTFALLS),
];

const RULES: Rules = Rules::PUBLISHED;
const LOSE: Kinds = Kinds::of(&[Kind::Lose]);
