//! The state of the rollback model.

use std::ops::{Index, IndexMut};

pub(super) const CLIENTS: usize = 2;
/// The client that follows the operator.
pub(super) const FOLLOWER: usize = 0;

/// A set of IDs, with one bit for each.
pub(super) type Ids = u16;

/// Returns the IDs up to and including `value`.
pub(super) fn ids_through(value: u8) -> Ids {
    (2 << value) - 1
}

/// A version of the row. Writes are numbered from 1, and `node` holds that number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Row {
    pub(super) value: u8,
    pub(super) node: u8,
}

/// The furthest row that a location or a process has recorded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Watermark(pub(super) Option<Row>);

impl Watermark {
    pub(super) fn value(self) -> u8 {
        self.0.map_or(0, |row| row.value)
    }

    pub(super) fn raise(&mut self, row: Option<Row>) {
        if row.map(|row| row.value) > self.0.map(|row| row.value) {
            self.0 = row;
        }
    }

    pub(super) fn contradicts(self, row: Option<Row>) -> bool {
        self.0.is_some_and(|seen| row.is_none_or(|row| row.value <= seen.value && row != seen))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Location {
    Cluster,
    Independent,
    HostA,
    HostB,
}

impl Location {
    pub(super) const HOSTS: [Self; CLIENTS] = [Self::HostA, Self::HostB];
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct PerLocation<T>([T; 4]);

impl<T> Index<Location> for PerLocation<T> {
    type Output = T;

    fn index(&self, location: Location) -> &T {
        &self.0[location as usize]
    }
}

impl<T> IndexMut<Location> for PerLocation<T> {
    fn index_mut(&mut self, location: Location) -> &mut T {
        &mut self.0[location as usize]
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Phase {
    #[default]
    Idle,
    /// About to read the row serially.
    Reading,
    /// Has read this row, but not yet the watermarks. Occurs only with `Flaw::RowReadFirst`.
    Comparing(Option<Row>),
    /// About to write, conditionally on this row.
    Writing(Row),
    /// Owns this ID, and may issue it once it is recorded.
    Confirmed(u8),
    Publishing,
    Stopped,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Client {
    pub(super) phase: Phase,
    /// The in-memory watermark (S4).
    pub(super) memory: Watermark,
    /// The furthest durable watermark read during the current reservation.
    pub(super) evidence: Watermark,
    /// Watermark writes in flight.
    pub(super) unwritten: PerLocation<Option<Row>>,
    pub(super) floor: u8,
    /// The change token as of the last poll.
    pub(super) token: bool,
    pub(super) ghost: ClientGhost,
}

/// What the invariants require of one process. The protocol never reads ghost state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct ClientGhost {
    pub(super) issued: Ids,
    /// The IDs that its locations protected when it began the current reservation.
    pub(super) protected: Ids,
    /// Whether this process has polled since `advance` completed.
    pub(super) knows_of_advance: bool,
    /// Whether the rollback erased the cluster watermark of the ID that this process has buffered.
    pub(super) lost_cluster_write: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Ghost {
    pub(super) issued: Ids,
    /// The issued IDs that each location must have evidence of, whatever it actually holds.
    pub(super) protected: PerLocation<Ids>,
    pub(super) is_rolled_back: bool,
    pub(super) is_published: bool,
}

/// The operator's next step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Operator {
    #[default]
    Plan,
    Move(u8),
    Record(Row),
    WriteFloor,
    WriteNotice,
    WriteToken,
    Done,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Violation {
    EvidenceIgnored,
    FalseAlarm,
    BelowFloor,
    Duplicate,
    IssuedAfterPublication,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct State {
    pub(super) row: Option<Row>,
    /// Earlier versions of the row, kept until the rollback.
    pub(super) backups: Vec<Row>,
    pub(super) watermarks: PerLocation<Watermark>,
    /// The floor that `advance` has recorded in the journal.
    pub(super) floor: u8,
    /// Whether the operator's notice is stored.
    pub(super) notice: bool,
    /// The change token. Two values suffice for one command.
    pub(super) token: bool,
    pub(super) clients: [Client; CLIENTS],
    pub(super) operator: Operator,
    pub(super) writes: u8,
    pub(super) reservations: u8,
    pub(super) faults: u8,
    pub(super) ghost: Ghost,
    pub(super) violation: Option<Violation>,
}

impl State {
    /// Returns a row with a node that no other write has (S2).
    pub(super) fn new_row(&mut self, value: u8) -> Row {
        self.writes += 1;
        Row { value, node: self.writes }
    }

    pub(super) fn write(&mut self, row: Row) {
        let old = self.row.replace(row);
        self.backups.extend(old.filter(|_| !self.ghost.is_rolled_back));
    }

    pub(super) fn furthest(&self, locations: impl Iterator<Item = Location>) -> Watermark {
        let mut furthest = Watermark::default();
        locations.for_each(|location| furthest.raise(self.watermarks[location].0));
        furthest
    }
}
