//! The last issued ID of many keys, and its comparison with their rows.
//!
//! A local `KeyTable` has one entry for each key, with the furthest ID that any source shows.

use futures_util::{StreamExt as _, stream};

use super::Progress;
use super::advance::KeyAdvance;
use super::table::{Entry, KeyTable, Lacking};
use crate::catalog::{KeyCatalog, SharedScan};
use crate::error::{Error, invalid};
use crate::recovery::KeyReport;
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::{Definition, Key};

/// Takes in one stored key, with its row or the reason why that is invalid.
type Visit = fn(&mut KeyValues, &Key, Result<Row, String>) -> Result<(), Error>;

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
    /// The number of keys that `check` has removed from the table, because their rows have reached
    /// their values.
    current: u64,
    /// What `check` has found out about the evidence itself.
    findings: KeyReport,
    /// The sources that lack the keys which `check` has removed.
    discarded: Lacking,
    /// The problem of the first corrupt key that [`add_stored`](Self::add_stored) has found.
    corrupt: Option<String>,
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
            discarded: Lacking::default(),
            corrupt: None,
            is_independent: false,
        })
    }

    /// Returns the definition of the sequence.
    pub fn definition(&self) -> Definition {
        self.definition
    }

    /// Replaces the definition with one that differs only in its bounds.
    pub(in crate::recovery) fn with_bounds_of(self, definition: Definition) -> Self {
        Self { definition, ..self }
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

    /// Like [`add`](Self::add), for an ID from a table. Add any list first, so that the table
    /// cannot hide which keys the list lacks.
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
        let mut page = saved.page(None)?;
        while let Some((last, _)) = page.last() {
            for (key, value) in &page {
                self.merge(key, Entry { value: *value, ..Entry::default() })?;
            }
            page = saved.page(Some(last))?;
        }
        Ok(())
    }

    /// Returns the next keys with their IDs, in key order, or none at the end.
    pub fn page(&self, after: Option<&Key>) -> Result<Vec<(Key, i64)>, Error> {
        self.table.page(after)
    }

    /// Returns the problem of the first corrupt key that [`add_stored`](Self::add_stored) has
    /// found.
    pub fn corrupt(&self) -> Option<&str> {
        self.corrupt.as_deref()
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
        Self::compare(vec![(self, keys)], &mut on_progress).await?;
        self.advance(keys, options.dry_run(true), on_progress).await
    }

    /// Scans the stored keys of several sequences at once, and discards the values of those that
    /// have reached them. Only keys that may need to advance remain in the tables.
    ///
    /// Also judges how complete the evidence is, by counting the keys that the caller's values and
    /// the watermark store lack.
    #[boxed]
    pub(in crate::recovery) async fn compare<'a>(
        mut sequences: Vec<(&'a mut Self, &'a KeyCatalog)>,
        on_progress: &'a mut Progress<'_>,
    ) -> Result<(), Error> {
        Self::scan(&mut sequences, Self::compare_key, on_progress).await?;

        for (values, _) in sequences {
            let kept = values.table.count_lacking()?;
            let discarded = std::mem::take(&mut values.discarded);
            values.findings.unlisted = discarded.from_caller + kept.from_caller;
            values.is_independent = discarded.in_watermark_store + kept.in_watermark_store == 0;
        }
        Ok(())
    }

    fn compare_key(&mut self, key: &Key, row: Result<Row, String>) -> Result<(), Error> {
        let entry = self.table.get(key)?;
        // Count the stored keys without evidence. If the caller has supplied values, a watermark is
        // not enough, because the key may be spelled differently among those values.
        let is_known = entry.is_some_and(|entry| entry.is_supplied || !self.has_supplied);
        self.findings.unchecked += u64::from(!is_known);

        // A corrupt row keeps its entry too, so that advancing it reports the problem.
        let may_be_behind = match (entry, row) {
            (Some(entry), Ok(row)) => self.definition.is_beyond(entry.value, row.timestamp.value),
            (Some(_), Err(_)) => true,
            (None, _) => false,
        };
        if may_be_behind {
            return Ok(());
        }

        // Note which sources lack this key before its entry is discarded.
        let Entry { is_supplied, is_independent, .. } = entry.unwrap_or_default();
        self.discarded.from_caller += u64::from(!is_supplied);
        self.discarded.in_watermark_store += u64::from(!is_independent);
        self.current += u64::from(entry.is_some());
        self.table.remove(key)
    }

    /// Adds the value of every stored key of several sequences, in one scan of their store.
    /// [`corrupt`](Self::corrupt) then tells whether a key was left out.
    #[boxed]
    pub async fn add_stored<'a>(
        mut sequences: Vec<(&'a mut Self, &'a KeyCatalog)>,
        on_progress: &'a mut Progress<'_>,
    ) -> Result<(), Error> {
        for (values, _) in &mut sequences {
            // The keys that `compare` has discarded are counted again.
            values.total -= std::mem::take(&mut values.current);
        }
        Self::scan(&mut sequences, Self::add_stored_key, on_progress).await
    }

    fn add_stored_key(&mut self, key: &Key, row: Result<Row, String>) -> Result<(), Error> {
        match row {
            Ok(row) => self.merge(key, Entry { value: row.timestamp.value, ..Entry::default() }),
            Err(problem) => {
                self.corrupt.get_or_insert_with(|| format!("key `{key}`: {problem}"));
                Ok(())
            }
        }
    }

    /// Passes each stored key to `visit`, together with the values of its sequence.
    async fn scan(
        sequences: &mut [(&mut Self, &KeyCatalog)],
        visit: Visit,
        on_progress: &mut Progress<'_>,
    ) -> Result<(), Error> {
        let catalogs: Vec<_> = sequences.iter().map(|(_, keys)| *keys).collect();
        let mut scan = SharedScan::new(&catalogs);
        while let Some(page) = scan.next_rows().await? {
            for (index, (key, row)) in page {
                visit(sequences[index].0, &key, row)?;
            }
            let done = sequences.iter().map(|(values, _)| values.current).sum();
            on_progress(done, sequences.iter().map(|(values, _)| values.total).sum());
        }
        Ok(())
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
