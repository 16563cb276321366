//! Properties of the per-key model, and the ghost state that they are judged by.

use stateright::Property;

use super::model::KeyModel;
use super::setup::{Claim, Locations, Loss, Setup};
use super::state::{
    ClientGhost, Ids, Location, Node, Operator, Phase, State, Violation, Write, ids_through,
    single_id, value_of,
};

pub(super) const UNIQUE: &str = "no ID of a key is issued twice";
pub(super) const ORDERED: &str = "a key's IDs follow the order of calls";
pub(super) const NO_GAP: &str = "only an unknown outcome, an abandoned call or a stop leaves a gap";
pub(super) const GAPLESS: &str = "a stop leaves no gap";
pub(super) const ONE_COUNTER: &str = "a name has one counter";
pub(super) const NO_FALSE_ALARM: &str = "no client stops without data loss";
pub(super) const STAYS_STOPPED: &str = "a stopped process issues nothing until recovery";
pub(super) const PROTECTED: &str = "no protected ID of a key is reissued";
pub(super) const ALL_STOP: &str = "a reported rollback stops every client until recovery";
pub(super) const REPAIRED: &str = "a recovery with complete evidence repairs every key";

#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    InsertConflict,
    LateInsert,
    EvictedWhileUnknown,
    NotAKey,
    LegacyRefused,
    Stopped,
    IssuedAfterRecovery,
    Marked,
    Resumed,
}

impl From<Event> for u16 {
    fn from(event: Event) -> Self {
        event as Self
    }
}

pub(super) fn all(setup: Setup) -> Vec<Property<KeyModel>> {
    let always = Property::<KeyModel>::always;
    let sometimes = Property::<KeyModel>::sometimes;

    let no_gap = if setup.claim == Some(Claim::Gapless) { GAPLESS } else { NO_GAP };
    let mut all = vec![
        always(no_gap, |_, state| state.violation != Some(Violation::Gap)),
        always(ONE_COUNTER, |_, state| state.violation != Some(Violation::TwoCounters)),
        always(NO_FALSE_ALARM, |_, state| state.violation != Some(Violation::FalseAlarm)),
        always(STAYS_STOPPED, |_, state| state.violation != Some(Violation::StopForgotten)),
        always(PROTECTED, |_, state| state.violation != Some(Violation::EvidenceIgnored)),
        always(ALL_STOP, |_, state| state.violation != Some(Violation::IssuedAfterMark)),
        sometimes("several IDs are issued", |_, state| state.ghost.issued.count_ones() > 1),
        sometimes("two creators race", |model, _| model.coverage.contains(Event::InsertConflict)),
    ];

    if setup.faults > 0 {
        all.extend([
            sometimes("an abandoned insert is applied", |model, _| {
                model.coverage.contains(Event::LateInsert)
            }),
            sometimes("a key is evicted during an unknown outcome", |model, _| {
                model.coverage.contains(Event::EvictedWhileUnknown)
            }),
        ]);
    }

    if setup.claim == Some(Claim::Unique) {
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
    if setup.loss.is_some_and(|loss| loss != Loss::Table) {
        all.push(sometimes("a client marks the parent", |model, _| {
            model.coverage.contains(Event::Marked)
        }));
    }

    if setup.has_complete_evidence() {
        all.push(always(REPAIRED, |_, state| state.violation != Some(Violation::Unrepaired)));
    }
    if setup.recovery.is_some() {
        all.push(sometimes("a stopped follower resumes", |model, _| {
            model.coverage.contains(Event::Resumed)
        }));
        all.push(sometimes("a recovered key continues", |model, _| {
            model.coverage.contains(Event::IssuedAfterRecovery)
        }));
    }
    all
}

/// Checks the invariants that do not depend on a particular step.
pub(super) fn check_state(state: &State) -> Option<Violation> {
    let accounted = state.clients.iter().fold(state.ghost.issued, |ids, it| ids | it.held());
    if state.ghost.owed & !accounted != 0 {
        return Some(Violation::Gap);
    }
    state.rows[0].and(state.other_row).map(|_| Violation::TwoCounters)
}

/// Returns the IDs that the key rows have passed.
fn passed_ids(state: &State) -> Ids {
    state.rows.iter().enumerate().fold(0, |ids, (key, row)| ids | ids_through(key, value_of(*row)))
}

pub(super) fn observe_write(state: &mut State, write: Write) {
    state.ghost.reserved |= write.ids();
    state.ghost.is_host_ahead.fill(false);
    if let Node::Attempt { client, number } = write.new.node
        && number == state.attempts[client]
        && state.clients[client].is_reserving()
    {
        state.clients[client].ghost.wrote_after_mark = state.ghost.is_reported;
    }
}

impl KeyModel {
    pub(super) fn observe_issue(&self, state: &mut State, client: ClientGhost, key: usize, id: u8) {
        let bit = single_id(key, id);
        state.violation = if client.must_refuse {
            Some(Violation::StopForgotten)
        } else if client.wrote_after_mark {
            Some(Violation::IssuedAfterMark)
        } else if (client.protected | client.reported) & bit != 0 {
            Some(Violation::EvidenceIgnored)
        } else if self.setup.claim != Some(Claim::Unique) {
            None
        } else if state.ghost.issued & bit != 0 {
            Some(Violation::Duplicate)
        } else {
            (id < client.floor).then_some(Violation::OutOfOrder)
        };
        if state.operator == Operator::Done && id > 1 {
            self.coverage.record(Event::IssuedAfterRecovery);
        }
        state.ghost.issued |= bit;
        state.ghost.highest[key] = state.ghost.highest[key].max(id);
    }

    /// Requires the client's locations to have evidence of `ids`.
    pub(super) fn protect(&self, state: &mut State, index: usize, ids: Ids) {
        let is_lost = state.clients[index].ghost.lost_store_write;
        for location in self.setup.locations(index) {
            if !(is_lost && *location == Location::Store) {
                state.ghost.protected[*location as usize] |= ids;
            }
        }
    }

    pub(super) fn observe_stop(&self, state: &mut State, index: usize) {
        self.coverage.record(Event::Stopped);
        let client = &mut state.clients[index];
        client.ghost.must_refuse = true;
        if self.setup.claim != Some(Claim::Gapless) {
            state.ghost.owed &= !client.held();
        }
        // A client that still knows the old identity is meant to stop after a recovery.
        let is_current = state.parent.is_some_and(|it| it.identity == client.call_identity);
        if !state.ghost.is_data_lost || state.ghost.is_repaired && is_current {
            state.violation = Some(Violation::FalseAlarm);
        }
    }

    pub(super) fn observe_loss(&self, state: &mut State, loss: Loss) {
        state.ghost.is_data_lost = true;
        if loss == Loss::Key || self.setup.locations == Locations::None {
            return;
        }
        let kept = passed_ids(state);
        state.ghost.protected[Location::Store as usize] &= kept;
        for (index, client) in state.clients.iter_mut().enumerate() {
            client.ghost.lost_store_write =
                matches!(client.phase, Phase::Raising(..) | Phase::Issuing(_));
            let recorded = state.ghost.protected[Location::HOSTS[index] as usize];
            state.ghost.is_host_ahead[index] = loss == Loss::Backup && recorded & !kept != 0;
        }
    }

    pub(super) fn observe_recovery(&self, state: &mut State) {
        let passed = passed_ids(state);
        let is_renewed = state.parent.is_some_and(|parent| parent.identity > 0);
        state.ghost.is_repaired = is_renewed && state.ghost.reserved & !passed == 0;
        state.ghost.is_host_ahead.fill(false);
        if self.setup.has_complete_evidence() && state.ghost.issued & !passed != 0 {
            state.violation = Some(Violation::Unrepaired);
        }
    }
}
