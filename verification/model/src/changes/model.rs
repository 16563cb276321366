//! The state machine of a change of protection.

use stateright::{Model, Property};

use super::{Change, Flaw};
use crate::checker::trace::{Trace, client_name};

pub(super) const UNIQUE: &str = "no ID is issued twice";
const IDS: u8 = 3;

/// The ID that was issued and lost before [`Change::AddAfterRestore`].
const LOST_ID: u8 = 1;

/// The indexes of the two clients, and of their watermark stores.
const OLD: usize = 0;
const NEW: usize = 1;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Declared {
    #[default]
    Old,
    Suspended,
    New,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Database {
    value: u8,
    declared: Declared,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Client {
    #[default]
    Idle,
    Reserving,
    Claiming(u8),
    Checking(u8),
}

/// The command's next step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Command {
    #[default]
    Suspend,
    Wait,
    Transfer,
    Sync,
    Choose,
    Declare,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct State {
    store: Database,
    disk: Database,
    independents: [Database; 2],
    clients: [Client; 2],
    command: Command,
    /// Whether client A can still act on an earlier read of the declaration.
    is_cached: bool,
    /// Whether lost writes stop the clients that do not claim. The others repair the row.
    is_stopped: bool,
    /// Ghost state: the last ID that was issued under skipping.
    skipped: u8,
    /// Ghost state: for each client, one bit for each issued ID.
    issued: [u8; 2],
    has_duplicate: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Client(usize),
    Command,
    Kill,
    Recreate,
    Restore,
    Stop,
    Lose(Database),
}

#[derive(Clone, Debug)]
pub(super) struct ChangeModel {
    pub(super) change: Change,
    pub(super) flaw: Option<Flaw>,
}

impl ChangeModel {
    fn has(&self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }

    fn skips(&self, index: usize) -> bool {
        match self.change {
            Change::Add | Change::AddAfterRestore => index == OLD,
            Change::Remove | Change::RemoveOrRecreate | Change::RemoveAndRestore => index == NEW,
            Change::Replace => false,
        }
    }

    /// Returns whether the store has left a watermark store that has no record of that.
    fn is_disputed(&self, state: &State) -> bool {
        self.change == Change::RemoveOrRecreate
            && state.store.declared == Declared::New
            && state.independents[OLD].declared != Declared::New
            && !self.has(Flaw::LatestObeyed)
    }

    /// Returns whether the store declares claims that the watermark store knows to have ended.
    fn has_lost_removal(&self, state: &State) -> bool {
        self.change == Change::RemoveAndRestore
            && state.store.declared == Declared::Old
            && state.independents[OLD].declared == Declared::New
            && !self.has(Flaw::LostRemovalObeyed)
    }

    fn may_reserve(&self, state: &mut State, index: usize) -> bool {
        let declared = state.store.declared.max(state.independents[index].declared);
        if index == NEW && self.change == Change::RemoveAndRestore {
            let declared = declared.max(state.independents[OLD].declared);
            return declared == Declared::New && !self.has_lost_removal(state) && !state.is_stopped;
        }
        if index == NEW {
            return declared == Declared::New && !self.is_disputed(state);
        }
        state.is_cached |= declared == Declared::Old;
        state.is_cached && !state.is_stopped
    }

    fn step_client(&self, state: &mut State, index: usize) -> Option<(Client, String)> {
        let client = state.clients[index];
        let watermark = state.independents[index].value;
        Some(match client {
            Client::Idle if !self.may_reserve(state, index) => return None,
            Client::Idle => (Client::Reserving, "reads the declaration".to_owned()),
            Client::Reserving => {
                let floor = if self.skips(index) { state.skipped } else { watermark };
                let id = state.store.value.max(floor) + 1;
                if id > IDS {
                    return None;
                }

                state.store.value = id;
                let next =
                    if self.skips(index) { Client::Checking(id) } else { Client::Claiming(id) };
                (next, format!("reserves ID {id}"))
            }
            Client::Claiming(id) if watermark < id => {
                state.independents[index].value = id;
                (Client::Checking(id), format!("claims ID {id}"))
            }
            Client::Checking(id)
                if self.may_reserve(state, index) || self.has(Flaw::LateClaimOwned) =>
            {
                state.has_duplicate = (state.issued[OLD] | state.issued[NEW]) & (1 << id) != 0;
                state.issued[index] |= 1 << id;
                if self.skips(index) {
                    state.skipped = id;
                }
                (Client::Idle, format!("ISSUES ID {id}"))
            }
            Client::Claiming(id) | Client::Checking(id) => (Client::Idle, format!("BURNS ID {id}")),
        })
    }

    fn step_command(&self, state: &mut State) -> (Command, &'static str) {
        let is_disputed = self.is_disputed(state);
        let issued = state.issued[OLD] | state.issued[NEW];
        let last_id = (1..=IDS).rfind(|id| issued & (1 << id) != 0).unwrap_or(0);
        let State { store, independents: [old, new], .. } = state;
        let tells_old = !self.skips(OLD) && !self.has(Flaw::OldStoreUntold);

        match state.command {
            Command::Suspend if is_disputed => {
                store.declared = Declared::Old;
                old.declared = Declared::Old;
                state.disk = *store;
                (Command::Suspend, "is refused, and the operator declares claims again")
            }
            Command::Suspend if state.is_stopped && !self.has(Flaw::StopIgnored) => {
                store.value = last_id;
                state.is_stopped = false;
                state.disk = *store;
                (Command::Suspend, "is refused, and the operator recovers the store")
            }
            Command::Suspend if store.declared.max(old.declared) == Declared::New => {
                (Command::Declare, "finds the new declaration")
            }
            Command::Suspend => {
                *store = Database {
                    value: store.value.max(state.skipped),
                    declared: Declared::Suspended,
                };
                if tells_old {
                    old.declared = Declared::Suspended;
                }
                let waits = !self.has(Flaw::SuspensionUnawaited);
                let next = if waits { Command::Wait } else { Command::Transfer };
                (next, "suspends the declaration")
            }
            Command::Wait => {
                state.is_cached = false;
                let next = if self.skips(OLD) { Command::Sync } else { Command::Transfer };
                (next, "waits for the clients")
            }
            Command::Transfer if self.has(Flaw::Unrepaired) => (Command::Sync, "omits the repair"),
            Command::Transfer if self.skips(NEW) || self.has(Flaw::CopiedThroughStore) => {
                store.value = store.value.max(old.value);
                (Command::Sync, "repairs the store")
            }
            Command::Transfer => {
                new.value = new.value.max(old.value);
                (Command::Choose, "copies the old watermark store")
            }
            Command::Sync if self.has(Flaw::CopiedThroughStore) => {
                new.value = new.value.max(store.value);
                (Command::Choose, "fills the new watermark store")
            }
            Command::Sync if self.has(Flaw::Unsynced) => (Command::Choose, "ignores the disk"),
            Command::Sync => {
                state.disk = *store;
                (Command::Choose, "waits for the disk")
            }
            Command::Choose => {
                let decider = if tells_old { old } else { store };
                decider.declared = Declared::New;
                (Command::Declare, "ends the suspension")
            }
            Command::Declare => {
                store.declared = Declared::New;
                if !self.skips(NEW) {
                    new.declared = Declared::New;
                }
                (Command::Suspend, "writes the new declaration everywhere")
            }
        }
    }

    fn step(&self, mut state: State, action: Action) -> Option<(State, String)> {
        let text = match action {
            Action::Client(index) => {
                let (next, text) = self.step_client(&mut state, index)?;
                state.clients[index] = next;
                format!("{} {text}.", client_name(index))
            }
            Action::Command if self.has_lost_removal(&state) => return None,
            Action::Command => {
                let (next, text) = self.step_command(&mut state);
                state.command = next;
                format!("The command {text}.")
            }
            Action::Kill => {
                state.command = Command::Suspend;
                "The command is KILLED.".to_owned()
            }
            Action::Recreate => {
                state.store = Database { value: 0, declared: Declared::New };
                state.disk = state.store;
                "The store is RECREATED, and declares skipping.".to_owned()
            }
            Action::Restore => {
                (state.store, state.disk, state.skipped) = Default::default();
                "The store is RESTORED.".to_owned()
            }
            Action::Stop => {
                state.store.declared = Declared::New;
                state.is_stopped = true;
                state.disk = state.store;
                "A client or the command stops the sequence.".to_owned()
            }
            Action::Lose(earlier) => {
                state.store = earlier;
                // S24: whoever watches the nodes starts over.
                for index in [OLD, NEW].into_iter().filter(|index| self.skips(*index)) {
                    state.clients[index] = Client::Idle;
                    if !matches!(state.command, Command::Choose | Command::Declare) {
                        state.command = Command::Suspend;
                    }
                }
                "The store GOES BACK.".to_owned()
            }
        };
        Some((state, text))
    }
}

impl Model for ChangeModel {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let is_stopped = self.change == Change::AddAfterRestore;
        let issued = [u8::from(is_stopped) << LOST_ID, 0];
        vec![State { is_stopped, issued, ..State::default() }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let State { store, disk, has_duplicate: false, .. } = *state else { return };
        actions.extend([Action::Client(OLD), Action::Client(NEW), Action::Command, Action::Kill]);
        let is_protected = state.independents[OLD].declared != Declared::New;
        if self.change == Change::RemoveOrRecreate
            && state.command == Command::Suspend
            && is_protected
        {
            actions.push(Action::Recreate);
        }
        let is_idle = state.command == Command::Suspend && state.clients == [Client::Idle; 2];
        if self.change == Change::RemoveAndRestore && is_idle && !is_protected {
            actions.push(Action::Restore);
        }
        if self.has_lost_removal(state) {
            actions.push(Action::Stop);
        }
        for declared in [Declared::Old, Declared::Suspended, Declared::New] {
            if (disk.declared..=store.declared).contains(&declared) {
                let lose = |value| Action::Lose(Database { value, declared });
                actions.extend((disk.value..=store.value).map(lose));
            }
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        self.step(*state, action).map(|(state, _)| state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always(UNIQUE, |_, state| !state.has_duplicate),
            Property::<Self>::sometimes("both clients issue IDs", |_, state| {
                !state.issued.contains(&0)
            }),
        ]
    }
}

impl Trace for ChangeModel {
    fn describe_step(&self, before: &State, action: Action, _: &State) -> String {
        self.step(*before, action).expect("the step should be possible").1
    }

    fn describe_store(&self, state: &State) -> String {
        let State { store, independents: [old, new], .. } = state;
        format!("row={} ({:?}) old={} new={}", store.value, store.declared, old.value, new.value)
    }

    fn describe_violation(&self, _: &State) -> String {
        "An ID was issued twice".to_owned()
    }
}
