//! Advances one key of many past its evidence.
//!
//! A key whose row is at 20, with evidence of 30 and a margin of 100, moves to 130.

use crate::catalog::{Advance, KeyAccess, KeyCatalog};
use crate::error::{Error, StopCause};
use crate::recovery::{KeyChange, KeyReport};
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::{Definition, Key};

/// Options for [`KeyValues::advance`](super::KeyValues::advance).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub struct KeyAdvance {
    pub(super) concurrency: u8,
    pub(super) margin: u64,
    pub(super) max_jump: u64,
    /// Whether the margin also moves keys that are not behind.
    pub(super) all_keys: bool,
    pub(super) mode: Mode,
}

/// What happens to a key that is behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Advance,
    Report,
    /// The key's watermarks are raised to its evidence, and its row stays behind (S19).
    Publish,
}

impl Default for KeyAdvance {
    fn default() -> Self {
        let concurrency = Self::DEFAULT_CONCURRENCY;
        Self { concurrency, margin: 0, max_jump: 0, all_keys: false, mode: Mode::Advance }
    }
}

impl KeyAdvance {
    /// The default number of keys in flight.
    pub const DEFAULT_CONCURRENCY: u8 = 32;

    /// Sets the number of keys in flight, which is at least 1.
    pub fn concurrency(mut self, keys: u8) -> Self {
        self.concurrency = keys.max(1);
        self
    }

    /// Skips this many further IDs of each key that is missing or behind. The default is 0.
    pub fn margin(mut self, ids: u64) -> Self {
        self.margin = ids;
        self
    }

    /// Allows each key to skip up to `ids` IDs.
    pub fn max_jump(mut self, ids: u64) -> Self {
        self.max_jump = ids;
        self
    }

    /// Sets whether to report the result without changing any key.
    pub fn dry_run(mut self, enabled: bool) -> Self {
        self.mode = if enabled { Mode::Report } else { Mode::Advance };
        self
    }

    /// Returns the number of IDs between two values if it needs confirmation (S12).
    pub(super) fn large_jump(self, definition: &Definition, from: i64, to: i64) -> Option<u64> {
        let to = definition.furthest(from, to);
        let ids = definition.ids_between(from, to);
        (ids > definition.max_unconfirmed_jump(from).max(self.max_jump)).then_some(ids)
    }

    /// Advances `key` if it is behind `id`. Fails only if other keys are affected too.
    #[boxed]
    pub(super) async fn apply(
        self,
        keys: &KeyCatalog,
        key: Key,
        id: i64,
    ) -> Result<Outcome, Error> {
        match self.try_apply(keys, key, id).await {
            Err(error) if affects_one_key(&error) => Ok(Outcome::Failed(error.to_string())),
            outcome => outcome,
        }
    }

    /// Compares a key with `evidence`, its furthest known ID. If the key has to move, the mode
    /// decides whether to advance its row, to raise only its watermarks, or just to report the
    /// change.
    async fn try_apply(self, keys: &KeyCatalog, key: Key, evidence: i64) -> Result<Outcome, Error> {
        let definition = keys.definition();
        let access =
            if self.mode == Mode::Report { KeyAccess::ReadOnly } else { KeyAccess::ReadWrite };
        let stored = keys.read(&key, access).await?;
        let current = stored.row.timestamp.value;
        let has_row = !stored.row.is_absent_key();

        // Round the evidence back to an ID of the sequence. If that is beyond the row, the key has
        // lost writes.
        let last_lost_id =
            definition.align(evidence).filter(|id| definition.is_beyond(*id, current));

        // The margin follows the lost IDs. A key that has lost none gets no margin, so that a
        // second run changes nothing, unless `all_keys` asks for it.
        let margin_start = match last_lost_id {
            None if self.all_keys => Some(current),
            last_lost_id => last_lost_id,
        };

        // The margin is cut off at the end of the sequence, and the key then counts as exhausted.
        let add_margin = |id| definition.ids_after(id, self.margin).map_or(id, |ids| ids.last());
        let mut target = margin_start.map_or(current, add_margin);
        let is_exhausted = margin_start.is_some_and(|id| definition.remaining(id) < self.margin);

        if target == current {
            // This moves nothing, but gives the key the watermarks that it lacks (S18).
            if self.mode == Mode::Advance && !definition.is_beyond(current, definition.end()) {
                stored.advance(Advance::above(current)).await?;
            }
            return Ok(Outcome::Current { is_exhausted });
        }
        if let Some(ids) = self.large_jump(&definition, current, target) {
            return Ok(Outcome::LargeJump(key, ids));
        }

        match self.mode {
            Mode::Advance => {
                // The size of the jump was checked above.
                target = stored.advance(Advance::above(target).max_jump(u64::MAX)).await?.after;
            }
            Mode::Publish => {
                let row = Row { timestamp: target.into(), ..stored.row };
                let operation = stored.operation;
                operation.protocol.raise_watermarks(&row, operation.deadline).await?;
            }
            Mode::Report => {}
        }

        let change = KeyChange { key, before: has_row.then_some(current), evidence, after: target };
        Ok(Outcome::Changed { change, is_lost: last_lost_id.is_some(), is_exhausted })
    }
}

fn affects_one_key(error: &Error) -> bool {
    match error {
        Error::Stopped(stop) => matches!(stop.cause, StopCause::Corrupt(_)),
        error => matches!(error, Error::NotAKey { .. }),
    }
}

/// The result for one key.
pub(super) enum Outcome {
    Current { is_exhausted: bool },
    Changed { change: KeyChange, is_lost: bool, is_exhausted: bool },
    LargeJump(Key, u64),
    Failed(String),
}

impl Outcome {
    pub(super) fn add_to(self, report: &mut KeyReport) {
        match self {
            Self::Current { is_exhausted } => report.exhausted += u64::from(is_exhausted),
            Self::Changed { change, is_lost, is_exhausted } => {
                report.exhausted += u64::from(is_exhausted);
                report.lost += u64::from(is_lost);
                report.missing += u64::from(change.before.is_none());
                report.behind += u64::from(change.before.is_some());
                report.examples.push(change);
                report.examples.truncate(KeyReport::MAX_EXAMPLES);
            }
            Self::LargeJump(key, ids) => {
                report.large_jump = report.large_jump.max(Some(ids));
                Self::Failed(format!("key `{key}` would skip {ids} IDs")).add_to(report);
            }
            Self::Failed(problem) => {
                report.failed += 1;
                report.errors.push(problem);
                report.errors.truncate(KeyReport::MAX_EXAMPLES);
            }
        }
    }
}
