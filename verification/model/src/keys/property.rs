//! Properties of the per-key model, and the ghost state that they are judged by.

use stateright::Property;

use super::model::KeyModel;
use super::setup::Setup;
use super::state::{ClientGhost, State, Violation};

pub(super) const UNIQUE: &str = "no ID of a key is issued twice";
pub(super) const ORDERED: &str = "a key's IDs follow the order of calls";
pub(super) const NO_GAP: &str = "only an unknown outcome or an abandoned call leaves a gap";
pub(super) const ONE_COUNTER: &str = "a name has one counter";
pub(super) const NO_FALSE_ALARM: &str = "no client stops without data loss";
pub(super) const STAYS_STOPPED: &str = "a stopped process issues nothing until recovery";

#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    InsertConflict,
    LateInsert,
    EvictedWhileUnknown,
    NotAKey,
    LegacyRefused,
    Stopped,
    IssuedAfterRecovery,
}

impl From<Event> for u16 {
    fn from(event: Event) -> Self {
        event as Self
    }
}

pub(super) fn all(setup: Setup) -> Vec<Property<KeyModel>> {
    let (always, sometimes) = (Property::<KeyModel>::always, Property::<KeyModel>::sometimes);
    let mut all = vec![
        always(NO_GAP, |_, state| state.violation != Some(Violation::Gap)),
        always(ONE_COUNTER, |_, state| state.violation != Some(Violation::TwoCounters)),
        always(NO_FALSE_ALARM, |_, state| state.violation != Some(Violation::FalseAlarm)),
        always(STAYS_STOPPED, |_, state| state.violation != Some(Violation::StopForgotten)),
        sometimes("several IDs are issued", |_, state| state.ghost.issued.count_ones() > 1),
        sometimes("two creators race", |model, _| model.coverage.contains(Event::InsertConflict)),
        sometimes("an abandoned insert is applied", |model, _| {
            model.coverage.contains(Event::LateInsert)
        }),
        sometimes("a key is evicted during an unknown outcome", |model, _| {
            model.coverage.contains(Event::EvictedWhileUnknown)
        }),
    ];
    if setup.requires_unique {
        all.push(always(UNIQUE, |_, state| state.violation != Some(Violation::Duplicate)));
        all.push(always(ORDERED, |_, state| state.violation != Some(Violation::OutOfOrder)));
    }
    if setup.legacy_client {
        all.push(sometimes("either kind of client can take the name", |model, _| {
            model.coverage.contains(Event::NotAKey) && model.coverage.contains(Event::LegacyRefused)
        }));
    }
    if setup.loss.is_some() {
        all.push(sometimes("a client stops", |model, _| model.coverage.contains(Event::Stopped)));
    }
    if setup.recovery.is_some() {
        all.push(sometimes("a recovered key continues", |model, _| {
            model.coverage.contains(Event::IssuedAfterRecovery)
        }));
    }
    all
}

/// Checks the invariants that do not depend on a particular step.
pub(super) fn check_state(state: &State) -> Option<Violation> {
    let accounted = state.clients.iter().fold(state.ghost.issued, |ids, it| ids | it.held());
    if state.ghost.owed & !accounted != 0 && !state.ghost.is_data_lost {
        return Some(Violation::Gap);
    }
    state.row.and(state.other_row).map(|_| Violation::TwoCounters)
}

impl KeyModel {
    pub(super) fn observe_issue(&self, state: &mut State, client: ClientGhost, id: u8) {
        state.violation = if client.has_stopped {
            Some(Violation::StopForgotten)
        } else if !self.setup.requires_unique {
            None
        } else if state.ghost.issued & (1 << id) != 0 {
            Some(Violation::Duplicate)
        } else {
            (id < client.floor).then_some(Violation::OutOfOrder)
        };
        if state.is_key_recovered && id > 1 {
            self.coverage.record(Event::IssuedAfterRecovery);
        }
        state.ghost.issued |= 1 << id;
        state.ghost.highest = state.ghost.highest.max(id);
    }
}
