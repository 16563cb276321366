//! The `watch` step: reports the source's remaining headroom.

use std::time::Duration;

use lamport_seq::SequenceName;

use super::measure::measure_plan;
use super::{Measured, Report};
use crate::error::Error;
use crate::plan::Plan;
use crate::rules::limits::is_closed;
use crate::source::Source;

/// The result of [`watch()`] for one sequence.
#[derive(Clone, Debug)]
pub struct Watched {
    /// The sequence name.
    pub sequence: SequenceName,
    /// The number of IDs that the source may still issue.
    pub left: u64,
    /// The source's position and allocation rate.
    pub measured: Measured,
    /// Whether the source has been closed by a cutover.
    pub is_closed: bool,
}

/// Reports the source's remaining headroom and its allocation rate during `over`. Changes nothing.
///
/// # Errors
///
/// - [`Refused`](crate::ErrorKind::Refused) if the plan is for another source.
/// - [`Unavailable`](crate::ErrorKind::Unavailable) if the source does not respond.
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
        let found = survey.found.iter().filter(|found| planned.supply.covers(&found.supply));
        let increment = found.map(|found| found.increment_by.unsigned_abs()).max().unwrap_or(1);
        let watched = measured.map_err(|error| error.in_one_line()).map(|measured| {
            // This step does not read the store, so it assumes that stored IDs beyond the boundary
            // came from the target.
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
