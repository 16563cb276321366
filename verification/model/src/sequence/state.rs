//! The state of the sequence model: the store, clients, writes in flight and issued IDs.

use super::setup::MAX_CLIENTS;
use super::symmetry::Symmetry;

pub(crate) const MAX_EPOCHS: usize = 4;
pub(crate) const MAX_DELAYED: usize = 6;
/// The identity of the sequence before any recreation.
pub(crate) const FIRST_IDENTITY: u8 = 1;

/// The global state. Hashing ignores the names of clients and UUIDs; see `canonical.rs`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct State {
    pub(crate) store: Store,
    pub(crate) handles: [Handle; MAX_CLIENTS],
    pub(crate) clients: [Client; MAX_CLIENTS],
    /// Writes in flight that no client is waiting for.
    pub(crate) delayed: [Option<Write>; MAX_DELAYED],
    /// The pending row write of `advance --recreate`.
    pub(crate) operator: Option<Write>,
    /// Remaining budget of network and client faults.
    pub(crate) faults: u8,
    /// Remaining budget of disasters and operator actions.
    pub(crate) disasters: u8,
    /// Number of times the row has been rolled back.
    pub(crate) epoch: u8,
    /// A bit set of issued IDs for each epoch.
    pub(crate) issued: [u16; MAX_EPOCHS],
    pub(crate) causes: Causes,
    pub(crate) violation: Option<Violation>,
    /// Not hashed.
    pub(crate) auxiliary: Auxiliary,
    pub(crate) symmetry: Symmetry,
}

/// The two tables, as transactions see them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Store {
    pub(crate) row: Option<Row>,
    /// The previous version of the row, used for restores and stale reads.
    pub(crate) previous: Option<Row>,
    pub(crate) record: Option<u8>,
    /// Number of identities generated so far.
    pub(crate) identities: u8,
    /// The highest value that the row has ever held.
    pub(crate) reached: u8,
    /// A node's clock runs ahead.
    pub(crate) skewed: bool,
    /// S8: a write that was decided at `LOCAL_SERIAL` but is not committed yet.
    pub(crate) local: Option<Write>,
}

/// One sequence's row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Row {
    pub(crate) value: u8,
    pub(crate) node: Node,
    /// The previous value and node, if the rules encode them in the UUID.
    pub(crate) after: Option<(u8, Node)>,
    pub(crate) created: u8,
    pub(crate) retired: bool,
    pub(crate) written: WriteTimes,
}

/// An abstraction of the row's cell timestamps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct WriteTimes {
    /// Value and node were not written together.
    pub(crate) torn: bool,
    /// The write time is more than a minute in the future.
    pub(crate) ahead: bool,
    pub(crate) shadow: Shadow,
    /// The shadow can expire during the run.
    pub(crate) brief: bool,
}

/// Cells with a timestamp in the future, which no transaction can overwrite.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Shadow {
    #[default]
    None,
    Value,
    Row,
}

/// The attempt that wrote a row. The rules determine which attempts share a UUID (S2).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Node {
    pub(crate) client: u8,
    pub(crate) reservation: u8,
    pub(crate) attempt: u8,
}

impl Node {
    /// The node of an unused row.
    pub(crate) const NIL: Self = Self::special(0xfe);
    /// The node left by a plain write or an operator.
    pub(crate) const EXTERNAL: Self = Self::special(0xff);

    const fn special(client: u8) -> Self {
        Self { client, reservation: 0, attempt: 0 }
    }

    pub(crate) fn is_client(self) -> bool {
        usize::from(self.client) < MAX_CLIENTS
    }
}

/// The most advanced row seen through a store handle (S4).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Watermark {
    pub(crate) value: u8,
    pub(crate) node: Node,
    pub(crate) created: u8,
}

impl From<Row> for Watermark {
    fn from(row: Row) -> Self {
        Self { value: row.value, node: row.node, created: row.created }
    }
}

/// State shared by the generators on one store handle.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Handle {
    pub(crate) watermark: Option<Watermark>,
    /// The row has contradicted the watermark, so issuing another ID is a violation.
    pub(crate) contradicted: bool,
}

/// Why a client stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    Missing,
    Regressed,
    NodeChanged,
    Recreated,
    Retired,
    TornWrite,
    FutureWriteTime,
}

/// Past events that justify a stop.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Causes {
    /// The row was rolled back or written without a condition.
    pub(crate) tampered: bool,
    /// The row was lost.
    pub(crate) lost: bool,
    /// The sequence was dropped or recreated.
    pub(crate) dropped: bool,
}

/// Bookkeeping that is only used by the reachability properties.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Auxiliary {
    /// A bit set of the IDs issued in any epoch.
    pub(crate) issued: u16,
    /// The identity of the recreated sequence.
    pub(crate) recreated: Option<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Violation {
    /// An ID was issued twice in one epoch.
    Duplicate { id: u8 },
    /// A client issued an ID after the row contradicted its watermark.
    IssuedAfterContradiction { id: u8 },
    /// A client stopped or failed to open without a justifying event.
    FalseStop(Cause),
}

/// A generator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Client {
    pub(crate) phase: Phase,
    /// Reservations completed.
    pub(crate) done: u8,
    /// Number of attempts sent, used to number their UUIDs. Not hashed.
    pub(crate) attempts: u8,
    /// The first attempt of the current reservation. Only hashed if its attempts share a UUID.
    pub(crate) reservation: u8,
    /// Not hashed.
    pub(crate) crashes: u8,
}

/// A client's position in the protocol. In a waiting phase, the last field is `None` until the
/// store has executed the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    /// Not started, or crashed.
    Down,
    /// Between two reservations.
    Idle,
    /// Waiting for a read of the row.
    Reading {
        purpose: ReadPurpose,
        /// S4: the watermark at the time the read was sent.
        sent: Option<Watermark>,
        seen: Option<ReadResult>,
    },
    /// Waiting for a conditional write.
    Writing { attempt: Attempt, response: Option<Response> },
    /// Opening: waiting for the creation record. A result of 0 means that there is none.
    ReadingRecord { row: Option<Row>, seen: Option<u8> },
    /// Creating: waiting for all replicas to confirm that neither record nor row exists.
    CheckingAbsence { absent: Option<bool> },
    /// Creating: waiting for the creation record to be written.
    WritingRecord { created: u8, ours: Option<bool> },
    /// Creating: waiting for the insert. `found` is the row's identity afterward.
    Inserting { created: u8, found: Option<u8> },
    /// All reservations are complete.
    Done,
    /// The sequence has no IDs left.
    Exhausted,
    /// S5: stopped permanently.
    Stopped(Cause),
    /// Opening the sequence failed.
    Refused(Cause),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReadPurpose {
    /// To open the sequence.
    Open,
    /// To find the starting value for the next attempt.
    Refresh,
    /// S7: to verify a write that was applied in the given epoch.
    Confirm(Attempt, u8),
    /// S3: to resolve an unknown outcome.
    Resolve(Attempt),
}

/// The result of a read. `epoch` is only set if the read can lead to a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReadResult {
    pub(crate) row: Option<Row>,
    pub(crate) epoch: Option<u8>,
}

impl Phase {
    /// Returns the attempt that is being written or verified.
    pub(crate) fn attempt(&self) -> Option<&Attempt> {
        match self {
            Self::Writing { attempt, .. }
            | Self::Reading {
                purpose: ReadPurpose::Confirm(attempt, _) | ReadPurpose::Resolve(attempt),
                ..
            } => Some(attempt),
            _ => None,
        }
    }
}

/// One conditional write of a reservation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Attempt {
    pub(crate) old: u8,
    /// The expected node, if known.
    pub(crate) old_node: Option<Node>,
    pub(crate) created: u8,
    pub(crate) to: u8,
    pub(crate) node: Node,
    /// The predecessor encoded in the UUID. Derived from `old` and `old_node`.
    pub(crate) after: Option<(u8, Node)>,
    /// False only when S9 is broken.
    pub(crate) conditional: bool,
}

/// The response to a conditional write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Response {
    /// Applied in `epoch`. `node_differed` is set if the replaced node differed from the expected
    /// one.
    Applied { epoch: u8, node_differed: bool },
    /// Not applied. The hint is the row's current value and node.
    NotApplied { hint: Option<(u8, Node)> },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Write {
    /// A reservation.
    Reserve(Attempt),
    /// Inserts the creation record unless one exists (S6).
    Record(u8),
    /// Inserts the row unless one exists (S6).
    Insert { value: u8, created: u8 },
    /// Assigns a new identity and value if the row still equals `old` (S6).
    Recreate { old: Watermark, to: u8, created: u8 },
}

impl State {
    /// Adds a delayed duplicate of the row's insert.
    pub(crate) fn just_created(mut self) -> Self {
        self.delayed[0] = Some(Write::Insert { value: 0, created: FIRST_IDENTITY });
        self
    }

    /// Sets up [`InitialState::Recreating`](super::setup::InitialState::Recreating).
    pub(crate) fn recreating(mut self) -> Self {
        self = self.just_created();
        self.issued[0] = 1 << 1;
        self.operator = Some(Write::Insert { value: 1, created: FIRST_IDENTITY + 1 });
        self.causes.lost = true;
        self.auxiliary.issued = self.issued[0];
        self
    }

    pub(crate) fn refuse(&mut self, client: usize, cause: Cause) {
        self.check_stop_cause(cause);
        self.clients[client].phase = Phase::Refused(cause);
    }

    /// Turns the client's unexecuted write, if any, into a delayed write.
    pub(crate) fn abandon(&mut self, client: usize) {
        let write = match self.clients[client].phase {
            Phase::Writing { attempt, response: None } => Write::Reserve(attempt),
            Phase::WritingRecord { created, ours: None } => Write::Record(created),
            Phase::Inserting { created, found: None } => Write::Insert { value: 0, created },
            _ => return,
        };
        self.delay(write);
    }

    /// Records a violation unless an earlier disaster or operator action justifies the stop.
    pub(crate) fn check_stop_cause(&mut self, cause: Cause) {
        let happened = self.causes;
        let justified = match cause {
            Cause::Missing => happened.lost || happened.dropped,
            Cause::Recreated => happened.dropped || happened.lost,
            Cause::Retired => happened.dropped,
            Cause::Regressed | Cause::NodeChanged => happened.tampered || happened.lost,
            Cause::TornWrite | Cause::FutureWriteTime => happened.tampered,
        };
        if !justified {
            self.violation = Some(Violation::FalseStop(cause));
        }
    }

    /// Leaves `write` in flight, to be applied at any later time or never.
    pub(crate) fn delay(&mut self, write: Write) {
        let slot = self.delayed.iter_mut().find(|slot| slot.is_none());
        *slot.expect("too many delayed writes; raise MAX_DELAYED") = Some(write);
    }

    /// Rolls the row back and starts a new epoch, in which IDs may be reissued undetectably.
    pub(crate) fn roll_back(&mut self, row: Option<Row>) {
        self.causes.tampered = true;
        self.epoch += 1;
        self.store.put(row);
    }

    /// Returns whether an insert may still be applied. No protocol tolerates losing the row then.
    pub(crate) fn insert_in_flight(&self) -> bool {
        let creates = |client: &Client| {
            matches!(client.phase, Phase::WritingRecord { .. } | Phase::Inserting { .. })
        };
        let inserts = |write: &Write| matches!(write, Write::Insert { .. });
        self.clients.iter().any(creates) || self.delayed.iter().flatten().any(inserts)
    }
}
