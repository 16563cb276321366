//! The `fence` step: makes the source database enforce the boundary.

use std::time::Duration;

use lamport_seq::{SequenceName, StoreHandle};

use super::checks::check_entries;
use super::{Change, Measured, Report};
use crate::error::Error;
use crate::plan::Plan;
use crate::sequences::Sequences;
use crate::source::{Limit, Source};

/// The result of [`fence()`] for one sequence.
#[derive(Clone, Debug)]
pub struct Fenced {
    /// The sequence name.
    pub sequence: SequenceName,
    /// The SQL that was run, or would be in a dry run. Empty if the source was already fenced.
    pub statements: Vec<String>,
    /// The number of IDs that the source may still issue.
    pub left: u64,
    /// The source's position and allocation rate.
    pub measured: Measured,
}

/// Prevents the source from issuing IDs in the target's range.
///
/// The plan must have been seeded into `store`. The source's allocation rate is measured for the
/// duration `over`.
///
/// # Errors
///
/// - [`Refused`](crate::ErrorKind::Refused) if the plan is for another source, or a configured
///   watermark location is missing.
/// - [`Unavailable`](crate::ErrorKind::Unavailable) if the source does not respond.
pub async fn fence(
    plan: &Plan,
    source: &mut Source,
    store: &StoreHandle,
    change: Change,
    over: Duration,
) -> Result<Report<Fenced>, Error> {
    plan.survey(source).await?;
    let sequences = Sequences::checked(store, &source.options).await?;
    let mut report = Report::new();
    for (planned, status) in check_entries(source, plan, &sequences, over).await? {
        let fenced = async {
            let (_, measured) = status?;
            let limit = Limit::Fence(planned.last_of_source());
            let statements = change.set(source, planned, limit).await;
            let statements = statements.map_err(|error| error.in_one_line())?;
            let (sequence, left) = (planned.name.clone(), planned.left(measured.furthest));
            Ok::<_, String>(Fenced { sequence, statements, left, measured })
        };
        report.add(&planned.name, fenced.await);
    }
    Ok(report)
}
