//! The rules as they are, explored from end to end.

use super::setup::{Pace, Setup};
use crate::setup::{Kind, Kinds};

const TAMPERED: Kinds = Kinds::of(&[Kind::Lose, Kind::Restore, Kind::Break]);

/// The models in which the rules must hold, large enough to tell something.
pub const EXHAUSTIVE: [Setup; 8] = [
    Setup::new(3, 2, 2),
    Setup::new(3, 2, 2).dated(),
    Setup::new(3, 2, 2).pace(Pace::Slips),
    Setup::new(3, 2, 0).lagging(),
    Setup::new(3, 2, 2).pace(Pace::Any),
    Setup::new(3, 2, 2).dated().disasters(1, TAMPERED),
    Setup::new(3, 1, 2).dated().disasters(2, TAMPERED),
    Setup::new(3, 2, 2).dated().disasters(1, Kinds::of(&[Kind::Shadow])),
];

/// The same rules in models that take seconds.
pub const QUICK: [Setup; 4] = [
    Setup::new(2, 1, 2),
    Setup::new(2, 1, 1).pace(Pace::Slips),
    Setup::new(2, 1, 2).pace(Pace::Any),
    Setup::new(2, 1, 1).dated().disasters(1, TAMPERED),
];
