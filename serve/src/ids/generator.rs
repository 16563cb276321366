//! A common view of ordinary and per-key sequences, for monitoring.

use lamport_seq::{Definition, PerKeySequence, Sequence, SequenceName, State, Statistics};

/// An open sequence. A per-key sequence reports the position of a new key, as the catalog does.
pub(crate) enum Generator {
    Ordinary(Sequence),
    PerKey(PerKeySequence),
}

impl Generator {
    pub(crate) fn name(&self) -> &SequenceName {
        match self {
            Self::Ordinary(sequence) => sequence.name(),
            Self::PerKey(sequence) => sequence.name(),
        }
    }

    pub(crate) fn definition(&self) -> Definition {
        match self {
            Self::Ordinary(sequence) => sequence.definition(),
            Self::PerKey(sequence) => sequence.definition(),
        }
    }

    pub(crate) fn state(&self) -> State {
        match self {
            Self::Ordinary(sequence) => sequence.state(),
            Self::PerKey(sequence) => sequence.state(),
        }
    }

    pub(crate) fn statistics(&self) -> Statistics {
        match self {
            Self::Ordinary(sequence) => sequence.statistics(),
            Self::PerKey(sequence) => sequence.statistics(),
        }
    }

    /// Returns the last issued ID, or the row's value at opening if this server has issued none.
    pub(crate) fn position(&self) -> i64 {
        match self {
            Self::Ordinary(sequence) => sequence.timestamp().value,
            Self::PerKey(sequence) => initial_value(&sequence.definition()),
        }
    }

    pub(crate) fn remaining(&self) -> u64 {
        match self {
            Self::Ordinary(sequence) => sequence.remaining(),
            Self::PerKey(sequence) => sequence.definition().remaining(self.position()),
        }
    }

    /// Returns the number of cached keys, or `None` for an ordinary sequence.
    pub(crate) fn cached_keys(&self) -> Option<usize> {
        match self {
            Self::Ordinary(_) => None,
            Self::PerKey(sequence) => Some(sequence.cached_keys()),
        }
    }
}

/// Returns the value of a counter before its first ID.
pub(super) fn initial_value(definition: &Definition) -> i64 {
    definition.start_value().saturating_sub(definition.increment_by())
}
