//! The state machine of the crash model, including its faults and the operator.

use stateright::{Model, Property};

use super::property;
use super::setup::{Flaw, Setup};
use super::state::{Directory, Operator, Phase, SERVERS, Server, State};
use crate::checker::coverage::Coverage;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// A server takes the next step of its current phase.
    Step(usize),
    /// A server begins an automatic recovery.
    Recover(usize),
    Restart {
        server: usize,
        keeps_directory: bool,
    },
    /// The cluster crashes and restarts with only the first `kept` of its unsynced writes.
    Crash {
        kept: usize,
    },
    Drop,
}

/// Each transition returns `None` if it is not enabled in the given state.
#[derive(Clone, Debug)]
pub(super) struct CrashModel {
    pub(super) setup: Setup,
    pub(super) coverage: Coverage,
    flaw: Option<Flaw>,
}

impl CrashModel {
    pub(super) fn new(setup: Setup, flaw: Option<Flaw>) -> Self {
        Self { setup, flaw, coverage: Coverage::default() }
    }

    pub(super) fn has(&self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }

    /// Returns whether every ID has been reserved, and then issued or burned.
    fn is_finished(&self, state: &State) -> bool {
        let owns_id = |server: &Server| {
            matches!(
                server.phase,
                Phase::Syncing(_) | Phase::Confirmed(_) | Phase::Raised(_) | Phase::Checked(_)
            )
        };
        state.reservations == self.setup.reservations && !state.servers.iter().any(owns_id)
    }

    /// Merges equivalent states by clearing what no later step reads. This includes the versions of
    /// the store that no crash within the setup's bounds can return to.
    fn forget_unused(&self, state: &mut State) {
        for server in state.servers.iter_mut().filter(|server| server.phase == Phase::Idle) {
            server.view = 0;
            server.follows_drop = false;
        }
        if state.start == self.setup.crashes {
            state.unsynced.clear();
            state.store.reserved = 0;
        }
        let reserved = state.store.reserved;
        state.unsynced.retain(|earlier| reserved - earlier.reserved <= self.setup.lost_ids);
    }
}

fn crash(state: &mut State, kept: usize) {
    state.store = state.unsynced.get(kept).copied().unwrap_or(state.store);
    state.store.reserved = 0;
    state.unsynced.clear();
    state.start += 1;
}

fn restart(state: &mut State, server: usize, keeps_directory: bool) {
    state.restarts += 1;
    state.servers[server] = Server::default();
    if !keeps_directory {
        state.hosts[server] = Directory::default();
    }
}

fn drop_sequence(state: &mut State) -> Option<()> {
    state.operator = match state.operator {
        Operator::Record => Operator::Flag,
        Operator::Flag => {
            state.write(|store| store.is_dropped = true);
            Operator::Done
        }
        Operator::Done => return None,
    };
    Some(())
}

impl Model for CrashModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut state = State::default();
        if self.setup.declared {
            state.write(|store| store.recorded = Some(0));
            if !self.has(Flaw::DeclarationUnsynced) {
                state.unsynced.clear();
            }
        } else if !self.setup.first_use {
            state.store.recorded = Some(0);
            state.hosts = [Directory { recorded: Some(0), ..Directory::default() }; SERVERS];
            state.servers = [Server { phase: Phase::Idle, ..Server::default() }; SERVERS];
        }
        vec![state]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.violation.is_some() || self.is_finished(state) {
            return;
        }
        for server in 0..SERVERS {
            actions.extend([Action::Step(server), Action::Recover(server)]);
            if state.restarts < self.setup.restarts {
                let restart = |keeps_directory| Action::Restart { server, keeps_directory };
                actions.extend([true, false].map(restart));
            }
        }
        if state.start < self.setup.crashes {
            actions.extend((0..=state.unsynced.len()).map(|kept| Action::Crash { kept }));
        }
        if self.setup.drop {
            actions.push(Action::Drop);
        }
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = before.clone();
        match action {
            Action::Step(server) => state.servers[server].phase = self.step(&mut state, server)?,
            Action::Recover(server) => {
                state.servers[server].phase = self.recover(&mut state, server)?;
            }
            Action::Restart { server, keeps_directory } => {
                restart(&mut state, server, keeps_directory);
            }
            Action::Crash { kept } => crash(&mut state, kept),
            Action::Drop => drop_sequence(&mut state)?,
        }
        self.forget_unused(&mut state);
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        property::all(self.setup)
    }
}
