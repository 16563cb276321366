//! Recovery of the keys of a per-key sequence.
//!
//! A recovery uses the keys' watermarks and the caller's values. Keys have no reservation records.

mod advance;
mod table;
mod values;
mod watermarks;

pub use self::advance::KeyAdvance;
use self::advance::Mode;
pub use self::values::KeyValues;
pub(super) use self::watermarks::read_key_watermarks;
use super::{
    Action, Concern, Evidence, KeyReport, Plan, RecoveryOptions, Source, apply, parent,
    plan_recovery,
};
use crate::catalog::{Catalog, KeyCatalog};
use crate::error::{Error, invalid};
use crate::evidence::WatermarkFailure;
use crate::runtime::boxed;
use crate::values::{InvalidName, SequenceName};

/// Receives the number of keys done and their total.
pub(super) type Progress<'a> = dyn FnMut(u64, u64) + Send + 'a;

/// The keys of a per-key sequence, each with the furthest ID in its evidence.
#[derive(Debug)]
pub struct KeyRecovery {
    catalog: Catalog,
    values: KeyValues,
    stored: KeyCatalog,
    /// Whether `values` includes every stored key.
    has_all_keys: bool,
    /// The options for which the evidence has its [report](Evidence::keys).
    previewed: Option<KeyAdvance>,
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
        read.push(match evidence.definition.filter(|_| evidence.is_per_key).map(KeyValues::new) {
            Some(values) => KeyRecovery::read(catalog, evidence, values?, &mut |_, _| ()).await,
            None => Err(Error::NotPerKey { sequence: evidence.name.clone() }),
        });
    }
    let pairs = read.iter_mut().zip(&mut sequences);
    let pairs = pairs.filter_map(|(keys, evidence)| Some((keys.as_mut().ok()?, &mut **evidence)));
    KeyRecovery::compare(pairs.collect(), &mut |_, _| ()).await?;

    let mut reports = Vec::new();
    for (evidence, keys) in sequences.into_iter().zip(read) {
        reports.push(async { keys?.report(evidence).await }.await);
    }
    Ok(reports)
}

/// Like [`plan_recovery`], but also compares the keys with their watermarks and with `values`.
pub async fn plan_key_recovery(
    catalog: &Catalog,
    name: impl TryInto<SequenceName, Error: Into<InvalidName>>,
    options: &RecoveryOptions,
    values: KeyValues,
) -> Result<(Plan, KeyRecovery), Error> {
    let catalog = catalog.on_fresh_handle();
    let mut plan = plan_recovery(&catalog, name, &options.clone().per_key(true)).await?;
    if plan.evidence.definition.is_some_and(|definition| definition != values.definition) {
        return Err(invalid("the key values were collected for another definition"));
    }

    let mut keys = KeyRecovery::read(&catalog, &mut plan.evidence, values, &mut |_, _| ()).await?;
    KeyRecovery::compare(vec![(&mut keys, &mut plan.evidence)], &mut |_, _| ()).await?;
    let advance = keys.advance_for(&plan);
    keys.preview(advance, &mut plan.evidence, &mut |_, _| ()).await?;
    Ok((Plan::new(plan.evidence, plan.premises), keys))
}

impl KeyRecovery {
    /// Adds the watermarks of a sequence's keys to the caller's `values`.
    pub(super) async fn read(
        catalog: &Catalog,
        evidence: &mut Evidence,
        mut values: KeyValues,
        on_progress: &mut Progress<'_>,
    ) -> Result<Self, Error> {
        read_key_watermarks(catalog, evidence, &mut values, on_progress).await?;
        let stored = catalog.keys_unchecked(&evidence.name, values.definition).await?;
        Ok(Self { catalog: catalog.clone(), values, stored, has_all_keys: false, previewed: None })
    }

    /// Compares the values of several sequences with their stored keys, in one scan.
    pub(super) async fn compare(
        mut sequences: Vec<(&mut Self, &mut Evidence)>,
        on_progress: &mut Progress<'_>,
    ) -> Result<(), Error> {
        let scanned = sequences.iter_mut().map(|(keys, _)| (&mut keys.values, &keys.stored));
        KeyValues::compare(scanned.collect(), on_progress).await?;

        for (Self { values, .. }, evidence) in sequences {
            // The watermarks have widened this if they show bounds that the parent row has lost.
            evidence.definition = Some(values.definition);
            evidence.has_key_values = values.has_supplied;
            evidence.has_key_list = values.has_list;
            evidence.has_saved_keys = values.has_saved;
            evidence.are_keys_independent = values.is_independent;
        }
        Ok(())
    }

    /// Adds every stored key to the values of several sequences, so that a margin moves all of
    /// them. This takes one scan, unless it was done before.
    pub(super) async fn add_all_keys(
        mut sequences: Vec<&mut Self>,
        on_progress: &mut Progress<'_>,
    ) -> Result<(), Error> {
        sequences.retain_mut(|keys| !std::mem::replace(&mut keys.has_all_keys, true));
        let scanned = sequences.into_iter().map(|keys| (&mut keys.values, &keys.stored));
        KeyValues::add_stored(scanned.collect(), on_progress).await
    }

    /// Returns how the keys move under the premises of a plan.
    pub(super) fn advance_for(&self, plan: &Plan) -> KeyAdvance {
        KeyAdvance {
            margin: plan.key_margin(self.values.definition),
            max_jump: plan.premises.answers.max_jump,
            all_keys: plan.premises.is_in_doubt(),
            ..KeyAdvance::default()
        }
    }

    /// Notes in `evidence` what `advance` would do to the keys. Changes nothing in the store.
    #[boxed]
    pub(super) async fn preview(
        &mut self,
        advance: KeyAdvance,
        evidence: &mut Evidence,
        on_progress: &mut Progress<'_>,
    ) -> Result<(), Error> {
        if self.previewed.replace(advance) != Some(advance) {
            let report = self.values.advance(&self.stored, advance.dry_run(true), on_progress);
            evidence.keys = Some(report.await?);
        }
        Ok(())
    }

    /// Confirms which of the values that a comparison has left are ahead of their keys.
    async fn report(mut self, evidence: &Evidence) -> Result<KeyReport, Error> {
        let dry_run = KeyAdvance::default().max_jump(u64::MAX).dry_run(true);
        let report = self.values.advance(&self.stored, dry_run, |_, _| ()).await?;

        if report.outdated() == 0 {
            // Keys have no reservation records, so only the watermarks matter.
            let failures = evidence.unreadable.iter().cloned().filter_map(|unreadable| {
                let Source::Watermark(origin) = unreadable.source else { return None };
                Some(WatermarkFailure { origin, error: unreadable.error })
            });
            let Catalog { store, timeout, .. } = &self.catalog;
            store.check_watermark_failures(failures.collect(), *timeout).await?;
        }
        Ok(report)
    }

    /// Stops the sequence if a key is behind, advances the keys, and then puts the sequence back
    /// into service. After an interruption, it stays stopped. The plan gets the changes to the
    /// keys.
    #[boxed]
    pub async fn apply(
        &mut self,
        plan: &mut Plan,
        on_progress: &mut Progress<'_>,
    ) -> Result<(), Error> {
        let Some(target) = plan.approved_target()? else { return Ok(()) };
        let keys = self.catalog.keys_unchecked(&plan.evidence.name, target.definition).await?;

        if plan.action == Action::Advance && plan.is_behind() {
            parent::stop_keys(&self.catalog, plan).await?;
        }
        let advance = self.advance_for(plan);
        let report = self.values.advance(&keys, advance, on_progress).await?;
        if report.failed > 0 && !plan.premises.answers.ignore_unreadable {
            return Err(plan.blocked(Concern::KeysFailed(report.failed)));
        }

        apply::recover_row(&self.catalog, plan, target).await?;
        plan.evidence.keys = Some(report);
        Ok(())
    }

    /// Publishes the evidence of the parent row and the watermarks of the keys that are behind, and
    /// then stops the sequence (S19).
    pub async fn publish(
        &mut self,
        plan: &mut Plan,
        on_progress: &mut Progress<'_>,
    ) -> Result<(), Error> {
        let Self { catalog, values, .. } = self;
        apply::publish(catalog, plan).await?;

        if plan.evidence.keys.as_ref().is_some_and(|keys| keys.outdated() + keys.failed > 0) {
            let keys = catalog.keys_unchecked(&plan.evidence.name, values.definition).await?;
            parent::link_instances(catalog, plan).await?;
            let publish = KeyAdvance { mode: Mode::Publish, ..KeyAdvance::default() };
            let report = values.advance(&keys, publish.max_jump(u64::MAX), on_progress).await?;
            if report.outdated() > 0 {
                parent::stop_keys(catalog, plan).await?;
            }

            // No confirmation is needed here, so only the keys that failed just now are left out.
            plan.blockers.retain(|blocker| !matches!(blocker, Concern::KeysFailed(_)));
            if report.failed > 0 && !plan.premises.answers.ignore_unreadable {
                plan.blockers.push(Concern::KeysFailed(report.failed));
            }
        }
        Ok(())
    }
}
