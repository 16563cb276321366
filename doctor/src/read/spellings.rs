//! Groups the stored keys by their standard spelling, in bounded memory.

use std::collections::{BTreeMap, HashMap};

use lamport_seq::__private::Pages;
use lamport_seq::__private::spelling::Standard;
use lamport_seq::store::{Listed, Store, StoreError};
use lamport_seq::{Key, SequenceName};

use super::sequences::PAGE_SIZE;
use super::{Options, any_node};
use crate::checks::spellings::{Group, Spellings};
use crate::facts::{ReadResult, Unreadable};

/// The number of groups held at a time. Each batch costs two scans of the store.
const BATCH_SIZE: usize = 100_000;

/// A sequence and a key in the standard spelling.
type GroupId<'a> = (&'a SequenceName, String);

/// Examines the keys of the active per-key sequences among `rows`.
pub(super) async fn read(
    store: &dyn Store,
    rows: &ReadResult<Vec<Listed>>,
    options: Options,
) -> ReadResult<Spellings> {
    let scan = Scan::new(store, rows.as_ref().map_err(Unreadable::clone)?, options);
    scan.groups(BATCH_SIZE)
        .await
        .map_err(|error| Unreadable::because("cannot read the keys", &error))
}

struct Scan<'a> {
    store: &'a dyn Store,
    /// Each sequence by name, and whether it is ascending.
    sequences: HashMap<&'a str, (&'a SequenceName, bool)>,
    options: Options,
}

impl<'a> Scan<'a> {
    fn new(store: &'a dyn Store, rows: &'a [Listed], options: Options) -> Self {
        let sequences = rows.iter().filter_map(|Listed { name, row }| {
            let row = row.as_ref().ok().filter(|row| row.is_per_key() && !row.retired)?;
            Some((name.as_str(), (name, row.definition().increment_by() > 0)))
        });
        Self { store, sequences: sequences.collect(), options }
    }

    async fn groups(&self, batch_size: usize) -> Result<Spellings, StoreError> {
        let mut spellings = Spellings::default();
        let mut after = None;
        loop {
            let mut batch = self.batch(after.as_ref(), batch_size).await?;
            if !batch.is_empty() {
                // Read the standard keys last, so that a concurrent merge causes no false alarm.
                self.for_each_key(|sequence, _, key, value| {
                    if let Some(group) = batch.get_mut(&(sequence, key.to_owned())) {
                        group.standard_value = Some(value);
                    }
                })
                .await?;
            }

            let is_full = batch.len() == batch_size;
            after = if is_full { batch.keys().next_back().cloned() } else { None };
            for ((sequence, standard), group) in batch {
                spellings.add(sequence, standard, group);
            }
            if after.is_none() {
                return Ok(spellings);
            }
        }
    }

    /// Scans all keys, and groups those in a nonstandard spelling by their standard spelling.
    ///
    /// To bound memory use, returns only the first `size` groups that sort after `after`.
    async fn batch(
        &self,
        after: Option<&GroupId<'a>>,
        size: usize,
    ) -> Result<BTreeMap<GroupId<'a>, Group>, StoreError> {
        let mut batch = BTreeMap::<GroupId<'a>, Group>::new();
        self.for_each_key(|sequence, is_ascending, key, value| {
            let Standard { key: standard, is_timestamp } = Standard::of(sequence.as_str(), key);
            if standard == key || Key::new(&standard).is_err() {
                return;
            }
            let id = (sequence, standard);
            let is_in_earlier_batch = after.is_some_and(|after| id <= *after);
            if is_in_earlier_batch {
                return;
            }

            let group = batch.entry(id).or_insert_with(|| Group::new(is_ascending));
            group.add(key, value, is_timestamp);
            // Leave the last group for a later batch. If another of its keys turns up, the group
            // sorts last again and is removed again, so no incomplete group is returned.
            if batch.len() > size {
                batch.pop_last();
            }
        })
        .await?;
        Ok(batch)
    }

    async fn for_each_key(
        &self,
        mut on_key: impl FnMut(&'a SequenceName, bool, &str, i64) + Send,
    ) -> Result<(), StoreError> {
        let read = |after: Option<_>| async move {
            any_node(self.options, |until| self.store.list(after.as_ref(), PAGE_SIZE, until)).await
        };
        let mut pages = Pages::new(read, |listed| &listed.name);

        while !self.sequences.is_empty()
            && let Some(page) = pages.next().await?
        {
            for Listed { name, row } in &page {
                if let Ok(row) = row
                    && row.is_key()
                    && let Some((prefix, key)) = Key::split(name.as_str())
                    && let Some(&(sequence, is_ascending)) = self.sequences.get(prefix)
                {
                    on_key(sequence, is_ascending, key, row.timestamp.value);
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use lamport_seq::testing::MemoryStore;
    use lamport_seq::{Advance, Catalog, Definition, StoreHandle};

    use super::super::sequences;
    use super::*;

    #[tokio::test]
    async fn result_does_not_depend_on_the_batch_size() {
        let (store, options) = (MemoryStore::new(), Options::default());
        let catalog = Catalog::new(&StoreHandle::new(store.clone()));
        catalog.create_per_key("tickets", Definition::default()).await.unwrap();
        let keys = catalog.keys("tickets").await.unwrap();
        for number in 1..=12 {
            for (prefix, value) in [("+", 4), ("", number), ("0", 6)] {
                keys.advance(&format!("{prefix}{number}"), Advance::above(value)).await.unwrap();
            }
        }
        let rows = sequences::rows(&store, options).await.unwrap();
        let scan = Scan::new(&store, &rows, options);
        let whole = scan.groups(BATCH_SIZE).await.unwrap();
        assert_eq!((whole.behind.count, whole.merged.count), (5, 7));
        for size in [1, 5, 12] {
            assert_eq!(scan.groups(size).await.unwrap(), whole, "{size}");
        }
    }
}
