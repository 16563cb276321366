//! Tracks how long a lease row has been unchanged, so that several short acquisition attempts on
//! one handle can add up to a takeover.

use std::sync::Mutex;
use std::time::Duration;

use crate::runtime::lock;
use crate::store::LeaseRow;

/// Older observations may be evicted. Eviction is safe: it only restarts the wait.
const EVICT_AFTER: Duration = Duration::from_secs(3600);

/// A lease row and the time it was first observed.
#[derive(Clone, Debug)]
pub(crate) struct LeaseObservation {
    pub(crate) row: LeaseRow,
    pub(crate) since: Duration,
}

/// A possibly stale read returned a different row. A linearizable read must confirm the change.
#[derive(Debug)]
pub(crate) struct UnconfirmedChange;

/// One store handle's observations of one lease.
#[derive(Debug, Default)]
pub(crate) struct Watch(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    seen: Option<LeaseObservation>,
    cooldown_end: Duration,
}

impl Watch {
    /// Records the result of a read and returns the current observation.
    ///
    /// Only a linearizable read replaces an observation. Otherwise a lagging replica could keep
    /// restarting the wait and prevent a takeover.
    pub(crate) fn observe(
        &self,
        found: Option<LeaseRow>,
        received_at: Duration,
        is_linearizable: bool,
    ) -> Result<Option<LeaseObservation>, UnconfirmedChange> {
        let mut state = lock(&self.0);
        if let Some(seen) = &state.seen {
            if found.as_ref().is_some_and(|found| found.renewal == seen.row.renewal) {
                return Ok(Some(seen.clone()));
            }
            if !is_linearizable {
                return Err(UnconfirmedChange);
            }
        }
        // L4: count from the response, since the renewal may have been written after the request
        // was sent.
        state.seen = found.map(|row| LeaseObservation { row, since: received_at });
        Ok(state.seen.clone())
    }

    /// Keeps this handle from reacquiring the lease before `until`, so other clients get a turn.
    pub(crate) fn start_cooldown(&self, until: Duration) {
        lock(&self.0).cooldown_end = until;
    }

    pub(crate) fn cooldown_end(&self) -> Duration {
        lock(&self.0).cooldown_end
    }

    pub(super) fn is_tracking_holder(&self, now: Duration) -> bool {
        let is_held =
            |seen: &LeaseObservation| !seen.row.is_free() && seen.since + EVICT_AFTER > now;
        lock(&self.0).seen.as_ref().is_some_and(is_held)
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    fn row(fencing_token: i64, renewal: u128) -> LeaseRow {
        let (node, renewal) = (Uuid::from_u128(1), Uuid::from_u128(renewal));
        LeaseRow { fencing_token, node, renewal, ttl_ms: 3000, holder: String::new() }
    }

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    fn since(observed: Result<Option<LeaseObservation>, UnconfirmedChange>) -> Duration {
        observed.unwrap().unwrap().since
    }

    #[test]
    fn l4_wait_starts_at_the_first_response_and_restarts_on_renewal() {
        let watch = Watch::default();
        assert_eq!(since(watch.observe(Some(row(1, 1)), at(5), false)), at(5));
        assert_eq!(since(watch.observe(Some(row(1, 1)), at(7), false)), at(5));
        assert_eq!(since(watch.observe(Some(row(1, 2)), at(8), true)), at(8));
    }

    #[test]
    fn lagging_replica_does_not_restart_the_wait() {
        let watch = Watch::default();
        assert_eq!(since(watch.observe(Some(row(1, 2)), at(5), false)), at(5));
        for shown in [Some(row(1, 1)), Some(row(2, 3)), None] {
            assert!(watch.observe(shown, at(6), false).is_err());
            assert_eq!(since(watch.observe(Some(row(1, 2)), at(7), true)), at(5));
        }
        assert!(watch.observe(None, at(9), true).unwrap().is_none());
    }
}
