//! Properties of the rollback model, and the ghost state that they are judged by.

use stateright::Property;

use super::model::RollbackModel;
use super::operator::FLOOR;
use super::setup::{Claim, Command, Setup};
use super::state::{Ids, Location, State, Violation, ids_through};

pub(super) const PROTECTED: &str = "no protected ID is reissued";
pub(super) const NO_FALSE_ALARM: &str = "no client stops without data loss";
pub(super) const FOLLOWS: &str = "a follower respects a completed advance";
pub(super) const UNIQUE: &str = "no ID is ever issued twice";
pub(super) const IMMEDIATE_STOP: &str = "no ID is issued after a rollback is published";

#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    NewProcessRefused,
    Resumed,
}

impl From<Event> for u16 {
    fn from(event: Event) -> Self {
        event as Self
    }
}

pub(super) fn all(setup: Setup) -> Vec<Property<RollbackModel>> {
    let always = Property::<RollbackModel>::always;
    let sometimes = Property::<RollbackModel>::sometimes;

    let mut all = vec![
        always(PROTECTED, |_, state| state.violation != Some(Violation::EvidenceIgnored)),
        always(NO_FALSE_ALARM, |_, state| state.violation != Some(Violation::FalseAlarm)),
        sometimes("several IDs are issued", |_, state| state.ghost.issued.count_ones() > 1),
    ];

    all.extend(setup.claim.map(|claim| match claim {
        Claim::Unique => always(UNIQUE, |_, state| state.violation != Some(Violation::Duplicate)),
        Claim::ImmediateStop => always(IMMEDIATE_STOP, |_, state| {
            state.violation != Some(Violation::IssuedAfterPublication)
        }),
    }));

    all.extend(setup.command.map(|command| match command {
        Command::Advance => {
            always(FOLLOWS, |_, state| state.violation != Some(Violation::BelowFloor))
        }
        Command::Recover => sometimes("a stopped follower resumes", |model, _| {
            model.coverage.contains(Event::Resumed)
        }),
    }));

    if setup.loss.is_some() {
        all.push(sometimes("a new process detects the rollback", |model, _| {
            model.coverage.contains(Event::NewProcessRefused)
        }));
    }
    all
}

impl RollbackModel {
    pub(super) fn observe_reservation(&self, state: &mut State, client: usize) {
        let ghost = &mut state.clients[client].ghost;
        ghost.protected = 0;
        ghost.lost_cluster_write = false;
        for location in self.setup.locations(client) {
            ghost.protected |= state.ghost.protected[location];
        }
    }

    pub(super) fn observe_issue(&self, state: &mut State, index: usize, id: u8) {
        let client = &mut state.clients[index].ghost;
        let bit = 1 << id;
        state.violation = match self.setup.claim {
            _ if (client.issued | client.protected) & bit != 0 => Some(Violation::EvidenceIgnored),
            _ if client.knows_of_advance && id <= FLOOR => Some(Violation::BelowFloor),
            Some(Claim::Unique) if state.ghost.issued & bit != 0 => Some(Violation::Duplicate),
            Some(Claim::ImmediateStop) if state.ghost.is_published => {
                Some(Violation::IssuedAfterPublication)
            }
            _ => None,
        };
        client.issued |= bit;
        client.protected = 0;
        state.ghost.issued |= bit;
        self.protect(state, index, bit);
    }

    pub(super) fn observe_publication(&self, state: &mut State, client: usize) {
        state.ghost.is_published = true;
        let known = ids_through(state.clients[client].memory.value());
        self.protect(state, client, state.ghost.issued & known);
    }

    fn protect(&self, state: &mut State, index: usize, ids: Ids) {
        let is_lost = state.clients[index].ghost.lost_cluster_write;
        for location in self.setup.locations(index) {
            if !(is_lost && location == Location::Cluster) {
                state.ghost.protected[location] |= ids;
            }
        }
    }
}
