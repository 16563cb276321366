//! The last issued ID of many keys, and its comparison with their rows.

use futures_util::{StreamExt as _, stream};

use super::advance::KeyAdvance;
use super::table::{Entry, KeyTable};
use crate::catalog::KeyCatalog;
use crate::catalog::recovery::KeyReport;
use crate::catalog::recovery::evidence::widen;
use crate::error::{Error, invalid};
use crate::store::Row;
use crate::values::{Definition, Key};

/// The furthest known ID of each key of a per-key sequence.
///
/// Add all evidence first, then [`check`](Self::check) or [`advance`](Self::advance) the keys. The
/// rows are thus read last, so that concurrent reservations cannot look like a rollback.
///
/// Beyond 16 MiB, the values move to a temporary file, which is accessed with blocking I/O. Every
/// method fails with [`Error::Refused`] if that file cannot be used. Requires the `sqlite` feature.
#[derive(Debug)]
pub struct KeyValues {
    pub(super) definition: Definition,
    /// The keys that may be behind.
    table: KeyTable,
    total: u64,
    pub(super) has_supplied: bool,
    /// The number of keys that `check` has found to be current and removed from the table.
    current: u64,
    /// The number of stored keys for which `check` had no value.
    unchecked: u64,
}

impl KeyValues {
    /// Creates an empty set for a sequence with this definition.
    pub fn new(definition: Definition) -> Result<Self, Error> {
        let table = KeyTable::new()?;
        Ok(Self { definition, table, total: 0, has_supplied: false, current: 0, unchecked: 0 })
    }

    /// Returns the definition of the sequence.
    pub fn definition(&self) -> Definition {
        self.definition
    }

    /// Adds an ID that was issued for `key`. A repeated key keeps its furthest ID.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidOption`] if `id` lies past the end of the sequence.
    pub fn add(&mut self, key: &Key, id: i64) -> Result<(), Error> {
        let end = self.definition.end();
        if self.definition.is_beyond(id, end) {
            return Err(invalid(format!(
                "key `{key}` has ID {id}, but the sequence ends at {end}"
            )));
        }
        self.has_supplied = true;
        self.merge(key, Entry { value: id, is_supplied: true })
    }

    /// Adds a key's watermark, whose bounds prove any widening that the parent row has lost.
    pub(super) fn add_watermark(&mut self, key: &Key, row: &Row) -> Result<(), Error> {
        self.definition = widen(self.definition, row.definition());
        self.merge(key, Entry { value: row.timestamp.value, is_supplied: false })
    }

    fn merge(&mut self, key: &Key, new: Entry) -> Result<(), Error> {
        let known = self.table.get(key)?;
        let merged = known.map_or(new, |known| Entry {
            value: self.definition.furthest(known.value, new.value),
            is_supplied: known.is_supplied || new.is_supplied,
        });
        if known != Some(merged) {
            self.table.set(key, merged)?;
        }
        self.total += u64::from(known.is_none());
        Ok(())
    }

    /// Returns whether advancing an unused key to `id` needs confirmation (S12).
    pub fn is_far_from_start(&self, id: i64) -> bool {
        let definition = &self.definition;
        KeyAdvance::default().large_jump(definition, definition.initial_value(), id).is_some()
    }

    /// Reports what [`advance`](Self::advance) would change, and counts the stored keys that have
    /// no value here.
    ///
    /// This scans the whole store, and needs a serial read only for keys that appear to be behind.
    /// It discards the values of the other keys, so call it only once.
    pub async fn check(
        &mut self,
        keys: &KeyCatalog,
        options: KeyAdvance,
        mut on_progress: impl FnMut(u64, u64) + Send,
    ) -> Result<KeyReport, Error> {
        let mut scan = keys.scan();
        while let Some(page) = scan.next_rows().await? {
            for (key, row) in page {
                let entry = self.table.get(&key)?;
                // A key that the caller's values lack may be spelled differently there.
                let is_known = entry.is_some_and(|entry| entry.is_supplied || !self.has_supplied);
                self.unchecked += u64::from(!is_known);
                let Ok(Row { timestamp, .. }) = row else { continue };
                let is_current =
                    |entry: Entry| !self.definition.is_beyond(entry.value, timestamp.value);
                if options.all_keys {
                    self.merge(&key, Entry { value: timestamp.value, is_supplied: false })?;
                } else if entry.is_some_and(is_current) {
                    self.table.remove(&key)?;
                    self.current += 1;
                }
            }
            on_progress(self.current, self.total);
        }
        self.advance(keys, options.dry_run(true), on_progress).await
    }

    /// Advances every key that is missing or behind its value. It is safe to interrupt and repeat.
    /// `on_progress` receives the number of keys done and their total.
    ///
    /// # Errors
    ///
    /// Stops at the first failure of the store. A problem with a single key is counted in
    /// [`KeyReport::failed`] instead.
    pub async fn advance(
        &mut self,
        keys: &KeyCatalog,
        options: KeyAdvance,
        mut on_progress: impl FnMut(u64, u64) + Send,
    ) -> Result<KeyReport, Error> {
        let Self { total, unchecked, current: mut done, .. } = *self;
        let mut report = KeyReport { total, unchecked, ..KeyReport::default() };
        let mut after = None;
        loop {
            let page = self.table.page(after.as_ref())?;
            let Some((last, _)) = page.last() else { return Ok(report) };
            after = Some(last.clone());
            let mut outcomes = stream::iter(page)
                .map(|(key, id)| options.apply(keys, key, id))
                .buffered(options.concurrency.into());
            while let Some(outcome) = outcomes.next().await {
                outcome?.add_to(&mut report);
                done += 1;
                on_progress(done, total);
            }
        }
    }
}
