//! Counterexamples for S24, S38 and S42.

use super::property::UNIQUE;
use super::setup::{Flaw, Setup};
use crate::checker::suite::{Case, Outcome, Section};

pub(super) const SECTIONS: [Section<Setup>; 1] = [("Replicas of a row: required rules", &REQUIRED)];

const REQUIRED: [Case<Setup>; 14] = [
    Case {
        name: "silent-nodes-trusted",
        rule: "S24",
        description: "a row does not wait for silent replicas that the cluster reports as down",
        rules: Some(Flaw::SilentNodesTrusted),
        setup: Setup::replicas(3),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "quorum-answers",
        rule: "S24",
        description: "a row continues without a skip whenever a quorum of its replicas answers",
        rules: Some(Flaw::QuorumAnswers),
        setup: Setup::replicas(5).missed_writes(),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "limit-raised",
        rule: "S24",
        description: "a possible loss requires three of five replicas instead of two",
        rules: Some(Flaw::LimitRaised),
        setup: Setup::replicas(5).missed_writes(),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "latest-loss-only",
        rule: "S24",
        description: "a possible loss of other rows replaces one whose rows have not skipped yet",
        rules: Some(Flaw::LatestLossOnly),
        setup: Setup::replicas(3).crashes(4),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "start-times-recorded-early",
        rule: "S24",
        description: "a client records the start times before the affected rows have skipped",
        rules: Some(Flaw::StartTimesRecordedEarly),
        setup: Setup::replicas(3),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "ring-unrecorded",
        rule: "S24",
        description: "a client relies on the ring without comparing it with the recorded one",
        rules: Some(Flaw::RingUnrecorded),
        setup: Setup::replicas(2).ring_changes(1),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "fallback-ignores-silence",
        rule: "S24",
        description: "after a ring change, the store-wide rule does not apply to silent nodes",
        rules: Some(Flaw::FallbackIgnoresSilence),
        setup: Setup::replicas(2).ring_changes(1),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "stale-ring",
        rule: "S24",
        description: "a client does not read the ring again when a poll shows a change",
        rules: Some(Flaw::StaleRing),
        setup: Setup::replicas(3).ring_changes(1),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "restart-before-change",
        rule: "S24",
        description: "one restart is harmless even if the ring differs from the recorded one",
        rules: Some(Flaw::RestartBeforeChangeIgnored),
        setup: Setup::replicas(3).missed_writes().decommission(),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "missed-write",
        rule: "S42",
        description: "a client reserves beside a suspect replica without hearing from the others",
        rules: Some(Flaw::SuspectIgnored),
        setup: Setup::replicas(3).missed_writes(),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "one-coordinator",
        rule: "S42",
        description: "a client hears from the other replicas through only one coordinator",
        rules: Some(Flaw::OneCoordinator),
        setup: Setup::replicas(3).missed_writes(),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "recorded-without-pass",
        rule: "S38",
        description: "a client records a start time without a pass",
        rules: Some(Flaw::RecordedWithoutPass),
        setup: Setup::replicas(3).missed_writes(),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "pass-reads-quorum",
        rule: "S38",
        description: "a pass reads only a quorum",
        rules: Some(Flaw::PassReadsQuorum),
        setup: Setup::replicas(3).missed_writes(),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "absence-beside-suspect",
        rule: "S38",
        description: "the pass for a node that is down counts although another replica is suspect too",
        rules: Some(Flaw::AbsenceBesideSuspect),
        setup: Setup::replicas(3).missed_writes(),
        outcome: Outcome::Violates(UNIQUE),
    },
];
