//! A bounded registry for a session's prepared statements or portals.

use std::collections::HashMap;

use super::error::PgError;
use crate::memory::{ALLOWANCE, Budget, Charge};

const MAX_ITEMS: usize = 1000;
/// The limit on the total size of names, SQL text and parameter values.
const MAX_BYTES: usize = 64 * 1024;

/// Prepared statements or portals by name. Adding an unnamed item replaces the previous one.
pub(crate) struct Registry<T> {
    items: HashMap<Box<str>, Item<T>>,
    bytes: usize,
    memory: usize,
    charge: Charge,
}

struct Item<T> {
    bytes: usize,
    memory: usize,
    value: T,
}

impl<T> Registry<T> {
    pub(crate) fn new(budget: &Budget) -> Self {
        Self { items: HashMap::new(), bytes: 0, memory: 0, charge: budget.account(ALLOWANCE) }
    }

    /// Adds an item that was built from `bytes` bytes of client input and occupies `memory` bytes.
    ///
    /// `bytes` counts against this connection's size limit, and `memory` against the server's
    /// client memory limit.
    pub(crate) fn add(
        &mut self,
        name: &str,
        bytes: usize,
        memory: usize,
        value: T,
    ) -> Result<(), PgError> {
        // In the PostgreSQL protocol, a new unnamed statement or portal replaces the previous one.
        if name.is_empty() {
            self.remove(name);
        } else if self.items.contains_key(name) {
            return Err(PgError::new("42P05", format!("\"{name}\" already exists")));
        }

        // There is only one unnamed item, so it is exempt from the size limit.
        let bytes = if name.is_empty() { 0 } else { bytes + name.len() };
        if self.items.len() >= MAX_ITEMS || self.bytes + bytes > MAX_BYTES {
            return Err(PgError::limit(
                "this connection has too many prepared statements or portals",
            )
            .hint("close some, or reduce the driver's statement cache size"));
        }

        let memory = memory + name.len() + size_of::<Item<T>>();
        self.charge.resize(self.memory + memory)?;
        self.memory += memory;
        self.bytes += bytes;
        self.items.insert(name.into(), Item { bytes, memory, value });
        Ok(())
    }

    pub(crate) fn get(&self, name: &str) -> Option<&T> {
        self.items.get(name).map(|item| &item.value)
    }

    pub(crate) fn get_mut(&mut self, name: &str) -> Option<&mut T> {
        self.items.get_mut(name).map(|item| &mut item.value)
    }

    /// Removes an item if it exists.
    pub(crate) fn remove(&mut self, name: &str) {
        if let Some(item) = self.items.remove(name) {
            self.bytes -= item.bytes;
            self.memory -= item.memory;
            self.release();
        }
    }

    pub(crate) fn clear(&mut self) {
        self.items.clear();
        self.bytes = 0;
        self.memory = 0;
        self.release();
    }

    /// Frees unused table capacity and returns unused memory to the budget.
    fn release(&mut self) {
        self.items.shrink_to(2 * self.items.len() + 4);
        self.charge.shrink_to(self.memory);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn enforces_count_and_size_limits() {
        let mut registry = Registry::new(&Budget::new(usize::MAX));
        for name in 0..MAX_ITEMS {
            registry.add(&format!("s{name}"), 10, 0, name).unwrap();
        }
        assert_eq!(registry.add("more", 10, 0, 0).unwrap_err().code, "54000");
        assert_eq!(registry.add("s1", 10, 0, 0).unwrap_err().code, "42P05");
        registry.remove("s1");
        registry.add("more", 10, 0, 0).unwrap();
        registry.clear();
        registry.add("long", MAX_BYTES - 10, 0, 0).unwrap();
        assert_eq!(registry.add("longer", 10, 0, 0).unwrap_err().code, "54000");
        registry.add("", MAX_BYTES, 0, 1).unwrap();
        registry.add("", MAX_BYTES, 0, 2).unwrap();
        assert_eq!(registry.get(""), Some(&2));
    }
}
