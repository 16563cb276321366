//! The state machine of the per-key model, including its store and faults.

use stateright::{Model, Property};

use super::property::{self, Event};
use super::setup::{Flaw, Locations, Loss, Setup};
use super::state::{CLIENTS, Client, Location, Parent, Phase, Rows, State, Write, value_of};
use crate::checker::coverage::Coverage;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// A client takes the next step of its current phase.
    Step(usize),
    /// A client starts a call for a key.
    Begin(usize, usize),
    Raise(usize, Location),
    /// A client's follower starts to sample.
    Sample(usize),
    /// A client evicts a key.
    Evict(usize, usize),
    Resume(usize),
    Fault(usize, Fault),
    /// The store executes the delayed write with this index.
    Deliver(usize),
    Legacy,
    BackUp,
    Lose(Loss),
    Recover,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Timeout,
    Abandon,
    Crash,
}

/// Each transition returns `None` if it is not enabled in the given state.
#[derive(Clone, Debug)]
pub(super) struct KeyModel {
    pub(super) setup: Setup,
    pub(super) coverage: Coverage,
    flaw: Option<Flaw>,
}

impl KeyModel {
    pub(super) fn new(setup: Setup, flaw: Option<Flaw>) -> Self {
        Self { setup, flaw, coverage: Coverage::default() }
    }

    pub(super) fn has(&self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }

    /// Executes a conditional write and returns whether it was applied.
    pub(super) fn execute(&self, state: &mut State, write: Write) -> bool {
        let is_applied = state.rows[write.key] == write.expected
            || write.is_insert() && self.has(Flaw::UnconditionalInsert);
        if is_applied {
            state.rows[write.key] = Some(write.new);
            property::observe_write(state, write);
        } else if write.is_insert() {
            self.coverage.record(Event::InsertConflict);
        }
        is_applied
    }

    fn deliver(&self, state: &mut State, index: usize) {
        let write = state.delayed.remove(index);
        let is_awaited = state.clients.iter().any(|it| it.phase == Phase::ReadingBack(write));
        if self.execute(state, write) && write.is_insert() && !is_awaited {
            self.coverage.record(Event::LateInsert);
        }
    }

    fn lose(&self, state: &mut State, loss: Loss) {
        let backup = std::mem::take(&mut state.backup);
        state.parent.take_if(|_| loss == Loss::Table);
        if loss == Loss::Key {
            state.rows[0] = backup[0];
        } else {
            state.rows = backup;
            for (watermark, row) in
                state.watermarks[Location::Store as usize].iter_mut().zip(backup)
            {
                if value_of(*watermark) > value_of(row) {
                    *watermark = row;
                }
            }
        }
        self.observe_loss(state, loss);
    }

    fn client_actions(&self, state: &State, client: usize, actions: &mut Vec<Action>) {
        actions.extend([Action::Step(client), Action::Resume(client)]);
        for key in self.setup.keys() {
            actions.extend([Action::Begin(client, key), Action::Evict(client, key)]);
        }
        let locations = self.setup.locations(client).iter();
        actions.extend(locations.map(|location| Action::Raise(client, *location)));

        let samples = self.has_host(client) && !self.has(Flaw::RecentUnchecked);
        if samples && state.clients[client].phase == Phase::Idle {
            actions.push(Action::Sample(client));
        }

        if state.faults < self.setup.faults {
            let faults = [Fault::Crash, Fault::Timeout, Fault::Abandon];
            actions.extend(faults.map(|fault| Action::Fault(client, fault)));
        }
    }
}

fn inject(state: &mut State, index: usize, fault: Fault) -> Option<()> {
    let client = &mut state.clients[index];
    state.faults += 1;
    state.ghost.owed &= !client.held();
    if let Phase::Writing(write) = client.phase {
        state.delayed.push(write);
    }
    match (fault, client.phase) {
        (Fault::Timeout, Phase::Writing(write)) => client.phase = Phase::ReadingBack(write),
        (Fault::Timeout, Phase::Publishing) => client.phase = Phase::Marking,
        (Fault::Timeout, Phase::Marking) => client.phase = Phase::Stopped,
        (Fault::Abandon, phase) if client.is_reserving() || matches!(phase, Phase::Issuing(_)) => {
            client.phase = client.finish();
        }
        (Fault::Timeout | Fault::Abandon, _) => return None,
        (Fault::Crash, _) => *client = Client { phase: Phase::Opening, ..Client::default() },
    }
    Some(())
}

impl Model for KeyModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State { parent: Some(Parent::default()), ..State::default() }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.violation.is_some() {
            return;
        }

        for client in 0..CLIENTS {
            self.client_actions(state, client, actions);
        }
        actions.extend((0..state.delayed.len()).map(Action::Deliver));
        if self.setup.legacy_client {
            actions.push(Action::Legacy);
        }

        if state.ghost.is_data_lost {
            actions.push(Action::Recover);
        } else if let Some(loss) = self.setup.loss {
            let has_backups = loss != Loss::Table && self.setup.locations != Locations::None;
            if has_backups && state.backup == Rows::default() {
                actions.push(Action::BackUp);
            }
            let must_wait = self.setup.is_idle && state.clients.iter().any(Client::is_reserving);
            if !must_wait {
                actions.push(Action::Lose(loss));
            }
        }
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = before.clone();
        match action {
            Action::Step(client) => self.step(&mut state, client)?,
            Action::Begin(client, key) => self.begin(&mut state, client, key)?,
            Action::Raise(client, location) => self.raise(&mut state, client, location)?,
            Action::Sample(client) => {
                state.clients[client].adopt_identity();
                state.clients[client].phase = self.sample(&mut state, client);
            }
            Action::Evict(client, key) => self.evict(&mut state, client, key)?,
            Action::Resume(client) => self.resume(&mut state, client)?,
            Action::Fault(client, fault) => inject(&mut state, client, fault)?,
            Action::Deliver(index) => self.deliver(&mut state, index),
            Action::Legacy => self.step_legacy(&mut state)?,
            Action::BackUp => state.backup = state.rows,
            Action::Lose(loss) => self.lose(&mut state, loss),
            Action::Recover => self.recover(&mut state)?,
        }
        state.violation = state.violation.or_else(|| property::check_state(&state));
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        property::all(self.setup)
    }
}
