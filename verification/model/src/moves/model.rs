//! The state machine and the properties of the model of drops and moves.

use stateright::{Model, Property};

use super::setup::{Flaw, Setup};

pub(super) const UNIQUE: &str = "no ID is issued twice";
pub(super) const ONE_SUCCEEDS: &str = "one move succeeds";

/// The next step of a move.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Mover {
    #[default]
    Starting,
    Locking,
    Checking,
    Withdrawing,
    Recording,
    Dropping,
    Copying,
    Done,
    Refused,
}

/// The next step of the client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Client {
    #[default]
    Idle,
    Writing,
    /// About to read the row, after reserving this ID.
    Confirming(u8),
    Stopped,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct State {
    pub(super) value: u8,
    pub(super) is_dropped: bool,
    /// Whether each move has an open lock.
    pub(super) locks: [bool; 2],
    /// The store instance in which the move was recorded outside the store.
    pub(super) departure: Option<u8>,
    pub(super) instance: u8,
    pub(super) was_restored: bool,
    pub(super) movers: [Mover; 2],
    pub(super) client: Client,
    /// Ghost state: one bit for each issued ID.
    issued: u16,
    pub(super) has_duplicate: bool,
}

impl State {
    fn issue(&mut self, id: u8) {
        self.has_duplicate |= self.issued & (1 << id) != 0;
        self.issued |= 1 << id;
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Move(usize),
    Reserve,
    Restore { has_new_tables: bool },
}

#[derive(Clone, Debug)]
pub(super) struct MoveModel {
    pub(super) setup: Setup,
    pub(super) flaw: Option<Flaw>,
}

impl MoveModel {
    fn has(&self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }

    fn sees_departure(&self, state: &State) -> bool {
        let applies = |instance| instance == state.instance || !self.has(Flaw::EntryKeptToInstance);
        state.departure.is_some_and(applies)
    }

    fn step_mover(&self, state: &mut State, index: usize) -> Option<Mover> {
        let has_rival = state.locks[1 - index];
        Some(match state.movers[index] {
            Mover::Starting if has_rival || self.sees_departure(state) => Mover::Refused,
            Mover::Starting => Mover::Locking,
            Mover::Locking => {
                state.locks[index] = true;
                if self.has(Flaw::LockUnchecked) { Mover::Recording } else { Mover::Checking }
            }
            Mover::Checking if has_rival => Mover::Withdrawing,
            Mover::Checking => Mover::Recording,
            Mover::Withdrawing => {
                state.locks[index] = false;
                if self.has(Flaw::LockAbandoned) { Mover::Refused } else { Mover::Starting }
            }
            Mover::Recording => {
                state.departure = Some(state.instance);
                Mover::Dropping
            }
            Mover::Dropping => {
                state.is_dropped = true;
                Mover::Copying
            }
            Mover::Copying => {
                state.issue(state.value + 1);
                Mover::Done
            }
            Mover::Done | Mover::Refused => return None,
        })
    }

    fn step_client(&self, state: &mut State) -> Option<Client> {
        Some(match state.client {
            Client::Idle if state.value == self.setup.reservations => return None,
            Client::Idle if self.sees_departure(state) && !self.has(Flaw::JournalUnread) => {
                Client::Stopped
            }
            Client::Idle => Client::Writing,
            // The write's condition does not test whether the row is dropped.
            Client::Writing => {
                state.value += 1;
                Client::Confirming(state.value)
            }
            Client::Confirming(_) if state.is_dropped && !self.has(Flaw::DropUnread) => {
                Client::Stopped
            }
            Client::Confirming(id) => {
                state.issue(id);
                Client::Idle
            }
            Client::Stopped => return None,
        })
    }
}

fn restore(state: &mut State, has_new_tables: bool) -> Option<()> {
    let is_at_rest =
        |mover: &Mover| matches!(mover, Mover::Starting | Mover::Done | Mover::Refused);
    let is_quiet = state.movers.iter().all(is_at_rest)
        && matches!(state.client, Client::Idle | Client::Stopped);
    (is_quiet && state.is_dropped && !state.was_restored).then(|| {
        (state.is_dropped, state.locks, state.was_restored) = (false, [false; 2], true);
        state.instance = has_new_tables.into();
        // A client that has stopped is restarted.
        state.client = Client::Idle;
    })
}

impl Model for MoveModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![State::default()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if !state.has_duplicate {
            actions.extend([Action::Move(0), Action::Move(1), Action::Reserve]);
            actions.extend([false, true].map(|has_new_tables| Action::Restore { has_new_tables }));
        }
    }

    fn next_state(&self, before: &State, action: Action) -> Option<State> {
        let mut state = *before;
        match action {
            Action::Move(index) => state.movers[index] = self.step_mover(&mut state, index)?,
            Action::Reserve => state.client = self.step_client(&mut state)?,
            Action::Restore { has_new_tables } => restore(&mut state, has_new_tables)?,
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        let always = Property::<Self>::always;
        let sometimes = Property::<Self>::sometimes;
        vec![
            always(UNIQUE, |_, state| !state.has_duplicate),
            always(ONE_SUCCEEDS, |_, state| state.movers != [Mover::Refused; 2]),
            sometimes("both moves withdraw", |_, state| state.movers == [Mover::Withdrawing; 2]),
            sometimes("the client stops after a restore", |_, state| {
                state.was_restored && state.client == Client::Stopped
            }),
        ]
    }
}
