//! Invariants and reachability properties of the sequence model.

use stateright::Property;

use super::event::Event;
use super::model::SequenceModel;
use super::setup::{InitialState, Setup};
use super::state::{Cause, Phase, Shadow, State, Violation};
use crate::checker::fault_kind::{Kind, Kinds};

/// Holds within each epoch.
pub(crate) const UNIQUE: &str = "no ID is issued twice";
/// Holds across epochs.
pub(crate) const RESPECTS_WATERMARK: &str = "no ID is issued after a watermark contradiction";
pub(crate) const HEALTHY: &str = "no healthy client stops";

pub(crate) fn all(setup: &Setup) -> Vec<Property<SequenceModel>> {
    let mut all = vec![
        Property::always(UNIQUE, |_, state: &State| {
            !matches!(state.violation, Some(Violation::Duplicate { .. }))
        }),
        Property::always(RESPECTS_WATERMARK, |_, state: &State| {
            !matches!(state.violation, Some(Violation::IssuedAfterContradiction { .. }))
        }),
        Property::always(HEALTHY, |_, state: &State| {
            !matches!(state.violation, Some(Violation::FalseStop(_)))
        }),
    ];

    for (kinds, name, condition) in reachable() {
        let has_budget = setup.faults > 0 || !kinds.intersects(Kinds::NETWORK);
        let can_occur = has_budget && setup.kinds.intersects(kinds);
        if kinds.is_empty() || can_occur {
            all.push(Property::sometimes(name, condition));
        }
    }

    if setup.initial_state == InitialState::Absent {
        all.push(Property::sometimes(
            "a client creates the sequence",
            |model: &SequenceModel, _: &State| model.coverage.contains(Event::Created),
        ));
    }
    if setup.peeks {
        all.push(Property::sometimes(
            "an attempt starts from a peeked row",
            |model: &SequenceModel, _: &State| model.coverage.contains(Event::Peeked),
        ));
    }
    all
}

/// A condition that must be reachable if any of the given fault kinds is enabled. This guards
/// against invariants that hold vacuously.
type Reachable = (Kinds, &'static str, fn(&SequenceModel, &State) -> bool);

fn reachable() -> [Reachable; 14] {
    let always = Kinds::of(&[]);
    let timeout = Kinds::of(&[Kind::Timeout]);

    [
        (always, "every client makes all its reservations", completed),
        (always, "two writes conflict", |model, _| model.coverage.contains(Event::Conflict)),
        (always, "a range is claimed by `applied`", |model, _| {
            model.coverage.contains(Event::ClaimedByResponse)
        }),
        (always, "a range is claimed after another client has overtaken it", |model, _| {
            model.coverage.contains(Event::ClaimedAfterOvertake)
        }),
        (timeout, "an unknown outcome is claimed by a serial read", |model, _| {
            model.coverage.contains(Event::ClaimedByRead)
        }),
        (timeout, "a write is applied after its client has moved on", |model, _| {
            model.coverage.contains(Event::AppliedLate)
        }),
        (
            Kinds::of(&[Kind::Duplicate]),
            "a duplicate of an applied write returns `not applied`",
            |model, _| model.coverage.contains(Event::DuplicateRejected),
        ),
        (Kinds::of(&[Kind::Crash]), "a client that has crashed makes a reservation", |model, _| {
            model.coverage.contains(Event::ClaimedAfterCrash)
        }),
        (
            Kinds::ROLLBACK,
            "a client stops because the row is behind its watermark",
            |model, state| state.epoch > 0 && stopped(model, state, Cause::Regressed),
        ),
        (Kinds::ROLLBACK, "an ID is reissued in a later epoch", |model, _| {
            model.coverage.contains(Event::Reissued)
        }),
        (
            Kinds::of(&[Kind::Shadow]),
            "a client stops because its write is shadowed",
            |model, state| {
                let shadow = state.store.row.map(|row| row.written.shadow);
                shadow == Some(Shadow::Row) && stopped(model, state, Cause::Regressed)
            },
        ),
        (Kinds::of(&[Kind::Lose]), "a client stops because the row is missing", |model, state| {
            stopped(model, state, Cause::Missing)
        }),
        (
            Kinds::of(&[Kind::Drop]),
            "a client stops because the sequence was dropped",
            |model, state| stopped(model, state, Cause::Retired),
        ),
        (
            Kinds::of(&[Kind::Recreate]),
            "IDs are issued after the sequence is recreated",
            |model, _| model.coverage.contains(Event::IssuedAfterRecreate),
        ),
    ]
}

fn completed(model: &SequenceModel, state: &State) -> bool {
    let mut clients = state.clients.iter().take(usize::from(model.setup.clients));
    clients.all(|client| client.phase == Phase::Done)
}

fn stopped(model: &SequenceModel, state: &State, cause: Cause) -> bool {
    let mut clients = state.clients.iter().take(usize::from(model.setup.clients));
    clients.any(|client| client.phase == Phase::Stopped(cause))
}
