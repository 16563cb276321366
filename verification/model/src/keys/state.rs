//! The state of the per-key model.

pub(super) const CLIENTS: usize = 2;
pub(super) const KEYS: usize = 2;

/// A set of IDs, with 16 bits for each key.
pub(super) type Ids = u32;

/// Returns the IDs of `key` from 1 to `value`.
pub(super) fn ids_through(key: usize, value: u8) -> Ids {
    ((2 << value) - 2) << (16 * key)
}

pub(super) fn single_id(key: usize, id: u8) -> Ids {
    1 << id << (16 * key)
}

/// Returns the value of a key row. S21: an absent key is unused.
pub(super) fn value_of(row: Option<Row>) -> u8 {
    row.map_or(0, |row| row.value)
}

/// Raises `watermark` to `row`. Only the values are compared.
pub(super) fn raise(watermark: &mut Option<Row>, row: Option<Row>) {
    if value_of(row) > value_of(*watermark) {
        *watermark = row;
    }
}

/// A row or a watermark for each key.
pub(super) type Rows = [Option<Row>; KEYS];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Location {
    Store,
    Independent,
    HostA,
    HostB,
}

impl Location {
    pub(super) const HOSTS: [Self; CLIENTS] = [Self::HostA, Self::HostB];
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Parent {
    pub(super) identity: u8,
    /// Whether the sequence is stopped until a recovery (S19).
    pub(super) is_marked: bool,
}

impl Parent {
    pub(super) fn unmarked(identity: u8) -> Self {
        Self { identity, is_marked: false }
    }
}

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
    pub(super) key: usize,
    pub(super) expected: Option<Row>,
    pub(super) new: Row,
}

impl Write {
    pub(super) fn is_insert(self) -> bool {
        self.expected.is_none()
    }

    pub(super) fn first_id(self) -> u8 {
        value_of(self.expected) + 1
    }

    pub(super) fn ids(self) -> Ids {
        ids_through(self.key, self.new.value) & !ids_through(self.key, value_of(self.expected))
    }
}

/// A client's next step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Phase {
    Opening,
    /// Check the key that the host raised last (S17).
    Sampling,
    #[default]
    Idle,
    Reading,
    Writing(Write),
    /// Read the key row after an *applied* response (S7).
    Confirming(Write),
    /// Read the key row after an unknown outcome (S3).
    ReadingBack(Write),
    CheckingParent(Write),
    /// Raise the key's watermarks (S18), except in the locations whose bit is set.
    Raising(Write, u8),
    Issuing(u8),
    /// Raise the watermarks of the key that is behind (S19).
    Publishing,
    Marking,
    Stopped,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Client {
    pub(super) phase: Phase,
    /// The parent's identity when the process opened or resumed the sequence.
    pub(super) identity: u8,
    /// The value of `identity` when the current call began.
    pub(super) call_identity: u8,
    /// The key of the current call.
    pub(super) key: usize,
    /// Each key's in-memory watermark (S4), which eviction forgets.
    pub(super) cached: Rows,
    /// The furthest watermark of `key` that the current call has read, or that caused the stop.
    pub(super) evidence: Option<Row>,
    /// Occurs only with `Flaw::Buffered`.
    pub(super) buffered: Option<u8>,
    pub(super) ghost: ClientGhost,
}

impl Client {
    /// Returns the IDs that this client has reserved and can still issue.
    pub(super) fn held(&self) -> Ids {
        let current = match self.phase {
            Phase::Confirming(write) | Phase::CheckingParent(write) | Phase::Raising(write, _) => {
                write.ids()
            }
            Phase::Issuing(id) => single_id(self.key, id),
            _ => 0,
        };
        current | self.buffered.map_or(0, |id| single_id(self.key, id))
    }

    pub(super) fn is_reserving(&self) -> bool {
        matches!(
            self.phase,
            Phase::Reading
                | Phase::Writing(_)
                | Phase::Confirming(_)
                | Phase::ReadingBack(_)
                | Phase::CheckingParent(_)
                | Phase::Raising(..)
        )
    }

    /// Starts to use the identity of a resumed sequence, which has a new cache.
    pub(super) fn adopt_identity(&mut self) {
        if std::mem::replace(&mut self.call_identity, self.identity) != self.identity {
            self.cached = Rows::default();
        }
    }

    /// Ends the current call.
    pub(super) fn finish(&mut self) -> Phase {
        let ClientGhost { reported, must_refuse, .. } = self.ghost;
        self.key = 0;
        self.evidence = None;
        self.ghost = ClientGhost { reported, must_refuse, ..ClientGhost::default() };
        Phase::Idle
    }
}

/// What the invariants require of one process. The protocol never reads ghost state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct ClientGhost {
    /// The highest ID that had been issued when the current call began.
    pub(super) floor: u8,
    /// The IDs that its locations protected when the current attempt began.
    pub(super) protected: Ids,
    /// The issued IDs that a stop of this process has reported as lost.
    pub(super) reported: Ids,
    /// Whether the process has stopped, or has opened the sequence on a host that lost a write.
    pub(super) must_refuse: bool,
    /// Whether its latest write was applied while the sequence had to be stopped.
    pub(super) wrote_after_mark: bool,
    /// Whether the loss erased the store's watermark of the current call.
    pub(super) lost_store_write: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Ghost {
    pub(super) issued: Ids,
    pub(super) highest: [u8; KEYS],
    /// The IDs of all applied writes.
    pub(super) reserved: Ids,
    /// The IDs of writes that were reported as applied to a call that was not abandoned.
    pub(super) owed: Ids,
    /// The issued IDs that each location must have evidence of, whatever it actually holds.
    pub(super) protected: [Ids; 4],
    pub(super) is_data_lost: bool,
    /// Whether a recovery has moved every key past all IDs that were ever reserved.
    pub(super) is_repaired: bool,
    /// Whether a rollback has been reported since the last recovery.
    pub(super) is_reported: bool,
    /// Whether a restore lost an ID of each host, and no key has been written since.
    pub(super) is_host_ahead: [bool; CLIENTS],
}

/// The operator's next step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Operator {
    #[default]
    Waiting,
    /// Run `recover --publish` on this host.
    Publishing(usize),
    Marking,
    Advancing(usize),
    /// Give the parent a new identity.
    Renewing,
    Done,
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
    EvidenceIgnored,
    IssuedAfterMark,
    Unrepaired,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct State {
    pub(super) parent: Option<Parent>,
    /// The row with each key's name.
    pub(super) rows: Rows,
    /// The rows that the loss reverts to.
    pub(super) backup: Rows,
    /// The watermarks in each location.
    pub(super) watermarks: [Rows; 4],
    /// The key that was raised last on each host.
    pub(super) recent: [usize; CLIENTS],
    /// A second row with the first key's name. Occurs only with `Flaw::SeparateTable`.
    pub(super) other_row: Option<Row>,
    /// Whether the key's name has a creation record.
    pub(super) has_record: bool,
    /// Writes that have timed out, and may be executed at any time or never.
    pub(super) delayed: Vec<Write>,
    pub(super) clients: [Client; CLIENTS],
    pub(super) attempts: [u8; CLIENTS],
    pub(super) legacy: Legacy,
    pub(super) operator: Operator,
    pub(super) calls: u8,
    pub(super) faults: u8,
    pub(super) ghost: Ghost,
    pub(super) violation: Option<Violation>,
}

impl State {
    pub(super) fn furthest(&self, locations: &[Location], key: usize) -> Option<Row> {
        let mut furthest = None;
        for location in locations {
            raise(&mut furthest, self.watermarks[*location as usize][key]);
        }
        furthest
    }

    pub(super) fn raise(&mut self, location: Location, key: usize, row: Option<Row>) {
        raise(&mut self.watermarks[location as usize][key], row);
        if let Some(host) = Location::HOSTS.iter().position(|host| *host == location) {
            self.recent[host] = key;
        }
    }
}
