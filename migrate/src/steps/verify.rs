//! Checks that no id can come from both sides, and that the plan forgets nothing.

use std::time::Duration;

use lamport_seq::{SequenceName, StoreHandle};

use super::Report;
use super::checks::{check_entries, coverage_problems};
use super::limits::pending_statements;
use crate::error::Error;
use crate::plan::{Plan, Planned};
use crate::sequences::Sequences;
use crate::source::{Limit, Source};
use crate::supply::Fence;

/// A sequence that is right.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified {
    /// The sequence.
    pub sequence: SequenceName,
    /// The last id that it has reserved.
    pub value: i64,
    /// How far the source has come.
    pub furthest: i64,
}

/// Checks that no id can come from both sides, and that the plan forgets nothing. Changes nothing.
///
/// While the report has no problem, the source can't make an id that the new side gives.
///
/// # Errors
///
/// [`Refused`](crate::ErrorKind::Refused): the plan is for another source.
/// [`Unavailable`](crate::ErrorKind::Unavailable): the source has gone.
pub async fn verify(
    plan: &Plan,
    source: &mut Source,
    store: &StoreHandle,
) -> Result<Report<Verified>, Error> {
    let survey = plan.survey(source).await?;
    let mut report = Report { done: Vec::new(), problems: coverage_problems(plan, &survey) };
    // Before the ids are read: those that were made without a fence are seen then.
    let mut fences = Vec::with_capacity(plan.sequences.len());
    for planned in &plan.sequences {
        fences.push(check_fence(planned, source).await);
    }
    report.problems.extend(Sequences::new(store, &source.options).orphaned(plan).await);
    let judged = check_entries(source, plan, store, Duration::ZERO).await?;
    for ((planned, judged), fence) in judged.into_iter().zip(fences) {
        let verified = judged.and_then(|(value, measured)| {
            let furthest = measured.furthest;
            fence.map(|()| Verified { sequence: planned.name.clone(), value, furthest })
        });
        report.add(&planned.name, verified);
    }
    Ok(report)
}

async fn check_fence(planned: &Planned, source: &mut Source) -> Result<(), String> {
    let limit = Limit::Fence(planned.last_of_source());
    match pending_statements(source, planned, limit).await {
        Ok(statements) if statements.is_empty() => Ok(()),
        // A table that refuses every row beyond the line does more than it has to, as the first release had it.
        Ok(_) if source.holds(&planned.supply, Fence::Table, limit).await => Ok(()),
        Ok(_) => Err("nothing keeps the source from the ids of the new side: fence it".to_owned()),
        Err(error) => Err(error.in_one_line()),
    }
}
