//! The last issued ID of many keys, and its comparison with their rows.
//!
//! The *table* is a local map with one *entry* for each key: the furthest ID that any source shows.
//! An entry is *supplied* if the caller has given a value for the key, and *independent* if the
//! watermark store has its value. A key is *current* if its row has reached that value.

use futures_util::{StreamExt as _, stream};

use super::Progress;
use super::advance::KeyAdvance;
use super::table::{Entry, KeyTable, Lacking};
use crate::catalog::KeyCatalog;
use crate::error::{Error, invalid};
use crate::recovery::KeyReport;
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::{Definition, Key};

/// The furthest known ID of each key of a per-key sequence.
///
/// Add all evidence first, then [`check`](Self::check) or [`advance`](Self::advance) the keys. The
/// rows are thus read last, so that concurrent reservations cannot look like a loss.
///
/// With the `sqlite` feature, values beyond 4 MiB move to a temporary file, which is accessed with
/// blocking I/O. Every method fails with [`Error::Refused`] if that file cannot be used. Without
/// the feature, all values stay in memory.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "independent findings")]
pub struct KeyValues {
    pub(super) definition: Definition,
    /// The keys that may be behind.
    table: KeyTable,
    total: u64,
    pub(super) has_supplied: bool,
    pub(super) has_list: bool,
    pub(super) has_saved: bool,
    /// The number of keys that `check` has found to be current and removed from the table.
    current: u64,
    /// What `check` has found out about the evidence itself.
    findings: KeyReport,
    /// Whether `check` has found the furthest evidence of every key in the watermark store.
    pub(super) is_independent: bool,
}

impl KeyValues {
    /// Creates an empty set for a sequence with this definition.
    pub fn new(definition: Definition) -> Result<Self, Error> {
        Ok(Self {
            definition,
            table: KeyTable::new()?,
            total: 0,
            has_supplied: false,
            has_list: false,
            has_saved: false,
            current: 0,
            findings: KeyReport::default(),
            is_independent: false,
        })
    }

    /// Returns the definition of the sequence.
    pub fn definition(&self) -> Definition {
        self.definition
    }

    /// Adds an entry of a key list. A repeated key keeps its furthest ID.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidOption`] if `id` lies past the end of the sequence.
    pub fn add(&mut self, key: &Key, id: i64) -> Result<(), Error> {
        self.has_list = true;
        self.supply(key, Entry { value: id, is_supplied: true, is_independent: false })
    }

    /// Like [`add`](Self::add), for an ID from a table. Add any list first, so that the table cannot
    /// hide which keys the list lacks.
    pub fn add_scanned(&mut self, key: &Key, id: i64) -> Result<(), Error> {
        self.supply(key, Entry { value: id, is_supplied: !self.has_list, is_independent: false })
    }

    fn supply(&mut self, key: &Key, entry: Entry) -> Result<(), Error> {
        let id = entry.value;
        let end = self.definition.end();
        if self.definition.is_beyond(id, end) {
            return Err(invalid(format!(
                "key `{key}` has ID {id}, but the sequence ends at {end}"
            )));
        }
        self.has_supplied = true;
        self.merge(key, entry)
    }

    /// Adds the keys of a backup. Unlike those from [`add`](Self::add), they may be outdated.
    pub fn add_saved(&mut self, saved: &Self) -> Result<(), Error> {
        self.has_saved = true;
        let mut page = saved.table.page(None)?;
        while let Some((last, _)) = page.last() {
            for (key, value) in &page {
                self.merge(key, Entry { value: *value, ..Entry::default() })?;
            }
            page = saved.table.page(Some(last))?;
        }
        Ok(())
    }

    /// Returns the number of distinct keys.
    pub fn total(&self) -> u64 {
        self.total
    }

    /// Adds a key's watermark, whose bounds prove any widening that the parent row has lost.
    pub(super) fn add_watermark(
        &mut self,
        key: &Key,
        row: &Row,
        is_independent: bool,
    ) -> Result<(), Error> {
        self.definition = self.definition.or_wider(row.definition());
        self.merge(key, Entry { value: row.timestamp.value, is_supplied: false, is_independent })
    }

    fn merge(&mut self, key: &Key, new: Entry) -> Result<(), Error> {
        let known = self.table.get(key)?;
        let merged = known.map_or(new, |known| {
            let value = self.definition.furthest(known.value, new.value);
            let is_independent =
                [known, new].iter().any(|entry| entry.is_independent && entry.value == value);
            Entry { value, is_supplied: known.is_supplied || new.is_supplied, is_independent }
        });

        if known != Some(merged) {
            self.table.set(key, merged)?;
        }
        self.total += u64::from(known.is_none());
        Ok(())
    }

    /// Returns whether advancing an unused key to `id` needs confirmation.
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
        self.compare(keys, &mut on_progress).await?;
        self.advance(keys, options.dry_run(true), on_progress).await
    }

    /// Scans the stored keys, and discards the values of those that have reached them. Only keys
    /// that may need to advance remain in the table.
    ///
    /// Also judges how complete the evidence is, by counting the keys that the caller's values and
    /// the watermark store lack.
    #[boxed]
    pub(super) async fn compare(
        &mut self,
        keys: &KeyCatalog,
        on_progress: &mut Progress<'_>,
    ) -> Result<(), Error> {
        let mut scan = keys.scan();
        let mut discarded = Lacking::default();
        while let Some(page) = scan.next_rows().await? {
            for (key, row) in page {
                let entry = self.table.get(&key)?;
                // Count the stored keys without evidence. If the caller has supplied values, a
                // watermark is not enough, because the key may be spelled differently among those
                // values.
                let is_known = entry.is_some_and(|entry| entry.is_supplied || !self.has_supplied);
                self.findings.unchecked += u64::from(!is_known);

                // A corrupt row keeps its entry too, so that advancing it reports the problem.
                let may_be_behind = match (entry, row) {
                    (Some(entry), Ok(row)) => {
                        self.definition.is_beyond(entry.value, row.timestamp.value)
                    }
                    (Some(_), Err(_)) => true,
                    (None, _) => false,
                };
                if may_be_behind {
                    continue;
                }

                // Note which sources lack this key before its entry is discarded.
                let Entry { is_supplied, is_independent, .. } = entry.unwrap_or_default();
                discarded.from_caller += u64::from(!is_supplied);
                discarded.in_watermark_store += u64::from(!is_independent);
                self.current += u64::from(entry.is_some());
                self.table.remove(&key)?;
            }
            on_progress(self.current, self.total);
        }

        let kept = self.table.count_lacking()?;
        self.findings.unlisted = discarded.from_caller + kept.from_caller;
        self.is_independent = discarded.in_watermark_store + kept.in_watermark_store == 0;
        Ok(())
    }

    /// Adds the value of every stored key. Returns the problem of the first corrupt one, if any.
    pub(in crate::recovery) async fn add_stored(
        &mut self,
        keys: &KeyCatalog,
        on_progress: &mut Progress<'_>,
    ) -> Result<Option<String>, Error> {
        // The keys that `compare` has discarded are counted again.
        self.total -= std::mem::take(&mut self.current);

        let mut scan = keys.scan();
        let mut corrupt = None;
        while let Some(page) = scan.next_rows().await? {
            for (key, row) in page {
                match row {
                    Ok(row) => {
                        self.merge(&key, Entry { value: row.timestamp.value, ..Entry::default() })?;
                    }
                    Err(problem) => corrupt = corrupt.or(Some(format!("key `{key}`: {problem}"))),
                }
            }
            on_progress(0, self.total);
        }
        Ok(corrupt)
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
        // The keys that an earlier check has found to be up to date count as done.
        let Self { total, current: mut done, definition, .. } = *self;
        let mut report = KeyReport { total, ..self.findings.clone() };

        let mut after = None;
        loop {
            let mut page = self.table.page(after.as_ref())?;
            let Some((last, _)) = page.last() else { return Ok(report) };
            after = Some(last.clone());

            // Only a backup can have an ID past the end, because `add` rejects one.
            for (_, id) in
                page.extract_if(.., |(_, id)| definition.is_beyond(*id, definition.end()))
            {
                report.out_of_bounds = Some(id);
            }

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
