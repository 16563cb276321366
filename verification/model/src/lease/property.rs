//! Invariants and reachability properties of the lease model.

use stateright::Property;

use super::event::Event;
use super::model::LeaseModel;
use super::setup::{Drift, Setup};
use super::state::{State, Violation};
use crate::checker::fault_kind::{Kind, Kinds};

/// Holds while clock drift is bounded and only clients write the row.
pub(crate) const ONE_HOLDER: &str = "no two clients hold the lease";
/// Holds regardless of clocks.
pub(crate) const FENCED: &str = "no update is lost";
pub(crate) const NO_SELF_FENCING: &str = "no holder fences itself out";
pub(crate) const FREE: &str = "a free lease stays free until it is acquired";

/// A reachability property: whether the setup requires it, its name and its condition.
type Reachable = (bool, &'static str, fn(&LeaseModel, &State) -> bool);

pub(crate) fn all(setup: &Setup) -> Vec<Property<LeaseModel>> {
    let mut all = vec![
        Property::always(ONE_HOLDER, |_, state: &State| {
            state.violation != Some(Violation::TwoHolders)
        }),
        Property::always(FENCED, |_, state: &State| state.violation != Some(Violation::LostUpdate)),
        Property::always(NO_SELF_FENCING, |_, state: &State| {
            state.violation != Some(Violation::SelfFenced)
        }),
        Property::always(FREE, |_, state: &State| state.violation != Some(Violation::Resurrected)),
    ];

    let has_reliable_clocks = setup.drift != Drift::Unbounded;
    let uses_resource = setup.operations > 1;
    let is_tampered = setup.kinds.intersects(Kinds::of(&[Kind::Lose, Kind::Restore, Kind::Break]));
    let in_every_setup = true;
    let reachable: [Reachable; 8] = [
        (in_every_setup, "a client takes over an unreleased lease", |model, _| {
            model.coverage.contains(Event::TookOver)
        }),
        (in_every_setup, "a grant is applied after timing out", |model, _| {
            model.coverage.contains(Event::AppliedAfterTimeout)
        }),
        (has_reliable_clocks, "a client recognizes its own delayed grant", |model, _| {
            model.coverage.contains(Event::RecognizedOwnGrant)
        }),
        (
            has_reliable_clocks && setup.renewals > 0,
            "a renewal extends the deadline",
            |model, _| model.coverage.contains(Event::Renewed),
        ),
        // With reliable clocks and an intact row, a lease cannot be lost before its deadline.
        (
            setup.renewals > 0 && (!has_reliable_clocks || is_tampered),
            "a renewal reveals that the lease is lost",
            |model, _| model.coverage.contains(Event::LostByRenewal),
        ),
        (uses_resource, "the resource rejects a stale token", |model, _| {
            model.coverage.contains(Event::Refused)
        }),
        (uses_resource, "the resource is written by a later holder", |model, _| {
            model.coverage.contains(Event::WrittenLater)
        }),
        (is_tampered, "two clients hold the lease for a moment", |model, _| {
            model.coverage.contains(Event::HeldTwice)
        }),
    ];

    for (applies, name, condition) in reachable {
        if applies {
            all.push(Property::sometimes(name, condition));
        }
    }
    all
}
