//! Counterexamples for S24, S25, S32, S33 and S36.

use super::property::{NO_LASTING_STOP, NO_NEEDLESS_SKIP, NO_REVIVAL, UNIQUE};
use super::setup::{Flaw, Setup};
use crate::checker::suite::{Case, Outcome, Section};

pub(super) const SECTIONS: [Section<Setup>; 2] = [
    ("Automatic recovery: required rules", &REQUIRED),
    ("Automatic recovery: redundant rules", &REDUNDANT),
];

const TWO_CRASHES: Setup = Setup { crashes: 2, ..Setup::BASE };
const TRUNCATED: Setup = Setup { crashes: 0, truncate: true, ..Setup::BASE };

const REQUIRED: [Case<Setup>; 20] = [
    Case {
        name: "unchecked-after-write",
        rule: "S24",
        description: "a server does not check the nodes after its write",
        rules: Some(Flaw::UncheckedAfterWrite),
        setup: Setup::BASE,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "unchecked-before-write",
        rule: "S24",
        description: "an attempt that began before a crash writes on top of the skip",
        rules: Some(Flaw::UncheckedBeforeWrite),
        setup: Setup { reservations: 3, ..TWO_CRASHES },
        outcome: Outcome::Violates(NO_LASTING_STOP),
    },
    Case {
        name: "start-times-in-memory",
        rule: "S24",
        description: "a new process accepts the start times that it finds",
        rules: Some(Flaw::StartTimesInMemory),
        setup: Setup { restarts: 1, ..Setup::BASE },
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "skip-on-start",
        rule: "S24",
        description: "a new process assumes a loss instead of reading the recorded start times",
        rules: Some(Flaw::SkipOnStart),
        setup: Setup { restarts: 1, ..Setup::BASE },
        outcome: Outcome::Violates(NO_NEEDLESS_SKIP),
    },
    Case {
        name: "reserved-before-skip",
        rule: "S25",
        description: "a server reserves after a restart without waiting for the skip",
        rules: Some(Flaw::ReservedBeforeSkip),
        setup: Setup::BASE,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "skip-unsynced",
        rule: "S25",
        description: "a server resumes before the skip is on disk",
        rules: Some(Flaw::SkipUnsynced),
        setup: TWO_CRASHES,
        outcome: Outcome::Violates(NO_LASTING_STOP),
    },
    Case {
        name: "recorded-before-skip",
        rule: "S25",
        description: "a server records the start times before it skips",
        rules: Some(Flaw::RecordedBeforeSkip),
        setup: Setup::BASE,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "second-crash-recorded",
        rule: "S25",
        description: "a server records the start times of a crash that occurred during its recovery",
        rules: Some(Flaw::LatestStartTimesRecorded),
        setup: TWO_CRASHES,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "old-skip-accepted",
        rule: "S25",
        description: "a skip for an earlier restart counts as the skip for this one",
        rules: Some(Flaw::OldSkipAccepted),
        setup: TWO_CRASHES,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "start-times-read-first",
        rule: "S25",
        description: "a server reads the recorded start times before the row, and skips a second time",
        rules: Some(Flaw::StartTimesReadFirst),
        setup: Setup { reservations: 3, ..TWO_CRASHES },
        outcome: Outcome::Violates(NO_LASTING_STOP),
    },
    Case {
        name: "lost-skip-counted",
        rule: "S25",
        description: "the watermark of a skip that a second crash has lost counts as lost IDs",
        rules: Some(Flaw::LostSkipCounted),
        setup: TWO_CRASHES,
        outcome: Outcome::Violates(NO_LASTING_STOP),
    },
    Case {
        name: "refused-skip-resumed",
        rule: "S25",
        description: "a sequence whose skip is refused continues without it",
        rules: Some(Flaw::RefusedSkipResumed),
        setup: Setup { bounded: true, ..Setup::BASE },
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "declaration-unsynced",
        rule: "S24, S32",
        description: "a store is used before the first record of the start times is on disk",
        rules: Some(Flaw::DeclarationUnsynced),
        setup: Setup::LARGE_LOSS,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "command-without-skip",
        rule: "S25, S32",
        description: "one client does not wait for the skip",
        rules: Some(Flaw::DeclarationIgnored),
        setup: Setup::LARGE_LOSS,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "declaration-copied-back",
        rule: "S32",
        description: "a server copies the declaration back after a `TRUNCATE`",
        rules: Some(Flaw::DeclarationCopiedBack),
        setup: TRUNCATED,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "declared-before-rows",
        rule: "S32",
        description: "the recovery from a `TRUNCATE` restores the declaration before the rows",
        rules: Some(Flaw::DeclaredBeforeRows),
        setup: TRUNCATED,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "loss-exceeds-margin",
        rule: "S33",
        description: "no client waits for the disk, and a crash loses more IDs than the margin",
        rules: Some(Flaw::RangeUnsynced),
        setup: Setup::LARGE_LOSS,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "burst-uncounted",
        rule: "S33",
        description: "a client compares only its own range with the margin",
        rules: Some(Flaw::BurstUncounted),
        setup: Setup::LARGE_LOSS,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "checkpoint-unsynced",
        rule: "S33",
        description: "a value counts as on disk as soon as it is confirmed",
        rules: Some(Flaw::CheckpointUnsynced),
        setup: Setup::LARGE_LOSS,
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "drop-lost",
        rule: "S36",
        description: "a drop succeeds before it is on disk",
        rules: Some(Flaw::DropUnsynced),
        setup: Setup { drop: true, ..Setup::BASE },
        outcome: Outcome::Violates(NO_REVIVAL),
    },
];

const REDUNDANT: [Case<Setup>; 1] = [Case {
    name: "checked-before-raising",
    rule: "S24",
    description: "a server checks the nodes before it raises the watermarks",
    rules: Some(Flaw::CheckedBeforeRaising),
    setup: Setup { crashes: 2, ..Setup::LARGE_LOSS },
    outcome: Outcome::Holds(
        "a skip passes every range that was confirmed before the crash, whether or not a watermark \
         shows it",
    ),
}];
