//! Variants of the sequence rules and their expected outcomes.

mod limitations;
mod redundant;
mod required;

use self::limitations::LIMITATIONS;
use self::redundant::REDUNDANT;
use self::required::REQUIRED;
use crate::checker::fault_kind::{Kind, Kinds};
use crate::checker::suite::{Case, Outcome, Section};
use crate::sequence::rules::Rules;
use crate::sequence::setup::Setup;

pub(super) const SECTIONS: [Section<Setup>; 3] = [
    ("Required rules", &REQUIRED),
    ("Rules that are redundant in the model", &REDUNDANT),
    ("Known limitations", &LIMITATIONS),
];

const RULES: Rules = Rules::DESIGN;
const LOSE: Kinds = Kinds::of(&[Kind::Lose]);
