//! The state of the model of claims.

/// The index of the move in [`State::overlaps`], after those of the clients.
pub(super) const MOVER: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Database {
    Store,
    Independent,
}

/// The store's own copy of the declaration.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Declaration {
    #[default]
    Missing,
    Off,
    Independent,
}

/// The contents of the store. A value of 0 also stands for a missing row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Row {
    pub(super) value: u8,
    /// The client whose current attempt has the row's UUID.
    pub(super) writer: Option<usize>,
    pub(super) lineage: usize,
    pub(super) is_dropped: bool,
    pub(super) declaration: Declaration,
}

/// The contents of the watermark store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Independent {
    /// The watermark of each lineage.
    pub(super) values: [u8; 2],
    /// The client whose current attempt has the UUID of the latest watermark.
    pub(super) writer: Option<usize>,
    /// The lineages that a client can find. For a key, the watermarks of its parent list them.
    pub(super) listed: [bool; 2],
    pub(super) is_dropped: bool,
}

impl Independent {
    pub(super) fn furthest(&self) -> u8 {
        (0..2).filter(|it| self.listed[*it]).map(|it| self.values[it]).max().unwrap_or(0)
    }

    pub(super) fn raise(&mut self, lineage: usize, value: u8, writer: Option<usize>) {
        if value > self.values[lineage] {
            self.values[lineage] = value;
            self.writer = writer;
        }
    }
}

/// The IDs `old + 1..=new`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Range {
    pub(super) old: u8,
    pub(super) new: u8,
    pub(super) lineage: usize,
}

/// The next step of a client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Step {
    #[default]
    Idle,
    /// About to write the row, after reading this watermark.
    Reserving(u8),
    /// About to write the row, without having read a watermark.
    Resuming,
    Claiming,
    Committing,
    Checking,
    Rereading,
    Raising,
    Issuing,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct Client {
    pub(super) step: Step,
    pub(super) range: Range,
    pub(super) claims: bool,
    pub(super) knows_other_lineage: bool,
    pub(super) knows_drop: bool,
    /// Whether the claim takes longer than a reconciliation waits for it.
    pub(super) is_slow: bool,
    /// Ghost state: the attempt has found its host ahead of both databases.
    pub(super) is_warned: bool,
}

/// The next step of the move, with the final value so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Mover {
    #[default]
    Idle,
    Recording(u8),
    Dropping(u8),
    Copying(u8),
    Done,
}

/// What a reconciliation has read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Reconciliation {
    pub(super) row: Row,
    pub(super) watermark: u8,
    pub(super) has_drop_entry: bool,
    /// Ghost state: it began after the latest loss and the operations that overlapped it.
    pub(super) is_current: bool,
}

/// The end of an execution.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum End {
    Duplicate { is_excused: bool, was_warned: bool },
    Gap,
    Stop,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct State {
    /// The second copy of each database is used only while that database is split.
    pub(super) rows: [Row; 2],
    pub(super) independents: [Independent; 2],
    pub(super) split: Option<Database>,
    /// Whether the watermark store is declared. That database keeps a copy of the declaration.
    pub(super) is_declared: bool,
    pub(super) host: u8,
    pub(super) clients: [Client; 2],
    pub(super) delayed: Option<Range>,
    pub(super) mover: Mover,
    pub(super) reconciliation: Option<Reconciliation>,
    /// Ghost state: the database whose latest loss has not been reconciled.
    pub(super) damaged: Option<Database>,
    /// Ghost state: the operations that were in flight at the latest loss or reconciliation.
    pub(super) overlaps: [bool; 3],
    /// Ghost state: for each database, one bit for each ID that it has ever lost.
    pub(super) lost: [u8; 2],
    /// Ghost state: one bit for each issued ID.
    pub(super) issued: u8,
    pub(super) end: Option<End>,
}

impl State {
    pub(super) fn row(&mut self, copy: usize) -> &mut Row {
        &mut self.rows[if self.split == Some(Database::Store) { copy } else { 0 }]
    }

    pub(super) fn independent(&mut self, copy: usize) -> &mut Independent {
        &mut self.independents[if self.split == Some(Database::Independent) { copy } else { 0 }]
    }

    pub(super) fn in_flight(&self) -> [bool; 3] {
        let [a, b] = self.clients.map(|client| client.step != Step::Idle);
        [a, b, !matches!(self.mover, Mover::Idle | Mover::Done)]
    }

    /// Returns the operations that a reconciliation must still wait for.
    pub(super) fn awaited(&self) -> [bool; 3] {
        let [a, b] = [0, 1].map(|index| self.overlaps[index] && !self.clients[index].is_slow);
        [a, b, self.overlaps[MOVER]]
    }

    pub(super) fn issue(&mut self, ids: u8, was_warned: bool) {
        let repeated = self.issued & ids;
        if repeated != 0 {
            let is_excused = repeated & self.lost[0] & self.lost[1] == repeated;
            self.end = Some(End::Duplicate { is_excused, was_warned });
        }
        self.issued |= ids;
    }

    /// Ends a client's attempt, after which its UUID no longer matters.
    pub(super) fn finish(&mut self, index: usize) {
        self.clients[index] = Client::default();
        self.overlaps[index] = false;
        let rows = self.rows.iter_mut().chain(self.reconciliation.as_mut().map(|it| &mut it.row));
        let watermarks = self.independents.iter_mut().map(|it| &mut it.writer);
        for writer in rows.map(|row| &mut row.writer).chain(watermarks) {
            writer.take_if(|writer| *writer == index);
        }
    }
}

/// Returns one bit for each of the IDs `old + 1..=new`.
pub(super) fn bits(old: u8, new: u8) -> u8 {
    (old..new).map(|id| 1 << id).sum()
}
