//! The model: a state machine that a checker explores from end to end.

use stateright::{Model, Property};

use super::super::event::Event;
use super::super::rules::Rules;
use super::super::state::{CLIENTS, Condition, Sets, Write};
use super::state::{Action, Client, Role, STORES, State, Violation};
use super::{ONE_HOLDER, OWN_TOKEN, Setup};
use crate::event::Witnesses;

/// Two clients that want one lease over three stores.
#[derive(Clone, Debug)]
pub(crate) struct Quorum {
    setup: Setup,
    pub(super) rules: Rules,
    witnesses: Witnesses,
}

impl Quorum {
    /// A model of this size under these rules.
    pub(super) fn new(setup: Setup, rules: Rules) -> Self {
        Self { setup, rules, witnesses: Witnesses::default() }
    }

    /// Remembers that this can happen.
    pub(super) fn note(&self, event: Event) {
        self.witnesses.note(event.into());
    }

    fn steps_of(state: &State, client: usize, actions: &mut Vec<Action>) {
        let own = &state.clients[client];
        match own.role {
            Role::Idle if state.grants > 0 => {
                let news = |at: usize| own.seen[at].is_none_or(|sight| sight.row != state.rows[at]);
                if (0..STORES).any(news) {
                    actions.push(Action::Look(client));
                }
                if own.open().count() > STORES / 2 {
                    actions.push(Action::Acquire(client));
                }
            }
            Role::Idle => {}
            Role::Acquiring { sent, .. } => {
                let open = (0..STORES).filter(|store| sent.to[*store].is_some());
                actions.extend(open.map(|store| Action::Answer(client, store)));
                actions.push(Action::Release(client));
            }
            Role::Holding { renewing, .. } => {
                match renewing {
                    Some(renewing) => {
                        let open = (0..STORES).filter(|store| renewing.sent.to[*store].is_some());
                        actions.extend(open.map(|store| Action::Answer(client, store)));
                    }
                    None if state.renewals > 0 => actions.push(Action::Renew(client)),
                    None => {}
                }
                actions.push(Action::Release(client));
            }
        }
    }

    /// Whether both hold the lease, and whether they may.
    fn judge(state: &mut State) {
        let token = |client: &Client| match client.role {
            Role::Holding { grant, .. } => Some(grant.token),
            _ => None,
        };
        if let [Some(a), Some(b)] = state.clients.each_ref().map(token) {
            if a == b {
                state.violation = Some(Violation::OneToken);
            } else if !state.forgot {
                state.violation = Some(Violation::TwoHolders);
            }
        }
    }

    /// Forgets writes that can't be applied any more, and what is only history.
    fn tidy(state: &mut State) {
        let known = state.clone();
        if state.losses == 0 {
            state.late.retain(|(store, write)| known.may_come_to(*store, write));
        }
        state.late.sort_unstable_by_key(|(store, write)| (*store, *write));
        if state.grants == 0 {
            state.clients.iter_mut().for_each(|client| client.seen = [None; STORES]);
        }
    }
}

impl State {
    /// Whether a store's row may some day meet the condition of `write`, if no store forgets.
    fn may_come_to(&self, store: usize, write: &Write) -> bool {
        let Condition::Row { node, .. } = write.condition else {
            return self.rows[store].is_none();
        };
        let sets = |(at, write): &(usize, Write)| {
            *at == store && matches!(write.sets, Sets::All(row) if row.node == node)
        };
        let sent = |client: &Client| match client.role {
            Role::Acquiring { grant, sent } => grant.node == node && sent.to[store].is_some(),
            _ => false,
        };
        self.rows[store].is_some_and(|row| row.node == node)
            || self.late.iter().any(sets)
            || self.clients.iter().any(sent)
    }
}

impl Model for Quorum {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let Setup { grants, renewals, losses } = self.setup;
        vec![State {
            rows: [None; STORES],
            clients: [Client { seen: [None; STORES], role: Role::Idle }; CLIENTS],
            late: Vec::new(),
            grants,
            renewals,
            losses,
            made: 0,
            forgot: false,
            violation: None,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.violation.is_some() {
            return;
        }
        for client in 0..CLIENTS {
            Self::steps_of(state, client, actions);
        }
        for (index, (store, write)) in state.late.iter().enumerate() {
            if write.meets(state.rows[*store]) {
                actions.push(Action::Land(index));
            }
        }
        actions.push(Action::Tick);
        if state.losses > 0 {
            let there = (0..STORES).filter(|store| state.rows[*store].is_some());
            actions.extend(there.map(Action::Lose));
        }
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = before.clone();
        match action {
            Action::Look(client) => Self::look(&mut state, client),
            Action::Acquire(client) => self.acquire(&mut state, client),
            Action::Answer(client, store) => self.answer(&mut state, client, store),
            Action::Renew(client) => Self::renew(&mut state, client),
            Action::Release(client) => state.release(client),
            Action::Land(index) => {
                let (store, write) = state.late.remove(index);
                state.carry(store, &write);
            }
            Action::Tick => (0..CLIENTS).for_each(|client| Self::age(&mut state, client)),
            Action::Lose(store) => {
                (state.rows[store], state.forgot) = (None, true);
                state.losses -= 1;
            }
        }
        Self::judge(&mut state);
        Self::tidy(&mut state);
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut all = vec![
            Property::always(ONE_HOLDER, |_, state: &State| {
                state.violation != Some(Violation::TwoHolders)
            }),
            Property::always(OWN_TOKEN, |_, state: &State| {
                state.violation != Some(Violation::OneToken)
            }),
            Property::sometimes(
                "a client takes over from one that has not released",
                |model: &Self, _| model.witnesses.has(Event::TookOver),
            ),
        ];
        if self.setup.losses > 0 {
            all.push(Property::sometimes(
                "two clients hold the lease for a moment",
                |_, state: &State| {
                    let held = |client: &Client| matches!(client.role, Role::Holding { .. });
                    state.clients.iter().all(held)
                },
            ));
        }
        all
    }
}
