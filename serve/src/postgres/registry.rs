//! A bounded registry for a session's prepared statements or portals.

use std::collections::HashMap;

use super::error::PgError;

const MAX_ITEMS: usize = 1000;
/// The limit on the total size of names, SQL text and parameter values.
const MAX_BYTES: usize = 64 * 1024;

/// Prepared statements or portals by name. Adding an unnamed item replaces the previous one.
pub(crate) struct Registry<T> {
    items: HashMap<Box<str>, Item<T>>,
    bytes: usize,
}

struct Item<T> {
    bytes: usize,
    item: T,
}

impl<T> Default for Registry<T> {
    fn default() -> Self {
        Self { items: HashMap::new(), bytes: 0 }
    }
}

impl<T> Registry<T> {
    /// Adds an item that was built from `bytes` bytes of client input.
    pub(crate) fn add(&mut self, name: &str, bytes: usize, item: T) -> Result<(), PgError> {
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
        self.bytes += bytes;
        self.items.insert(name.into(), Item { bytes, item });
        Ok(())
    }

    pub(crate) fn get(&self, name: &str) -> Option<&T> {
        self.items.get(name).map(|item| &item.item)
    }

    pub(crate) fn get_mut(&mut self, name: &str) -> Option<&mut T> {
        self.items.get_mut(name).map(|item| &mut item.item)
    }

    /// Removes an item if it exists.
    pub(crate) fn remove(&mut self, name: &str) {
        if let Some(item) = self.items.remove(name) {
            self.bytes -= item.bytes;
        }
    }

    pub(crate) fn clear(&mut self) {
        self.items.clear();
        self.bytes = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn enforces_count_and_size_limits() {
        let mut registry = Registry::default();
        for name in 0..MAX_ITEMS {
            registry.add(&format!("s{name}"), 10, name).unwrap();
        }
        assert_eq!(registry.add("more", 10, 0).unwrap_err().code, "54000");
        assert_eq!(registry.add("s1", 10, 0).unwrap_err().code, "42P05");
        registry.remove("s1");
        registry.add("more", 10, 0).unwrap();
        registry.clear();
        registry.add("long", MAX_BYTES - 10, 0).unwrap();
        assert_eq!(registry.add("longer", 10, 0).unwrap_err().code, "54000");
        registry.add("", MAX_BYTES, 1).unwrap();
        registry.add("", MAX_BYTES, 2).unwrap();
        assert_eq!(registry.get(""), Some(&2));
    }
}
