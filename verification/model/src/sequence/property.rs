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
    let needed = reachable().into_iter().filter(|(kinds, _, _)| {
        let enough = setup.faults > 0 || !kinds.intersects(Kinds::NETWORK);
        kinds.is_empty() || enough && setup.kinds.intersects(*kinds)
    });
    all.extend(needed.map(|(_, name, condition)| Property::sometimes(name, condition)));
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
    let (always, timeout) = (Kinds::of(&[]), Kinds::of(&[Kind::Timeout]));
    [
        (always, "every client makes all its reservations", completed),
        (always, "two writes conflict", |m, _| m.coverage.contains(Event::Conflict)),
        (always, "a range is claimed by `applied`", |m, _| {
            m.coverage.contains(Event::ClaimedByResponse)
        }),
        (always, "a range is claimed after another client has overtaken it", |m, _| {
            m.coverage.contains(Event::ClaimedAfterOvertake)
        }),
        (timeout, "an unknown outcome is claimed by a serial read", |m, _| {
            m.coverage.contains(Event::ClaimedByRead)
        }),
        (timeout, "a write is applied after its client has moved on", |m, _| {
            m.coverage.contains(Event::AppliedLate)
        }),
        (
            Kinds::of(&[Kind::Duplicate]),
            "a duplicate of an applied write returns `not applied`",
            |m, _| m.coverage.contains(Event::DuplicateRejected),
        ),
        (Kinds::of(&[Kind::Crash]), "a client that has crashed makes a reservation", |m, _| {
            m.coverage.contains(Event::ClaimedAfterCrash)
        }),
        (Kinds::ROLLBACK, "a client stops because the row is behind its watermark", |m, s| {
            s.epoch > 0 && stopped(m, s, Cause::Regressed)
        }),
        (Kinds::ROLLBACK, "an ID is reissued in a later epoch", |m, _| {
            m.coverage.contains(Event::Reissued)
        }),
        (Kinds::of(&[Kind::Shadow]), "a client stops because its write is shadowed", |m, s| {
            let shadow = s.store.row.map(|row| row.written.shadow);
            shadow == Some(Shadow::Row) && stopped(m, s, Cause::Regressed)
        }),
        (Kinds::of(&[Kind::Lose]), "a client stops because the row is missing", |m, s| {
            stopped(m, s, Cause::Missing)
        }),
        (Kinds::of(&[Kind::Drop]), "a client stops because the sequence was dropped", |m, s| {
            stopped(m, s, Cause::Retired)
        }),
        (Kinds::of(&[Kind::Recreate]), "IDs are issued after the sequence is recreated", |m, _| {
            m.coverage.contains(Event::IssuedAfterRecreate)
        }),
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
