//! Variants of the lease rules and their expected outcomes.

use super::property::{FENCED, FREE, NO_SELF_FENCING, ONE_HOLDER};
use super::rules::{
    Fencing, Lost, Proof, ReadAfter, Release, Renewal, RenewalTimeout, Renews, Rules, Since,
    Takeover, Token, UuidPer,
};
use super::setup::{Drift, Setup};
use crate::checker::fault_kind::{Kind, Kinds};
use crate::checker::suite::{Case, Outcome, Section};

const RULES: Rules = Rules::DESIGN;
const LOSE: Kinds = Kinds::of(&[Kind::Lose]);

pub(super) const SECTIONS: [Section<Setup>; 3] = [
    ("Leases: required rules", &REQUIRED),
    ("Leases: rules that are redundant in the model", &REDUNDANT),
    ("Leases: known limitations", &LIMITATIONS),
];

const REQUIRED: [Case<Setup>; 19] = [
    Case {
        name: "token-kept",
        rule: "L1",
        description: "a grant reuses the previous token",
        rules: Rules { token: Token::Kept, ..RULES },
        setup: Setup::new(2, 0, 2),
        outcome: Outcome::Violates(FENCED),
    },
    Case {
        name: "held-from-response",
        rule: "L2",
        description: "the holder measures its TTL from the response instead of the request",
        rules: Rules { held: Since::Received, ..RULES },
        setup: Setup::new(2, 0, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "renewal-presumed",
        rule: "L3",
        description: "the holder assumes that a timed-out renewal succeeded",
        rules: Rules { renewal_timeout: RenewalTimeout::CountsAsRenewed, ..RULES },
        setup: Setup::new(2, 1, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "watched-from-request",
        rule: "L4",
        description: "a contender measures its wait from its first request instead of the response",
        rules: Rules { watched: Since::Sent, ..RULES },
        setup: Setup::new(2, 0, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "any-renewal",
        rule: "L5",
        description: "a takeover is conditional only on the token and node",
        rules: Rules { takeover: Takeover::AnyRenewal, ..RULES },
        setup: Setup::new(2, 1, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "renewal-counted",
        rule: "L6",
        description: "a renewal writes a counter, which is not incremented after a timeout",
        rules: Rules { renewal: Renewal::Count, ..RULES },
        setup: Setup::new(2, 2, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "renewal-raises-token",
        rule: "L7",
        description: "a renewal raises the token",
        rules: Rules { renews: Renews::WithToken, ..RULES },
        setup: Setup::new(1, 1, 2),
        outcome: Outcome::Violates(NO_SELF_FENCING),
    },
    Case {
        name: "renewal-writes-ttl",
        rule: "L7",
        description: "a renewal also writes the TTL, and a release keeps the token and node",
        rules: Rules { renews: Renews::WithTtl, release: Release::KeepsPair, ..RULES },
        setup: Setup::new(1, 1, 0),
        outcome: Outcome::Violates(FREE),
    },
    Case {
        name: "token-counted",
        rule: "L8",
        description: "each token is the previous token + 1, and the row is lost",
        rules: Rules { token: Token::Counted, ..RULES },
        setup: Setup::new(2, 0, 2).wall_clock().disasters(1, LOSE),
        outcome: Outcome::Violates(FENCED),
    },
    Case {
        name: "token-counted-restored",
        rule: "L8",
        description: "each token is the previous token + 1, and the row is restored",
        rules: Rules { token: Token::Counted, ..RULES },
        setup: Setup::new(3, 0, 2).wall_clock().disasters(1, Kinds::of(&[Kind::Restore])),
        outcome: Outcome::Violates(FENCED),
    },
    Case {
        name: "clock-in-new-rows",
        rule: "L8",
        description: "only the first token of a new row comes from the clock, and the row is lost",
        rules: Rules { token: Token::ClockInNewRows, ..RULES },
        setup: Setup::new(3, 0, 2).wall_clock().disasters(1, LOSE),
        outcome: Outcome::Violates(FENCED),
    },
    Case {
        name: "unfenced",
        rule: "L9",
        description: "the resource accepts every token",
        rules: Rules { fence: Fencing::None, ..RULES },
        setup: Setup::new(2, 0, 2),
        outcome: Outcome::Violates(FENCED),
    },
    Case {
        name: "read-before-fence",
        rule: "L9",
        description: "a new holder reads the resource before raising the fence",
        rules: Rules { fence: Fencing::WhenWriting, ..RULES },
        setup: Setup::new(2, 0, 2),
        outcome: Outcome::Violates(FENCED),
    },
    Case {
        name: "equal-token-refused",
        rule: "L9",
        description: "the resource rejects a token that it has already seen",
        rules: Rules { fence: Fencing::OncePerToken, ..RULES },
        setup: Setup::new(1, 0, 2),
        outcome: Outcome::Violates(NO_SELF_FENCING),
    },
    Case {
        name: "no-allowance",
        rule: "L10",
        description: "a contender waits exactly one TTL, with no allowance for clock drift",
        rules: Rules { allowance: false, ..RULES },
        setup: Setup::new(2, 0, 0).drift(Drift::OneTick),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "claimed-by-token",
        rule: "S1",
        description: "a grant of unknown outcome is claimed if the row shows its token",
        rules: Rules { proof: Proof::Value, ..RULES },
        setup: Setup::new(2, 0, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "uuid-per-host",
        rule: "S2",
        description: "the processes of a host share a UUID",
        rules: Rules { uuid: UuidPer::Process, ..RULES },
        setup: Setup::new(2, 0, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "grant-unconfirmed",
        rule: "S7",
        description: "`applied` is trusted without a read, and a plain write shadows the row",
        rules: Rules { read_after: ReadAfter::UnknownOutcome, ..RULES },
        setup: Setup::new(3, 0, 0).disasters(1, Kinds::of(&[Kind::Shadow])),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "release-unconditional",
        rule: "S9",
        description: "a release has no condition",
        rules: Rules { release: Release::Unconditional, ..RULES },
        setup: Setup::new(3, 0, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
];

const REDUNDANT: [Case<Setup>; 3] = [
    Case {
        name: "late-response-counts",
        rule: "expiry is final",
        description: "an expired lease becomes valid again when a late response confirms its \
                      renewal",
        rules: Rules { lost: Lost::UntilProved, ..RULES },
        setup: Setup::new(3, 2, 2),
        outcome: Outcome::Holds(
            "the renewal is measured from its request and restarts every contender's wait",
        ),
    },
    Case {
        name: "release-keeps-pair",
        rule: "L7",
        description: "a release keeps the token and node, and a renewal writes only `renewal`",
        rules: Rules { release: Release::KeepsPair, ..RULES },
        setup: Setup::new(3, 2, 2),
        outcome: Outcome::Holds("a renewal that is applied to a free row leaves it free"),
    },
    Case {
        name: "ttl-by-renewal",
        rule: "L7",
        description: "a renewal also writes the TTL, and a release changes the token and node",
        rules: Rules { renews: Renews::WithTtl, ..RULES },
        setup: Setup::new(3, 2, 2),
        outcome: Outcome::Holds("a late renewal finds another token and node, and is not applied"),
    },
];

const LIMITATIONS: [Case<Setup>; 1] = [Case {
    name: "renewals-shadowed",
    rule: "S7",
    description: "a plain write shadows the row for a few seconds and hides the holder's renewals",
    rules: RULES,
    setup: Setup::new(2, 1, 0).disasters(1, Kinds::of(&[Kind::BriefShadow])),
    outcome: Outcome::Violates(ONE_HOLDER),
}];
