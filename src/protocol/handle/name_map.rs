//! Per-name state with eviction, so that lookups of nonexistent names cannot exhaust memory.

use std::collections::HashMap;
use std::sync::Arc;

use crate::values::SequenceName;

#[derive(Debug)]
pub(super) struct NameMap<T> {
    entries: HashMap<SequenceName, Arc<T>>,
    len_after_eviction: usize,
}

/// A map with fewer entries is never scanned for eviction.
const MIN_EVICTION_SIZE: usize = 1024;

impl<T> Default for NameMap<T> {
    fn default() -> Self {
        Self { entries: HashMap::new(), len_after_eviction: 0 }
    }
}

impl<T> NameMap<T> {
    pub(super) fn values(&self) -> impl Iterator<Item = &Arc<T>> {
        self.entries.values()
    }

    pub(super) fn get_mut(&mut self, name: &SequenceName) -> Option<&mut Arc<T>> {
        self.entries.get_mut(name)
    }

    /// Returns the entry for `name`, creating it with `new` if necessary.
    ///
    /// Whenever the map has doubled in size, evicts unused entries unless `must_keep` returns
    /// `true`.
    pub(super) fn get_or_insert(
        &mut self,
        name: &SequenceName,
        new: impl FnOnce() -> T,
        must_keep: impl Fn(&T) -> bool,
    ) -> Arc<T> {
        if let Some(entry) = self.entries.get(name) {
            return entry.clone();
        }
        if self.entries.len() >= MIN_EVICTION_SIZE.max(2 * self.len_after_eviction) {
            // `get_mut` fails while the entry is shared, and otherwise synchronizes with its last
            // user.
            self.entries
                .retain(|_, entry| Arc::get_mut(entry).is_none_or(|entry| must_keep(entry)));
            self.len_after_eviction = self.entries.len();
        }
        self.entries.entry(name.clone()).or_insert_with(|| Arc::new(new())).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn evicts_only_unused_and_unimportant_entries() {
        let mut numbers = NameMap::default();
        let mut get = |name: &str, number| {
            let entry =
                numbers.get_or_insert(&name.parse().unwrap(), || number, |number| *number > 0);
            (entry, numbers.entries.len())
        };
        let (in_use, _) = get("in use", 0);
        get("worth keeping", 7);
        for number in 0..10 * MIN_EVICTION_SIZE {
            assert!(get(&format!("invoice {number}"), 0).1 <= MIN_EVICTION_SIZE);
        }
        assert!(Arc::ptr_eq(&in_use, &get("in use", 1).0));
        assert_eq!(*get("worth keeping", 1).0, 7);
    }
}
