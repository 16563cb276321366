//! Benchmark modes.

use std::fmt;

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

/// The way in which a benchmark obtains IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Mode {
    /// A buffer refilled from the store in blocks, as in a typical application
    Buffered,
    /// Like `buffered`, with a local handle per task
    Local,
    /// A strict sequence: no buffer, but concurrent callers share a reservation
    Strict,
    /// Back-to-back reservations without a buffer
    Reserve,
    /// A baseline compare-and-set loop with default routing and no backoff
    Naive,
    /// Like `buffered`, with an in-memory store in each process
    Memory,
    /// No allocation; measures the overhead of the benchmark itself
    Noop,
}

impl Mode {
    /// Returns whether this mode uses a sequence in the shared store.
    pub fn is_shared(self) -> bool {
        !matches!(self, Self::Memory | Self::Noop)
    }

    /// Returns whether this mode issues IDs that it has reserved in advance.
    pub(crate) fn has_buffer(self) -> bool {
        matches!(self, Self::Buffered | Self::Local | Self::Memory)
    }
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.to_possible_value();
        f.pad(value.as_ref().map_or("", |value| value.get_name()))
    }
}
