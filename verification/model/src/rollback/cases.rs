//! Counterexamples for S17 to S20, and the windows that those rules leave open.

use super::property::{FOLLOWS, IMMEDIATE_STOP, NO_FALSE_ALARM, PROTECTED, UNIQUE};
use super::setup::{Claim, Command, Flaw, Hosts, Loss, Setup, Timing};
use crate::checker::suite::{Case, Outcome, Section};

pub(super) const SECTIONS: [Section<Setup>; 2] = [
    ("Rollback protection: required rules", &REQUIRED),
    ("Rollback protection: known limitations", &LIMITATIONS),
];

const ROW: Setup = Setup { loss: Some(Loss::Row), timing: Timing::Idle, ..Setup::BASE };
const KEYSPACE: Setup = Setup { loss: Some(Loss::Keyspace), ..ROW };
const INDEPENDENT: Setup = Setup { independent: true, claim: Some(Claim::Unique), ..KEYSPACE };
const ADVANCE: Setup = Setup { command: Some(Command::Advance), ..Setup::BASE };

const REQUIRED: [Case<Setup>; 11] = [
    Case {
        name: "checked-only-on-open",
        rule: "S17",
        description: "a client reads the watermarks only when it opens the sequence",
        rules: Some(Flaw::CheckedOnlyOnOpen),
        setup: Setup { reservations: 3, ..ROW },
        outcome: Outcome::Violates(PROTECTED),
    },
    Case {
        name: "creation-unchecked",
        rule: "S17",
        description: "a client creates a missing sequence despite its watermarks",
        rules: Some(Flaw::CreationUnchecked),
        setup: Setup { hosts: Hosts::Shared, ..KEYSPACE },
        outcome: Outcome::Violates(PROTECTED),
    },
    Case {
        name: "row-read-first",
        rule: "S17",
        description: "a client reads the row before the watermarks",
        rules: Some(Flaw::RowReadFirst),
        setup: Setup::BASE,
        outcome: Outcome::Violates(NO_FALSE_ALARM),
    },
    Case {
        name: "issued-before-recording",
        rule: "S18",
        description: "a client issues IDs without waiting for its watermark writes",
        rules: Some(Flaw::IssuedBeforeRecording),
        setup: ROW,
        outcome: Outcome::Violates(PROTECTED),
    },
    Case {
        name: "unknown-recorded",
        rule: "S18",
        description: "a client records a write whose outcome is unknown",
        rules: Some(Flaw::UnknownRecorded),
        setup: Setup { faults: 1, ..Setup::BASE },
        outcome: Outcome::Violates(NO_FALSE_ALARM),
    },
    Case {
        name: "watermark-overwritten",
        rule: "S18",
        description: "a delayed write can move a watermark backward",
        rules: Some(Flaw::Overwritten),
        setup: Setup { reservations: 3, ..ROW },
        outcome: Outcome::Violates(PROTECTED),
    },
    Case {
        name: "rollback-unpublished",
        rule: "S19",
        description: "a client that detects a rollback only stops itself",
        rules: Some(Flaw::Unpublished),
        setup: Setup { reservations: 3, hosts: Hosts::Separate, ..KEYSPACE },
        outcome: Outcome::Violates(PROTECTED),
    },
    Case {
        name: "notice-only-if-moved",
        rule: "S20",
        description: "`advance` writes no notice if the row is already far enough",
        rules: Some(Flaw::NoticeOnlyIfMoved),
        setup: ADVANCE,
        outcome: Outcome::Violates(FOLLOWS),
    },
    Case {
        name: "floor-unrecorded",
        rule: "S20",
        description: "`advance` writes its notice without raising the floor in the journal",
        rules: Some(Flaw::FloorUnrecorded),
        setup: ADVANCE,
        outcome: Outcome::Violates(FOLLOWS),
    },
    Case {
        name: "token-before-notice",
        rule: "S20",
        description: "the operator writes the change token before the notice",
        rules: Some(Flaw::TokenBeforeNotice),
        setup: ADVANCE,
        outcome: Outcome::Violates(FOLLOWS),
    },
    Case {
        name: "resumed-unchecked",
        rule: "S20",
        description: "a follower resumes without checking its in-memory watermark",
        rules: Some(Flaw::ResumedUnchecked),
        setup: Setup { reservations: 4, faults: 1, command: Some(Command::Recover), ..KEYSPACE },
        outcome: Outcome::Violates(PROTECTED),
    },
];

const LIMITATIONS: [Case<Setup>; 6] = [
    Case {
        name: "evidence-elsewhere",
        rule: "S17",
        description: "the only surviving evidence is on another host",
        rules: None,
        setup: Setup { hosts: Hosts::Separate, independent: false, ..INDEPENDENT },
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "rollback-after-check",
        rule: "S17",
        description: "a range is reserved and lost after another client has read the watermarks",
        rules: None,
        setup: Setup { timing: Timing::Recorded, ..INDEPENDENT },
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "rollback-before-recording",
        rule: "S18",
        description: "the rollback occurs between a confirmation and its watermark write",
        rules: None,
        setup: Setup { timing: Timing::Unrecorded, ..INDEPENDENT },
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "coalesced-write",
        rule: "S18",
        description: "the cluster is the only shared location, and its write is deferred",
        rules: None,
        setup: Setup { coalesced: true, ..ROW },
        outcome: Outcome::Violates(PROTECTED),
    },
    Case {
        name: "legacy-client",
        rule: "S17, S18",
        description: "one client predates durable watermarks",
        rules: None,
        setup: Setup { legacy_client: true, ..INDEPENDENT },
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "buffered-ids",
        rule: "S19",
        description: "a client issues buffered IDs until its next reservation or poll",
        rules: None,
        setup: Setup { claim: Some(Claim::ImmediateStop), ..ROW },
        outcome: Outcome::Violates(IMMEDIATE_STOP),
    },
];
