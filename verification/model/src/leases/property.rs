//! What must always hold, and what must be possible.

use stateright::Property;

use super::event::Event;
use super::model::Leases;
use super::setup::{Pace, Setup};
use super::state::{State, Violation};
use crate::setup::{Kind, Kinds};

/// While clocks run evenly enough, and nobody tampers with the row.
pub(crate) const ONE_HOLDER: &str = "no two clients hold the lease";
/// Always.
pub(crate) const FENCED: &str = "no write undoes another holder's";
/// The fence is for the others.
pub(crate) const NOT_ITSELF: &str = "no holder is refused because of itself";
/// A release is for good.
pub(crate) const FREE: &str = "a free lease stays free until it is acquired";

/// Whether it must be possible in this setup, what it is, and whether it was shown.
type Possible = (bool, &'static str, fn(&Leases, &State) -> bool);

/// The properties of a model of this size.
pub(crate) fn all(setup: &Setup) -> Vec<Property<Leases>> {
    let mut all = vec![
        Property::always(ONE_HOLDER, |_, state: &State| {
            state.violation != Some(Violation::TwoHolders)
        }),
        Property::always(FENCED, |_, state: &State| state.violation != Some(Violation::LostUpdate)),
        Property::always(NOT_ITSELF, |_, state: &State| {
            state.violation != Some(Violation::OwnRefused)
        }),
        Property::always(FREE, |_, state: &State| state.violation != Some(Violation::HeldByNobody)),
    ];
    let (timed, works) = (setup.pace != Pace::Any, setup.operations > 1);
    let is_tampered = setup.kinds.meets(Kinds::of(&[Kind::Lose, Kind::Restore, Kind::Break]));
    let possible: [Possible; 8] = [
        (true, "a client takes over from one that has not released", |m, _| {
            m.witnesses.has(Event::TookOver)
        }),
        (true, "a grant is applied, and its client has to read the row to know", |m, _| {
            m.witnesses.has(Event::AppliedUnheard)
        }),
        (timed, "a client doesn't wait for a grant of its own that landed late", |m, _| {
            m.witnesses.has(Event::Recognised)
        }),
        (timed && setup.renewals > 0, "a renewal gives more time", |m, _| {
            m.witnesses.has(Event::Renewed)
        }),
        // As long as clocks can be relied on, a rival waits for the deadline.
        (
            setup.renewals > 0 && (!timed || is_tampered),
            "a renewal tells a holder that the lease is lost",
            |m, _| m.witnesses.has(Event::LostByRenewal),
        ),
        (works, "the resource refuses a holder that was overtaken", |m, _| {
            m.witnesses.has(Event::Refused)
        }),
        (works, "the resource is written by a later holder", |m, _| {
            m.witnesses.has(Event::WrittenLater)
        }),
        (is_tampered, "two clients hold the lease for a moment", |m, _| {
            m.witnesses.has(Event::HeldTwice)
        }),
    ];
    let possible = possible.into_iter().filter(|(needed, _, _)| *needed);
    all.extend(possible.map(|(_, name, condition)| Property::sometimes(name, condition)));
    all
}
