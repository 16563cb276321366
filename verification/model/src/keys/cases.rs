//! Counterexamples for S21 to S23, and the data loss that those rules do not detect.

use super::property::{NO_FALSE_ALARM, NO_GAP, ONE_COUNTER, ORDERED, STAYS_STOPPED, UNIQUE};
use super::setup::{Flaw, Loss, Recovery, Setup};
use crate::checker::suite::{Case, Outcome, Section};

pub(super) const SECTIONS: [Section<Setup>; 2] = [
    ("Per-key sequences: required rules", &REQUIRED),
    ("Per-key sequences: known limitations", &LIMITATIONS),
];

const FAULTY: Setup = Setup { faults: 1, ..Setup::BASE };
const KEY_LOST: Setup = Setup { loss: Some(Loss::Key), ..Setup::BASE };
const TRUNCATED: Setup = Setup { loss: Some(Loss::Table), ..Setup::BASE };
const RECOVERED: Setup = Setup { recovery: Some(Recovery::Complete), ..TRUNCATED };

const REQUIRED: [Case<Setup>; 15] = [
    Case {
        name: "insert-unconditional",
        rule: "S21",
        description: "the first write of a key has no condition",
        rules: Some(Flaw::UnconditionalInsert),
        setup: Setup::BASE,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "insert-anonymous",
        rule: "S21",
        description: "the insert does not carry the attempt's UUID",
        rules: Some(Flaw::AnonymousInsert),
        setup: FAULTY,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "insert-presumed",
        rule: "S21",
        description: "a client that finds no row after a timeout relies on its late insert",
        rules: Some(Flaw::InsertPresumed),
        setup: FAULTY,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "key-creation-record",
        rule: "S21",
        description: "a key is created like a sequence, with a record and then a row",
        rules: Some(Flaw::CreationRecord),
        setup: FAULTY,
        outcome: Outcome::Violates(NO_FALSE_ALARM),
    },
    Case {
        name: "separate-table",
        rule: "S21",
        description: "key rows are stored in a table of their own",
        rules: Some(Flaw::SeparateTable),
        setup: Setup { legacy_client: true, ..Setup::BASE },
        outcome: Outcome::Violates(ONE_COUNTER),
    },
    Case {
        name: "parent-unchecked",
        rule: "S22",
        description: "a client reads the parent only when it opens the sequence",
        rules: Some(Flaw::ParentUnchecked),
        setup: TRUNCATED,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "only-inserts-checked",
        rule: "S22",
        description: "a client reads the parent after an insert, but not after an update",
        rules: Some(Flaw::OnlyInsertsChecked),
        setup: Setup { calls: 4, ..TRUNCATED },
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "parent-read-early",
        rule: "S22",
        description: "a client relies on a read of the parent that precedes its write",
        rules: Some(Flaw::ParentReadEarly),
        setup: TRUNCATED,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "identity-refreshed",
        rule: "S22",
        description: "a reservation accepts an identity that was adopted after its write",
        rules: Some(Flaw::IdentityRefreshed),
        setup: RECOVERED,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "identity-kept",
        rule: "S22",
        description: "recovery restores the parent with its old identity",
        rules: Some(Flaw::IdentityKept),
        setup: RECOVERED,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "parent-restored-first",
        rule: "S22",
        description: "recovery restores the parent before it advances the keys",
        rules: Some(Flaw::ParentRestoredFirst),
        setup: RECOVERED,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "key-buffered",
        rule: "S23",
        description: "a key reserves blocks of two IDs",
        rules: Some(Flaw::Buffered),
        setup: Setup { calls: 3, ..Setup::BASE },
        outcome: Outcome::Violates(ORDERED),
    },
    Case {
        name: "evicted-in-flight",
        rule: "S23",
        description: "eviction cancels a reservation in flight",
        rules: Some(Flaw::EvictedInFlight),
        setup: Setup::BASE,
        outcome: Outcome::Violates(NO_GAP),
    },
    Case {
        name: "claimed-on-reload",
        rule: "S23",
        description: "after an eviction, a client takes its own row for an abandoned attempt",
        rules: Some(Flaw::ClaimedOnReload),
        setup: Setup::BASE,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "stop-evicted",
        rule: "S23",
        description: "a stop applies to one key and is evicted with it",
        rules: Some(Flaw::StopEvicted),
        setup: Setup { calls: 3, requires_unique: false, ..KEY_LOST },
        outcome: Outcome::Violates(STAYS_STOPPED),
    },
];

const LIMITATIONS: [Case<Setup>; 3] = [
    Case {
        name: "key-lost",
        rule: "S23",
        description: "a key row is lost while the parent survives",
        rules: None,
        setup: KEY_LOST,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "key-recovered-early",
        rule: "S22",
        description: "recovery reads the application's data before an ID has reached it",
        rules: None,
        setup: Setup { recovery: Some(Recovery::Early), ..TRUNCATED },
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "key-name-reused",
        rule: "S21",
        description: "after a truncation, a client that predates keys creates the key's name",
        rules: None,
        setup: Setup { legacy_client: true, ..TRUNCATED },
        outcome: Outcome::Violates(UNIQUE),
    },
];
