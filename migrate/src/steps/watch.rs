//! How far the source is from the ids of the new side.

use std::time::Duration;

use lamport_seq::SequenceName;

use super::limits::is_closed;
use super::measure::measure_plan;
use super::{Measured, Report};
use crate::error::Error;
use crate::plan::Plan;
use crate::source::Source;

/// How far a source is from the line.
#[derive(Clone, Debug)]
pub struct Watched {
    /// The sequence on the other side of it.
    pub sequence: SequenceName,
    /// How many ids the source may still give.
    pub left: u64,
    /// What it does.
    pub measured: Measured,
    /// Whether it was closed for good, and gives none of them.
    pub is_closed: bool,
}

/// Shows how far the source is from the ids of the new side, having watched it for `over`. Changes nothing.
///
/// # Errors
///
/// [`Refused`](crate::ErrorKind::Refused): the plan is for another source.
/// [`Unavailable`](crate::ErrorKind::Unavailable): the source has gone.
pub async fn watch(
    plan: &Plan,
    source: &mut Source,
    over: Duration,
) -> Result<Report<Watched>, Error> {
    let survey = plan.survey(source).await?;
    let mut report = Report::new();
    let readings = measure_plan(source, &plan.sequences, over).await?;
    for (planned, measured) in plan.sequences.iter().zip(readings) {
        let is_closed = is_closed(source, planned).await;
        let found = survey.found.iter().find(|found| planned.supply.covers(&found.supply));
        let increment = found.map_or(1, |found| found.increment_by.unsigned_abs());
        let watched = measured.map_err(|error| error.in_one_line()).map(|measured| {
            // The store isn't asked, so that any id beyond the line counts as one that a row has brought from there.
            let measured = measured.without_target_ids(
                source,
                planned,
                planned.direction().after(0, u64::MAX),
            );
            let left = planned.left(measured.furthest);
            // The fence rejects a value unless its whole increment fits.
            let left = if left < increment { 0 } else { left };
            Watched { sequence: planned.name.clone(), left, measured, is_closed }
        });
        report.add(&planned.name, watched);
    }
    Ok(report)
}
