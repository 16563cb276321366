//! Rule changes that cause no violation under the modeled faults.

use super::{Case, LOSE, Outcome, RULES};
use crate::checker::fault_kind::{Kind, Kinds};
use crate::sequence::rules::{Condition, OnConflict, Proof, Retry, Rules, UuidPer, Verdict};
use crate::sequence::setup::Setup;

const SMALL: Setup = Setup::processes(2, 3).faults(2).disasters(1, Kinds::DISASTERS);
const RECREATION: Kinds = Kinds::OPERATORS.union(LOSE);

pub(super) const REDUNDANT: [Case<Setup>; 7] = [
    Case {
        name: "node-alone-per-attempt",
        rule: "S1",
        description: "a write with an unknown outcome is claimed by its per-attempt UUID without \
                      comparing the value",
        rules: Rules { proof: Proof::Node, ..RULES },
        setup: SMALL,
        outcome: Outcome::Holds("a unique UUID identifies the write and therefore its value"),
    },
    Case {
        name: "claim-false-by-uuid",
        rule: "S1",
        description: "after a definite `applied = false`, the client still claims the range if \
                      the row shows the attempt's UUID and value",
        rules: Rules { on_conflict: OnConflict::ReadBack, ..RULES },
        setup: SMALL,
        outcome: Outcome::Holds(
            "such a row can only result from the same write being delivered twice and applied once",
        ),
    },
    Case {
        name: "uuid-per-reservation",
        rule: "S2",
        description: "the attempts of one reservation share a UUID, and the row is never \
                      rolled back",
        rules: Rules { uuid: UuidPer::Reservation, ..RULES },
        setup: Setup::processes(2, 3).faults(2),
        outcome: Outcome::Holds("the attempts are sequential and at most one is applied per range"),
    },
    Case {
        name: "uuid-per-client-no-rollback",
        rule: "S2",
        description: "all attempts of a client share a UUID, ownership also requires the value, \
                      and the row is never rolled back",
        rules: Rules { uuid: UuidPer::Client, ..RULES },
        setup: Setup::processes(2, 3).faults(2),
        outcome: Outcome::Holds(
            "a client has one attempt in flight and its earlier attempts cannot match a later \
             value",
        ),
    },
    Case {
        name: "no-read-back",
        rule: "S3",
        description: "after an unknown outcome, the client retries immediately without reading \
                      the row",
        rules: Rules { retry: Retry::Unread, ..RULES },
        setup: SMALL,
        outcome: Outcome::Holds(
            "the range is burned and the condition prevents the retry from reserving it again",
        ),
    },
    Case {
        name: "no-write-times",
        rule: "S7",
        description: "`value` and `node` may have different write times",
        rules: Rules { torn: Verdict::Accept, ..RULES },
        setup: Setup::processes(2, 3)
            .faults(1)
            .disasters(2, Kinds::of(&[Kind::Shadow, Kind::Reset, Kind::Skew])),
        outcome: Outcome::Holds("the value reveals a shadowed write regardless of the write times"),
    },
    Case {
        name: "no-created",
        rule: "the condition",
        description: "the write condition omits `created`: `IF value = <old> AND node = <old \
                      node>`",
        rules: Rules { condition: Condition::WithoutCreated, ..RULES },
        setup: Setup::processes(2, 2).absent().faults(1).disasters(2, RECREATION),
        outcome: Outcome::Holds(
            "a client of the dropped sequence sees the new identity in its verification read and \
             stops",
        ),
    },
];
