//! Compares rows and keys with their durable watermarks and reservation records.

use std::collections::BTreeSet;

use lamport_seq::__private::admin::Batch;
use lamport_seq::__private::cql::CqlStoreExt as _;
use lamport_seq::__private::recovery::{Evidence, KeyReport, survey};
use lamport_seq::__private::store::WatermarkFailure;
use lamport_seq::__private::{StoreHandleExt as _, Suggestion, admin};
use lamport_seq::recovery::Source;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::{Listed, StoreError, StoreErrorKind, WatermarkKind};
use lamport_seq::{Catalog, Error, SequenceName, StopCause, StoreHandle};
use tokio::time::Instant;
use uuid::Uuid;

use super::{Options, is_transient, unreadable};
use crate::facts::{Facts, KeyLoss, Loss, Losses, ReadResult, UnavailableLocation, Unreadable};

const RESTORE_ACCESS: &str = "restore access to that location; see docs/reference/lost-writes.md";
const USE_REPLACEMENT: &str = "if that database was replaced, set LSEQ_WATERMARK_STORE to the new \
    one; otherwise restore access to it";

/// Compares each sequence with the evidence of its reservations, such as watermarks, and returns
/// the lost writes that this shows. Also adds rows and bounds that `facts.rows` lacks.
pub(super) async fn read(
    store: &StoreHandle,
    facts: &mut Facts,
    options: Options,
) -> ReadResult<Losses> {
    let mut names = names(facts)?;
    let listed = store.list_watermarks(options.timeout).await;
    // The listing may have failed because clients refuse this watermark store. That is a finding in
    // its own right, rather than a check that could not be completed.
    if listed.is_err()
        && let Err(error) = store.check_independent_store(Instant::now() + options.timeout).await
        && error.kind() == StoreErrorKind::Refused
    {
        return Ok(refused_watermark_store(&error));
    }

    let (watermarked, failures) =
        listed.map_err(|error| Unreadable::because("cannot list the watermarks", &error))?;
    // Include the sequences of which only a watermark is left, and leave out those that are not in
    // this run's random batch.
    names.extend(watermarked);
    names.retain(|name| {
        facts.skipped().binary_search_by_key(&name.as_str(), String::as_str).is_err()
    });

    let mut result = Losses::default();
    for failure in failures {
        let location = unavailable_location(store, failure);
        // Record the cause even if no particular sequence turns out to be affected.
        result.unreadable.entry(location.cause.clone()).or_default();
        result.unavailable.push(location);
    }

    let gathered = gather(store, names, options).await;
    let mut all = record_failures(store, gathered, &mut result);
    if let Ok(rows) = &mut facts.rows {
        add_unlisted(rows, &all);
        restore_bounds(rows, &all);
    }

    // A sequence without a row counts as lost if its watermark comes from the same store instance
    // as those of the other sequences.
    let instances = all.iter().flat_map(related_instances).collect();
    compare_keys(store, &mut all, &mut result, options).await;
    for evidence in &all {
        result.found.extend(loss(evidence, &instances));
        if evidence.is_repairable() {
            result.repairable.insert(evidence.name.clone());
        }
        record_state(evidence, &mut result);
    }
    Ok(result)
}

/// Returns the result for a watermark store that clients refuse, so that nothing can be compared.
fn refused_watermark_store(error: &StoreError) -> Losses {
    let cause = Unreadable::because("cannot read the watermarks", error);
    let unreadable = [(cause.clone(), Vec::new())].into();
    let advice = error.hint().unwrap_or(USE_REPLACEMENT).to_owned();
    let unavailable =
        vec![UnavailableLocation { is_required: true, is_missing: false, advice, cause }];
    Losses { unreadable, unavailable, ..Losses::default() }
}

fn unavailable_location(store: &StoreHandle, failure: WatermarkFailure) -> UnavailableLocation {
    let WatermarkFailure { origin, error, .. } = failure;
    let is_required = origin.is_required;
    let kind = origin.kind;
    let source = Source::Watermark(origin);

    let cause = unreadable_source(store, &source, &error);
    let is_missing = is_missing(&source, &error);
    let advice = String::from(match kind {
        _ if is_missing => error.hint().unwrap_or_default(),
        WatermarkKind::Independent => USE_REPLACEMENT,
        _ => RESTORE_ACCESS,
    });
    UnavailableLocation { is_required, is_missing, advice, cause }
}

/// Adds the failed reads to `result`, and returns the evidence that was read at least in part.
fn record_failures(
    store: &StoreHandle,
    gathered: Vec<(SequenceName, ReadResult<Evidence>)>,
    result: &mut Losses,
) -> Vec<Evidence> {
    let mut all = Vec::new();
    for (name, evidence) in gathered {
        let mut add_failure =
            |cause| result.unreadable.entry(cause).or_default().push(name.clone());
        match evidence {
            Ok(evidence) => {
                for failure in &evidence.unreadable {
                    add_failure(unreadable_source(store, &failure.source, &failure.error));
                }
                all.push(evidence);
            }
            Err(cause) => add_failure(cause),
        }
    }
    all
}

/// Adds a sequence to `result` if it is moving, has stopped or has moved.
fn record_state(evidence: &Evidence, result: &mut Losses) {
    if evidence.is_awaiting_recovery() {
        return;
    }

    if evidence.is_moving() {
        result.moving.push(evidence.name.clone());
    } else if let Some(cause @ (StopCause::Retired | StopCause::AwaitingRecovery)) =
        evidence.problem()
    {
        result.stopped.push((evidence.name.clone(), cause));
    } else if evidence.was_moved() {
        result.moved.push(evidence.name.clone());
    }
}

/// Compares the keys of the per-key sequences with their watermarks, and adds the outcomes to
/// `result`.
async fn compare_keys(
    store: &StoreHandle,
    all: &mut [Evidence],
    result: &mut Losses,
    options: Options,
) {
    // Skip the comparison if a watermark location was unavailable a moment ago. That failure is
    // already recorded, and another attempt would cost another timeout.
    let is_unavailable = |evidence: &Evidence| {
        evidence.unreadable.iter().any(|failure| match &failure.source {
            Source::Watermark(origin) => origin.is_required || is_transient(&failure.error),
            _ => false,
        })
    };
    let per_key = all.iter_mut().filter(|it| it.is_per_key && it.definition.is_some());
    let (skipped, mut compared): (Vec<_>, Vec<_>) = per_key.partition(|it| is_unavailable(it));
    for evidence in skipped {
        record_keys(evidence, Ok(KeyReport::default()), result);
    }

    let catalog = Catalog::new(store).timeout(options.timeout);
    let borrowed = compared.iter_mut().map(|evidence| &mut **evidence).collect();
    let reports = admin::compare_all_keys(&catalog, borrowed).await;
    let reports = reports.unwrap_or_else(|error| vec![Err(error); compared.len()]);
    for (evidence, report) in compared.into_iter().zip(reports) {
        record_keys(evidence, report, result);
    }
}

fn record_keys(evidence: &Evidence, compared: Result<KeyReport, Error>, result: &mut Losses) {
    let name = &evidence.name;
    let context = format!("cannot compare the keys of {name} with their watermarks");
    let failure = match &compared {
        Ok(keys) => keys.errors.first().map(|first| {
            Unreadable::new(format!("{context}: {} failed, including: {first}", keys.failed))
        }),
        Err(error) => Some(Unreadable::because(&context, error).hint(error.hint().as_deref())),
    };
    if let Some(cause) = failure {
        result.unreadable.entry(cause).or_default().push(name.clone());
    }

    let is_stopped = evidence.is_awaiting_recovery();
    // A failed comparison was recorded above, and shows no outdated keys.
    let keys = compared.unwrap_or_default();
    // If the sequence's own row is missing, that is reported separately, so its outdated keys need
    // no further finding.
    if is_stopped || (keys.outdated() > 0 && evidence.row.is_some()) {
        result.keys.push(KeyLoss { name: name.clone(), is_stopped, keys });
    }
}

/// Adds the rows that have lost their creation record, which a store with keys does not list.
fn add_unlisted(rows: &mut Vec<Listed>, all: &[Evidence]) {
    for Evidence { name, row, .. } in all.iter().filter(|evidence| evidence.creation.is_none()) {
        if let Some(row) = row.filter(|_| rows.iter().all(|listed| listed.name != *name)) {
            rows.push(Listed { name: name.clone(), row: row.checked() });
        }
    }
}

/// Gives each row any lost widening that its next client restores.
fn restore_bounds(rows: &mut [Listed], all: &[Evidence]) {
    for Listed { name, row } in rows {
        let evidence = all.binary_search_by(|other| other.name.cmp(name)).map(|index| &all[index]);
        if let (Ok(row), Ok(evidence)) = (row, evidence)
            && evidence.is_repairable()
        {
            row.definition = row.definition.and(evidence.definition);
        }
    }
}

/// Returns the sequences in the store, without rows of other programs that were never adopted.
fn names(facts: &Facts) -> ReadResult<BTreeSet<SequenceName>> {
    let rows = facts.rows.as_ref().map_err(Clone::clone)?.iter();
    let Some(Ok(creations)) = &facts.creations else {
        return Ok(rows.map(|listed| listed.name.clone()).collect());
    };
    let own = rows.filter(|listed| listed.row.as_ref().is_ok_and(|row| row.created.is_some()));
    let created = creations.after.keys().filter_map(|name| SequenceName::new(name.as_str()).ok());
    Ok(own.map(|listed| listed.name.clone()).chain(created).collect())
}

/// Reads the evidence in name order. Gives up when a source is unavailable, which would otherwise
/// cost one timeout per sequence.
async fn gather(
    store: &StoreHandle,
    names: BTreeSet<SequenceName>,
    options: Options,
) -> Vec<(SequenceName, ReadResult<Evidence>)> {
    let catalog = Catalog::new(store).timeout(options.timeout);
    let mut all = vec![None; names.len()];
    let surveys = names.iter().zip(&mut all);
    let surveys = Batch::new(&catalog).run(surveys, |catalog, (name, read)| async move {
        let evidence = survey(&catalog, name).await;
        let failure = failure(store, &evidence);
        *read = Some(evidence.map_err(|error| unreadable_row(&error)));
        failure.map_or(Ok(()), Err)
    });
    surveys.await;

    let skipped = || Err(Unreadable::new("skipped after repeated read failures"));
    names.into_iter().zip(all.into_iter().map(|read| read.unwrap_or_else(skipped))).collect()
}

/// Returns the error of a survey, or one for a source that has not responded to it.
fn failure(store: &StoreHandle, evidence: &Result<Evidence, Error>) -> Option<Error> {
    let evidence = match evidence {
        Ok(evidence) => evidence,
        Err(error) => return Some(error.clone()),
    };
    let failure = evidence.unreadable.iter().find(|failure| is_transient(&failure.error))?;
    Some(Error::Unknown { location: store.location().into(), source: failure.error.clone() })
}

/// Returns the store instances that have held this sequence.
fn related_instances(evidence: &Evidence) -> impl Iterator<Item = Uuid> {
    evidence.watermarks.applicable(evidence.row.as_ref()).map(|found| found.watermark.instance)
}

fn loss(evidence: &Evidence, instances: &BTreeSet<Uuid>) -> Option<Loss> {
    let mut sources: Vec<_> =
        evidence.contradictions().map(|seen| (seen.source.clone(), seen.value)).collect();
    if evidence.row.is_none() && sources.is_empty() {
        // After a restore into new tables, only the surviving sequences show which instance the
        // backup came from.
        let found = evidence.watermarks.found.iter();
        sources.extend(found.filter(|found| instances.contains(&found.watermark.instance)).map(
            |found| (Source::Watermark(found.origin.clone()), found.watermark.row.timestamp.value),
        ));
    }
    let value = evidence.row.map(|row| row.timestamp.value);
    (!sources.is_empty()).then(|| Loss { name: evidence.name.clone(), value, sources })
}

fn unreadable_row(error: &Error) -> Unreadable {
    match error {
        Error::Stopped { .. } => Unreadable::new("cannot compare a corrupt row with its evidence"),
        _ => Unreadable::because("cannot read the row", error),
    }
}

/// Returns whether `source` is a configured directory that does not exist.
fn is_missing(source: &Source, error: &StoreError) -> bool {
    matches!(source, Source::Watermark(origin) if origin.kind == WatermarkKind::Host)
        && error.kind() == StoreErrorKind::Gone
}

/// Describes a failed read, and suggests how to add a missing table or grant.
pub(super) fn unreadable_source(
    store: &StoreHandle,
    source: &Source,
    error: &StoreError,
) -> Unreadable {
    let table = match source {
        Source::Records => Some("reservations"),
        Source::Watermark(origin) if origin.kind == WatermarkKind::Store => Some("watermarks"),
        _ => None,
    };
    let Some((cluster, table)) = store.downcast::<CqlStore>().zip(table) else {
        // `watermark-unavailable` shows the hint for a missing directory as its fix.
        let hint = error.hint().filter(|_| !is_missing(source, error));
        return Unreadable::because(&format!("cannot read {source}"), error).hint(hint);
    };
    let table = cluster.table(table);
    let mut cause = unreadable(cluster, &table, &format!("SELECT ON {table}"))(error.clone());
    if error.kind() == StoreErrorKind::Refused {
        cause.grant.get_or_insert_with(|| Suggestion::Init.line());
    } else {
        cause = cause.hint(error.hint());
    }
    cause
}
