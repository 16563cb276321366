//! Tracks which events have occurred during an exploration.

use std::sync::Arc;
use std::sync::atomic::{AtomicU16, Ordering};

/// A set of up to 16 events, shared by all checker threads.
///
/// Events are kept outside the model's state so that a transition counts even if it leads to a
/// state that has already been visited.
#[derive(Clone, Debug, Default)]
pub(crate) struct Coverage(Arc<AtomicU16>);

impl Coverage {
    pub(crate) fn record(&self, event: impl Into<u16> + Copy) {
        // Reading first avoids contention on the cache line.
        if !self.contains(event) {
            self.0.fetch_or(1 << event.into(), Ordering::Relaxed);
        }
    }

    pub(crate) fn contains(&self, event: impl Into<u16>) -> bool {
        self.0.load(Ordering::Relaxed) & (1 << event.into()) != 0
    }
}
