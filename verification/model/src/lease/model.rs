//! The lease protocol as a state machine.

use stateright::{Model, Property};

use super::event::Event;
use super::property;
use super::rules::{Rules, Token};
use super::setup::{Drift, Setup};
use super::state::{
    Action, Budget, CLIENTS, Client, Fence, Form, Lease, MAX_DELAYED, MAX_OPERATIONS, Phase, Row,
    Sets, Shadow, State, Violation,
};
use crate::checker::coverage::Coverage;
use crate::checker::fault_kind::Kind;

/// The TTL of every lease, in ticks.
pub(crate) const TTL: u8 = 2;

#[derive(Clone, Debug)]
pub(crate) struct LeaseModel {
    pub(crate) setup: Setup,
    pub(crate) rules: Rules,
    pub(super) form: Form,
    /// Enables state reduction. Only the tests of the reduction turn this off.
    pub(super) reduces: bool,
    pub(super) coverage: Coverage,
}

impl LeaseModel {
    pub(crate) fn new(setup: Setup, rules: Rules) -> Self {
        let ranked = setup.wall_clock && rules.token == Token::Raised;
        let form = if ranked { Form::Ranked } else { Form::Renamed };
        Self { setup, rules, form, reduces: true, coverage: Coverage::default() }
    }

    /// L10: returns how long a row must stay unchanged before a contender may take over.
    pub(crate) fn takeover_wait(&self) -> u8 {
        match self.setup.drift {
            Drift::None => TTL,
            Drift::OneTick => TTL + u8::from(self.rules.allowance),
            Drift::Unbounded => 0,
        }
    }

    fn client_actions(&self, state: &State, client: usize, actions: &mut Vec<Action>) {
        let own = &state.clients[client];
        let can_grant = state.budget.grants > 0;

        match own.phase {
            Phase::Idle if can_grant => actions.push(Action::Poll(client)),
            Phase::Idle => {}
            Phase::Polling { .. } | Phase::Checking { .. } => {
                actions.push(Action::Respond(client));
                let polling = matches!(own.phase, Phase::Polling { .. });
                if polling && self.setup.lags && state.previous != state.row {
                    actions.push(Action::RespondStale(client));
                }
            }
            Phase::Watching { row, .. } => {
                if can_grant && self.may_acquire(own) {
                    actions.push(Action::Acquire(client));
                }
                if can_grant && row != state.row {
                    actions.push(Action::Poll(client));
                }
            }
            Phase::Acquiring { .. } => {
                actions.extend([Action::Respond(client), Action::TimeOut(client)]);
            }
            Phase::Holding(lease) => Self::holder_actions(state, client, &lease, actions),
        }

        let restarted = Client { phase: Phase::Idle, abandoned: None };
        if *own != restarted {
            actions.push(Action::Restart(client));
        }
    }

    fn holder_actions(state: &State, client: usize, lease: &Lease, actions: &mut Vec<Action>) {
        if lease.renewing.is_some() {
            actions.extend([Action::Respond(client), Action::TimeOut(client)]);
        } else if state.budget.renewals > 0 {
            actions.push(Action::Renew(client));
        }
        if lease.left > 0 {
            actions.push(Action::Release(client));
            if state.budget.operations > 0 {
                actions.push(Action::Operate(client));
            }
        }
    }

    fn ticks(&self, state: &State, actions: &mut Vec<Action>) {
        let runs = |client: &Client| !matches!(client.phase, Phase::Idle);
        if self.setup.drift == Drift::Unbounded || !state.clients.iter().any(runs) {
            return;
        }
        actions.push(Action::Tick { slips: None });
        if state.budget.slips > 0 {
            actions.extend((0..CLIENTS).map(|client| Action::Tick { slips: Some(client) }));
        }
    }

    fn enabled_disasters(&self, state: &State, actions: &mut Vec<Action>) {
        let kinds = self.setup.kinds;
        let Some(row) = state.row.filter(|_| state.budget.disasters > 0) else {
            return;
        };
        let clear = state.shadow == Shadow::None;
        let candidates = [
            (Kind::Lose, true),
            (Kind::Restore, state.previous.is_some_and(|previous| previous != row)),
            (Kind::Break, !row.free),
            (Kind::Shadow, clear),
            (Kind::BriefShadow, clear),
        ];
        let candidates = candidates.into_iter().filter(|(kind, can)| *can && kinds.contains(*kind));
        actions.extend(candidates.map(|(kind, _)| Action::Disaster(kind)));
    }

    fn apply_fault(state: &mut State, kind: Kind) {
        state.budget.disasters -= 1;
        match (kind, state.row) {
            (Kind::Shadow, _) => return state.shadow = Shadow::Lasting,
            (Kind::BriefShadow, _) => return state.shadow = Shadow::Brief,
            (Kind::Restore, _) => state.put(state.previous),
            (Kind::Break, Some(row)) => {
                let own = state.new_uuid(CLIENTS);
                let token = row.token + 1;
                state.put(Some(Row { token, node: own, renewal: own, free: true }));
            }
            _ => state.put(None),
        }
        state.shadow = Shadow::None;
        for client in &mut state.clients {
            if let Phase::Holding(lease) = &mut client.phase {
                lease.tampered = true;
            }
        }
    }

    fn apply_delayed(&self, state: &mut State, index: usize) {
        let Some(write) = state.delayed[index].take() else {
            return;
        };
        state.execute(&write);
        let awaited = |client: &Client| match (client.phase, write.sets) {
            (Phase::Checking { grant, .. }, Sets::All(row)) => grant == row,
            _ => false,
        };
        if state.clients.iter().any(awaited) {
            self.coverage.record(Event::AppliedAfterTimeout);
        }
    }

    /// Records a violation if both clients hold the lease despite an intact row and usable clocks.
    fn check_exclusion(&self, state: &mut State) {
        let holds = |client: &Client| match client.phase {
            Phase::Holding(lease) if lease.left > 0 => Some(lease.tampered),
            _ => None,
        };
        if let [Some(a), Some(b)] = state.clients.each_ref().map(holds) {
            if a || b {
                self.coverage.record(Event::HeldTwice);
            } else if self.setup.drift != Drift::Unbounded && state.violation.is_none() {
                state.violation = Some(Violation::TwoHolders);
            }
        }
    }
}

impl Model for LeaseModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let Setup { grants, renewals, operations, disasters, .. } = self.setup;
        let slips = u8::from(self.setup.drift == Drift::OneTick);
        vec![State {
            row: None,
            previous: None,
            shadow: Shadow::None,
            clients: [Client { phase: Phase::Idle, abandoned: None }; CLIENTS],
            delayed: [None; MAX_DELAYED],
            fence: Fence { token: 0, raised_by: None },
            operations: [None; MAX_OPERATIONS],
            budget: Budget { grants, renewals, operations, slips, disasters },
            clock: 0,
            uuid_count: [0; CLIENTS + 1],
            violation: None,
            form: self.form,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.violation.is_some() {
            return;
        }
        for client in 0..CLIENTS {
            self.client_actions(state, client, actions);
        }
        for (index, operation) in state.operations.iter().enumerate() {
            if operation.is_some() {
                actions.push(Action::Proceed(index));
            }
        }
        for (index, write) in state.delayed.iter().enumerate() {
            if write.is_some_and(|write| write.matches(state.row)) {
                actions.push(Action::ApplyDelayed(index));
            }
        }
        self.ticks(state, actions);
        if state.shadow == Shadow::Brief {
            actions.push(Action::ExpireShadow);
        }
        self.enabled_disasters(state, actions);
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = *before;
        match action {
            Action::Poll(client) => state.clients[client].phase = Phase::Polling { waited: 0 },
            Action::Acquire(client) => self.acquire(&mut state, client),
            Action::Respond(client) => self.respond(&mut state, client),
            Action::RespondStale(client) => {
                let row = state.previous;
                state.clients[client].phase = Phase::Watching { row, watched: 0 };
            }
            Action::TimeOut(client) => self.time_out(&mut state, client),
            Action::Renew(client) => self.renew(&mut state, client),
            Action::Release(client) => self.release(&mut state, client),
            Action::Restart(client) => {
                state.abandon(client);
                state.clients[client] = Client { phase: Phase::Idle, abandoned: None };
            }
            Action::Operate(client) => Self::operate(&mut state, client),
            Action::Proceed(index) => self.proceed(&mut state, index),
            Action::ApplyDelayed(index) => self.apply_delayed(&mut state, index),
            Action::Tick { slips } => {
                for client in 0..CLIENTS {
                    if slips != Some(client) {
                        self.tick(&mut state, client);
                    }
                }
                state.budget.slips -= u8::from(slips.is_some());
            }
            Action::ExpireShadow => state.shadow = Shadow::None,
            Action::Disaster(kind) => Self::apply_fault(&mut state, kind),
        }

        self.check_exclusion(&mut state);
        if self.reduces {
            self.reduce(&mut state);
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        property::all(&self.setup)
    }
}
