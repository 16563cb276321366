//! Adds the application's tables and the keys to the evidence of a run's sequences.

use std::collections::BTreeSet;

use super::facts::{Examined, Facts};
use super::{Input, RecoveryRun};
use crate::catalog::{Catalog, per_key};
use crate::error::Error;
use crate::recovery::answers::Completeness::{Complete, Incomplete, Unstated};
use crate::recovery::answers::Premises;
use crate::recovery::{
    Action, Evidence, KeyRecovery, KeyValues, Plan, RecoveryOptions, plan_recovery,
};
use crate::values::{Definition, SequenceName};

/// Whether to scan the tables of a sequence that is not known to need a margin.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Tables {
    ScanIfNeeded,
    Omit,
}

impl<I: Input> RecoveryRun<I> {
    /// Completes the stored `evidence` from the input, whose errors are the outer ones. For a
    /// per-key sequence, [`compare_keys`](Self::compare_keys) must follow.
    pub(super) async fn add_input(
        &mut self,
        evidence: Evidence,
        premises: Premises,
        tables: Tables,
    ) -> Result<Result<Evidence, Error>, Error> {
        let Self { catalog, input, keys, .. } = self;
        let plan = Plan::new(evidence, premises);
        if needs_tables(catalog, &plan, tables) {
            input.request_data(&plan.evidence.name);
        }
        let mut evidence = plan.evidence;
        if !evidence.is_per_key {
            return Ok(scan(catalog, &mut evidence, premises, input).await.map(|()| evidence));
        }

        let is_new = premises.may_continue_table() && evidence.has_no_history();
        if is_new && let Err(error) = per_key::check_keys_are_allowed(catalog, &evidence.name).await
        {
            return Ok(Err(error));
        }
        let values = scan_keys(&mut evidence, premises, input)?;

        // A plan without a target is blocked or skipped, so its keys do not matter. Those of a
        // dropped sequence may be behind, though, and a revival would continue from them.
        let Plan { mut evidence, target, .. } = Plan::new(evidence, premises);
        let Some(values) = values.filter(|_| target.is_some() || evidence.is_dropped()) else {
            return Ok(Ok(evidence));
        };
        let read = KeyRecovery::read(catalog, &mut evidence, values, &mut input.progress()).await;
        Ok(read.map(|read| keys.insert(evidence.name.clone(), read)).map(|_| evidence))
    }

    /// Scans the tables that were left out because a sequence's other evidence seemed complete.
    pub(super) async fn scan_tables_in_doubt(&mut self, sequences: &[(SequenceName, Premises)]) {
        let Self { catalog, input, facts, .. } = self;
        for (name, premises) in sequences.iter().filter(|(_, premises)| premises.is_in_doubt()) {
            let Some(evidence) = facts.evidence_mut(name).filter(|it| !it.is_per_key) else {
                continue;
            };
            if needs_tables(catalog, &Plan::new(evidence.clone(), *premises), Tables::Omit) {
                input.request_data(name);
            }
            let scanned = scan(catalog, evidence, *premises, input).await;
            facts.keep_error(name, &scanned);
        }
    }

    /// Compares the keys of these sequences with their evidence, in one scan of the store.
    pub(super) async fn compare_keys(&mut self, names: &BTreeSet<SequenceName>) {
        // Both maps are sorted by name.
        let examined = self.facts.sequences.iter_mut();
        let examined = examined.filter(|(name, _)| self.keys.contains_key(name));
        let evidence: Vec<_> = examined.map(|(_, it)| it.evidence.as_mut().ok()).collect();
        let pairs =
            self.keys.iter_mut().zip(evidence).filter(|((name, _), _)| names.contains(name));
        let pairs = pairs.filter_map(|((_, keys), evidence)| Some((keys, evidence?)));

        let compared = KeyRecovery::compare(pairs.collect(), &mut self.input.progress()).await;
        for name in self.keys.keys().filter(|name| names.contains(name)) {
            self.facts.keep_error(name, &compared);
        }
    }

    /// Finds out how the keys of these sequences would move under their premises.
    pub(super) async fn preview_keys(&mut self, sequences: &[(SequenceName, Premises)]) {
        let Self { input, facts, keys, .. } = self;
        let in_doubt = sequences.iter().filter(|(_, premises)| premises.is_in_doubt());
        let in_doubt: BTreeSet<_> = in_doubt.map(|(name, _)| name).collect();
        let all = keys.iter_mut().filter(|(name, _)| in_doubt.contains(name)).map(|(_, keys)| keys);
        let added = KeyRecovery::add_all_keys(all.collect(), &mut input.progress()).await;

        for (name, premises) in sequences {
            let Some(keys) = keys.get_mut(name) else { continue };
            if premises.is_in_doubt() {
                facts.keep_error(name, &added);
            }
            let Some(evidence) = facts.evidence_mut(name) else { continue };
            let advance = keys.advance_for(&Plan::new(evidence.clone(), *premises));
            let previewed = keys.preview(advance, evidence, &mut input.progress()).await;
            facts.keep_error(name, &previewed);
        }
    }
}

impl Facts {
    fn evidence_mut(&mut self, name: &SequenceName) -> Option<&mut Evidence> {
        self.sequences.get_mut(name)?.evidence.as_mut().ok()
    }

    /// Replaces the evidence for a sequence with the error in `result`, if there is one.
    fn keep_error(&mut self, name: &SequenceName, result: &Result<(), Error>) {
        if let (Some(Examined { evidence, .. }), Err(error)) =
            (self.sequences.get_mut(name), result)
        {
            *evidence = Err(error.clone());
        }
    }
}

/// Returns whether the tables of a sequence may show IDs that its other evidence lacks.
fn needs_tables(catalog: &Catalog, plan: &Plan, tables: Tables) -> bool {
    match plan.premises.answers.completeness() {
        // Another system may have continued a dropped sequence, and its IDs are no sign of a loss.
        _ if plan.stays_dropped || plan.action == Action::Skip => false,
        _ if plan.premises.is_in_doubt() => true,
        _ if tables == Tables::Omit => false,
        _ if plan.evidence.has_no_history() => true,
        Complete => false,
        Incomplete => true,
        // The keys have not been compared with the watermark store yet. If it lacks any, the
        // sequence is blocked until a run has the application's keys.
        Unstated if plan.evidence.is_per_key => !catalog.store.has_independent_store(),
        Unstated => plan.evidence.may_be_incomplete(),
    }
}

/// Adds the IDs in the requested columns of an ordinary sequence to its evidence.
async fn scan(
    catalog: &Catalog,
    evidence: &mut Evidence,
    premises: Premises,
    input: &mut impl Input,
) -> Result<(), Error> {
    let found = input.data(&evidence.name, evidence.definition);
    if found.is_empty() {
        return Ok(());
    }
    evidence.add(found);
    // Read the row again, or an ID that was reserved during the scan would look like a loss (S17).
    (evidence.row, evidence.creation) = catalog.read_row(&evidence.name).await?;

    // No source has a definition, so this may be a new sequence for an existing table. Before
    // assuming that, search the reservation records, which is possible only with a definition.
    let Some(definition) = new_definition(evidence, premises) else { return Ok(()) };
    let Premises { answers, .. } = premises;
    let options =
        RecoveryOptions { answers, supplied: evidence.supplied.clone(), ..Default::default() };
    let assumed = plan_recovery(catalog, &evidence.name, &options.definition(definition)).await?;

    // An unreadable source may hide a history. It blocks the plan, unless the operator ignores it,
    // and then only the operator can supply the definition.
    let is_read = assumed.evidence.unreadable.is_empty();
    if assumed.evidence.has_no_history() && (is_read || !answers.ignore_unreadable) {
        evidence.definition = Some(definition);
    }
    for failure in assumed.evidence.unreadable {
        if evidence.unreadable.iter().all(|known| known.source != failure.source) {
            evidence.unreadable.push(failure);
        }
    }
    Ok(())
}

/// Collects the keys of a per-key sequence from `input`. A new sequence takes its definition from
/// the columns. Returns `None` without a definition.
fn scan_keys(
    evidence: &mut Evidence,
    premises: Premises,
    input: &mut impl Input,
) -> Result<Option<KeyValues>, Error> {
    // An unreadable source may hide a history, so only the operator can then give the definition.
    let is_new = premises.may_continue_table()
        && evidence.has_no_history()
        && evidence.unreadable.is_empty();
    let default = is_new.then(|| Definition::default().to_strict());
    let Some(definition) = evidence.definition.or(default) else { return Ok(None) };

    let mut values = KeyValues::new(definition)?;
    let found = input.keys(&evidence.name, &mut values)?;
    evidence.add(found);
    let new = new_definition(evidence, premises).map(Definition::to_strict);
    evidence.definition = evidence.definition.or(new);
    Ok(evidence.definition.map(|definition| values.with_bounds_of(definition)))
}

/// Returns the definition with which to start a sequence for an existing table: the default one,
/// within the type of the narrowest column. A lost sequence may have had another increment or
/// direction, so nothing is assumed for one.
fn new_definition(evidence: &Evidence, premises: Premises) -> Option<Definition> {
    let may_assume = evidence.definition.is_none() && premises.may_continue_table();
    if !may_assume || evidence.observations.iter().any(|seen| seen.value < 0) {
        return None;
    }

    let narrowest = evidence.columns.iter().map(|column| column.column_type).min()?;
    Definition::builder().max_value(*narrowest.ids().end()).build().ok()
}
