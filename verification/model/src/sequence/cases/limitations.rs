//! Failures outside the protocol's guarantees, and stricter rules that would tolerate them.

use super::{Case, Outcome, RULES};
use crate::checker::fault_kind::{Kind, Kinds};
use crate::sequence::property::UNIQUE;
use crate::sequence::rules::{ConfirmedBy, Rules};
use crate::sequence::setup::Setup;

const SHADOWS: Kinds = Kinds::ROLLBACK.union(Kinds::of(&[Kind::Shadow, Kind::BriefShadow]));
const SHADOWED: Setup =
    Setup::processes(2, 2).blocks([1, 2, 1]).ending(5).faults(1).disasters(2, SHADOWS);

pub(super) const LIMITATIONS: [Case<Setup>; 4] = [
    Case {
        name: "further-on",
        rule: "S7",
        description: "a plain write shadows the row for a few seconds and hides two applied \
                      writes, which a later value then appears to confirm",
        rules: RULES,
        setup: Setup::processes(2, 2).one(Kind::BriefShadow),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "own-alone",
        rule: "S7",
        description: "only a write's own UUID confirms it, so a range that is overtaken before \
                      verification is burned",
        rules: Rules { confirmed_by: ConfirmedBy::Own, ..RULES },
        setup: SHADOWED,
        outcome: Outcome::Holds("a shadowed write never becomes visible"),
    },
    Case {
        name: "own-or-next",
        rule: "S7",
        description: "a write is confirmed by its own UUID or by a UUID that encodes it as the \
                      direct predecessor, so only a range that is overtaken twice is burned",
        rules: Rules { confirmed_by: ConfirmedBy::OwnOrNext, ..RULES },
        setup: SHADOWED,
        outcome: Outcome::Holds("a shadowed write has no visible successor"),
    },
    Case {
        name: "late-insertion",
        rule: "S6",
        description: "the row is lost while a duplicate of its insert is still in flight",
        rules: RULES,
        setup: Setup::processes(2, 2).just_created().one(Kind::LoseEarly),
        outcome: Outcome::Violates(UNIQUE),
    },
];
