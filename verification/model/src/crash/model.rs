//! The state machine of the crash model, including its faults and the operator.

use stateright::{Model, Property};

use super::property;
use super::setup::{Flaw, Setup};
use super::state::{Directory, Operator, Phase, SERVERS, Server, State, Store};
use super::truncation::{create, truncate};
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
    /// A `TRUNCATE` removes the row, the declaration and the recorded start times.
    Truncate,
    /// The operator takes the next step of the recovery from the `TRUNCATE`.
    Restore,
    /// A server creates the missing sequence from its start.
    Create(usize),
    /// A server restores the declaration. Occurs only with `Flaw::DeclarationCopiedBack`.
    CopyDeclaration(usize),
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

    /// Takes the next step of a drop, which succeeds only when it is on disk (S36).
    fn drop_sequence(&self, state: &mut State) -> Option<()> {
        state.operator = match state.operator {
            Operator::Flag => {
                state.write(|store| store.is_dropped = true);
                if self.has(Flaw::DropUnsynced) {
                    Operator::Done
                } else {
                    Operator::Sync(state.start)
                }
            }
            Operator::Sync(start) if start == state.start => {
                state.unsynced.clear();
                Operator::Done
            }
            Operator::Sync(_) => Operator::Flag,
            Operator::Done => return None,
        };
        Some(())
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

impl Model for CrashModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let store = Store { has_row: true, is_declared: true, ..Store::default() };
        let mut state = State { store, ..State::default() };
        state.write(|store| store.recorded = Some(0));
        if !self.has(Flaw::DeclarationUnsynced) {
            state.unsynced.clear();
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
        if self.setup.truncate {
            actions.extend([Action::Truncate, Action::Restore]);
            for server in 0..SERVERS {
                actions.extend([Action::Create(server), Action::CopyDeclaration(server)]);
            }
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
            Action::Drop => self.drop_sequence(&mut state)?,
            Action::Truncate => truncate(&mut state)?,
            Action::Restore => self.restore(&mut state)?,
            Action::Create(server) => create(&mut state, server)?,
            Action::CopyDeclaration(server) => self.copy_declaration(&mut state, server)?,
        }
        self.forget_unused(&mut state);
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        property::all(self.setup)
    }
}
