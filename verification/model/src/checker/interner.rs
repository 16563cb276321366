//! Allocation-free interning for symmetry reduction.

/// Numbers up to `N` distinct values in order of first occurrence.
pub(crate) struct Interner<T, const N: usize> {
    values: [T; N],
    len: u8,
}

impl<T: Copy + PartialEq, const N: usize> Interner<T, N> {
    /// Creates an empty interner. `filler` only initializes the unused slots.
    pub(crate) fn new(filler: T) -> Self {
        Self { values: [filler; N], len: 0 }
    }

    pub(crate) fn get(&self, value: T) -> Option<u8> {
        (0..self.len).find(|index| self.values[usize::from(*index)] == value)
    }

    pub(crate) fn intern(&mut self, value: T) -> u8 {
        self.get(value).unwrap_or_else(|| {
            self.values[usize::from(self.len)] = value;
            self.len += 1;
            self.len - 1
        })
    }
}
