//! Keeps the source from ever giving an id of the new side.

use std::time::Duration;

use lamport_seq::{SequenceName, StoreHandle};

use super::checks::check_entries;
use super::{Change, Measured, Report};
use crate::error::Error;
use crate::plan::Plan;
use crate::source::{Limit, Source};

/// A sequence whose source can't go beyond the line, or could not.
#[derive(Clone, Debug)]
pub struct Fenced {
    /// The sequence.
    pub sequence: SequenceName,
    /// What was run in the source, or would be; empty if it was fenced already.
    pub statements: Vec<String>,
    /// How many ids the source may still give.
    pub left: u64,
    /// What it does.
    pub measured: Measured,
}

/// Keeps the source from ever giving an id of the new side.
///
/// Only a plan that was seeded is fenced, and against the store that it was seeded into. The source is watched for `over` to
/// tell its pace.
///
/// # Errors
///
/// [`Refused`](crate::ErrorKind::Refused): the plan is for another source.
/// [`Unavailable`](crate::ErrorKind::Unavailable): the source has gone.
pub async fn fence(
    plan: &Plan,
    source: &mut Source,
    store: &StoreHandle,
    change: Change,
    over: Duration,
) -> Result<Report<Fenced>, Error> {
    plan.survey(source).await?;
    let mut report = Report::new();
    for (planned, judged) in check_entries(source, plan, store, over).await? {
        let fenced = async {
            let (_, measured) = judged?;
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
