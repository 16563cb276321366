//! The state machine and the properties of the model of claims.

use stateright::{Model, Property};

use super::faults::Fault;
use super::setup::{Feature, Flaw, Losses, Setup};
use super::state::{Database, Declaration, End, State, Step, bits};

pub(super) const UNIQUE: &str = "no ID is issued twice";
pub(super) const BOTH_LOST: &str = "an ID is issued twice only if both databases lost it";
pub(super) const CONSECUTIVE: &str = "keys are consecutive";
pub(super) const CONTINUES: &str = "one loss needs no operator";
pub(super) const HEEDS_HOST: &str = "a detected double loss repeats no ID";

/// While a database is split, `copy` is the one that a request reaches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Client {
        index: usize,
        copy: usize,
    },
    /// A client begins an attempt without reading the watermark store.
    Resume {
        index: usize,
        knows_other_lineage: bool,
    },
    Move {
        copy: usize,
    },
    Reconcile {
        copy: usize,
    },
    Deliver {
        copy: usize,
    },
    Create {
        copy: usize,
    },
    TimeOut(usize),
    Abandon(usize),
    /// A client's claim takes so long that a reconciliation no longer waits for it.
    Stall(usize),
    Declare,
    Fault(Fault),
}

#[derive(Clone, Debug)]
pub(super) struct ClaimModel {
    pub(super) setup: Setup,
    pub(super) flaw: Option<Flaw>,
}

impl ClaimModel {
    pub(super) fn has(&self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }

    pub(super) fn with(&self, feature: Feature) -> bool {
        self.setup.features.contains(&feature)
    }

    /// Returns whether a write must wait for the claims up to `value`. Where faults occur, the
    /// wait can expire at any time.
    pub(super) fn awaits_claims(&self, state: &State, value: u8) -> bool {
        self.setup.losses == Losses::None && state.independents[0].furthest() < value
    }
}

impl Model for ClaimModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut state = State { is_declared: !self.with(Feature::Init), ..State::default() };
        state.rows[0].declaration =
            if state.is_declared { Declaration::Independent } else { Declaration::Off };
        state.independents[0].listed = [true, !self.with(Feature::Key)];
        state.damaged = self.with(Feature::Init).then_some(Database::Independent);
        vec![state]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.end.is_some() {
            return;
        }
        for copy in 0..=usize::from(state.split.is_some()) {
            actions.extend([0, 1].map(|index| Action::Client { index, copy }));
            actions.extend(self.with(Feature::Move).then_some(Action::Move { copy }));
            actions.extend(self.with(Feature::Reconcile).then_some(Action::Reconcile { copy }));
            actions.extend(self.with(Feature::Creation).then_some(Action::Create { copy }));
            actions.extend(state.delayed.map(|_| Action::Deliver { copy }));
        }
        for (index, client) in state.clients.iter().enumerate() {
            let resume = |knows_other_lineage| Action::Resume { index, knows_other_lineage };
            if self.with(Feature::Key) && self.with(Feature::NewTables) {
                actions.extend([false, true].map(resume));
            } else {
                actions.push(resume(!self.with(Feature::Key)));
            }
            if client.step == Step::Claiming && self.with(Feature::Timeouts) {
                actions.extend([Action::TimeOut(index), Action::Abandon(index)]);
            }
            if client.step == Step::Claiming && !client.is_slow && self.with(Feature::SlowClaims) {
                actions.push(Action::Stall(index));
            }
        }
        actions.extend((!state.is_declared).then_some(Action::Declare));
        actions.extend(self.faults(state).into_iter().map(Action::Fault));
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = *before;
        match action {
            Action::Client { index, copy } => _ = self.step_client(&mut state, index, copy)?,
            Action::Resume { index, knows_other_lineage } => {
                self.resume(&mut state, index, knows_other_lineage)?;
            }
            Action::Move { copy } => state.mover = self.step_mover(&mut state, copy)?,
            Action::Reconcile { copy } => self.reconcile(&mut state, copy)?,
            Action::Deliver { copy } => {
                let range = state.delayed.take()?;
                self.store_claim(state.independent(copy), range, None);
            }
            Action::Create { copy } => {
                let row = state.row(copy);
                if row.value != 0 {
                    return None;
                }
                row.lineage ^= 1;
            }
            Action::TimeOut(index) => {
                state.delayed = Some(state.clients[index].range);
                if self.has(Flaw::TimeoutOwned) {
                    state.clients[index].step = Step::Checking;
                }
            }
            Action::Abandon(index) => state.finish(index),
            Action::Stall(index) => state.clients[index].is_slow = true,
            Action::Declare => self.declare(&mut state),
            Action::Fault(fault) => self.inject(&mut state, fault),
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let always = Property::<Self>::always;
        let sometimes = Property::<Self>::sometimes;

        let mut properties = vec![
            always(CONSECUTIVE, |_, state| state.end != Some(End::Gap)),
            always(CONTINUES, |_, state| state.end != Some(End::Stop) || !state.lost.contains(&0)),
            sometimes("every ID is issued", |model, state| {
                state.issued == bits(0, model.setup.ids)
            }),
        ];

        if self.setup.losses == Losses::Both {
            properties.push(always(BOTH_LOST, |_, state| {
                !matches!(state.end, Some(End::Duplicate { is_excused: false, .. }))
            }));
            properties.push(always(HEEDS_HOST, |_, state| {
                !matches!(state.end, Some(End::Duplicate { was_warned: true, .. }))
            }));
        } else {
            properties
                .push(always(UNIQUE, |_, state| !matches!(state.end, Some(End::Duplicate { .. }))));
        }

        let store_loses_data = !matches!(self.setup.losses, Losses::None | Losses::Independent);
        if store_loses_data && !self.with(Feature::Unconfigured) {
            properties.push(sometimes("a client reserves an ID that was issued", |_, state| {
                state
                    .clients
                    .iter()
                    .any(|client| bits(client.range.old, client.range.new) & state.issued != 0)
            }));
        }

        if self.with(Feature::SlowClaims) {
            properties.push(sometimes("a slow claim outlasts a reconciliation", |_, state| {
                let is_reconciled = state.reconciliation.is_some_and(|it| it.is_current);
                is_reconciled && state.overlaps != [false; 3]
            }));
        }
        properties
    }
}
