//! The sequences of a store handle that wait for automatic recovery, and those that it has moved.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::Notify;

use crate::error::Error;
use crate::runtime::{Clock, lock};
use crate::values::SequenceName;

/// How long a sequence that was left stopped is not examined again.
const PAUSE_AFTER_REFUSAL: Duration = Duration::from_secs(30);

/// The latest automatic recovery of a sequence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AutoRecovered {
    /// The sequence.
    pub sequence: SequenceName,
    /// The time since the Unix epoch.
    pub at: Duration,
    /// The IDs that were skipped, or 0 if the sequence continued from complete evidence.
    pub skipped: u64,
    /// How often this handle has recovered the sequence.
    pub count: u64,
}

/// Logs why automatic recovery fails, without a line for each attempt during an outage.
#[derive(Debug, Default)]
pub(crate) struct Failures {
    /// Whether the previous attempt had a transient failure.
    is_outage: bool,
}

impl Failures {
    /// Takes in the result of an attempt.
    pub(crate) fn log<T>(&mut self, result: &Result<T, Error>) {
        let was_outage = self.is_outage;
        self.is_outage = result.as_ref().is_err_and(Error::is_transient);
        if let Err(error) = result
            && !(was_outage && self.is_outage)
        {
            tracing::warn!(%error, hint = error.hint(), "automatic recovery will be retried");
        }
    }
}

/// A queue that reservations add to, and that automatic recovery works through.
#[derive(Debug)]
pub(crate) struct Recoveries {
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
    /// Notified when a stopped sequence can be reopened (S20).
    pub(crate) resumed: Notify,
}

#[derive(Debug, Default)]
struct State {
    is_enabled: bool,
    /// The sequences that have stopped because of lost writes, and have yet to be examined.
    stopped: BTreeSet<SequenceName>,
    /// When each sequence was left stopped.
    refused: BTreeMap<SequenceName, Duration>,
    recovered: BTreeMap<SequenceName, AutoRecovered>,
}

impl Recoveries {
    pub(super) fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, state: Mutex::default(), resumed: Notify::new() }
    }

    /// Sets whether requests are accepted.
    pub(crate) fn set_enabled(&self, is_enabled: bool) {
        lock(&self.state).is_enabled = is_enabled;
    }

    /// Asks for the recovery of a sequence that has stopped because of lost writes.
    pub(crate) fn request(&self, name: &SequenceName) {
        let mut state = lock(&self.state);
        if state.is_enabled {
            state.stopped.insert(name.clone());
        }
    }

    /// Returns the stopped sequences that are due to be examined.
    pub(crate) fn due(&self) -> BTreeSet<SequenceName> {
        let mut stopped = lock(&self.state).stopped.clone();
        stopped.retain(|name| self.is_due(name));
        stopped
    }

    pub(crate) fn is_due(&self, name: &SequenceName) -> bool {
        let state = lock(&self.state);
        let now = self.clock.elapsed();
        let is_over = |at: &Duration| now.saturating_sub(*at) > PAUSE_AFTER_REFUSAL;
        state.stopped.contains(name) && state.refused.get(name).is_none_or(is_over)
    }

    pub(crate) fn is_stopped(&self, name: &SequenceName) -> bool {
        lock(&self.state).stopped.contains(name)
    }

    pub(crate) fn is_recovering(&self, name: &SequenceName) -> bool {
        let state = lock(&self.state);
        state.stopped.contains(name) && !state.refused.contains_key(name)
    }

    /// Removes a sequence that has been examined, and needs nothing more.
    pub(crate) fn finish(&self, name: &SequenceName) {
        let mut state = lock(&self.state);
        state.stopped.remove(name);
        state.refused.remove(name);
    }

    /// Removes a sequence that stays stopped, and delays its next examination.
    pub(crate) fn leave_to_operator(&self, name: &SequenceName) {
        let mut state = lock(&self.state);
        state.stopped.remove(name);
        state.refused.insert(name.clone(), self.clock.elapsed());
    }

    pub(crate) fn add_recovered(&self, name: &SequenceName, skipped: u64) {
        let recovered = &mut lock(&self.state).recovered;
        let at = self.clock.time_of_day();
        let count = recovered.get(name).map_or(0, |earlier| earlier.count) + 1;
        let sequence = name.clone();
        recovered.insert(name.clone(), AutoRecovered { sequence, at, skipped, count });
    }

    pub(crate) fn recovered(&self) -> Vec<AutoRecovered> {
        lock(&self.state).recovered.values().cloned().collect()
    }
}
