//! Rule changes that lead to a violation.

use super::{Case, LOSE, Outcome, RULES};
use crate::checker::fault_kind::{Kind, Kinds};
use crate::sequence::property::{HEALTHY, RESPECTS_WATERMARK, UNIQUE};
use crate::sequence::rules::{
    Above, Adopts, Compared, Condition, CreationRace, Drop, Hint, Missing, OnConflict, OpensWith,
    Proof, ReadAfter, RecordCheck, Retry, Rules, SerialConsistency, StopScope, UuidPer, Verdict,
    VerificationRead,
};
use crate::sequence::setup::Setup;

pub(super) const REQUIRED: [Case<Setup>; 22] = [
    Case {
        name: "node-alone",
        rule: "S1, S2",
        description: "the published algorithm, taken literally: each client has one UUID and owns \
                      a range whenever the row shows that UUID",
        rules: Rules {
            uuid: UuidPer::Client,
            proof: Proof::Node,
            on_conflict: OnConflict::ReadBack,
            ..RULES
        },
        setup: Setup::processes(2, 2).faults(1),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "claim-false",
        rule: "S1",
        description: "after a definite `applied = false`, the client still claims the range if \
                      the row holds the requested value",
        rules: Rules { proof: Proof::Value, on_conflict: OnConflict::ReadBack, ..RULES },
        setup: Setup::processes(2, 2),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "shared-uuid",
        rule: "S2",
        description: "two concurrent reservations share a UUID",
        rules: Rules { uuid: UuidPer::Process, ..RULES },
        setup: Setup::processes(2, 2).first_two_share().faults(1),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "uuid-per-client",
        rule: "S2, S4",
        description: "all attempts of a client share a UUID, so other clients cannot detect that \
                      the row was rolled back and then advanced again by the same client",
        rules: Rules { uuid: UuidPer::Client, ..RULES },
        setup: Setup::processes(2, 2).one(Kind::Crash).disasters(1, Kinds::ROLLBACK),
        outcome: Outcome::Violates(RESPECTS_WATERMARK),
    },
    Case {
        name: "unguarded-retry",
        rule: "S3, S9",
        description: "after a timeout and a read that shows no change, the client repeats the \
                      write without a condition",
        rules: Rules { retry: Retry::Unconditional, ..RULES },
        setup: Setup::processes(2, 2).faults(1),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "accept-behind",
        rule: "S4",
        description: "a row behind the watermark is accepted",
        rules: Rules { behind: Verdict::Accept, ..RULES },
        setup: Setup::processes(2, 2).disasters(1, Kinds::ROLLBACK),
        outcome: Outcome::Violates(RESPECTS_WATERMARK),
    },
    Case {
        name: "accept-other-node",
        rule: "S4",
        description: "a row with the watermark's value but a different node is accepted",
        rules: Rules { node_changed: Verdict::Accept, ..RULES },
        setup: Setup::processes(2, 2).disasters(1, Kinds::ROLLBACK),
        outcome: Outcome::Violates(RESPECTS_WATERMARK),
    },
    Case {
        name: "watermark-on-arrival",
        rule: "S4",
        description: "a read is compared with the watermark as of the response instead of the \
                      request",
        rules: Rules { compared: Compared::OnArrival, ..RULES },
        setup: Setup::processes(2, 2).first_two_share(),
        outcome: Outcome::Violates(HEALTHY),
    },
    Case {
        name: "watermark-by-hint",
        rule: "S4",
        description: "the value returned with `applied = false` raises the watermark",
        rules: Rules { hint: Hint::RaisesWatermark, ..RULES },
        setup: Setup::processes(2, 2).faults(1),
        outcome: Outcome::Violates(HEALTHY),
    },
    Case {
        name: "no-node",
        rule: "S4, the condition",
        description: "the write condition omits `node`, so a client overwrites a restored row \
                      that another client has advanced to the expected value",
        rules: Rules { condition: Condition::WithoutNode, ..RULES },
        setup: Setup::processes(2, 2).disasters(1, Kinds::ROLLBACK),
        outcome: Outcome::Violates(RESPECTS_WATERMARK),
    },
    Case {
        name: "stop-alone",
        rule: "S5",
        description: "only the generator that detects a contradiction stops, while others on its \
                      store handle continue",
        rules: Rules { stop: StopScope::Client, ..RULES },
        setup: Setup::processes(3, 2).first_two_share().disasters(1, Kinds::ROLLBACK),
        outcome: Outcome::Violates(RESPECTS_WATERMARK),
    },
    Case {
        name: "recreate-missing",
        rule: "S6",
        description: "a client that finds no row inserts one",
        rules: Rules { missing: Missing::Recreate, ..RULES },
        setup: Setup::processes(2, 2).disasters(1, LOSE),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "deleting-drop",
        rule: "S6",
        description: "a drop deletes the row while a duplicate of its insert is still in flight",
        rules: Rules { drop: Drop::Deletes, ..RULES },
        setup: Setup::processes(2, 2).just_created().one(Kind::Drop),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "recreate-above-data",
        rule: "S6",
        description: "a lost row is recreated above the largest ID in the application's data \
                      while clients are running",
        rules: Rules { above: Above::Issued, ..RULES },
        setup: Setup::processes(2, 2).disasters(2, Kinds::of(&[Kind::Lose, Kind::Recreate])),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "record-ignored",
        rule: "S6",
        description: "opening does not compare the row with the creation record, and a delayed \
                      insert restores the old row",
        rules: Rules { record: RecordCheck::Ignored, ..RULES },
        setup: Setup::processes(2, 2).recreating(),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "settle-any",
        rule: "S6",
        description: "an operator whose write was rejected points the creation record at the \
                      existing row, regardless of its value",
        rules: Rules { adopts: Adopts::Any, ..RULES },
        setup: Setup::processes(2, 2).recreating(),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "creators-refuse",
        rule: "S6",
        description: "a client that loses the race to create a sequence treats the sequence as \
                      missing",
        rules: Rules { creation_race: CreationRace::Refuses, ..RULES },
        setup: Setup::processes(2, 2).absent(),
        outcome: Outcome::Violates(HEALTHY),
    },
    Case {
        name: "no-cross-check",
        rule: "S7",
        description: "`applied` is trusted without a read, and a plain write shadows the row",
        rules: Rules { read_after: ReadAfter::UnknownOutcome, ..RULES },
        setup: Setup::processes(2, 2).disasters(1, Kinds::of(&[Kind::Shadow])),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "clock-compared",
        rule: "S7",
        description: "a write time over a minute ahead of the client's clock causes a stop, and a \
                      node's clock is an hour fast",
        rules: Rules { ahead: Verdict::Stop, ..RULES },
        setup: Setup::processes(2, 2).one(Kind::Skew),
        outcome: Outcome::Violates(HEALTHY),
    },
    Case {
        name: "local-serial",
        rule: "S8",
        description: "one client uses `LOCAL_SERIAL`",
        rules: Rules { serial_consistency: SerialConsistency::FirstIsLocal, ..RULES },
        setup: Setup::processes(2, 2),
        outcome: Outcome::Violates(UNIQUE),
    },
    Case {
        name: "plain-confirmation",
        rule: "S8",
        description: "a client stops because of what one replica shows after its write",
        rules: Rules { verification_read: VerificationRead::OneReplica, ..RULES },
        setup: Setup::processes(2, 2),
        outcome: Outcome::Violates(HEALTHY),
    },
    Case {
        name: "stop-by-quorum-read",
        rule: "S40",
        description: "a client stops because of the read that opens the sequence, without \
                      repeating it at `SERIAL`",
        rules: Rules { opens_with: OpensWith::AnyRow, ..RULES },
        setup: Setup::processes(2, 1).first_two_share().peeking(),
        outcome: Outcome::Violates(HEALTHY),
    },
];
