//! Recognizes a per-key sequence and recovers its parent row.

use super::{Action, Concern, Evidence, KeyReport, Plan, RecoveryOptions, Source, Target};
use crate::catalog::Catalog;
use crate::error::Error;
use crate::store::Row;
use crate::values::{Definition, InvalidName, SequenceName};

/// Keys buffer nothing, so the margin only covers IDs that did not reach the evidence.
const KEY_MARGIN_IDS: u64 = 100;

impl Catalog {
    /// Returns whether `name` is a per-key sequence, even one that was dropped or has lost its row.
    ///
    /// # Errors
    ///
    /// [`Error::Unavailable`] or [`Error::Refused`] if the store cannot be read.
    pub async fn is_per_key<N>(&self, name: N) -> Result<bool, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let name = name.try_into().map_err(Into::into)?;
        let read = self.run(name.clone(), |operation| async move {
            operation.protocol.read_creation(operation.deadline).await
        });
        if let Some(identity) = read.await? {
            return Ok(Row::is_per_key_identity(identity));
        }
        let watermarks = self.store.read_watermarks(&name, self.timeout).await?;
        Ok(watermarks.applicable(None).any(|found| found.watermark.row.is_per_key()))
    }

    /// Puts a per-key sequence back into service. Its keys must have been advanced first (S22).
    pub(super) async fn recover_parent(
        &self,
        plan: &Plan,
        definition: Definition,
    ) -> Result<(), Error> {
        let name = &plan.evidence.name;
        let (row, _) = self.read_row(name).await?;
        let state = |row: Option<Row>| row.map(|row| (row.created, row.retired));
        // Restoring the row now could undo a new drop or hide a new truncation.
        if state(row) != state(plan.evidence.row) {
            return Err(plan.blocked("the sequence changed during the recovery"));
        }
        let keys = self.keys_unchecked(name, definition).await?;
        if matches!(plan.action, Action::Restore | Action::Revive) {
            keys.restore().await?;
        }
        if row.is_some_and(|row| !definition.widens_to(&row.definition())) {
            self.alter(name, Some(definition.min_value()), Some(definition.max_value())).await?;
        }
        keys.notify().await;
        Ok(())
    }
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

    /// Returns the widest definition of a lost per-key sequence, since it has no furthest state.
    pub(super) fn lost_parent_definition(&self, options: &RecoveryOptions) -> Option<Definition> {
        let rows = self.applicable.iter().map(|found| found.watermark.row);
        rows.filter(Row::is_per_key)
            .map(|row| row.definition())
            .chain(options.saved.iter().map(|saved| saved.definition))
            .chain(options.definition.map(Definition::to_strict))
            .reduce(super::evidence::widen)
    }

    /// Fails if a source describes the other kind of sequence, whose values cannot be compared.
    pub(super) fn check_kind(&self, options: &RecoveryOptions) -> Result<(), Concern> {
        let is_saved_as = |kind| options.saved.iter().any(|saved| saved.is_per_key == kind);
        if self.is_per_key {
            let mut sources = options.observations.iter().map(|observation| &observation.source);
            if is_saved_as(false) || sources.any(|source| !matches!(source, Source::Saved(_))) {
                return Err(Concern::KeyRequired);
            }
        } else if options.per_key
            || is_saved_as(true)
            || self.creation.is_some_and(Row::is_per_key_identity)
            || self.applicable.iter().any(|found| found.watermark.row.is_per_key())
        {
            return Err(Concern::NotPerKey);
        }
        Ok(())
    }
}

impl Plan {
    /// Decides how to recover a per-key sequence that is meant to be in service.
    pub(super) fn decide_per_key(
        &mut self,
        definition: Definition,
        options: &RecoveryOptions,
    ) -> Action {
        let margin = options.margin.unwrap_or(KEY_MARGIN_IDS.min(definition.capacity() / 100));
        self.target = Some(Target { value: definition.initial_value(), margin, definition });
        let is_behind = self.keys.as_ref().is_some_and(|keys| keys.outdated() > 0);
        let action = match self.evidence.row {
            None => Action::Restore,
            Some(row) if row.retired => Action::Revive,
            Some(row) if row.created != self.evidence.creation => Action::Restore,
            Some(row) if is_behind || row.definition() != definition => Action::Advance,
            Some(_) => Action::Keep,
        };
        let KeyReport { total, failed, unchecked, large_jump, .. } =
            self.keys.clone().unwrap_or_default();
        let is_stopped = matches!(action, Action::Restore | Action::Revive);
        if total == 0 && is_stopped && !options.without_keys {
            self.blockers.push(Concern::NoKeyEvidence);
        } else if total == 0 {
            self.warnings.push(Concern::KeysNotChecked);
        } else if unchecked > 0 {
            self.warnings.push(Concern::KeysWithoutEvidence(unchecked));
        }
        if let Some(ids) = large_jump {
            self.blockers.push(Concern::LargeJump(ids));
        } else if failed > 0 && options.ignore_unreadable {
            self.warnings.push(Concern::KeysFailed(failed));
        } else if failed > 0 {
            self.blockers.push(Concern::KeysFailed(failed));
        }
        action
    }
}
