//! The state of the crash model.

pub(super) const SERVERS: usize = 2;

/// The nodes' start times, represented by the number of crashes so far.
pub(super) type Start = u8;

/// A value of the row, and the write that produced it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Position {
    pub(super) value: u8,
    /// Stands for the write's UUID. Between two crashes, no value is written twice.
    pub(super) written_in: Start,
    /// The restart that the write answers, if it is a skip.
    pub(super) skip_for: Option<Start>,
}

/// The furthest position that a location or a process has recorded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Watermark(pub(super) Position);

impl Watermark {
    pub(super) fn raise(&mut self, position: Position) {
        if position.value > self.0.value {
            self.0 = position;
        }
    }

    pub(super) fn contradicts(self, row: Position) -> bool {
        row.value <= self.0.value && row != self.0
    }
}

/// The contents of a host directory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Directory {
    pub(super) watermark: Watermark,
    /// The latest start times that have been dealt with.
    pub(super) recorded: Option<Start>,
}

/// Everything that a crash can set back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct Store {
    pub(super) row: Position,
    pub(super) has_row: bool,
    pub(super) is_declared: bool,
    pub(super) is_dropped: bool,
    /// Whether the journal stops the sequence until an operator recovers it.
    pub(super) is_in_doubt: bool,
    /// The latest start times that have been dealt with.
    pub(super) recorded: Option<Start>,
    /// Ghost state: how many of the writes so far were reservations.
    pub(super) reserved: u8,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Phase {
    /// About to read the recorded start times.
    #[default]
    Starting,
    Idle,
    /// Has read this watermark, and is about to read the row.
    Reading(Watermark),
    /// About to reserve, conditionally on this row.
    Writing(Position),
    /// Owns this position, and is about to raise the watermarks.
    Confirmed(Position),
    /// Owns this position, and waits until it is on disk.
    Syncing(Position),
    /// About to check the nodes and issue this ID.
    Raised(u8),
    /// Has checked the nodes too early. Occurs only with `Flaw::CheckedBeforeRaising`.
    Checked(Position),
    Stopped,
    /// Has read this row, and is about to read the recorded start times.
    Planning(Position),
    /// About to read the row. Occurs only with `Flaw::StartTimesReadFirst`.
    PlanningLate,
    /// About to skip to the value, conditionally on the row.
    Skipping(Position, u8),
    /// Waits until the skip is on disk.
    Waiting,
    /// About to record the start times.
    Recording,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Server {
    pub(super) phase: Phase,
    /// The in-memory watermark (S4).
    pub(super) memory: Watermark,
    /// The latest start times that this process knows to have been dealt with.
    pub(super) settled: Start,
    /// The start times at the beginning of the current attempt or recovery.
    pub(super) view: Start,
    /// Ghost state: whether the current recovery began after the drop had completed.
    pub(super) follows_drop: bool,
}

/// The next step of the operator's `drop`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Operator {
    #[default]
    Flag,
    /// Waits until the flag is on disk. The nodes had these start times when it was written.
    Sync(Start),
    Done,
}

/// The progress of a `TRUNCATE` and of the operator's recovery from it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Truncation {
    #[default]
    NotYet,
    Emptied,
    /// The recovery has restored either the row or the declaration.
    Recovering,
    Recovered,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Violation {
    Duplicate,
    NeedlessSkip,
    LastingStop,
    Revival,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct State {
    pub(super) store: Store,
    /// The store before each write that is not yet on disk. A crash returns to any of these.
    pub(super) unsynced: Vec<Store>,
    pub(super) start: Start,
    /// The latest value that is recorded as on disk. Losing this record only causes a wait.
    pub(super) checkpoint: u8,
    pub(super) hosts: [Directory; SERVERS],
    pub(super) servers: [Server; SERVERS],
    pub(super) operator: Operator,
    pub(super) truncation: Truncation,
    pub(super) reservations: u8,
    pub(super) restarts: u8,
    /// Ghost state: one bit for each issued ID.
    pub(super) issued: u32,
    pub(super) violation: Option<Violation>,
}

impl State {
    /// Applies a write that the store acknowledges before it is on disk.
    pub(super) fn write(&mut self, change: impl FnOnce(&mut Store)) {
        let before = self.store;
        change(&mut self.store);
        if self.store != before {
            self.unsynced.push(before);
        }
    }

    /// Moves the row to `value` if it is still `old`, and returns the new row.
    pub(super) fn swap(
        &mut self,
        old: Position,
        value: u8,
        skip_for: Option<Start>,
    ) -> Option<Position> {
        (self.store.has_row && self.store.row == old && !self.store.is_dropped).then(|| {
            let new = Position { value, written_in: self.start, skip_for };
            self.write(|store| store.row = new);
            new
        })
    }

    /// Returns the furthest position that `server` can know of.
    pub(super) fn evidence(&self, server: usize) -> Watermark {
        let mut furthest = self.servers[server].memory;
        furthest.raise(self.hosts[server].watermark.0);
        furthest
    }

    /// Raises the watermarks of `server` (S18).
    pub(super) fn raise(&mut self, server: usize, position: Position) {
        self.hosts[server].watermark.raise(position);
        self.servers[server].memory.raise(position);
    }

    pub(super) fn is_skip_due(&self, server: usize) -> bool {
        self.servers[server].settled < self.start
    }

    /// Returns whether a skip will end the stop of a server whose row is behind. A new process can
    /// find the watermark of a lost skip although the restart is already recorded.
    pub(super) fn is_stop_temporary(&self, server: usize) -> bool {
        self.is_skip_due(server) || self.evidence(server).0.skip_for.is_some()
    }

    /// Records that the restart `start` has been dealt with. Records only move forward.
    pub(super) fn record(&mut self, server: usize, start: Start) {
        self.write(|store| store.recorded = store.recorded.max(Some(start)));
        self.hosts[server].recorded = Some(start);
        self.servers[server].settled = start;
    }
}
