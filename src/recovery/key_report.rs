//! The result of comparing many keys with evidence.

use std::fmt;

use crate::values::Key;

/// A summary of checking or advancing keys. Its size does not depend on their number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyReport {
    /// The number of distinct keys in the evidence.
    pub total: u64,
    /// The number of keys that have issued IDs but had no row.
    pub missing: u64,
    /// The number of keys whose row was behind the evidence.
    pub behind: u64,
    /// The number of keys that cannot be advanced: the row is corrupt, an ordinary sequence has the
    /// name, or the jump needs confirmation.
    pub failed: u64,
    /// The number of stored keys that the caller's values lack or, if there are none, that have no
    /// watermark. Only a check counts them.
    pub unchecked: u64,
    /// The first keys that were missing or behind, in key order.
    pub examples: Vec<KeyChange>,
    /// The problems of the first keys that failed.
    pub errors: Vec<String>,
    /// The number of missing and behind keys that did not move only because of the margin.
    pub(super) lost: u64,
    /// The largest jump that needs confirmation (S12).
    pub(super) large_jump: Option<u64>,
    /// The number of keys that have fewer IDs left than the margin.
    pub(super) exhausted: u64,
    /// The number of known keys that the caller's values lack.
    pub(super) unlisted: u64,
    /// A saved ID that lies past the end of the sequence.
    pub(super) out_of_bounds: Option<i64>,
}

impl KeyReport {
    /// The maximum length of [`examples`](Self::examples) and [`errors`](Self::errors).
    pub const MAX_EXAMPLES: usize = 10;

    /// Returns the number of keys that were missing or behind.
    pub fn outdated(&self) -> u64 {
        self.missing + self.behind
    }
}

impl fmt::Display for KeyReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { total, missing, behind, failed, unchecked, .. } = *self;
        write!(f, "{} checked, {missing} missing, {behind} behind", total - failed)?;
        for (count, label) in [(failed, "failed"), (unchecked, "without evidence")] {
            if count > 0 {
                write!(f, ", {count} {label}")?;
            }
        }
        Ok(())
    }
}

/// A key that was missing or behind its evidence.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct KeyChange {
    /// The key.
    pub key: Key,
    /// The row's value, or `None` if there was no row.
    pub before: Option<i64>,
    /// The furthest ID in the evidence.
    pub evidence: i64,
    /// The new or proposed value, including the margin.
    pub after: i64,
}
