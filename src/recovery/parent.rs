//! Recognizes a per-key sequence and recovers its parent row.
//!
//! The *parent row* holds the definition that all keys share, and the sequence's *identity*, the
//! UUID in `created`. A client that finds a key behind its watermark *marks* that row, which stops
//! all keys until a recovery. `recovery/mod.rs` defines the other terms.

use super::options::Completeness::{Complete, Unstated};
use super::{
    Action, Concern, Evidence, KeyReport, Plan, RecoveryOptions, Source, Target, apply, dropped,
};
use crate::catalog::{Catalog, changed, moves};
use crate::error::Error;
use crate::evidence::WatermarkKind;
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::Definition;

/// Keys buffer nothing, so the margin only covers IDs that did not reach the evidence.
pub(super) const KEY_MARGIN_IDS: u64 = 100;

/// Stops a per-key sequence for all clients until a recovery completes (S19).
#[boxed]
pub(super) async fn stop_keys(catalog: &Catalog, plan: &Plan) -> Result<(), Error> {
    let Some(row) = plan.evidence.effective_row().filter(|row| row.is_per_key() && !row.retired)
    else {
        return Ok(());
    };

    let fresh = catalog.for_recovery();
    let mark = fresh.run(&plan.evidence.name, |operation| async move {
        // Releases that predate the mark notice it by comparing the row with this watermark.
        operation.protocol.raise_watermarks(&row, operation.deadline).await?;
        operation.try_change(&row, row.mark()).await
    });
    mark.await?;
    apply::notify_of_loss(catalog, &plan.evidence.name).await
}

/// Links this store instance to the key watermarks of earlier ones, by giving it the watermarks
/// of their parent rows.
pub(super) async fn link_instances(catalog: &Catalog, plan: &Plan) -> Result<(), Error> {
    let Evidence { name, applicable, watermarks, .. } = &plan.evidence;
    let earlier = applicable.iter().filter(|found| found.watermark.instance != watermarks.instance);
    apply::raise_to(catalog, name, earlier.map(|found| found.watermark.row)).await
}

/// Completes the recovery of a per-key sequence by writing its parent row, which puts it back into
/// service unless the plan keeps it dropped. Its keys must have been advanced first (S22).
#[boxed]
pub(super) async fn recover(catalog: &Catalog, plan: &Plan, target: Target) -> Result<(), Error> {
    let name = &plan.evidence.name;
    let definition = target.definition;
    dropped::restore_decisions(catalog, plan).await?;
    let (row, _) = catalog.read_row(name).await?;

    // A per-key sequence stops if it has lost its parent row or the writes of a key, and only a new
    // identity ends that stop (S22).
    let needs_new_identity = match plan.action {
        Action::Restore | Action::Revive => true,
        _ if plan.evidence.is_dropped() => false,
        _ => plan.is_behind() || plan.evidence.is_awaiting_recovery(),
    };

    // Since planning, the sequence may have been dropped, truncated, or marked by a client that
    // found a key behind. Continuing would undo or hide that.
    let is_newly_marked = !needs_new_identity && row.is_some_and(|row| row.is_awaiting_recovery());
    if !is_as_planned(row, &plan.evidence) || is_newly_marked {
        return Err(changed(name));
    }

    let keys = catalog.keys_unchecked(name, definition).await?;
    // After a restore into new tables, clients must still find the keys' earlier watermarks.
    link_instances(catalog, plan).await?;
    if plan.stays_dropped {
        return dropped::recover(catalog, plan, target).await;
    }

    if needs_new_identity {
        if plan.evidence.was_moved {
            moves::forget_move(catalog, name).await?;
        }
        // This writes the parent row with its new identity.
        keys.restore().await?;
    }
    let has_lost_bounds = row.is_some_and(|row| !definition.widens_to(&row.definition()));
    if has_lost_bounds {
        apply::restore_bounds(catalog, name, definition).await?;
    }
    keys.notify().await;
    Ok(())
}

/// Returns whether the parent `row` is the one in `evidence`, or only a client's repair of it.
fn is_as_planned(row: Option<Row>, evidence: &Evidence) -> bool {
    let state = |row: Option<Row>| row.map(|row| (row.created, row.retired));
    let is_repaired = evidence.has_claims()
        && evidence.row.is_none()
        && row.is_some_and(|row| evidence.explains(&row) && !row.is_awaiting_recovery());
    state(row) == state(evidence.effective_row()) || is_repaired
}

impl Evidence {
    /// Returns whether the sequence is per-key according to its row or, without one, to any source.
    pub(super) fn shows_per_key(&self, options: &RecoveryOptions) -> bool {
        if let Some(row) = self.row {
            return row.is_per_key();
        }
        let kinds = self.applicable.iter().map(|found| found.watermark.row.is_per_key());
        kinds
            .chain(self.creation.map(Row::is_per_key_identity))
            .chain(options.saved.iter().map(|saved| saved.is_per_key))
            .max()
            .unwrap_or(options.per_key)
    }

    /// Returns the number of IDs that a key skips beyond its evidence.
    pub(super) fn key_margin(&self, definition: Definition, options: &RecoveryOptions) -> u64 {
        let is_complete = match options.answer() {
            _ if options.is_in_doubt => false,
            Unstated => !self.may_be_incomplete(),
            answer => answer == Complete,
        };
        let usual = KEY_MARGIN_IDS.min(definition.capacity() / 100);
        options.key_margin.or(options.margin).unwrap_or(if is_complete { 0 } else { usual })
    }

    /// Returns whether any source was in a position to know the sequence's keys.
    fn has_key_source(&self) -> bool {
        self.has_saved_keys || !self.applicable.is_empty()
    }

    /// Fails if a source describes the other kind of sequence, whose values cannot be compared.
    pub(super) fn check_kind(&self, options: &RecoveryOptions) -> Result<(), Concern> {
        if self.is_per_key {
            let mut sources = options.observations.iter().map(|observation| &observation.source);
            if options.saved.iter().any(|saved| !saved.is_per_key)
                || sources.any(|source| !matches!(source, Source::Saved(_)))
            {
                return Err(Concern::KeyRequired);
            }
        } else if options.per_key
            || options.saved.iter().any(|saved| saved.is_per_key)
            || self.creation.is_some_and(Row::is_per_key_identity)
            || self.applicable.iter().any(|found| found.watermark.row.is_per_key())
        {
            return Err(Concern::NotPerKey);
        }
        Ok(())
    }
}

impl Plan {
    /// Chooses the action for a per-key sequence, sets the plan's target, and adds the warnings and
    /// blockers about its keys.
    pub(super) fn decide_per_key(
        &mut self,
        definition: Definition,
        options: &RecoveryOptions,
    ) -> Action {
        // A parent row holds no ID, so it keeps its initial value. The margin applies to each key.
        let margin = self.evidence.key_margin(definition, options);
        self.target = Some(Target { value: definition.initial_value(), margin, definition });

        let must_move_keys =
            self.is_in_doubt || self.keys.as_ref().is_some_and(|keys| keys.outdated() > 0);
        let is_stopped = self.evidence.is_awaiting_recovery();
        let action = match self.evidence.row {
            None => Action::Restore,
            Some(_) if self.evidence.is_dropped() => self.action_when_dropped(),
            Some(row) if row.created != self.evidence.creation => Action::Restore,
            Some(row) if must_move_keys || is_stopped || row.definition() != definition => {
                Action::Advance
            }
            Some(_) => Action::Keep,
        };

        let given_margin = options.key_margin.or(options.margin);
        if !must_move_keys && given_margin.is_some_and(|ids| ids > 0) {
            self.warnings.push(Concern::margin_not_applied());
        }

        // The default margin shrinks if a key has few IDs. It may then not cover the lost writes,
        // so the operator must choose one.
        let is_default_small = given_margin.is_none() && margin < KEY_MARGIN_IDS;
        if self.is_in_doubt && !self.stays_dropped && is_default_small {
            self.blockers.push(Concern::SmallMargin(margin));
        }

        self.check_key_coverage(action, options);
        self.check_key_changes(options);
        action
    }

    /// Blocks the recovery if a key may have been lost without leaving any evidence.
    fn check_key_coverage(&mut self, action: Action, options: &RecoveryOptions) {
        let KeyReport { total, unchecked, unlisted, .. } = self.keys.clone().unwrap_or_default();
        let may_lack_keys = self.may_lack_keys(action, options);

        if may_lack_keys && !self.evidence.has_key_values {
            self.blockers.push(Concern::NoKeyEvidence);
        } else if may_lack_keys && self.is_in_doubt && unlisted > 0 {
            self.blockers.push(Concern::KeyListPartial(unlisted));
        } else if total == 0 && (self.keys.is_none() || unchecked > 0) {
            self.warnings.push(Concern::KeysNotChecked);
        } else if unchecked > 0 {
            self.warnings.push(Concern::KeysWithoutEvidence(unchecked));
        }
    }

    /// Returns whether the sequence may have used keys that only the application still knows.
    fn may_lack_keys(&self, action: Action, options: &RecoveryOptions) -> bool {
        if self.stays_dropped || options.without_keys {
            return false;
        }
        if self.is_in_doubt {
            return true;
        }
        if options.answer() == Complete && self.evidence.has_key_source() {
            return false;
        }

        // Any key may be gone, including those that have never had a watermark.
        if matches!(action, Action::Restore | Action::Revive) {
            return self.evidence.may_be_incomplete();
        }
        let has_lost_writes = self.evidence.is_awaiting_recovery() || options.has_lost_writes;
        has_lost_writes && self.rests_on_store()
    }

    /// Reports the keys that cannot move as proposed.
    fn check_key_changes(&mut self, options: &RecoveryOptions) {
        let Some(KeyReport { failed, large_jump, exhausted, out_of_bounds, .. }) = self.keys else {
            return;
        };
        self.blockers.extend(out_of_bounds.map(Concern::OutOfBounds));
        if exhausted > 0 {
            self.report_cut_margin(Concern::KeysExhausted(exhausted), options);
        }

        if let Some(ids) = large_jump {
            self.blockers.push(Concern::LargeJump(ids));
        } else if failed > 0 && options.ignore_unreadable {
            self.warnings.push(Concern::KeysFailed(failed));
        } else if failed > 0 {
            self.blockers.push(Concern::KeysFailed(failed));
        }
    }

    /// Returns whether only the store itself shows the keys to be intact. That proves nothing after
    /// a restore, which sets the store's watermarks back together with its rows.
    pub(super) fn rests_on_store(&self) -> bool {
        let Evidence { is_per_key, key_watermarks, has_key_values, .. } = &self.evidence;
        let mut outside = key_watermarks.iter().filter(|(at, _)| at.kind != WatermarkKind::Store);
        *is_per_key && !has_key_values && !self.is_behind() && outside.all(|(_, count)| *count == 0)
    }
}
