//! What the clients and the resource hold to, rule by rule, and what they might do instead.

pub use crate::rules::{Proof, UuidPer, Verify};

/// The rules of a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// L1, L8.
    pub token: Token,
    /// L2: from when a holder counts its time.
    pub held: Since,
    /// L3.
    pub unanswered: Unanswered,
    /// L4: from when a rival counts the time that it watches.
    pub watched: Since,
    /// L5.
    pub takeover: Takeover,
    /// L6.
    pub renewal: Renewal,
    /// L7.
    pub renews: Renews,
    /// L7.
    pub release: Release,
    /// L9.
    pub fence: Fencing,
    /// L10: whether a rival waits longer than the ttl.
    pub allowance: bool,
    /// S1: what in a row proves a grant of unknown outcome.
    pub proof: Proof,
    /// S2: how many grants share one uuid.
    pub uuid: UuidPer,
    /// S7: when a grant is confirmed by a read.
    pub verify: Verify,
    /// What an answer does that comes after the deadline.
    pub lost: Lost,
}

impl Rules {
    /// The rules as they are.
    pub const PUBLISHED: Self = Self {
        token: Token::Raised,
        held: Since::Sent,
        unanswered: Unanswered::ChangesNothing,
        watched: Since::Answered,
        takeover: Takeover::ThatRenewal,
        renewal: Renewal::Uuid,
        renews: Renews::RenewalAlone,
        release: Release::MovesThePair,
        fence: Fencing::BeforeReading,
        allowance: true,
        proof: Proof::NodeAndValue,
        uuid: UuidPer::Attempt,
        verify: Verify::Always,
        lost: Lost::ForGood,
    };
}

/// L1, L8: the fencing token of a grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Token {
    /// The larger of the old one + 1 and the wall clock.
    Raised,
    /// The old one.
    Kept,
    /// The old one + 1, and 1 in a new row.
    Counted,
    /// The old one + 1, and the wall clock in a new row.
    ClockInNewRows,
}

/// From when time is counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Since {
    /// Since the request was sent.
    Sent,
    /// Since it was answered.
    Answered,
}

/// L3: what a renewal without an answer does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unanswered {
    /// Nothing: the old deadline stays.
    ChangesNothing,
    /// The holder counts on it.
    CountsAsRenewed,
}

/// L5: what taking over is conditional on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Takeover {
    /// Token, node and the very renewal that was watched.
    ThatRenewal,
    /// Token and node.
    AnyRenewal,
}

/// L6: what a renewal writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Renewal {
    /// A new uuid each time.
    Uuid,
    /// How many renewals the holder knows of.
    Count,
}

/// L7: which columns a renewal writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Renews {
    /// `renewal` alone.
    RenewalAlone,
    /// The token too, raised by one.
    TokenToo,
    /// The ttl too.
    TtlToo,
}

/// L7: how a lease is released.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Release {
    /// Token and node change.
    MovesThePair,
    /// They stay as they are.
    KeepsThePair,
    /// They change, whatever they were.
    Unconditional,
}

/// L9: how the resource is guarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fencing {
    /// It refuses a lower token than it has seen; a holder shows its own before it reads.
    BeforeReading,
    /// The same, but a holder shows its token only when it writes.
    WhenWriting,
    /// The same, and an equal token is refused too.
    OncePerToken,
    /// Everything is accepted.
    None,
}

/// What an answer to a renewal does that comes after the deadline, but proves more time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lost {
    /// Nothing: the lease stays lost.
    ForGood,
    /// The client holds the lease again.
    UntilProved,
}
