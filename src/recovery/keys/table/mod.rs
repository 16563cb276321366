//! A map from keys to their evidence, in key order.

#[cfg(feature = "sqlite")]
mod file;
#[cfg(any(test, not(feature = "sqlite")))]
mod memory;

#[cfg(feature = "sqlite")]
pub(super) use self::file::KeyTable;
#[cfg(not(feature = "sqlite"))]
pub(super) use self::memory::KeyTable;

/// The evidence for one key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(super) value: i64,
    /// Whether the caller has supplied a value, in addition to any watermark.
    pub(super) is_supplied: bool,
    /// Whether the watermark store has `value`.
    pub(super) is_independent: bool,
}

/// The number of entries that each kind of source lacks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Lacking {
    pub(super) from_caller: u64,
    pub(super) in_watermark_store: u64,
}

#[cfg(all(test, feature = "sqlite"))]
mod tests {
    use super::*;
    use crate::values::Key;

    #[test]
    fn both_tables_agree() {
        let (file, memory) = (KeyTable::new().unwrap(), memory::KeyTable::new().unwrap());
        let mut rng = fastrand::Rng::with_seed(1);
        for value in 0..6000 {
            let key = format!("{}{}", ["a", "Z", "\u{e9}"][rng.usize(..3)], rng.u32(..900));
            let key = Key::new(&key).unwrap();
            assert_eq!(file.get(&key).unwrap(), memory.get(&key).unwrap());
            if rng.u8(..4) == 0 {
                file.remove(&key).and(memory.remove(&key)).unwrap();
            } else {
                let entry = Entry { value, is_supplied: rng.bool(), is_independent: rng.bool() };
                file.set(&key, entry).and(memory.set(&key, entry)).unwrap();
            }
        }
        assert_eq!(file.count_lacking().unwrap(), memory.count_lacking().unwrap());
        let first = file.page(None).unwrap();
        assert_eq!(first, memory.page(None).unwrap());
        let last = first.last().map(|(key, _)| key);
        assert_eq!(file.page(last).unwrap(), memory.page(last).unwrap());
        assert!(!file.page(last).unwrap().is_empty());
    }
}
