//! Recognizes a per-key sequence and recovers its parent row.
//!
//! A client that finds a key behind its watermark flags that row as stopped, so that no key issues
//! IDs until a recovery.

use super::{Action, Concern, Evidence, KeyReport, Plan, Source, Target, apply, dropped};
use crate::catalog::{Catalog, changed, moves};
use crate::error::Error;
use crate::evidence::WatermarkKind;
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::Definition;

/// The gap that an unused key leaves after the IDs of an existing table, for deleted rows.
const TABLE_GAP_IDS: u64 = 100;

/// Stops a per-key sequence for all clients until a recovery completes (S19).
#[boxed]
pub(super) async fn stop_keys(catalog: &Catalog, plan: &Plan) -> Result<(), Error> {
    let Some(row) = plan.evidence.effective_row().filter(|row| row.is_per_key() && !row.retired)
    else {
        return Ok(());
    };

    let fresh = catalog.for_recovery();
    let mark = fresh.run(&plan.evidence.name, |operation| async move {
        // Releases that ignore the flag notice the stop by comparing the row with this watermark.
        operation.protocol.raise_watermarks(&row, operation.deadline).await?;
        operation.try_change(&row, row.mark()).await
    });
    mark.await?;
    catalog.notify_of_loss(&plan.evidence.name).await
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

    // Since planning, the sequence may have been dropped, truncated, or flagged as stopped by a
    // client that found a key behind. Continuing would undo or hide that.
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
        if plan.evidence.was_moved() {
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
    pub(super) fn shows_per_key(&self) -> bool {
        if let Some(row) = self.row {
            return row.is_per_key();
        }
        let kinds = self.applicable.iter().map(|found| found.watermark.row.is_per_key());
        kinds
            .chain(self.creation.map(Row::is_per_key_identity))
            .chain(self.supplied.saved.iter().map(|saved| saved.is_per_key))
            .max()
            .unwrap_or(self.supplied.per_key)
    }

    /// Returns whether a table was scanned, and neither a watermark nor a backup has any key.
    pub(super) fn has_only_scanned_keys(&self) -> bool {
        !self.columns.is_empty()
            && !self.has_saved_keys
            && self.key_watermarks.iter().all(|(_, count)| *count == 0)
    }

    /// Returns whether any source was in a position to know the sequence's keys.
    fn has_key_source(&self) -> bool {
        self.has_saved_keys || !self.applicable.is_empty()
    }

    /// Fails if a source describes the other kind of sequence, whose values cannot be compared.
    pub(super) fn check_kind(&self) -> Result<(), Concern> {
        if self.is_per_key {
            let mut sources =
                self.supplied.observations.iter().map(|observation| &observation.source);
            if self.supplied.saved.iter().any(|saved| !saved.is_per_key)
                || sources.any(|source| !matches!(source, Source::Saved(_)))
            {
                return Err(Concern::KeyRequired);
            }
        } else if self.supplied.per_key
            || self.supplied.saved.iter().any(|saved| saved.is_per_key)
            || self.creation.is_some_and(Row::is_per_key_identity)
            || self.applicable.iter().any(|found| found.watermark.row.is_per_key())
        {
            return Err(Concern::NotPerKey);
        }
        Ok(())
    }
}

/// What the evidence leaves open about the keys of a sequence.
enum KeyDoubt {
    None,
    /// Keys that no source names may have been used.
    Names,
    /// In addition, any key may be beyond its evidence.
    Positions,
}

impl Plan {
    /// Chooses the action for a per-key sequence, sets the plan's target, and adds the warnings and
    /// blockers about its keys.
    pub(super) fn decide_per_key(&mut self, definition: Definition) -> Action {
        // A parent row holds no ID, so it keeps its initial value. The margin applies to each key.
        let margin = self.key_margin(definition);
        self.target = Some(Target { value: definition.initial_value(), margin, definition });

        let must_move_keys = self.premises.is_in_doubt()
            || self.evidence.keys.as_ref().is_some_and(|keys| keys.outdated() > 0);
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

        if !must_move_keys && self.premises.key_margin().is_some() {
            self.warnings.push(Concern::margin_not_applied());
        }

        self.check_key_coverage(action);
        self.check_key_changes();
        action
    }

    /// Returns the number of IDs that a key skips beyond its evidence. Nothing bounds how far a key
    /// has moved in lost writes, so there is no default for those.
    pub(super) fn key_margin(&self, definition: Definition) -> u64 {
        let leaves_gap = self.starts_keys_from_table() && !self.premises.is_complete();
        let gap = if leaves_gap { TABLE_GAP_IDS.min(definition.capacity() / 100) } else { 0 };
        self.premises.with_lost_margins(self.premises.key_margin().unwrap_or(gap))
    }

    /// Returns whether the operator has named a sequence whose keys only a table knows.
    fn starts_keys_from_table(&self) -> bool {
        self.premises.may_continue_table() && self.evidence.has_only_scanned_keys()
    }

    /// Blocks the recovery unless the position of every key is known, or the operator has bounded
    /// it.
    fn check_key_coverage(&mut self, action: Action) {
        let KeyReport { total, unchecked, unlisted, .. } =
            self.evidence.keys.clone().unwrap_or_default();
        let Evidence { has_key_values, has_key_list, .. } = self.evidence;

        let blocker = match self.key_doubt(action) {
            KeyDoubt::None => None,
            KeyDoubt::Names if has_key_values || self.premises.answers.without_keys => None,
            KeyDoubt::Names => Some(Concern::UnnamedKeys),
            // A scan does not replace the list, because the table may have been restored too.
            KeyDoubt::Positions
                if has_key_list && (unlisted == 0 || !self.premises.is_in_doubt()) =>
            {
                None
            }
            KeyDoubt::Positions => {
                match (self.premises.key_margin(), self.premises.answers.without_keys) {
                    (Some(_), true) => None,
                    _ if has_key_list => Some(Concern::KeyListPartial(unlisted)),
                    (Some(_), false) => Some(Concern::UnnamedKeys),
                    (None, _) => Some(Concern::NoKeyEvidence),
                }
            }
        };

        if let Some(blocker) = blocker {
            self.blockers.push(blocker);
        } else if total == 0 && (self.evidence.keys.is_none() || unchecked > 0) {
            self.warnings.push(Concern::KeysNotChecked);
        } else if unchecked > 0 {
            self.warnings.push(Concern::KeysWithoutEvidence(unchecked));
        }
    }

    fn key_doubt(&self, action: Action) -> KeyDoubt {
        let evidence = &self.evidence;
        // A drop that the store or a backup has kept came after the last reservation.
        let is_final =
            evidence.is_intact_drop() || evidence.supplied.saved.iter().any(|it| it.is_dropped);
        if is_final && self.stays_dropped {
            return KeyDoubt::None;
        }
        if self.premises.is_in_doubt() {
            return KeyDoubt::Positions;
        }

        let is_complete = self.premises.is_complete();
        // Any key may be gone, including those that have never had a watermark.
        let may_lack_keys = match action {
            _ if self.stays_dropped || self.starts_keys_from_table() => false,
            _ if is_complete && evidence.has_key_source() => false,
            Action::Restore | Action::Revive => evidence.may_be_incomplete(),
            _ => evidence.is_awaiting_recovery() && self.rests_on_store(),
        };
        match (may_lack_keys, is_complete) {
            (false, _) => KeyDoubt::None,
            (true, true) => KeyDoubt::Names,
            (true, false) => KeyDoubt::Positions,
        }
    }

    /// Reports the keys that cannot move as proposed.
    fn check_key_changes(&mut self) {
        let Some(KeyReport { failed, large_jump, exhausted, out_of_bounds, .. }) =
            self.evidence.keys
        else {
            return;
        };
        self.blockers.extend(out_of_bounds.map(Concern::OutOfBounds));
        if exhausted > 0 {
            self.report_cut_margin(Concern::KeysExhausted(exhausted));
        }

        if let Some(ids) = large_jump {
            self.blockers.push(Concern::LargeJump(ids));
        } else if failed > 0 && self.premises.answers.ignore_unreadable {
            self.warnings.push(Concern::KeysFailed(failed));
        } else if failed > 0 {
            self.blockers.push(Concern::KeysFailed(failed));
        }
    }

    /// Returns whether only the store itself shows the keys to be intact. That proves nothing after
    /// a restore, which sets the store's watermarks back together with its rows.
    fn rests_on_store(&self) -> bool {
        let Evidence { is_per_key, key_watermarks, has_key_values, .. } = &self.evidence;
        let mut outside = key_watermarks.iter().filter(|(at, _)| at.kind != WatermarkKind::Store);
        *is_per_key && !has_key_values && !self.is_behind() && outside.all(|(_, count)| *count == 0)
    }
}
