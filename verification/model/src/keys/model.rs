//! The state machine of the per-key model, including its store and faults.

use stateright::{Model, Property};

use super::property::{self, Event};
use super::setup::{Flaw, Loss, Setup};
use super::state::{CLIENTS, Client, Phase, State, Write};
use crate::checker::coverage::Coverage;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// A client takes the next step of its current phase.
    Step(usize),
    Evict(usize),
    Resume(usize),
    Fault(usize, Fault),
    /// The store executes the delayed write with this index.
    Deliver(usize),
    Legacy,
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
        let is_applied =
            state.row == write.expected || write.is_insert() && self.has(Flaw::UnconditionalInsert);
        if is_applied {
            state.row = Some(write.new);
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
        (Fault::Timeout, _) | (Fault::Abandon, Phase::Opening | Phase::Idle | Phase::Stopped) => {
            return None;
        }
        (Fault::Abandon, _) => client.phase = Phase::Idle,
        (Fault::Crash, _) => *client = Client { phase: Phase::Opening, ..Client::default() },
    }
    Some(())
}

impl Model for KeyModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State { parent: Some(0), ..State::default() }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.violation.is_some() {
            return;
        }
        for client in 0..CLIENTS {
            actions.extend([Action::Step(client), Action::Evict(client), Action::Resume(client)]);
            if state.faults < self.setup.faults {
                let faults = [Fault::Crash, Fault::Timeout, Fault::Abandon];
                actions.extend(faults.map(|fault| Action::Fault(client, fault)));
            }
        }
        actions.extend((0..state.delayed.len()).map(Action::Deliver));
        actions.extend(self.setup.legacy_client.then_some(Action::Legacy));
        if state.ghost.is_data_lost {
            actions.push(Action::Recover);
        } else {
            actions.extend(self.setup.loss.map(Action::Lose));
        }
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = before.clone();
        match action {
            Action::Step(client) => self.step(&mut state, client)?,
            Action::Evict(client) => self.evict(&mut state, client)?,
            Action::Resume(client) => self.resume(&mut state, client)?,
            Action::Fault(client, fault) => inject(&mut state, client, fault)?,
            Action::Deliver(index) => self.deliver(&mut state, index),
            Action::Legacy => self.step_legacy(&mut state)?,
            Action::Lose(loss) => {
                state.row = None;
                state.parent.take_if(|_| loss == Loss::Table);
                state.ghost.is_data_lost = true;
            }
            Action::Recover => self.recover(&mut state)?,
        }
        state.violation = state.violation.or_else(|| property::check_state(&state));
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        property::all(self.setup)
    }
}
