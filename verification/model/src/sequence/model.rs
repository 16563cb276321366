//! The sequence protocol as a state machine.

use stateright::{Model, Property};

use super::action::Action;
use super::event::Event;
use super::property;
use super::rules::{Rules, SerialConsistency};
use super::setup::{InitialState, MAX_CLIENTS, Setup};
use super::state::{
    Auxiliary, Causes, Client, Handle, MAX_DELAYED, MAX_EPOCHS, Phase, ReadPurpose, ReadResult,
    Response, Shadow, State, Store, Write,
};
use super::symmetry::Symmetry;
use crate::checker::coverage::Coverage;

#[derive(Clone, Debug)]
pub(crate) struct SequenceModel {
    pub(crate) setup: Setup,
    pub(crate) rules: Rules,
    pub(crate) symmetry: Symmetry,
    /// Enables state reduction. Only the tests of the reduction turn this off.
    pub(crate) reduces: bool,
    pub(crate) coverage: Coverage,
}

impl SequenceModel {
    pub(crate) fn new(setup: Setup, rules: Rules) -> Self {
        let symmetry = Symmetry::of(&setup, &rules);
        Self { setup, rules, symmetry, reduces: true, coverage: Coverage::default() }
    }

    pub(crate) fn handle(&self, client: usize) -> usize {
        usize::from(self.setup.handles[client])
    }

    pub(crate) fn shares_handle(&self, client: usize) -> bool {
        let clients = usize::from(self.setup.clients);
        (0..clients).any(|other| other != client && self.handle(other) == self.handle(client))
    }

    /// Executes the client's pending request and stores the response in its phase.
    fn execute(&self, state: &mut State, client: usize) {
        let epoch = state.epoch;
        let mut phase = state.clients[client].phase;

        match &mut phase {
            Phase::Reading { purpose, seen, .. } => {
                let may_claim =
                    matches!(purpose, ReadPurpose::Resolve(_) | ReadPurpose::Confirm(..));
                let epoch = may_claim.then_some(epoch);
                let row = state.store.row;
                *seen = Some(ReadResult { row, epoch });
            }
            Phase::Writing { attempt, response } => {
                let write = Write::Reserve(*attempt);
                let decides_locally =
                    self.rules.serial_consistency == SerialConsistency::FirstIsLocal && client == 0;
                if decides_locally && state.store.admits(&write, &self.rules, &self.setup) {
                    state.store.local = Some(write);
                    return;
                }

                let current = state.store.row;
                let is_applied = state.store.execute(&write, &self.rules, &self.setup);
                *response = Some(if is_applied {
                    let differs_from_row = |node| current.is_some_and(|row| row.node != node);
                    let node_differed = attempt.old_node.is_some_and(differs_from_row);
                    Response::Applied { epoch, node_differed }
                } else {
                    if current.is_some_and(|row| row.node == attempt.node) {
                        self.coverage.record(Event::DuplicateRejected);
                    }
                    let hint = current.map(|row| (row.value, row.node));
                    Response::NotApplied { hint }
                });
            }
            Phase::ReadingRecord { seen, .. } => *seen = Some(state.store.record.unwrap_or(0)),
            Phase::CheckingAbsence { absent } => {
                *absent = Some(state.store.row.is_none() && state.store.record.is_none());
            }
            Phase::WritingRecord { created, ours } => {
                let write = Write::Record(*created);
                state.store.execute(&write, &self.rules, &self.setup);
                *ours = Some(state.store.record == Some(*created));
            }
            Phase::Inserting { created, found } => {
                let write = Write::Insert { value: 0, created: *created };
                state.store.execute(&write, &self.rules, &self.setup);
                *found = state.store.row.map(|row| row.created);
            }
            Phase::Down
            | Phase::Idle
            | Phase::Done
            | Phase::Exhausted
            | Phase::Stopped(_)
            | Phase::Refused(_) => {}
        }

        state.clients[client].phase = phase;
    }

    /// Delivers the stored response to the client.
    fn receive(&self, state: &mut State, client: usize) {
        match state.clients[client].phase {
            Phase::Reading { purpose, sent, seen: Some(seen) } => {
                self.on_row(state, client, purpose, sent, seen);
            }
            Phase::Writing { attempt, response: Some(response) } => {
                self.on_write_response(state, client, attempt, response);
            }
            Phase::ReadingRecord { row, seen: Some(record) } => {
                self.on_record(state, client, row, Some(record).filter(|record| *record > 0));
            }
            Phase::CheckingAbsence { absent: Some(absent) } => {
                self.on_absence_check(state, client, absent);
            }
            Phase::WritingRecord { created, ours: Some(ours) } => {
                self.on_record_written(state, client, created, ours);
            }
            Phase::Inserting { created, found: Some(found) } => {
                self.on_inserted(state, client, created, found);
            }
            _ => {}
        }
    }

    /// S8, S40: serves a read from a replica that has not received the latest write.
    fn read_stale(state: &mut State, client: usize) {
        let row = state.store.previous;
        let epoch = Some(state.epoch);
        if let Phase::Reading { seen, .. } = &mut state.clients[client].phase {
            *seen = Some(ReadResult { row, epoch });
        }
    }

    /// S8: commits a `LOCAL_SERIAL` decision. The client sees `applied` even if newer cells hide
    /// the write.
    fn commit_local(state: &mut State, newer: bool) {
        let Some(write) = state.store.local.take() else {
            return;
        };
        if newer {
            state.store.apply(&write);
        }
        let epoch = state.epoch;
        if let Phase::Writing { response, .. } = &mut state.clients[0].phase {
            *response = Some(Response::Applied { epoch, node_differed: false });
        }
    }

    /// Ends a brief shadow, so that later writes are visible again.
    fn expire(state: &mut State) {
        if let Some(row) = &mut state.store.row {
            row.written.shadow = Shadow::None;
            row.written.brief = false;
        }
    }

    fn apply_delayed(&self, state: &mut State, index: usize) {
        let Some(write) = state.delayed[index].take() else {
            return;
        };
        state.store.apply(&write);
        if let Write::Reserve(attempt) = write {
            let phase = &state.clients[usize::from(attempt.node.client)].phase;
            let issued = state.issued[usize::from(state.epoch)] & (1 << attempt.to) != 0;
            if !issued && phase.attempt().is_some_and(|own| own.node != attempt.node) {
                self.coverage.record(Event::AppliedLate);
            }
        }
    }
}

impl Model for SequenceModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let client =
            Client { phase: Phase::Down, done: 0, attempts: 0, reservation: 0, crashes: 0 };
        let initial = State {
            store: match self.setup.initial_state {
                InitialState::Created | InitialState::JustCreated => Store::created(),
                InitialState::Absent => Store::absent(),
                InitialState::Recreating => Store::recreating(),
            },
            handles: [Handle::default(); MAX_CLIENTS],
            clients: [client; MAX_CLIENTS],
            delayed: [None; MAX_DELAYED],
            operator: None,
            faults: self.setup.faults,
            disasters: self.setup.disasters,
            epoch: 0,
            issued: [0; MAX_EPOCHS],
            causes: Causes::default(),
            violation: None,
            auxiliary: Auxiliary::default(),
            symmetry: self.symmetry,
        };

        vec![match self.setup.initial_state {
            InitialState::Created | InitialState::Absent => initial,
            InitialState::JustCreated => initial.just_created(),
            InitialState::Recreating => initial.recreating(),
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        self.enabled(state, actions);
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = *before;
        match action {
            Action::Start(client) => self.read(&mut state, client, ReadPurpose::Open),
            Action::Begin(client) => self.begin(&mut state, client),
            Action::Execute(client) => self.execute(&mut state, client),
            Action::ReadStale(client) => Self::read_stale(&mut state, client),
            Action::CommitLocal { newer } => Self::commit_local(&mut state, newer),
            Action::Peek { client, lags } => self.peek(&mut state, client, lags),
            Action::Receive(client) => self.receive(&mut state, client),
            Action::ApplyDelayed(index) => self.apply_delayed(&mut state, index),
            Action::ExpireShadow => Self::expire(&mut state),
            Action::FinishRecreate => self.finish_recreate(&mut state),
            Action::Fault(fault) => self.apply_fault(&mut state, fault),
        }
        if self.reduces {
            self.reduce(&mut state);
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        property::all(&self.setup)
    }
}
