//! What there is at one moment: the row, the clients, what is under way, and the resource.

use crate::setup::Kind;

/// The clients: A and B.
pub(crate) const CLIENTS: usize = 2;
/// The most writes that can be under way with nobody waiting for them.
pub(crate) const LATE: usize = 8;
/// The most operations on the resource that can be under way.
pub(crate) const OPERATIONS: usize = 3;

/// Everything. Hashed by its canonical form (see `canonical.rs`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct State {
    pub(crate) row: Option<Row>,
    /// The row before its last change, to restore.
    pub(crate) previous: Option<Row>,
    pub(crate) shadow: Shadow,
    pub(crate) clients: [Client; CLIENTS],
    /// Writes that are under way though their clients wait no more.
    pub(crate) late: [Option<Write>; LATE],
    pub(crate) fence: Fence,
    pub(crate) operations: [Option<Operation>; OPERATIONS],
    pub(crate) left: Left,
    /// The wall clock as it was last read for a token.
    pub(crate) clock: u8,
    /// How many uuids each client, and an operator, has made.
    pub(crate) made: [u8; CLIENTS + 1],
    pub(crate) violation: Option<Violation>,
    pub(crate) form: Form,
}

/// Which names are only names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Form {
    /// None.
    #[cfg(test)]
    AsIs,
    /// Clients and uuids.
    Renamed,
    /// Tokens too: they are compared and never counted on, so their order says it all.
    Ranked,
}

/// What may still happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Left {
    pub(crate) grants: u8,
    pub(crate) renewals: u8,
    pub(crate) operations: u8,
    /// Ticks that a clock may lose.
    pub(crate) slips: u8,
    pub(crate) disasters: u8,
}

/// Who made a uuid, and which of its own it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Uuid {
    pub(crate) by: u8,
    pub(crate) number: u8,
}

impl Uuid {
    /// One that all processes of a host share.
    pub(crate) const HOST: Self = Self { by: u8::MAX, number: 0 };
}

/// The row of a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Row {
    pub(crate) token: u8,
    pub(crate) node: Uuid,
    pub(crate) renewal: Uuid,
    /// Its ttl is 0.
    pub(crate) free: bool,
}

/// Whether a plain write with a timestamp in the future hides what is written to the row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Shadow {
    None,
    Lasting,
    /// That future may come.
    Brief,
}

/// A conditional write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Write {
    pub(crate) condition: Condition,
    pub(crate) sets: Sets,
}

/// What a write is conditional on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Condition {
    /// `IF fencing_token = null`
    NoRow,
    /// `IF fencing_token = ? AND node = ?`, perhaps `AND renewal = ?`
    Row { token: u8, node: Uuid, renewal: Option<Uuid> },
    /// None.
    Always,
}

/// What a write sets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Sets {
    /// All columns.
    All(Row),
    /// The renewal; L7, broken: the token or the ttl too.
    Renewal { renewal: Uuid, token: Option<u8>, ttl: bool },
}

/// One client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Client {
    pub(crate) role: Role,
    /// Its last grant of unknown outcome: if that lands later, nobody holds it.
    pub(crate) doubted: Option<Uuid>,
}

/// What a client is about. Times are in ticks of its own clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Role {
    Idle,
    /// Waits for a look at the row.
    Looking {
        waited: u8,
    },
    /// Has seen this, and watches whether it changes.
    Watching {
        row: Option<Row>,
        watched: u8,
    },
    /// Waits for the answer to a grant.
    Acquiring {
        grant: Row,
        condition: Condition,
        waited: u8,
    },
    /// Waits for a serial read that shows whether the grant is there.
    Checking {
        grant: Row,
        waited: u8,
    },
    Holding(Lease),
}

/// A lease in the eyes of its holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Lease {
    /// The row as the grant wrote it; its renewal names the lease.
    pub(crate) grant: Row,
    /// The time until the deadline; with none left it is lost.
    pub(crate) left: u8,
    /// The row was lost, restored or broken since the holder last heard of it.
    pub(crate) tampered: bool,
    pub(crate) renewing: Option<Renewing>,
    /// L6, broken: what the next renewal writes, as the last one did that got no answer.
    pub(crate) again: Option<Uuid>,
}

/// A renewal whose answer the holder waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Renewing {
    pub(crate) write: Write,
    pub(crate) waited: u8,
}

/// What the resource remembers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Fence {
    pub(crate) token: u8,
    /// The lease that raised it.
    pub(crate) raised_by: Option<Uuid>,
}

/// A holder shows its token, reads and writes the resource. Any of it may come late, the lease being over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Operation {
    pub(crate) lease: Uuid,
    pub(crate) token: u8,
    pub(crate) stage: Stage,
}

/// How far an operation has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Stage {
    Begun,
    /// The resource has seen the token.
    Shown,
    /// The resource was read; `overtaken` if another lease has written it since.
    Read {
        overtaken: bool,
    },
}

/// What must never be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Violation {
    /// Both clients hold the lease.
    TwoHolders,
    /// A write was accepted that undoes another holder's.
    LostUpdate,
    /// A holder was refused because of itself.
    OwnRefused,
    /// A lease that was free is held, and nobody has acquired it.
    HeldByNobody,
}

/// One step of somebody.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// A client looks at the row.
    Look(usize),
    /// A client sends a grant.
    Acquire(usize),
    /// The store carries out what a client waits for, and the client hears the answer. One that takes its time is no
    /// different from a client that pauses after it.
    Answer(usize),
    /// The same for a look, by a replica that doesn't have the last write yet.
    AnswerLate(usize),
    /// A client waits no more for its write, which may still land.
    TimeOut(usize),
    /// A holder sends a renewal.
    Renew(usize),
    /// A holder sends a release, and goes.
    Release(usize),
    /// A process dies; another takes its place, which knows nothing.
    Restart(usize),
    /// A holder begins an operation on the resource.
    Operate(usize),
    /// An operation gets on by one step.
    Proceed(usize),
    /// A write lands for which nobody waits any more.
    Land(usize),
    /// Time passes; the clock of `slips` doesn't notice.
    Tick { slips: Option<usize> },
    /// The timestamp of a brief shadow is in the future no more.
    Expire,
    /// Something happens to the row.
    Disaster(Kind),
}
