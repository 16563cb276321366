//! Creates the sequences of a plan, or moves them to where it says.

use std::time::Duration;

use lamport_seq::{Error as StoreError, SequenceName, StoreHandle};

use super::Report;
use super::checks::check_bounds;
use super::measure::{Measured, measure_plan};
use crate::error::{Error, Problem};
use crate::plan::{Plan, Planned};
use crate::sequences::{Before, Consent, Lookup, Placed, Sequences, check, known};
use crate::source::{Source, Survey};

/// How far the consent of [`seed()`] goes.
#[derive(Clone, Copy, Debug, Default)]
pub struct Seed {
    /// Without it, nothing is written.
    pub execute: bool,
    /// Take over sequences that are there and have given no id, though this plan did not put them there: an earlier plan of
    /// the same database did.
    pub adopt: bool,
    /// Bring back sequences that have lost their row, as an interrupted creation leaves them. Only where none of them has
    /// given an id yet, or all that were given lie before the plan's start.
    pub recreate: bool,
}

/// A sequence that is where the plan says, or would be.
#[derive(Clone, Debug)]
pub struct Seeded {
    /// The sequence.
    pub sequence: SequenceName,
    /// The first id of the new side.
    pub start_value: i64,
    /// What became of it.
    pub placed: Placed,
    /// How far the source has come.
    pub furthest: i64,
    /// How many ids it has given since the plan was made.
    pub moved: u64,
    /// How many it may still give.
    pub left: u64,
    /// Whether the sequence may have given ids that the source has given too.
    pub may_overlap: bool,
}

/// Creates the sequences of a plan, or advances them to where it says. Only ever forward: running it again changes nothing.
///
/// Reads the source again first, and refuses a sequence whose start the source has reached. Writes into the plan's file where the
/// sequences live: every later step refuses any other store.
///
/// # Errors
///
/// [`Refused`](crate::ErrorKind::Refused): the plan is for another source or was seeded into another store, or its file
/// can't be written. What concerns one sequence is a problem in the report.
pub async fn seed(
    plan: &mut Plan,
    source: &mut Source,
    store: &StoreHandle,
    consent: Seed,
) -> Result<Report<Seeded>, Error> {
    let Seed { execute, adopt, recreate } = consent;
    let survey = plan.survey(source).await?;
    let sequences = Sequences::new(store, &source.options);
    let before = loop {
        let before = sequences.before(plan).await?;
        // Another operator may be at work with the same plan, and notes what he does: before it, and when it is done.
        if !plan.refresh(source.options().timeout) {
            break before;
        }
    };
    let mut report = Report::new();
    let ready = ready(plan, source, &survey, &before, adopt, &mut report).await?;
    if execute && !ready.is_empty() {
        let new =
            ready.iter().filter(|ready| known(ready.before).is_none_or(|known| known.info.retired));
        sequences.announce(plan, new.map(|ready| &ready.planned))?;
    }
    let planned = ready.iter().map(|ready| (&ready.planned, ready.before()));
    let answers = sequences.place(planned, Consent { execute, recreate }).await;
    let mut placed = Vec::new();
    for (ready, answer) in ready.iter().zip(answers) {
        let name = &ready.planned.name;
        match answer {
            Some(Ok(put)) => placed.push((ready, put)),
            Some(Err(error)) => report.problems.push(Problem::from_store(name, &error)),
            None => {
                let problem = "not tried, since the store does not answer";
                report.problems.push(Problem::new(name, problem));
            }
        }
    }
    if execute {
        let own: Vec<_> = placed
            .iter()
            .map(|(ready, put)| (&ready.planned, known(ready.before), put.clone()))
            .collect();
        report.problems.extend(sequences.settle(plan, &own).await?);
    }
    report.done = placed.into_iter().map(|(ready, (change, _))| ready.seeded(change)).collect();
    Ok(report)
}

/// A sequence that may be put where the plan says.
struct Ready<'b> {
    planned: Planned,
    measured: Measured,
    /// What the store had of it before.
    before: &'b Lookup,
}

/// The sequences that can be the plan's own, and whose line the source has not reached.
async fn ready<'b>(
    plan: &Plan,
    source: &mut Source,
    survey: &Survey,
    before: &'b [Lookup],
    adopt: bool,
    report: &mut Report<Seeded>,
) -> Result<Vec<Ready<'b>>, Error> {
    let readings = measure_plan(source, &plan.sequences, Duration::ZERO).await?;
    let mut ready = Vec::new();
    for ((planned, measured), answer) in plan.sequences.iter().zip(readings).zip(before) {
        // Run again, it finds rows that have brought ids from the new side.
        let reserved =
            known(answer).map_or(planned.last_of_source(), |known| known.info.timestamp.value);
        let checked = async {
            let measured = measured.map_err(|error| error.in_one_line())?;
            let measured = measured.without_target_ids(source, planned, reserved);
            planned.check_boundary(measured.furthest)?;
            check_bounds(planned, survey)?;
            check(plan, planned, answer, measured.furthest, adopt, source).await?;
            Ok::<_, String>(measured)
        };
        match checked.await {
            Ok(measured) => {
                ready.push(Ready { planned: planned.clone(), measured, before: answer });
            }
            Err(problem) => report.problems.push(Problem::new(&planned.name, problem)),
        }
    }
    Ok(ready)
}

impl Ready<'_> {
    fn before(&self) -> Before {
        match self.before {
            Some(Err(StoreError::NotFound { .. })) => Before::Absent,
            Some(Ok(known)) if known.info.retired => Before::Dropped,
            _ => Before::There,
        }
    }

    fn seeded(&self, placed: Placed) -> Seeded {
        let Self { planned, measured: Measured { furthest, .. }, .. } = self;
        let direction = planned.direction();
        // One that was dropped has given only ids that the source has gone on beyond.
        let may_overlap = self.before() != Before::Dropped
            && matches!(placed, Placed::Advanced { before, first }
            if !direction.is_beyond(first, direction.nearest(before, *furthest)));
        Seeded {
            sequence: planned.name.clone(),
            start_value: planned.definition.start_value(),
            placed,
            furthest: *furthest,
            moved: direction.distance(planned.furthest, *furthest),
            left: planned.left(*furthest),
            may_overlap,
        }
    }
}
