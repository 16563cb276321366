//! Counterexamples for S27 and S28.

use super::model::{ONE_SUCCEEDS, UNIQUE};
use super::setup::{Flaw, Setup};
use crate::checker::suite::{Case, Outcome, Section};

pub(super) const SECTIONS: [Section<Setup>; 1] = [("Drops and moves: required rules", &REQUIRED)];

const REQUIRED: [Case<Setup>; 5] = [
    Case {
        name: "journal-unread",
        rule: "S27",
        description: "a client does not read the journal before it reserves",
        rules: Some(Flaw::JournalUnread),
        setup: Setup::BASE,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "entry-kept-to-instance",
        rule: "S27",
        description: "an entry does not follow a restore into new tables",
        rules: Some(Flaw::EntryKeptToInstance),
        setup: Setup::BASE,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "drop-unread",
        rule: "S27",
        description: "a client does not read the row after an applied write",
        rules: Some(Flaw::DropUnread),
        setup: Setup::BASE,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "lock-unchecked",
        rule: "S28",
        description: "a move does not read the locks again after writing its own",
        rules: Some(Flaw::LockUnchecked),
        setup: Setup::BASE,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "lock-abandoned",
        rule: "S28",
        description: "a move gives up as soon as it has withdrawn its lock",
        rules: Some(Flaw::LockAbandoned),
        setup: Setup::BASE,
        outcome: Outcome::Violates(ONE_SUCCEEDS),
    },
];
