//! Properties of the crash model.

use stateright::Property;

use super::model::CrashModel;
use super::setup::Setup;
use super::state::{Operator, Violation};

pub(super) const UNIQUE: &str = "no ID is issued twice";
pub(super) const NO_NEEDLESS_SKIP: &str = "no server skips without a crash";
pub(super) const NO_LASTING_STOP: &str = "no stop needs an operator";
pub(super) const NO_REVIVAL: &str = "no recovery revives a dropped sequence";

#[derive(Clone, Copy, Debug)]
pub(super) enum Event {
    Resumed,
    Burned,
    SkipShared,
    SkipRefused,
    TruncationRecovered,
}

impl From<Event> for u16 {
    fn from(event: Event) -> Self {
        event as Self
    }
}

pub(super) fn all(setup: Setup) -> Vec<Property<CrashModel>> {
    let always = Property::<CrashModel>::always;
    let sometimes = Property::<CrashModel>::sometimes;

    let mut all = vec![
        always(UNIQUE, |_, state| state.violation != Some(Violation::Duplicate)),
        always(NO_REVIVAL, |_, state| state.violation != Some(Violation::Revival)),
        always(NO_NEEDLESS_SKIP, |_, state| state.violation != Some(Violation::NeedlessSkip)),
        always(NO_LASTING_STOP, |_, state| state.violation != Some(Violation::LastingStop)),
        sometimes("a server resumes after the other's skip", |model, _| {
            model.coverage.contains(Event::SkipShared)
        }),
        sometimes("a crash burns a confirmed ID", |model, _| {
            model.coverage.contains(Event::Burned)
        }),
    ];

    all.push(if setup.bounded {
        sometimes("a refused skip stops the sequence", |model, _| {
            model.coverage.contains(Event::SkipRefused)
        })
    } else {
        sometimes("a server issues an ID from a recovered row", |model, _| {
            model.coverage.contains(Event::Resumed)
        })
    });

    if setup.drop {
        all.push(sometimes("a drop succeeds", |_, state| state.operator == Operator::Done));
    }
    if setup.truncate {
        all.push(sometimes(
            "a server reserves after the recovery from a `TRUNCATE`",
            |model, _| model.coverage.contains(Event::TruncationRecovered),
        ));
    }
    all
}
