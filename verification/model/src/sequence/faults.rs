//! Faults, disasters and operator actions: when each is enabled and how it changes the state.

use super::model::SequenceModel;
use super::rules::{Above, Adopts, Drop, Retry};
use super::setup::InitialState;
use super::state::{
    Client, FIRST_IDENTITY, Handle, Node, Phase, ReadPurpose, Row, Shadow, State, Watermark, Write,
    WriteTimes,
};
use crate::checker::fault_kind::Kind;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// A client's write times out.
    Timeout(usize),
    /// A client gives up before its write is confirmed.
    GiveUp(usize),
    /// A client's write is delivered twice.
    Duplicate(usize),
    /// The process that owns this store handle crashes.
    Crash(u8),
    /// The row reverts to its previous version.
    Restore,
    /// The row reverts to its initial version.
    RestoreFirst,
    /// A plain write resets the value to the start.
    Reset,
    /// A plain write rewrites `cells` with a future timestamp. If `brief`, the clock can catch up
    /// with that timestamp during the run.
    Shadow {
        cells: Shadow,
        brief: bool,
    },
    Lose,
    /// A node's clock runs ahead from now on.
    Skew,
    /// An operator drops the sequence.
    Drop,
    /// An operator writes a new creation record, the first step of `advance --recreate`.
    Recreate,
}

impl SequenceModel {
    pub(crate) fn may_crash(&self, state: &State) -> bool {
        state.faults > 0 && self.setup.kinds.contains(Kind::Crash)
    }

    /// Calls `add` with every fault that is enabled in `state`.
    pub(crate) fn enabled_faults(&self, state: &State, mut add: impl FnMut(Fault)) {
        if state.faults > 0 {
            for client in 0..usize::from(self.setup.clients) {
                self.client_faults(state, client, &mut add);
            }
        }
        if state.disasters > 0 {
            self.enabled_disasters(state, &mut add);
        }
    }

    fn enabled_disasters(&self, state: &State, add: &mut impl FnMut(Fault)) {
        let row = state.store.row;
        let kinds = self.setup.kinds;

        if let Some(row) = row {
            if kinds.contains(Kind::Restore) {
                self.restores(state, row, add);
            }
            if kinds.contains(Kind::Reset) && row.value > 0 && row.written.shadow == Shadow::None {
                add(Fault::Reset);
            }

            for (kind, brief) in [(Kind::Shadow, false), (Kind::BriefShadow, true)] {
                if kinds.contains(kind) && row.written.shadow == Shadow::None {
                    add(Fault::Shadow { cells: Shadow::Value, brief });
                    add(Fault::Shadow { cells: Shadow::Row, brief });
                }
            }

            let may_lose_row = kinds.contains(Kind::LoseEarly)
                || (kinds.contains(Kind::Lose) && !state.insert_in_flight());
            if may_lose_row {
                add(Fault::Lose);
            }
            if kinds.contains(Kind::Drop) && !row.retired {
                add(Fault::Drop);
            }
        }

        if kinds.contains(Kind::Skew) && !state.store.skewed {
            add(Fault::Skew);
        }

        let is_intact =
            row.is_some_and(|row| !row.retired && Some(row.created) == state.store.record);
        if kinds.contains(Kind::Recreate) && state.store.record.is_some() && !is_intact {
            add(Fault::Recreate);
        }
    }

    fn restores(&self, state: &State, row: Row, add: &mut impl FnMut(Fault)) {
        let first = Row::unused(0, FIRST_IDENTITY);
        let previous = state.store.previous;
        if previous.is_some_and(|previous| previous != row) {
            add(Fault::Restore);
        }
        let created =
            matches!(self.setup.initial_state, InitialState::Created | InitialState::JustCreated);
        if created && row != first && previous != Some(first) {
            add(Fault::RestoreFirst);
        }
    }

    fn client_faults(&self, state: &State, client: usize, add: &mut impl FnMut(Fault)) {
        let kinds = self.setup.kinds;
        let Client { phase, .. } = state.clients[client];
        let writes = matches!(phase, Phase::Writing { .. } | Phase::Inserting { .. });
        let decided = client == 0 && state.store.local.is_some();
        if (writes || matches!(phase, Phase::WritingRecord { .. })) && !decided {
            if kinds.contains(Kind::Timeout) {
                add(Fault::Timeout(client));
            }
            if writes && kinds.contains(Kind::Duplicate) {
                add(Fault::Duplicate(client));
            }
        }
        if let Phase::Reading { purpose, .. } = phase
            && matches!(purpose, ReadPurpose::Confirm(..) | ReadPurpose::Resolve(_))
            && kinds.contains(Kind::GiveUp)
        {
            add(Fault::GiveUp(client));
        }
        let handle = self.setup.handles[client];
        let first = (0..client).all(|other| self.setup.handles[other] != handle);
        if first && kinds.contains(Kind::Crash) && self.is_running(state, handle) {
            add(Fault::Crash(handle));
        }
    }

    /// Returns whether the process has a client that has started but not finished.
    fn is_running(&self, state: &State, handle: u8) -> bool {
        let clients = usize::from(self.setup.clients);
        (0..clients).any(|client| {
            let phase = state.clients[client].phase;
            let idle =
                matches!(phase, Phase::Down | Phase::Done | Phase::Exhausted | Phase::Refused(_));
            self.setup.handles[client] == handle && !idle
        })
    }

    pub(crate) fn apply_fault(&self, state: &mut State, fault: Fault) {
        match fault {
            Fault::Timeout(_) | Fault::GiveUp(_) | Fault::Duplicate(_) | Fault::Crash(_) => {
                state.faults -= 1;
            }
            _ => state.disasters -= 1,
        }

        match fault {
            Fault::Timeout(client) => self.time_out(state, client),
            Fault::GiveUp(client) => self.next_reservation(state, client),
            Fault::Duplicate(client) => Self::repeat(state, client),
            Fault::Crash(handle) => self.crash(state, handle),
            Fault::Restore => {
                let row = state.store.previous;
                state.roll_back(row);
            }
            Fault::RestoreFirst => state.roll_back(Some(Row::unused(0, FIRST_IDENTITY))),
            Fault::Reset => {
                let torn = |row: Row| {
                    let written = WriteTimes { torn: true, ..row.written };
                    Row { value: 0, written, ..row }
                };
                let row = state.store.row.map(torn);
                state.roll_back(row);
            }
            Fault::Shadow { cells, brief } => {
                state.causes.tampered = true;
                state.store.row = state.store.row.map(|row| shadowed(row, cells, brief));
            }
            Fault::Lose => {
                state.causes.lost = true;
                state.store.put(None);
            }
            Fault::Skew => state.store.skewed = true,
            Fault::Drop => self.drop(state),
            Fault::Recreate => self.recreate(state),
        }
    }

    /// S3: handles an unknown outcome. A reservation reads the row back; creation writes are
    /// idempotent and are simply retried.
    fn time_out(&self, state: &mut State, client: usize) {
        state.abandon(client);
        match &mut state.clients[client].phase {
            Phase::WritingRecord { ours, .. } => *ours = None,
            Phase::Inserting { found, .. } => *found = None,
            Phase::Writing { .. } if self.rules.retry == Retry::Unread => {
                self.begin(state, client);
            }
            Phase::Writing { attempt, .. } => {
                let purpose = ReadPurpose::Resolve(*attempt);
                self.read(state, client, purpose);
            }
            _ => {}
        }
    }

    fn repeat(state: &mut State, client: usize) {
        match state.clients[client].phase {
            Phase::Writing { attempt, .. } => state.delay(Write::Reserve(attempt)),
            Phase::Inserting { created, .. } => {
                state.delay(Write::Insert { value: 0, created });
            }
            _ => {}
        }
    }

    fn crash(&self, state: &mut State, handle: u8) {
        for client in 0..usize::from(self.setup.clients) {
            if self.setup.handles[client] == handle {
                state.abandon(client);
                let own = &mut state.clients[client];
                if !matches!(own.phase, Phase::Done | Phase::Exhausted) {
                    own.phase = Phase::Down;
                    own.crashes += 1;
                }
            }
        }
        state.handles[usize::from(handle)] = Handle::default();
    }

    /// S6: a drop marks the row; it never deletes it.
    fn drop(&self, state: &mut State) {
        state.causes.dropped = true;
        match self.rules.drop {
            Drop::Deletes => state.store.put(None),
            Drop::Retires => {
                let retired = |row| Row { retired: true, ..row };
                state.store.row = state.store.row.map(retired);
            }
        }
    }

    /// S6: writes the new creation record and prepares a write that is conditional on the current
    /// row, or on its absence. The unfinished write of an earlier call stays in flight.
    fn recreate(&self, state: &mut State) {
        state.causes.dropped = true;
        if let Some(unfinished) = state.operator.take() {
            state.delay(unfinished);
        }
        let created = state.store.new_identity();
        state.store.record = Some(created);
        let known = match self.rules.above {
            Above::Reserved => state.store.reached,
            Above::Issued => highest_id(state.issued[usize::from(state.epoch)]),
        };
        state.operator = Some(match state.store.row {
            Some(row) => {
                Write::Recreate { old: Watermark::from(row), to: known.max(row.value), created }
            }
            None => Write::Insert { value: known, created },
        });
    }

    /// Writes the recreated row. If another row won the race, points the creation record at it.
    pub(crate) fn finish_recreate(&self, state: &mut State) {
        let Some(write) = state.operator.take() else {
            return;
        };
        if let Write::Insert { value: to, created } | Write::Recreate { to, created, .. } = write {
            if state.store.execute(&write, &self.rules, &self.setup) {
                state.auxiliary.recreated = Some(created);
            }
            let wanted = |row: &Row| {
                let far = row.value >= to || self.rules.adopts == Adopts::Any;
                !row.retired && far
            };
            if let Some(row) = state.store.row.filter(wanted) {
                state.store.record = Some(row.created);
            }
        }
    }
}

fn shadowed(row: Row, shadow: Shadow, brief: bool) -> Row {
    let whole = shadow == Shadow::Row;
    Row {
        node: if whole { Node::EXTERNAL } else { row.node },
        after: row.after.filter(|_| !whole),
        written: WriteTimes {
            torn: !whole,
            // S7: a brief shadow is less than a minute ahead.
            ahead: !brief,
            shadow,
            brief,
        },
        ..row
    }
}

fn highest_id(issued: u16) -> u8 {
    u8::try_from(issued.checked_ilog2().unwrap_or(0)).unwrap_or(u8::MAX)
}
