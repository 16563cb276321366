//! The model: a state machine that a checker explores from end to end.

use stateright::{Model, Property};

use super::event::Event;
use super::property;
use super::rules::{Rules, Token};
use super::setup::{Pace, Setup};
use super::state::{
    Action, CLIENTS, Client, Fence, Form, LATE, Lease, Left, OPERATIONS, Role, Row, Sets, Shadow,
    State, Violation,
};
use crate::event::Witnesses;
use crate::setup::Kind;

/// The ttl of every lease, in ticks.
pub(crate) const TTL: u8 = 2;

/// Two clients that want one lease.
#[derive(Clone, Debug)]
pub(crate) struct Leases {
    pub(crate) setup: Setup,
    pub(crate) rules: Rules,
    pub(super) form: Form,
    /// Whether it forgets what can't matter any more; only a test that compares the two says no.
    pub(super) tidies: bool,
    pub(super) witnesses: Witnesses,
}

impl Leases {
    /// A model of this size under these rules.
    pub(crate) fn new(setup: Setup, rules: Rules) -> Self {
        let ranked = setup.dated && rules.token == Token::Raised;
        let form = if ranked { Form::Ranked } else { Form::Renamed };
        Self { setup, rules, form, tidies: true, witnesses: Witnesses::default() }
    }

    /// Remembers that this can happen.
    pub(crate) fn note(&self, event: Event) {
        self.witnesses.note(event.into());
    }

    /// L10: how long a rival watches a row that doesn't change.
    pub(crate) fn patience(&self) -> u8 {
        match self.setup.pace {
            Pace::Even => TTL,
            Pace::Slips => TTL + u8::from(self.rules.allowance),
            Pace::Any => 0,
        }
    }

    fn steps_of(&self, state: &State, client: usize, actions: &mut Vec<Action>) {
        let own = &state.clients[client];
        let idle = Client { role: Role::Idle, doubted: None };
        match own.role {
            Role::Idle if state.left.grants > 0 => actions.push(Action::Look(client)),
            Role::Idle => {}
            Role::Looking { .. } | Role::Checking { .. } => {
                actions.push(Action::Answer(client));
                let looks = matches!(own.role, Role::Looking { .. });
                if looks && self.setup.lags && state.previous != state.row {
                    actions.push(Action::AnswerLate(client));
                }
            }
            Role::Watching { row, .. } => {
                if state.left.grants > 0 && self.may_acquire(own) {
                    actions.push(Action::Acquire(client));
                }
                if state.left.grants > 0 && row != state.row {
                    actions.push(Action::Look(client));
                }
            }
            Role::Acquiring { .. } => {
                actions.extend([Action::Answer(client), Action::TimeOut(client)]);
            }
            Role::Holding(lease) => Self::steps_of_holder(state, client, &lease, actions),
        }
        if *own != idle {
            actions.push(Action::Restart(client));
        }
    }

    fn steps_of_holder(state: &State, client: usize, lease: &Lease, actions: &mut Vec<Action>) {
        if lease.renewing.is_some() {
            actions.extend([Action::Answer(client), Action::TimeOut(client)]);
        } else if state.left.renewals > 0 {
            actions.push(Action::Renew(client));
        }
        if lease.left > 0 {
            actions.push(Action::Release(client));
            if state.left.operations > 0 {
                actions.push(Action::Operate(client));
            }
        }
    }

    fn ticks(&self, state: &State, actions: &mut Vec<Action>) {
        let runs = |client: &Client| !matches!(client.role, Role::Idle);
        if self.setup.pace == Pace::Any || !state.clients.iter().any(runs) {
            return;
        }
        actions.push(Action::Tick { slips: None });
        if state.left.slips > 0 {
            actions.extend((0..CLIENTS).map(|client| Action::Tick { slips: Some(client) }));
        }
    }

    fn disasters(&self, state: &State, actions: &mut Vec<Action>) {
        let kinds = self.setup.kinds;
        let Some(row) = state.row.filter(|_| state.left.disasters > 0) else {
            return;
        };
        let clear = state.shadow == Shadow::None;
        let possible = [
            (Kind::Lose, true),
            (Kind::Restore, state.previous.is_some_and(|previous| previous != row)),
            (Kind::Break, !row.free),
            (Kind::Shadow, clear),
            (Kind::BriefShadow, clear),
        ];
        let possible = possible.into_iter().filter(|(kind, can)| *can && kinds.has(*kind));
        actions.extend(possible.map(|(kind, _)| Action::Disaster(kind)));
    }

    fn suffer(state: &mut State, kind: Kind) {
        state.left.disasters -= 1;
        match (kind, state.row) {
            (Kind::Shadow, _) => return state.shadow = Shadow::Lasting,
            (Kind::BriefShadow, _) => return state.shadow = Shadow::Brief,
            (Kind::Restore, _) => state.put(state.previous),
            (Kind::Break, Some(row)) => {
                let own = state.make(CLIENTS);
                let token = row.token + 1;
                state.put(Some(Row { token, node: own, renewal: own, free: true }));
            }
            _ => state.put(None),
        }
        state.shadow = Shadow::None;
        for client in &mut state.clients {
            if let Role::Holding(lease) = &mut client.role {
                lease.tampered = true;
            }
        }
    }

    fn land(&self, state: &mut State, index: usize) {
        let Some(write) = state.late[index].take() else {
            return;
        };
        state.carry(&write);
        let awaited = |client: &Client| match (client.role, write.sets) {
            (Role::Checking { grant, .. }, Sets::All(row)) => grant == row,
            _ => false,
        };
        if state.clients.iter().any(awaited) {
            self.note(Event::AppliedUnheard);
        }
    }

    /// Whether both clients hold the lease, and the row gave them no reason to.
    fn judge(&self, state: &mut State) {
        let holds = |client: &Client| match client.role {
            Role::Holding(lease) if lease.left > 0 => Some(lease.tampered),
            _ => None,
        };
        if let [Some(a), Some(b)] = state.clients.each_ref().map(holds) {
            if a || b {
                self.note(Event::HeldTwice);
            } else if self.setup.pace != Pace::Any && state.violation.is_none() {
                state.violation = Some(Violation::TwoHolders);
            }
        }
    }
}

impl Model for Leases {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let Setup { grants, renewals, operations, disasters, .. } = self.setup;
        let slips = u8::from(self.setup.pace == Pace::Slips);
        vec![State {
            row: None,
            previous: None,
            shadow: Shadow::None,
            clients: [Client { role: Role::Idle, doubted: None }; CLIENTS],
            late: [None; LATE],
            fence: Fence { token: 0, raised_by: None },
            operations: [None; OPERATIONS],
            left: Left { grants, renewals, operations, slips, disasters },
            clock: 0,
            made: [0; CLIENTS + 1],
            violation: None,
            form: self.form,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.violation.is_some() {
            return;
        }
        for client in 0..CLIENTS {
            self.steps_of(state, client, actions);
        }
        for (index, operation) in state.operations.iter().enumerate() {
            if operation.is_some() {
                actions.push(Action::Proceed(index));
            }
        }
        for (index, write) in state.late.iter().enumerate() {
            if write.is_some_and(|write| write.meets(state.row)) {
                actions.push(Action::Land(index));
            }
        }
        self.ticks(state, actions);
        if state.shadow == Shadow::Brief {
            actions.push(Action::Expire);
        }
        self.disasters(state, actions);
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = *before;
        match action {
            Action::Look(client) => state.clients[client].role = Role::Looking { waited: 0 },
            Action::Acquire(client) => self.acquire(&mut state, client),
            Action::Answer(client) => self.answer(&mut state, client),
            Action::AnswerLate(client) => {
                let row = state.previous;
                state.clients[client].role = Role::Watching { row, watched: 0 };
            }
            Action::TimeOut(client) => self.time_out(&mut state, client),
            Action::Renew(client) => self.renew(&mut state, client),
            Action::Release(client) => self.release(&mut state, client),
            Action::Restart(client) => {
                state.abandon(client);
                state.clients[client] = Client { role: Role::Idle, doubted: None };
            }
            Action::Operate(client) => Self::operate(&mut state, client),
            Action::Proceed(index) => self.proceed(&mut state, index),
            Action::Land(index) => self.land(&mut state, index),
            Action::Tick { slips } => {
                let notice = (0..CLIENTS).filter(|client| slips != Some(*client));
                notice.for_each(|client| self.age(&mut state, client));
                state.left.slips -= u8::from(slips.is_some());
            }
            Action::Expire => state.shadow = Shadow::None,
            Action::Disaster(kind) => Self::suffer(&mut state, kind),
        }
        self.judge(&mut state);
        if self.tidies {
            self.tidy(&mut state);
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        property::all(&self.setup)
    }
}
