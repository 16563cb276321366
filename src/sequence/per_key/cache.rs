//! The generators of recently used keys, with second-chance eviction (S23).

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use tokio::sync::OnceCell;

use crate::sequence::Statistics;
use crate::sequence::generator::Generator;
use crate::values::Key;

/// Holds at most `capacity` keys, plus those in use.
pub(super) struct Cache {
    capacity: usize,
    entries: HashMap<Key, Entry>,
    /// Every cached key, in the order in which eviction considers them.
    queue: VecDeque<Key>,
    /// The totals of generators that were evicted or replaced.
    removed: Statistics,
}

#[derive(Default)]
struct Entry {
    slot: Arc<Slot>,
    /// Whether the key was requested again since eviction last considered it.
    is_recent: bool,
}

/// A key's generator, which the first caller opens while the others wait.
#[derive(Default)]
pub(super) struct Slot {
    pub(super) generator: OnceCell<Arc<Generator>>,
    /// The furthest value known to the generators that this one replaces.
    pub(super) floor: Option<i64>,
}

impl Cache {
    pub(super) fn new(capacity: usize) -> Self {
        Self {
            capacity,
            entries: HashMap::new(),
            queue: VecDeque::new(),
            removed: Statistics::default(),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    /// Returns the slot of `key`. It is empty if the key is new or its generator is not current.
    pub(super) fn get(&mut self, key: &Key, is_current: impl Fn(&Generator) -> bool) -> Arc<Slot> {
        let Some(entry) = self.entries.get_mut(key) else {
            self.make_room();
            self.queue.push_back(key.clone());
            return self.entries.entry(key.clone()).or_default().slot.clone();
        };

        entry.is_recent = true;
        if let Some(old) = entry.slot.generator.get().filter(|generator| !is_current(generator)) {
            let row = old.known_row();
            let floor = row.definition().furthest(row.timestamp.value, old.peek().last().value);
            entry.add_to(&mut self.removed);
            entry.slot = Arc::new(Slot { generator: OnceCell::new(), floor: Some(floor) });
        }
        entry.slot.clone()
    }

    pub(super) fn statistics(&self) -> Statistics {
        let mut total = self.removed;
        self.entries.values().for_each(|entry| entry.add_to(&mut total));
        total
    }

    /// Evicts idle keys until one more fits. Two passes suffice to find every idle key.
    fn make_room(&mut self) {
        for _ in 0..2 * self.queue.len() {
            if self.len() < self.capacity {
                return;
            }
            let Some(key) = self.queue.pop_front() else { return };
            let Some(entry) = self.entries.get_mut(&key) else { continue };

            let has_second_chance = std::mem::take(&mut entry.is_recent);
            if has_second_chance || entry.is_in_use() {
                self.queue.push_back(key);
            } else {
                entry.add_to(&mut self.removed);
                self.entries.remove(&key);
            }
        }
    }
}

impl Entry {
    /// Returns whether a caller, or the task of a reservation in flight (S11), holds this key.
    fn is_in_use(&self) -> bool {
        Arc::strong_count(&self.slot) > 1
            || self.slot.generator.get().is_some_and(|generator| Arc::strong_count(generator) > 1)
    }

    fn add_to(&self, total: &mut Statistics) {
        let Some(generator) = self.slot.generator.get() else { return };
        let own = generator.statistics();
        total.given = total.given.saturating_add(own.given);
        total.reserved = total.reserved.saturating_add(own.reserved);
        total.burned = total.burned.saturating_add(own.burned);
        total.reservations += own.reservations;
        total.conflicts += own.conflicts;
        total.unknown += own.unknown;
    }
}
