//! The state of the per-key model.

pub(super) const CLIENTS: usize = 2;

/// A set of IDs, with one bit for each.
pub(super) type Ids = u16;

/// The writer of a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Node {
    Nil,
    Attempt {
        client: usize,
        number: u8,
    },
    Operator,
    /// The row belongs to an ordinary sequence.
    Legacy,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Row {
    pub(super) value: u8,
    pub(super) node: Node,
}

/// A conditional write, which is an insert if it expects no row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Write {
    pub(super) expected: Option<Row>,
    pub(super) new: Row,
}

impl Write {
    pub(super) fn is_insert(self) -> bool {
        self.expected.is_none()
    }

    pub(super) fn first_id(self) -> u8 {
        self.expected.map_or(0, |row| row.value) + 1
    }

    pub(super) fn ids(self) -> Ids {
        (2 << self.new.value) - (1 << self.first_id())
    }
}

/// A client's next step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Phase {
    Opening,
    #[default]
    Idle,
    Reading,
    Writing(Write),
    /// Read the key row after an *applied* response (S7).
    Confirming(Write),
    /// Read the key row after an unknown outcome (S3).
    ReadingBack(Write),
    CheckingParent(Write),
    Issuing(u8),
    Stopped,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Client {
    pub(super) phase: Phase,
    /// The parent's identity when the process opened or resumed the sequence.
    pub(super) identity: u8,
    /// The value of `identity` when the current call began.
    pub(super) call_identity: u8,
    /// The key's watermark (S4), which eviction forgets.
    pub(super) cached: Option<Row>,
    /// Occurs only with `Flaw::Buffered`.
    pub(super) buffered: Option<u8>,
    pub(super) ghost: ClientGhost,
}

impl Client {
    /// Returns the IDs that this client has reserved and can still issue.
    pub(super) fn held(&self) -> Ids {
        let current = match self.phase {
            Phase::Confirming(write) | Phase::CheckingParent(write) => write.ids(),
            Phase::Issuing(id) => 1 << id,
            _ => 0,
        };
        current | self.buffered.map_or(0, |id| 1 << id)
    }
}

/// What the invariants require of one process. The protocol never reads ghost state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct ClientGhost {
    /// The highest ID that had been issued when the current call began.
    pub(super) floor: u8,
    pub(super) has_stopped: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Ghost {
    pub(super) issued: Ids,
    pub(super) highest: u8,
    /// The IDs of writes that were reported as applied to a call that was not abandoned.
    pub(super) owed: Ids,
    pub(super) is_data_lost: bool,
}

/// The next step of the client that predates keys.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Legacy {
    #[default]
    Reading,
    Recording,
    Inserting,
    Reserving,
    Done,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Violation {
    Duplicate,
    OutOfOrder,
    Gap,
    TwoCounters,
    FalseAlarm,
    StopForgotten,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct State {
    /// The identity in the parent row, unless that is missing.
    pub(super) parent: Option<u8>,
    /// The row with the key's name.
    pub(super) row: Option<Row>,
    /// A second row with that name. Occurs only with `Flaw::SeparateTable`.
    pub(super) other_row: Option<Row>,
    /// Whether the key's name has a creation record.
    pub(super) has_record: bool,
    /// Writes that have timed out, and may be executed at any time or never.
    pub(super) delayed: Vec<Write>,
    pub(super) clients: [Client; CLIENTS],
    pub(super) attempts: [u8; CLIENTS],
    pub(super) legacy: Legacy,
    pub(super) is_key_recovered: bool,
    pub(super) calls: u8,
    pub(super) faults: u8,
    pub(super) ghost: Ghost,
    pub(super) violation: Option<Violation>,
}
