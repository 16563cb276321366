//! Counterexamples for the rules of keys, and the windows that those rules leave open.

use super::property::{
    ALL_STOP, GAPLESS, NO_FALSE_ALARM, NO_GAP, ONE_COUNTER, ORDERED, PROTECTED, REPAIRED,
    STAYS_STOPPED, UNIQUE,
};
use super::setup::{Claim, Flaw, Locations, Loss, Recovery, Setup};
use crate::checker::suite::{Case, Outcome, Section};

pub(super) const SECTIONS: [Section<Setup>; 3] = [
    ("Per-key sequences: required rules", &REQUIRED),
    ("Per-key sequences: redundant rules", &REDUNDANT),
    ("Per-key sequences: known limitations", &LIMITATIONS),
];

const FAULTY: Setup = Setup { faults: 1, ..Setup::BASE };
const KEY_LOST: Setup = Setup { loss: Some(Loss::Key), ..Setup::BASE };
const TRUNCATED: Setup = Setup { loss: Some(Loss::Table), ..Setup::BASE };
const RECOVERED: Setup = Setup { recovery: Some(Recovery::Complete), ..TRUNCATED };
const CRASHED: Setup = Setup { locations: Locations::Store, is_idle: true, ..KEY_LOST };
const RESTORED: Setup =
    Setup { loss: Some(Loss::Backup), locations: Locations::Hosts, claim: None, ..CRASHED };
const INDEPENDENT: Setup =
    Setup { loss: Some(Loss::Backup), locations: Locations::Independent, ..CRASHED };
const FROM_WATERMARKS: Option<Recovery> = Some(Recovery::Watermarks);

const REQUIRED: [Case<Setup>; 26] = [
    Case {
        name: "key-checked-on-load",
        rule: "S17",
        description: "a client reads a key's watermarks only when the key is not cached",
        rules: Some(Flaw::CheckedOnlyOnLoad),
        setup: Setup { calls: 3, ..CRASHED },
        outcome: Outcome::Violates(PROTECTED),
    },
    Case {
        name: "key-node-compared",
        rule: "S17",
        description: "a key row must also have the node of its watermark",
        rules: Some(Flaw::NodeCompared),
        setup: Setup { recovery: FROM_WATERMARKS, ..CRASHED },
        outcome: Outcome::Violates(NO_FALSE_ALARM),
    },
    Case {
        name: "recent-key-unchecked",
        rule: "S17",
        description: "a client opens the sequence without checking its host's latest key",
        rules: Some(Flaw::RecentUnchecked),
        setup: Setup { keys: 2, faults: 1, ..RESTORED },
        outcome: Outcome::Violates(STAYS_STOPPED),
    },
    Case {
        name: "key-unraised",
        rule: "S18",
        description: "a client issues an ID without raising the key's watermarks",
        rules: Some(Flaw::Unraised),
        setup: CRASHED,
        outcome: Outcome::Violates(PROTECTED),
    },
    Case {
        name: "key-unpublished",
        rule: "S19",
        description: "a client marks the parent, but does not publish the key's watermark",
        rules: Some(Flaw::Unpublished),
        setup: Setup { recovery: FROM_WATERMARKS, ..RESTORED },
        outcome: Outcome::Violates(PROTECTED),
    },
    Case {
        name: "parent-unmarked",
        rule: "S19",
        description: "a client publishes the key's watermark, but does not mark the parent",
        rules: Some(Flaw::Unmarked),
        setup: Setup { keys: 2, ..RESTORED },
        outcome: Outcome::Violates(ALL_STOP),
    },
    Case {
        name: "parent-marked-late",
        rule: "S19",
        description: "the mark is conditional on a parent row that was read after the key",
        rules: Some(Flaw::MarkedLate),
        setup: Setup { recovery: FROM_WATERMARKS, ..CRASHED },
        outcome: Outcome::Violates(NO_FALSE_ALARM),
    },
    Case {
        name: "key-resumed-unchecked",
        rule: "S20",
        description: "a follower resumes without reading the key that stopped it",
        rules: Some(Flaw::ResumedUnchecked),
        setup: Setup {
            calls: 3,
            faults: 1,
            locations: Locations::Store,
            recovery: FROM_WATERMARKS,
            ..RESTORED
        },
        outcome: Outcome::Violates(PROTECTED),
    },
    Case {
        name: "mark-ignored",
        rule: "S22",
        description: "a client compares only the parent's identity",
        rules: Some(Flaw::MarkIgnored),
        setup: Setup { unprotected_client: true, ..RESTORED },
        outcome: Outcome::Violates(ALL_STOP),
    },
    Case {
        name: "recovered-unmarked",
        rule: "S22",
        description: "recovery advances the keys without marking the parent",
        rules: Some(Flaw::RecoveredUnmarked),
        setup: Setup {
            unprotected_client: true,
            claim: None,
            recovery: FROM_WATERMARKS,
            ..CRASHED
        },
        outcome: Outcome::Violates(ALL_STOP),
    },
    Case {
        name: "key-watermarks-ignored",
        rule: "S22",
        description: "recovery does not read the watermarks of keys",
        rules: Some(Flaw::WatermarksIgnored),
        setup: Setup { recovery: FROM_WATERMARKS, ..CRASHED },
        outcome: Outcome::Violates(REPAIRED),
    },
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
        setup: Setup { calls: 3, faults: 1, claim: None, ..KEY_LOST },
        outcome: Outcome::Violates(STAYS_STOPPED),
    },
];

const REDUNDANT: [Case<Setup>; 1] = [Case {
    name: "cached-node-ignored",
    rule: "S4",
    description: "a read that confirms no write is compared with a cached key by value only",
    rules: Some(Flaw::CachedNodeIgnored),
    setup: Setup { calls: 3, faults: 1, ..CRASHED },
    outcome: Outcome::Holds("an eviction could have erased the cached row altogether"),
}];

const LIMITATIONS: [Case<Setup>; 6] = [
    Case {
        name: "key-evidence-elsewhere",
        rule: "S17",
        description: "the only surviving evidence of a key is on another host",
        rules: None,
        setup: Setup { locations: Locations::Hosts, ..INDEPENDENT },
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "key-rollback-in-flight",
        rule: "S17, S18",
        description: "a key is rolled back while a reservation is in progress",
        rules: None,
        setup: Setup { is_idle: false, ..INDEPENDENT },
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "key-legacy-client",
        rule: "S17, S18",
        description: "one client predates the watermarks of keys",
        rules: None,
        setup: Setup { unprotected_client: true, ..INDEPENDENT },
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "burned-by-stop",
        rule: "S22",
        description: "a running client learns of a mark or a recovery only after its next write",
        rules: None,
        setup: Setup { claim: Some(Claim::Gapless), recovery: FROM_WATERMARKS, ..INDEPENDENT },
        outcome: Outcome::Violates(GAPLESS),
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
