//! The lease rules of `docs/design.md` as switches, so that each can be broken separately.

pub use crate::sequence::rules::{Proof, ReadAfter, UuidPer};

/// The behavior of clients and the resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// L1, L8: how a grant's token is chosen.
    pub token: Token,
    /// L2: when the holder's TTL starts.
    pub held: Since,
    /// L3: the effect of a timed-out renewal.
    pub renewal_timeout: RenewalTimeout,
    /// L4: when a contender's wait starts.
    pub watched: Since,
    /// L5: the condition of a takeover.
    pub takeover: Takeover,
    /// L6: the value that a renewal writes.
    pub renewal: Renewal,
    /// L7: the columns that a renewal writes.
    pub renews: Renews,
    /// L7: how a lease is released.
    pub release: Release,
    /// L9: how the resource checks tokens.
    pub fence: Fencing,
    /// L10: whether a contender waits longer than the TTL to allow for clock drift.
    pub allowance: bool,
    /// S1: the evidence required to claim a grant with an unknown outcome.
    pub proof: Proof,
    /// S2: the scope that shares a UUID.
    pub uuid: UuidPer,
    /// S7: when a grant is confirmed by a read.
    pub read_after: ReadAfter,
    /// The effect of a renewal that is confirmed after the deadline.
    pub lost: Lost,
}

impl Rules {
    /// The rules as specified in `docs/design.md`.
    pub const DESIGN: Self = Self {
        token: Token::Raised,
        held: Since::Sent,
        renewal_timeout: RenewalTimeout::ChangesNothing,
        watched: Since::Received,
        takeover: Takeover::ObservedRenewal,
        renewal: Renewal::Uuid,
        renews: Renews::RenewalOnly,
        release: Release::ChangesPair,
        fence: Fencing::BeforeReading,
        allowance: true,
        proof: Proof::NodeAndValue,
        uuid: UuidPer::Attempt,
        read_after: ReadAfter::EveryWrite,
        lost: Lost::Permanently,
    };
}

/// L1, L8: the fencing token of a grant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Token {
    /// The previous token + 1, or the wall clock if that is larger.
    Raised,
    /// The previous token.
    Kept,
    /// The previous token + 1, starting at 1.
    Counted,
    /// The previous token + 1, starting at the wall clock.
    ClockInNewRows,
}

/// The instant from which a duration is measured.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Since {
    /// When the request was sent.
    Sent,
    /// When the response arrived.
    Received,
}

/// L3: the effect of a timed-out renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RenewalTimeout {
    /// The deadline is unchanged.
    ChangesNothing,
    /// The holder extends its deadline.
    CountsAsRenewed,
}

/// L5: the condition of a takeover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Takeover {
    /// The observed token, node and renewal.
    ObservedRenewal,
    /// Only the observed token and node.
    AnyRenewal,
}

/// L6: what a renewal writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Renewal {
    /// A new UUID each time.
    Uuid,
    /// The number of confirmed renewals.
    Count,
}

/// L7: which columns a renewal writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Renews {
    /// Only `renewal`.
    RenewalOnly,
    /// `renewal` and an incremented token.
    WithToken,
    /// `renewal` and the TTL.
    WithTtl,
}

/// L7: how a lease is released.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Release {
    /// A conditional write changes the token and node.
    ChangesPair,
    /// A conditional write keeps the token and node.
    KeepsPair,
    /// An unconditional write changes the token and node.
    Unconditional,
}

/// L9: how the resource is guarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fencing {
    /// Stale tokens are rejected, and a holder raises the fence before reading.
    BeforeReading,
    /// Stale tokens are rejected, but only writes raise the fence.
    WhenWriting,
    /// Like `BeforeReading`, but each token can start only one operation.
    OncePerToken,
    /// Every token is accepted.
    None,
}

/// The effect of a renewal that is confirmed after the deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lost {
    /// The lease stays lost.
    Permanently,
    /// The client holds the lease again.
    UntilProved,
}
