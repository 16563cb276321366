//! All there is to explore of one protocol.

use crate::cases::{self, Case, Chapter};
use crate::explored::Explored;
use crate::leases::quorum;
use crate::{leases, runs, setup};

/// All there is to explore of one protocol.
#[derive(Clone, Copy, Debug)]
pub struct Suite<S: Explored + 'static> {
    /// Where the rules as they are must hold, large enough to tell something.
    pub exhaustive: &'static [S],
    /// The same in models that take seconds.
    pub quick: &'static [S],
    /// The rules broken.
    pub chapters: &'static [Chapter<S>],
}

/// Sequences.
pub const SEQUENCES: Suite<setup::Setup> =
    Suite { exhaustive: &runs::EXHAUSTIVE, quick: &runs::QUICK, chapters: &cases::CHAPTERS };

/// Leases.
pub const LEASES: Suite<leases::setup::Setup> = Suite {
    exhaustive: &leases::runs::EXHAUSTIVE,
    quick: &leases::runs::QUICK,
    chapters: &leases::CHAPTERS,
};

/// Leases over independent stores.
pub const QUORUM: Suite<quorum::Setup> =
    Suite { exhaustive: &quorum::EXHAUSTIVE, quick: &quorum::QUICK, chapters: &quorum::CHAPTERS };

impl<S: Explored> Suite<S> {
    /// Whether there is a case of this name.
    pub fn has(&self, name: &str) -> bool {
        self.cases().any(|case| case.name == name)
    }

    /// All cases.
    pub fn cases(&self) -> impl Iterator<Item = &'static Case<S>> {
        self.chapters.iter().flat_map(|(_, cases)| *cases)
    }
}
