//! The sequences that skipping ahead cannot protect, and what an operator can do about them.

use super::pacing::MIN_IDS_TO_SKIP;
use crate::error::Suggestion;
use crate::evidence::Declaration;
use crate::store::Row;
use crate::text::visible_name;
use crate::values::{Definition, SequenceName};

/// The remedies that make skipping unnecessary.
const AVOID_SKIPS: &str = "use a watermark store, or set `commitlog_sync: batch` on every node";

/// Why a sequence cannot skip ahead. This matters only on a cluster that can lose reservations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SkipObstacle {
    /// A skip would take too large a share of the sequence, so it stops instead.
    TooFewIds {
        /// The number of IDs that have not been reserved.
        remaining: u64,
        /// The sequence's definition.
        definition: Definition,
    },
    /// The numbers of keys are consecutive, so clients refuse to reserve them.
    Keys,
}

impl SkipObstacle {
    /// Returns the obstacle that `row` has in a store with this protection, if any.
    pub fn of(row: &Row, protection: Declaration) -> Option<Self> {
        if row.retired || row.is_key() {
            return None;
        }
        if row.is_per_key() {
            return (protection == Declaration::Skip { allows_keys: false }).then_some(Self::Keys);
        }
        Self::of_ordinary(row.definition(), row.timestamp.value, protection)
    }

    /// Like [`of`](Self::of), for an ordinary sequence that need not exist yet.
    pub fn of_ordinary(
        definition: Definition,
        last_reserved: i64,
        protection: Declaration,
    ) -> Option<Self> {
        let skips = matches!(protection, Declaration::Skip { .. });
        let remaining = definition.remaining(last_reserved);
        (skips && remaining < MIN_IDS_TO_SKIP).then_some(Self::TooFewIds { remaining, definition })
    }

    /// Describes what will happen to the sequence.
    pub fn problem(&self, name: &SequenceName) -> String {
        let name = visible_name(name.as_str());
        match self {
            Self::TooFewIds { remaining, .. } => format!(
                "`{name}` is too small to skip ahead: it needs {MIN_IDS_TO_SKIP} unused IDs and has \
                 {remaining}. A crash or a restart of the cluster can stop it until you recover it"
            ),
            Self::Keys => format!(
                "clients will refuse every key of `{name}`, because keys cannot skip ahead after a \
                 crash of this cluster"
            ),
        }
    }

    /// Describes how to avoid the [problem](Self::problem).
    pub fn remedy(&self, name: &SequenceName) -> String {
        match self {
            Self::TooFewIds { definition, .. }
                if matches!(definition.end(), i64::MIN | i64::MAX) =>
            {
                AVOID_SKIPS.to_owned()
            }
            Self::TooFewIds { definition, .. } => {
                let is_ascending = definition.increment_by() > 0;
                format!(
                    "widen it with {} so that far more than {MIN_IDS_TO_SKIP} IDs remain, if its \
                     columns can hold them and no other system issues them. Otherwise {AVOID_SKIPS}",
                    Suggestion::Widen { name: name.as_str(), is_ascending }
                )
            }
            Self::Keys => ways_to_allow_keys(),
        }
    }
}

/// Says how a cluster that can lose reservations becomes able to issue the numbers of keys.
pub(crate) fn ways_to_allow_keys() -> String {
    format!(
        "{AVOID_SKIPS}. To accept instead that a crash can repeat the numbers of keys, run {}",
        Suggestion::AllowUnsafeKeys
    )
}
