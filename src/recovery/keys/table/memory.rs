//! A map from keys to values for builds without SQLite. `file.rs` documents the methods.

#![expect(clippy::unnecessary_wraps, reason = "has the interface of the table in a file")]

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Mutex;

use super::{Entry, Lacking};
use crate::error::Error;
use crate::runtime::lock;
use crate::values::Key;

#[derive(Debug)]
pub(crate) struct KeyTable(Mutex<BTreeMap<Key, Entry>>);

impl KeyTable {
    pub(crate) fn new() -> Result<Self, Error> {
        Ok(Self(Mutex::default()))
    }

    pub(crate) fn get(&self, key: &Key) -> Result<Option<Entry>, Error> {
        Ok(lock(&self.0).get(key).copied())
    }

    pub(crate) fn set(&self, key: &Key, entry: Entry) -> Result<(), Error> {
        lock(&self.0).insert(key.clone(), entry);
        Ok(())
    }

    pub(crate) fn count_lacking(&self) -> Result<Lacking, Error> {
        let mut lacking = Lacking::default();
        for entry in lock(&self.0).values() {
            lacking.from_caller += u64::from(!entry.is_supplied);
            lacking.in_watermark_store += u64::from(!entry.is_independent);
        }
        Ok(lacking)
    }

    pub(crate) fn remove(&self, key: &Key) -> Result<(), Error> {
        lock(&self.0).remove(key);
        Ok(())
    }

    pub(crate) fn page(&self, after: Option<&Key>) -> Result<Vec<(Key, i64)>, Error> {
        let entries = lock(&self.0);
        let page = entries.range::<Key, _>((after.map_or(Unbounded, Excluded), Unbounded));
        Ok(page.take(1000).map(|(key, entry)| (key.clone(), entry.value)).collect())
    }
}
