//! The state machine of the rollback model, including its faults.

use stateright::{Model, Property};

use super::property;
use super::setup::{Flaw, Hosts, Loss, Setup, Timing};
use super::state::{CLIENTS, Client, Location, Phase, Row, State, Watermark, ids_through};
use crate::checker::coverage::Coverage;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// A client takes the next step of its current phase.
    Step(usize),
    Raise(usize, Location),
    Fault(usize, Fault),
    RollBack(Option<Row>),
    Operate,
    Poll,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fault {
    Timeout { is_applied: bool },
    WatermarkFailure,
    Restart,
    FreshHost,
}

const FAULTS: [Fault; 5] = [
    Fault::Timeout { is_applied: false },
    Fault::Timeout { is_applied: true },
    Fault::WatermarkFailure,
    Fault::Restart,
    Fault::FreshHost,
];

/// Each transition returns `None` if it is not enabled in the given state.
#[derive(Clone, Debug)]
pub(super) struct RollbackModel {
    pub(super) setup: Setup,
    pub(super) coverage: Coverage,
    flaw: Option<Flaw>,
}

impl RollbackModel {
    pub(super) fn new(setup: Setup, flaw: Option<Flaw>) -> Self {
        Self { setup, flaw, coverage: Coverage::default() }
    }

    pub(super) fn has(&self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }

    fn inject(&self, state: &mut State, client: usize, fault: Fault) -> Option<()> {
        state.faults += 1;
        match fault {
            Fault::Timeout { is_applied } => self.time_out(state, client, is_applied)?,
            Fault::WatermarkFailure => self.fail_to_record(state, client)?,
            Fault::Restart => state.clients[client] = Client::default(),
            Fault::FreshHost if self.setup.hosts == Hosts::Separate => {
                state.clients[client] = Client::default();
                state.watermarks[Location::HOSTS[client]] = Watermark::default();
                state.ghost.protected[Location::HOSTS[client]] = 0;
            }
            Fault::FreshHost => return None,
        }
        Some(())
    }

    fn may_roll_back(&self, state: &State) -> bool {
        let is_recording = (0..CLIENTS).any(|client| self.is_recording(state, client));
        let is_reserving =
            |client: &Client| matches!(client.phase, Phase::Reading | Phase::Writing(_));
        let is_due = match self.setup.timing {
            Timing::Any => true,
            Timing::Idle => !is_recording && !state.clients.iter().any(is_reserving),
            Timing::Recorded => !is_recording,
            Timing::Unrecorded => is_recording,
        };
        is_due && self.setup.loss.is_some() && !state.ghost.is_rolled_back
    }

    fn roll_back(&self, state: &mut State, row: Option<Row>) {
        state.row = row;
        state.backups.clear();
        state.ghost.is_rolled_back = true;
        if self.setup.loss == Some(Loss::Keyspace) {
            if state.watermarks[Location::Cluster].contradicts(row) {
                state.watermarks[Location::Cluster] = Watermark(row);
            }
            state.ghost.protected[Location::Cluster] &= ids_through(Watermark(row).value());
            state.floor = 0;
            state.notice = false;
            state.token = false;
            for client in &mut state.clients {
                client.ghost.lost_cluster_write = matches!(client.phase, Phase::Confirmed(_))
                    && client.unwritten[Location::Cluster].is_none();
            }
        }
    }
}

impl Model for RollbackModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State { row: Some(Row::default()), ..State::default() }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.violation.is_some() {
            return;
        }
        for client in 0..CLIENTS {
            actions.push(Action::Step(client));
            actions.extend(self.setup.locations(client).map(|to| Action::Raise(client, to)));
            if state.faults < self.setup.faults {
                actions.extend(FAULTS.map(|fault| Action::Fault(client, fault)));
            }
        }
        if self.may_roll_back(state) {
            actions.extend(state.backups.iter().map(|row| Action::RollBack(Some(*row))));
            if self.setup.loss == Some(Loss::Keyspace) {
                actions.push(Action::RollBack(None));
            }
        }
        if self.setup.command.is_some() {
            actions.extend([Action::Operate, Action::Poll]);
        }
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = before.clone();
        match action {
            Action::Step(client) => self.step(&mut state, client)?,
            Action::Raise(client, location) => self.raise(&mut state, client, location)?,
            Action::Fault(client, fault) => self.inject(&mut state, client, fault)?,
            Action::RollBack(row) => self.roll_back(&mut state, row),
            Action::Operate => self.operate(&mut state)?,
            Action::Poll => self.poll(&mut state),
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        property::all(self.setup)
    }
}
