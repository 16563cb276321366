//! Checks rows against other evidence of issued IDs: watermarks, records and application data.

use lamport_seq::__private::text::visible_name;
use lamport_seq::__private::{AFTER_ONLY_A_CRASH, Suggestion};
use lamport_seq::{SequenceName, StopCause};

use super::privileges::{missing_ceiling_grants, missing_watermark_grants};
use super::rows::missing_rows;
use super::{CheckResult, applicable, key_data, skipping};
use crate::facts::{ColumnScan, Counters, Facts, Loss, Losses, UnavailableLocation, Unreadable};
use crate::finding::{Draft, Fix};
use crate::format::{count, join_names, join_sequences, verb};

const REMOVE_CAUSE: &str = "remove that cause, and do not restart servers that have buffered IDs";

pub(crate) const DATA_AHEAD: &str = "data-ahead";

/// Suggests a dry run, because other hosts may have to publish their evidence first.
pub(super) fn recover(command: Suggestion<'_>) -> Fix {
    Fix::run([command.line()])
        .and("review this dry run, then follow the procedure in docs/guides/recovery.md")
}

/// Completes the description of rows that are behind their evidence.
pub(super) fn rolled_back(name: &SequenceName, cause: &str, losses: &Losses) -> Draft {
    if !losses.repairable.contains(name) {
        return Draft::new(format!("{cause}; IDs can be reissued"), recover(Suggestion::Recover));
    }
    let fix = Fix::run([Suggestion::Init.line()])
        .after("a server repairs this from the watermark store; to do that now:")
        .and("if the finding remains, follow docs/guides/recovery.md");
    Draft::new(format!("{cause}; IDs can be reissued if the watermark store loses them too"), fix)
}

/// Reports sequences and keys that have lost writes, have stopped, or are in an unfinished move.
/// Also reports the sequences that were not examined, so that they do not appear healthy.
pub(super) fn lost_writes(facts: &Facts) -> CheckResult {
    let losses = applicable(facts.losses.as_ref())?.as_ref()?;

    // Leave out the sequences that the `missing-row` check reports. Their creation records already
    // prevent duplicates.
    let missing = missing_rows(facts).unwrap_or_default();
    let is_unreported = |loss: &&Loss| missing.iter().all(|name| *name != loss.name.as_str());
    let mut found: Vec<_> =
        losses.found.iter().filter(is_unreported).map(|loss| describe(loss, losses)).collect();
    if skipping::skips(facts) {
        found = found.into_iter().map(|draft| draft.and(AFTER_ONLY_A_CRASH)).collect();
    }
    found.extend(losses.keys.iter().map(|loss| key_data::lost_writes(loss, losses)));
    found.extend(losses.stopped.iter().map(|stop| describe_stop(stop, losses)));
    found.extend(losses.moving.iter().map(describe_unfinished_move));

    for (cause, names) in &losses.unreadable {
        found.push(Draft::unreadable(cause).sequences(names));
    }
    // Without the creation records, a sequence that has lost its row may not have been examined.
    if let Some(Err(cause)) = &facts.creations {
        found.push(Draft::unreadable(cause));
    }

    let skipped = facts.skipped();
    if !skipped.is_empty() {
        let reason = format!(
            "evidence was not read for {} outside this run's random batch",
            count(skipped.len(), "sequence")
        );
        // `grant` is the command that would complete the check, here a run over all sequences.
        let grant = Some(Suggestion::DoctorAll.line());
        found.push(Draft::unreadable(&Unreadable { reason, grant }).sequences(skipped));
    }
    Ok(found)
}

fn describe(Loss { name, value, sources }: &Loss, losses: &Losses) -> Draft {
    let sources = sources.iter().map(|(source, seen)| {
        let writer = if Some(*seen) == *value { " through another reservation" } else { "" };
        format!("{seen}{writer} according to {source}")
    });
    let problem = format!(
        "{} {}, but it reached {}",
        visible_name(name.as_str()),
        position(*value),
        join_names(sources)
    );
    rolled_back(name, &problem, losses).sequences(&[name])
}

fn describe_stop((name, cause): &(SequenceName, StopCause), losses: &Losses) -> Draft {
    let shown = visible_name(name.as_str());
    let draft = if *cause == StopCause::Retired {
        rolled_back(name, &format!("{shown} was dropped, but its row does not show that"), losses)
    } else {
        let problem =
            format!("{shown} may have lost writes, so clients refuse it until it is recovered");
        Draft::new(problem, recover(Suggestion::Recover))
    };
    draft.sequences(&[name])
}

fn describe_unfinished_move(name: &SequenceName) -> Draft {
    let problem = format!("the move of {} is unfinished", visible_name(name.as_str()));
    Draft::new(problem, Fix::manual("run the same `move` command again")).sequences(&[name])
}

fn position(value: Option<i64>) -> String {
    value.map_or_else(|| "does not exist".to_owned(), |value| format!("is at {value}"))
}

/// Applies only to a store that a sequence has left.
pub(super) fn moved(facts: &Facts) -> CheckResult {
    let moved = facts.losses.iter().flatten().flat_map(|losses| &losses.moved);
    let moved: Vec<_> = moved.map(SequenceName::as_str).collect();
    applicable(moved.first())?;
    let problem = format!(
        "{} {} moved to another store, so allocation fails in this one",
        join_sequences(&moved),
        verb(&moved, "was", "were")
    );
    let fix = Fix::manual("give every client the URL of the new store, and monitor that store");
    Ok(vec![Draft::new(problem, fix).sequences(&moved)])
}

pub(super) fn watermark_unavailable(facts: &Facts) -> CheckResult {
    let losses = applicable(facts.losses.as_ref())?;
    let unwritable = unwritable_directory(facts);
    if let Ok(Some(problem)) = &facts.reservation_failure {
        let fix = Fix::manual(REMOVE_CAUSE);
        let others = losses.iter().flat_map(|losses| &losses.unavailable).map(describe_location);
        return Ok(others.chain(unwritable).chain([Draft::new(problem.clone(), fix)]).collect());
    }
    let found = losses.as_ref()?.unavailable.iter().map(describe_location);
    let untested = facts.reservation_failure.as_ref().err().map(Draft::unreadable);
    let mut found: Vec<_> = found.chain(unwritable).chain(untested).collect();
    found.extend(missing_watermark_grants(facts));
    for draft in unusable_ceilings(facts) {
        // Both tables can have the same unreadable listing.
        if !found.contains(&draft) {
            found.push(draft);
        }
    }
    Ok(found)
}

/// Reports what keeps clients from using the `ceilings` table, if the store keeps ceilings.
fn unusable_ceilings(facts: &Facts) -> Vec<Draft> {
    match &facts.ceilings_failure {
        None => Vec::new(),
        Some(Err(unreadable)) => vec![Draft::unreadable(unreadable)],
        Some(Ok(Some(problem))) => vec![Draft::new(problem.clone(), Fix::manual(REMOVE_CAUSE))],
        Some(Ok(None)) => missing_ceiling_grants(facts),
    }
}

/// Reports a required directory that this user may not write.
fn unwritable_directory(facts: &Facts) -> Option<Draft> {
    let cause = facts.unwritable_directory.as_ref()?;
    let fix = Fix::manual(
        "give this user write access to the directory, on a writable volume; if clients run as \
         another user, repeat the check as that user",
    );
    Some(Draft::new(format!("allocation fails: {}", cause.reason), fix))
}

fn describe_location(location: &UnavailableLocation) -> Draft {
    let UnavailableLocation { is_required, is_missing, advice, cause } = location;
    if *is_missing {
        let problem = format!(
            "{}; clients would create it empty, and could then miss lost writes",
            cause.reason
        );
        let lost = "if the directory was lost, create it in the same way; if the store may have lost \
            writes too, follow docs/guides/recovery.md before you start a client";
        return Draft::new(problem, Fix::manual(advice).and(lost)).danger();
    }
    let effect = if *is_required { "allocation fails" } else { "clients may miss lost writes" };
    let fix = match &cause.grant {
        Some(command) => Fix::run([command.clone()]),
        None => Fix::manual(advice),
    };
    Draft::new(format!("{effect}: {}", cause.reason), fix).advice_if(!is_required)
}

pub(super) fn data_ahead(facts: &Facts) -> CheckResult {
    applicable(facts.scans.first())?;
    let found = facts.scans.iter().flat_map(|scan| {
        let drafts = compare(scan).into_iter().chain(key_data::failed_keys(scan));
        drafts.map(|draft| draft.sequences(&[&scan.sequence]))
    });
    Ok(found.collect())
}

/// Compares a scanned ID column with its sequence. Reports a failed scan, or an ID that the
/// sequence has not reached and could therefore issue again.
fn compare(scan: &ColumnScan) -> Option<Draft> {
    let ColumnScan { sequence, column, result } = scan;
    let name = visible_name(sequence.as_str());
    let incomplete = |cause: &Unreadable| {
        let reason = format!("{column} was not checked: {}", cause.reason);
        Some(Draft::unreadable(&Unreadable { reason, ..cause.clone() }))
    };

    let (id, value) = match result {
        Ok((_, Counters::Keys(keys, _))) => return key_data::outdated_keys(scan, keys),
        Ok((summary, Counters::Row(Some(row)))) => {
            let value = row.timestamp.value;
            let is_ascending = row.definition().increment_by() > 0;
            let is_ahead = |id: &i64| if is_ascending { *id > value } else { *id < value };
            (summary.furthest(is_ascending).filter(is_ahead)?, Some(value))
        }
        // The sequence has no row, so any ID in the column could be issued again.
        Ok((summary, Counters::Row(None))) => match summary.max {
            Some(id) => (id, None),
            None => return incomplete(&Unreadable::new(format!("sequence {name} does not exist"))),
        },
        Err(cause) => return incomplete(cause),
    };

    let problem = format!(
        "{name} {}, but {column} contains ID {id}; new IDs can overwrite existing rows",
        position(value)
    );
    Some(Draft::new(problem, recover_from_column(scan)))
}

pub(super) fn recover_from_column(ColumnScan { sequence, column, .. }: &ColumnScan) -> Fix {
    recover(Suggestion::RecoverColumn { name: sequence.as_str(), column: &column.to_string() })
}
