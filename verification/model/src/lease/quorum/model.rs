//! The quorum lease protocol as a state machine.

use stateright::{Model, Property};

use super::state::{Action, Client, Phase, STORES, State, Violation};
use super::{ONE_HOLDER, Setup, UNIQUE_TOKEN};
use crate::checker::coverage::Coverage;
use crate::lease::event::Event;
use crate::lease::rules::Rules;
use crate::lease::state::{CLIENTS, Condition, Sets, Write};

#[derive(Clone, Debug)]
pub(crate) struct QuorumModel {
    setup: Setup,
    pub(super) rules: Rules,
    pub(super) coverage: Coverage,
}

impl QuorumModel {
    pub(super) fn new(setup: Setup, rules: Rules) -> Self {
        Self { setup, rules, coverage: Coverage::default() }
    }

    fn client_actions(state: &State, client: usize, actions: &mut Vec<Action>) {
        let own = &state.clients[client];
        match own.phase {
            Phase::Idle if state.grants > 0 => {
                let has_changed = |store: usize| {
                    own.seen[store].is_none_or(|observation| observation.row != state.rows[store])
                };
                if (0..STORES).any(has_changed) {
                    actions.push(Action::Poll(client));
                }
                if own.available().count() > STORES / 2 {
                    actions.push(Action::Acquire(client));
                }
            }
            Phase::Idle => {}
            Phase::Acquiring { sent, .. } => {
                let unanswered = (0..STORES).filter(|store| sent.to[*store].is_some());
                actions.extend(unanswered.map(|store| Action::Respond(client, store)));
                actions.push(Action::Release(client));
            }
            Phase::Holding { renewing, .. } => {
                match renewing {
                    Some(renewing) => {
                        let unanswered =
                            (0..STORES).filter(|store| renewing.sent.to[*store].is_some());
                        actions.extend(unanswered.map(|store| Action::Respond(client, store)));
                    }
                    None if state.renewals > 0 => actions.push(Action::Renew(client)),
                    None => {}
                }
                actions.push(Action::Release(client));
            }
        }
    }

    /// Records a violation if two holders share a token, or coexist although no row was lost.
    fn check_exclusion(state: &mut State) {
        let token = |client: &Client| match client.phase {
            Phase::Holding { grant, .. } => Some(grant.token),
            _ => None,
        };
        if let [Some(a), Some(b)] = state.clients.each_ref().map(token) {
            if a == b {
                state.violation = Some(Violation::SharedToken);
            } else if !state.row_lost {
                state.violation = Some(Violation::TwoHolders);
            }
        }
    }

    /// Clears delayed writes and observations that cannot affect future behavior.
    fn reduce(state: &mut State) {
        let known = state.clone();
        if state.losses == 0 {
            state.delayed.retain(|(store, write)| known.may_apply(*store, write));
        }
        state.delayed.sort_unstable_by_key(|(store, write)| (*store, *write));
        if state.grants == 0 {
            state.clients.iter_mut().for_each(|client| client.seen = [None; STORES]);
        }
    }
}

impl State {
    /// Returns whether `write` could ever be applied, assuming that no store loses its row.
    fn may_apply(&self, store: usize, write: &Write) -> bool {
        let Condition::Row { node, .. } = write.condition else {
            return self.rows[store].is_none();
        };
        let sets = |(at, write): &(usize, Write)| {
            *at == store && matches!(write.sets, Sets::All(row) if row.node == node)
        };
        let sent = |client: &Client| match client.phase {
            Phase::Acquiring { grant, sent } => grant.node == node && sent.to[store].is_some(),
            _ => false,
        };
        self.rows[store].is_some_and(|row| row.node == node)
            || self.delayed.iter().any(sets)
            || self.clients.iter().any(sent)
    }
}

impl Model for QuorumModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let Setup { grants, renewals, losses } = self.setup;
        vec![State {
            rows: [None; STORES],
            clients: [Client { seen: [None; STORES], phase: Phase::Idle }; CLIENTS],
            delayed: Vec::new(),
            grants,
            renewals,
            losses,
            uuid_count: 0,
            row_lost: false,
            violation: None,
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.violation.is_some() {
            return;
        }
        for client in 0..CLIENTS {
            Self::client_actions(state, client, actions);
        }
        for (index, (store, write)) in state.delayed.iter().enumerate() {
            if write.matches(state.rows[*store]) {
                actions.push(Action::ApplyDelayed(index));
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
            Action::Poll(client) => Self::poll(&mut state, client),
            Action::Acquire(client) => self.acquire(&mut state, client),
            Action::Respond(client, store) => self.respond(&mut state, client, store),
            Action::Renew(client) => Self::renew(&mut state, client),
            Action::Release(client) => state.release(client),
            Action::ApplyDelayed(index) => {
                let (store, write) = state.delayed.remove(index);
                state.execute(store, &write);
            }
            Action::Tick => (0..CLIENTS).for_each(|client| Self::tick(&mut state, client)),
            Action::Lose(store) => {
                state.rows[store] = None;
                state.row_lost = true;
                state.losses -= 1;
            }
        }
        Self::check_exclusion(&mut state);
        Self::reduce(&mut state);
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let mut all = vec![
            Property::always(ONE_HOLDER, |_, state: &State| {
                state.violation != Some(Violation::TwoHolders)
            }),
            Property::always(UNIQUE_TOKEN, |_, state: &State| {
                state.violation != Some(Violation::SharedToken)
            }),
            Property::sometimes("a client takes over an unreleased lease", |model: &Self, _| {
                model.coverage.contains(Event::TookOver)
            }),
        ];
        if self.setup.losses > 0 {
            all.push(Property::sometimes(
                "two clients hold the lease for a moment",
                |_, state: &State| {
                    let held = |client: &Client| matches!(client.phase, Phase::Holding { .. });
                    state.clients.iter().all(held)
                },
            ));
        }
        all
    }
}
