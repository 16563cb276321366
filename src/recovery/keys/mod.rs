//! Recovery of the keys of a per-key sequence.
//!
//! The evidence is the keys' watermarks and the caller's values. Keys have no reservation records.
//!
//! The *parent row* holds the sequence's definition, and each key has a row of its own. A plan's
//! *target* is the state that the parent row must get. `recovery/mod.rs` defines the other terms.

mod advance;
mod table;
mod values;
mod watermarks;

pub use self::advance::KeyAdvance;
use self::advance::Mode;
pub use self::values::KeyValues;
pub(super) use self::watermarks::read_key_watermarks;
use super::{Action, Concern, Evidence, KeyReport, Plan, RecoveryOptions, Source, apply, parent};
use crate::catalog::{Catalog, KeyCatalog};
use crate::error::{Error, invalid};
use crate::evidence::WatermarkFailure;
use crate::runtime::boxed;

/// Receives the number of keys done and their total.
pub(super) type Progress<'a> = dyn FnMut(u64, u64) + Send + 'a;

/// A proposed recovery of a per-key sequence and its keys.
#[derive(Debug)]
pub struct KeyRecovery {
    catalog: Catalog,
    pub(super) plan: Plan,
    values: KeyValues,
    /// The stored keys, unless they do not matter to the plan.
    stored: Option<KeyCatalog>,
    /// Whether `values` includes every stored key.
    has_all_keys: bool,
    /// The options with which the keys were checked, if they were.
    advance: Option<KeyAdvance>,
    ignore_unreadable: bool,
}

/// Compares every key of a per-key sequence with its watermarks, and completes its `evidence` with
/// the result. Changes nothing in the store.
///
/// # Errors
///
/// [`Error::NotPerKey`]. If no key is found to be behind, also [`Error::Refused`] or
/// [`Error::Unavailable`] if a location cannot be read, unless it is optional and does not exist.
#[boxed]
pub async fn compare_keys(catalog: &Catalog, evidence: &mut Evidence) -> Result<KeyReport, Error> {
    compare_all_keys(catalog, vec![evidence]).await?.swap_remove(0)
}

/// Like [`compare_keys`], for several sequences with one scan of the store. The outer error comes
/// from that scan.
#[boxed]
pub async fn compare_all_keys<'a>(
    catalog: &'a Catalog,
    mut sequences: Vec<&'a mut Evidence>,
) -> Result<Vec<Result<KeyReport, Error>>, Error> {
    let mut read = Vec::new();
    for evidence in &mut sequences {
        read.push(read_evidence(catalog, evidence).await);
    }
    let compared = read.iter_mut().flatten().map(|(values, keys)| (values, &*keys)).collect();
    KeyValues::compare(compared, &mut |_, _| ()).await?;

    let mut reports = Vec::new();
    for (evidence, read) in sequences.into_iter().zip(read) {
        reports.push(match read {
            Ok((values, keys)) => report(catalog, evidence, values, &keys).await,
            Err(error) => Err(error),
        });
    }
    Ok(reports)
}

/// Returns the watermarks of a sequence's keys, and the catalog of those keys.
async fn read_evidence(
    catalog: &Catalog,
    evidence: &mut Evidence,
) -> Result<(KeyValues, KeyCatalog), Error> {
    let Some(definition) = evidence.definition.filter(|_| evidence.is_per_key) else {
        return Err(Error::NotPerKey { sequence: evidence.name.clone() });
    };

    let mut values = KeyValues::new(definition)?;
    read_key_watermarks(catalog, evidence, &mut values, &mut |_, _| ()).await?;
    let keys = catalog.keys_unchecked(&evidence.name, values.definition).await?;
    Ok((values, keys))
}

/// Confirms which of the `values` that a comparison has left are ahead of their keys.
async fn report(
    catalog: &Catalog,
    evidence: &mut Evidence,
    mut values: KeyValues,
    keys: &KeyCatalog,
) -> Result<KeyReport, Error> {
    let dry_run = KeyAdvance::default().max_jump(u64::MAX).dry_run(true);
    let report = values.advance(keys, dry_run, |_, _| ()).await?;
    evidence.are_keys_independent = values.is_independent;

    if report.outdated() == 0 {
        // Keys have no reservation records, so only the watermarks matter.
        let failures = evidence.unreadable.iter().cloned().filter_map(|unreadable| {
            let Source::Watermark(origin) = unreadable.source else { return None };
            Some(WatermarkFailure { origin, error: unreadable.error })
        });
        catalog.store.check_watermark_failures(failures.collect(), catalog.timeout).await?;
    }
    Ok(report)
}

impl KeyRecovery {
    /// Adds the watermarks of a sequence's keys to the caller's `values`. The `plan` of its parent
    /// row is complete only after [`compare`](Self::compare) and [`revise`](Self::revise). None of
    /// these steps changes the store.
    pub(super) async fn new(
        catalog: Catalog,
        plan: Plan,
        options: &RecoveryOptions,
        values: KeyValues,
        on_progress: &mut Progress<'_>,
    ) -> Result<Self, Error> {
        let ignore_unreadable = options.ignore_unreadable;
        let mut this = Self {
            catalog,
            plan,
            values,
            stored: None,
            has_all_keys: false,
            advance: None,
            ignore_unreadable,
        };
        let Self { catalog, plan: Plan { evidence, target, .. }, values, .. } = &mut this;

        // A plan without a target is blocked or skipped, so its keys do not matter. A dropped
        // sequence is the exception: its keys may be behind, and a revival would continue from
        // them.
        let has_dropped_keys = evidence.is_per_key && evidence.is_dropped();
        if target.is_none() && !has_dropped_keys {
            return Ok(this);
        }
        if evidence.definition != Some(values.definition) {
            return Err(invalid("the key values were collected for another definition"));
        }

        read_key_watermarks(catalog, evidence, values, on_progress).await?;
        this.stored = Some(catalog.keys_unchecked(&evidence.name, values.definition).await?);
        Ok(this)
    }

    /// Compares the values of several sequences with their stored keys, in one scan.
    pub(super) async fn compare(
        mut recoveries: Vec<&mut Self>,
        on_progress: &mut Progress<'_>,
    ) -> Result<(), Error> {
        let scanned = recoveries.iter_mut().filter_map(|it| it.values_and_keys()).collect();
        KeyValues::compare(scanned, on_progress).await?;

        for Self { plan: Plan { evidence, .. }, values, stored, .. } in recoveries {
            if stored.is_none() {
                continue;
            }
            // Reading the watermarks has widened `values.definition` if they show bounds that the
            // parent row has lost.
            evidence.definition = Some(values.definition);
            evidence.has_key_values = values.has_supplied;
            evidence.has_key_list = values.has_list;
            evidence.has_saved_keys = values.has_saved;
            evidence.are_keys_independent = values.is_independent;
        }
        Ok(())
    }

    /// Adds every stored key to the values of sequences that are in doubt, so that the margin moves
    /// all of them. This takes one scan, unless it was done before.
    pub(super) async fn add_all_keys(
        mut recoveries: Vec<&mut Self>,
        on_progress: &mut Progress<'_>,
    ) -> Result<(), Error> {
        recoveries.retain(|recovery| !recovery.has_all_keys);
        let scanned = recoveries.iter_mut().filter_map(|it| it.values_and_keys()).collect();
        KeyValues::add_stored(scanned, on_progress).await?;

        for recovery in recoveries {
            recovery.has_all_keys = true;
        }
        Ok(())
    }

    fn values_and_keys(&mut self) -> Option<(&mut KeyValues, &KeyCatalog)> {
        Some((&mut self.values, self.stored.as_ref()?))
    }

    /// Finds out how `options` would move the keys, unless that is known, and updates the plan.
    #[boxed]
    pub(super) async fn revise(
        &mut self,
        options: &RecoveryOptions,
        on_progress: &mut Progress<'_>,
    ) -> Result<(), Error> {
        if options.is_in_doubt {
            Self::add_all_keys(vec![self], on_progress).await?;
        }

        let Self { plan, values, stored: Some(keys), advance: checked, .. } = self else {
            return Ok(());
        };
        let margin = plan.evidence.key_margin(values.definition, options);
        let mut advance = KeyAdvance::default().max_jump(options.max_jump).margin(margin);
        advance.all_keys = options.is_in_doubt;

        let mut report = plan.keys.take();
        let is_report_current =
            checked.is_some_and(|old| old.margin == margin && old.all_keys == advance.all_keys);
        if !is_report_current {
            report = Some(values.advance(keys, advance.dry_run(true), on_progress).await?);
        }

        *plan = Plan::new(plan.evidence.clone(), report, options);
        *checked = Some(advance);
        Ok(())
    }

    /// Returns the proposal.
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// Stops the sequence if a key is behind, advances the keys, and then puts the sequence back
    /// into service. Returns the plan with the changes that were made to the keys.
    ///
    /// # Errors
    ///
    /// See [`Catalog::recover`]. After an interruption, the sequence stays stopped.
    pub async fn execute(
        mut self,
        mut on_progress: impl FnMut(u64, u64) + Send,
    ) -> Result<Plan, Error> {
        self.apply(&mut on_progress).await.map(|()| self.plan)
    }

    #[boxed]
    pub(super) async fn apply(&mut self, on_progress: &mut Progress<'_>) -> Result<(), Error> {
        let Self { catalog, plan, values, advance, ignore_unreadable, .. } = self;
        let Some(target) = plan.approved_target()? else { return Ok(()) };
        let keys = catalog.keys_unchecked(&plan.evidence.name, target.definition).await?;

        if plan.action == Action::Advance && plan.is_behind() {
            parent::stop_keys(catalog, plan).await?;
        }
        let report = values.advance(&keys, advance.unwrap_or_default(), on_progress).await?;
        if report.failed > 0 && !*ignore_unreadable {
            return Err(plan.blocked(Concern::KeysFailed(report.failed)));
        }

        apply::recover_row(catalog, plan, target).await?;
        plan.keys = Some(report);
        Ok(())
    }

    /// Publishes the evidence of the parent row and the watermarks of the keys that are behind, and
    /// then stops the sequence (S19).
    pub async fn publish(&mut self, on_progress: &mut Progress<'_>) -> Result<(), Error> {
        let Self { catalog, plan, values, .. } = self;
        apply::publish(catalog, plan).await?;

        if plan.keys.as_ref().is_some_and(|keys| keys.outdated() + keys.failed > 0) {
            let keys = catalog.keys_unchecked(&plan.evidence.name, values.definition).await?;
            parent::link_instances(catalog, plan).await?;
            let publish = KeyAdvance { mode: Mode::Publish, ..KeyAdvance::default() };
            let report = values.advance(&keys, publish.max_jump(u64::MAX), on_progress).await?;
            if report.outdated() > 0 {
                parent::stop_keys(catalog, plan).await?;
            }

            // No confirmation is needed here, so only the keys that failed just now are left out.
            plan.blockers.retain(|blocker| !matches!(blocker, Concern::KeysFailed(_)));
            if report.failed > 0 && !self.ignore_unreadable {
                plan.blockers.push(Concern::KeysFailed(report.failed));
            }
        }
        Ok(())
    }
}
