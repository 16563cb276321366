//! Every rule of a lease that can be broken, and what comes of it.

use super::property::{FENCED, FREE, NOT_ITSELF, ONE_HOLDER};
use super::rules::{
    Fencing, Lost, Proof, Release, Renewal, Renews, Rules, Since, Takeover, Token, Unanswered,
    UuidPer, Verify,
};
use super::setup::{Pace, Setup};
use crate::cases::{Case, Chapter, Outcome};
use crate::setup::{Kind, Kinds};

const RULES: Rules = Rules::PUBLISHED;
const LOSE: Kinds = Kinds::of(&[Kind::Lose]);

/// The cases of leases.
pub const CHAPTERS: [Chapter<Setup>; 3] = [
    ("Leases: without a rule", &BROKEN),
    ("Leases: rules that are not needed against what is modelled", &SPARED),
    ("Leases: where the rules as they are fall short", &SHORTFALLS),
];

const BROKEN: [Case<Setup>; 19] = [
    Case {
        name: "token-kept",
        rule: "L1",
        says: "a grant keeps the token of the one before",
        rules: Rules { token: Token::Kept, ..RULES },
        setup: Setup::new(2, 0, 2),
        outcome: Outcome::Violates(FENCED),
    },
    Case {
        name: "held-from-answer",
        rule: "L2",
        says: "a holder counts its time from the answer",
        rules: Rules { held: Since::Answered, ..RULES },
        setup: Setup::new(2, 0, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "renewal-presumed",
        rule: "L3",
        says: "a holder counts on a renewal that got no answer",
        rules: Rules { unanswered: Unanswered::CountsAsRenewed, ..RULES },
        setup: Setup::new(2, 1, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "watched-from-question",
        rule: "L4",
        says: "a rival counts the time that it watches from when it sent its first look",
        rules: Rules { watched: Since::Sent, ..RULES },
        setup: Setup::new(2, 0, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "any-renewal",
        rule: "L5",
        says: "taking over is conditional on token and node alone",
        rules: Rules { takeover: Takeover::AnyRenewal, ..RULES },
        setup: Setup::new(2, 1, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "renewal-counted",
        rule: "L6",
        says: "a renewal writes how many there were, and one without an answer does not count",
        rules: Rules { renewal: Renewal::Count, ..RULES },
        setup: Setup::new(2, 2, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "renewal-raises-token",
        rule: "L7",
        says: "a renewal raises the token",
        rules: Rules { renews: Renews::TokenToo, ..RULES },
        setup: Setup::new(1, 1, 2),
        outcome: Outcome::Violates(NOT_ITSELF),
    },
    Case {
        name: "renewal-writes-ttl",
        rule: "L7",
        says: "a renewal writes the ttl too, and a release keeps token and node",
        rules: Rules { renews: Renews::TtlToo, release: Release::KeepsThePair, ..RULES },
        setup: Setup::new(1, 1, 0),
        outcome: Outcome::Violates(FREE),
    },
    Case {
        name: "token-counted",
        rule: "L8",
        says: "a token is the old one + 1, and the row is lost",
        rules: Rules { token: Token::Counted, ..RULES },
        setup: Setup::new(2, 0, 2).dated().disasters(1, LOSE),
        outcome: Outcome::Violates(FENCED),
    },
    Case {
        name: "token-counted-restored",
        rule: "L8",
        says: "a token is the old one + 1, and the row is restored",
        rules: Rules { token: Token::Counted, ..RULES },
        setup: Setup::new(3, 0, 2).dated().disasters(1, Kinds::of(&[Kind::Restore])),
        outcome: Outcome::Violates(FENCED),
    },
    Case {
        name: "clock-in-new-rows",
        rule: "L8",
        says: "only the first token of a new row comes from the clock, and the row is lost",
        rules: Rules { token: Token::ClockInNewRows, ..RULES },
        setup: Setup::new(3, 0, 2).dated().disasters(1, LOSE),
        outcome: Outcome::Violates(FENCED),
    },
    Case {
        name: "unfenced",
        rule: "L9",
        says: "the resource takes every token",
        rules: Rules { fence: Fencing::None, ..RULES },
        setup: Setup::new(2, 0, 2),
        outcome: Outcome::Violates(FENCED),
    },
    Case {
        name: "read-before-fence",
        rule: "L9",
        says: "a new holder reads before it shows its token",
        rules: Rules { fence: Fencing::WhenWriting, ..RULES },
        setup: Setup::new(2, 0, 2),
        outcome: Outcome::Violates(FENCED),
    },
    Case {
        name: "equal-token-refused",
        rule: "L9",
        says: "the resource refuses a token that it has seen",
        rules: Rules { fence: Fencing::OncePerToken, ..RULES },
        setup: Setup::new(1, 0, 2),
        outcome: Outcome::Violates(NOT_ITSELF),
    },
    Case {
        name: "no-allowance",
        rule: "L10",
        says: "a rival waits for the ttl and no longer",
        rules: Rules { allowance: false, ..RULES },
        setup: Setup::new(2, 0, 0).pace(Pace::Slips),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "claimed-by-token",
        rule: "S1",
        says: "a grant of unknown outcome is claimed if the row shows its token",
        rules: Rules { proof: Proof::Value, ..RULES },
        setup: Setup::new(2, 0, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "uuid-per-host",
        rule: "S2",
        says: "the processes of a host share one uuid",
        rules: Rules { uuid: UuidPer::Process, ..RULES },
        setup: Setup::new(2, 0, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "grant-unconfirmed",
        rule: "S7",
        says: "`applied` is believed without a read, and a plain write shadows the row",
        rules: Rules { verify: Verify::OnDoubt, ..RULES },
        setup: Setup::new(3, 0, 0).disasters(1, Kinds::of(&[Kind::Shadow])),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
    Case {
        name: "release-unconditional",
        rule: "S9",
        says: "a release has no condition",
        rules: Rules { release: Release::Unconditional, ..RULES },
        setup: Setup::new(3, 0, 0),
        outcome: Outcome::Violates(ONE_HOLDER),
    },
];

const SPARED: [Case<Setup>; 3] = [
    Case {
        name: "late-answer-counts",
        rule: "lost for good",
        says: "a lease whose deadline has passed is held again when a late answer proves its renewal",
        rules: Rules { lost: Lost::UntilProved, ..RULES },
        setup: Setup::new(3, 2, 2),
        outcome: Outcome::Holds("the renewal counts from its sending, and a rival has seen it"),
    },
    Case {
        name: "release-keeps-pair",
        rule: "L7",
        says: "a release keeps token and node, and a renewal writes `renewal` alone",
        rules: Rules { release: Release::KeepsThePair, ..RULES },
        setup: Setup::new(3, 2, 2),
        outcome: Outcome::Holds("a renewal that lands on a free row leaves it free"),
    },
    Case {
        name: "ttl-by-renewal",
        rule: "L7",
        says: "a renewal writes the ttl too, and a release moves token and node",
        rules: Rules { renews: Renews::TtlToo, ..RULES },
        setup: Setup::new(3, 2, 2),
        outcome: Outcome::Holds("a late renewal finds another token and node, and is not applied"),
    },
];

const SHORTFALLS: [Case<Setup>; 1] = [Case {
    name: "renewals-shadowed",
    rule: "S7",
    says: "a plain write shadows the row for seconds, and hides the renewals of a holder",
    rules: RULES,
    setup: Setup::new(2, 1, 0).disasters(1, Kinds::of(&[Kind::BriefShadow])),
    outcome: Outcome::Violates(ONE_HOLDER),
}];
