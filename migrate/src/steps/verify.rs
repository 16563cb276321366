//! The `verify` step: checks that source and target cannot issue the same ID.

use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::{SequenceName, StoreHandle};

use super::Report;
use super::checks::{check_entries, coverage_problems};
use crate::error::Error;
use crate::plan::{Plan, Planned};
use crate::rules::check_ids_follow_counter;
use crate::rules::limits::pending_statements;
use crate::sequences::Sequences;
use crate::source::{Limit, Source};
use crate::supply::Fence;

/// A plan entry whose sequence and fence passed verification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified {
    /// The name of the target sequence.
    pub sequence: SequenceName,
    /// The last ID that the target has reserved.
    pub value: i64,
    /// The source's high-water mark.
    pub furthest: i64,
}

/// Checks that the plan is complete and that source and target cannot issue the same ID.
///
/// Changes nothing. The result applies to the current schema, so verify again after changing it.
/// `docs/reference/migration-analysis.md` lists what the check cannot see.
///
/// # Errors
///
/// - [`Refused`](crate::ErrorKind::Refused): the plan is for another source, or a configured
///   watermark location is missing.
/// - [`Unavailable`](crate::ErrorKind::Unavailable): the source is unreachable.
pub async fn verify(
    plan: &Plan,
    source: &mut Source,
    store: &StoreHandle,
) -> Result<Report<Verified>, Error> {
    let survey = plan.survey(source).await?;
    let sequences = Sequences::checked(store, &source.options).await?;
    let mut report = Report { done: Vec::new(), problems: coverage_problems(plan, &survey) };
    // Check the fences first, so that the readings include every ID issued before they existed.
    let mut fences = Vec::with_capacity(plan.sequences.len());
    for planned in &plan.sequences {
        fences.push(check_fence(plan, planned, source).await);
    }
    report.problems.extend(sequences.orphaned(plan).await);
    let checked = check_entries(source, plan, &sequences, Duration::ZERO).await?;
    for ((planned, checked), fence) in checked.into_iter().zip(fences) {
        let verified = async {
            let (value, measured) = checked?;
            fence?;
            check_ids_follow_counter(source, planned, &survey, measured.reading).await?;
            Ok::<_, String>(Verified {
                sequence: planned.name.clone(),
                value,
                furthest: measured.furthest,
            })
        };
        let verified = verified.await;
        report.add(&planned.name, verified);
    }
    Ok(report)
}

async fn check_fence(plan: &Plan, planned: &Planned, source: &mut Source) -> Result<(), String> {
    let limit = Limit::Fence(planned.last_of_source());
    match pending_statements(source, planned, limit).await {
        Ok(statements) if statements.is_empty() => Ok(()),
        // A table fence, which the first release always installed, is stricter and also suffices.
        Ok(_) if source.holds(&planned.supply, Fence::Table, limit).await => Ok(()),
        Ok(_) => Err(format!(
            "the source is not fenced, or only in part; run {}",
            Suggestion::Fence(&plan.file)
        )),
        Err(error) => Err(error.in_one_line()),
    }
}
