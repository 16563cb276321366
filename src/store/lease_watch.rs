//! What one store handle has seen of each lease: since when its row has stood still. So short calls add up.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::LeaseRow;

/// A row that was seen first so long ago is forgotten if room is needed. It only has to be watched again.
const OLD: Duration = Duration::from_secs(3600);

/// A row of a lease, and since when it is known to have stood still.
#[derive(Clone, Debug)]
pub(crate) struct LeaseObservation {
    pub(crate) row: LeaseRow,
    pub(crate) since: Duration,
}

/// A look shows another row than before, and proves nothing: a linearizable read has to decide.
#[derive(Debug)]
pub(crate) struct OtherRow;

/// What one store handle knows of one lease.
#[derive(Debug, Default)]
pub(crate) struct Watch(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    seen: Option<LeaseObservation>,
    cooldown_end: Duration,
}

impl Watch {
    fn lock(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes what a look has shown that was answered at `answered`, and returns the row as it is known then.
    ///
    /// A replica that lags must not restart the watch, or nobody ever takes over. Only a linearizable read (`is_certain`)
    /// does.
    pub(crate) fn observe(
        &self,
        found: Option<LeaseRow>,
        answered: Duration,
        is_certain: bool,
    ) -> Result<Option<LeaseObservation>, OtherRow> {
        let mut known = self.lock();
        if let Some(seen) = &known.seen {
            if found.as_ref().is_some_and(|found| found.renewal == seen.row.renewal) {
                return Ok(Some(seen.clone()));
            }
            if !is_certain {
                return Err(OtherRow);
            }
        }
        // L4: from when the look was answered. The renewal may have been written after it was sent.
        known.seen = found.map(|row| LeaseObservation { row, since: answered });
        Ok(known.seen.clone())
    }

    /// Keeps callers of this handle from the lease until `until`, so that others get their turn.
    pub(crate) fn start_cooldown(&self, until: Duration) {
        self.lock().cooldown_end = until;
    }

    pub(crate) fn cooldown_end(&self) -> Duration {
        self.lock().cooldown_end
    }

    /// Whether a holder is being watched.
    pub(super) fn is_on(&self, now: Duration) -> bool {
        let is_held = |seen: &LeaseObservation| !seen.row.is_free() && seen.since + OLD > now;
        self.lock().seen.as_ref().is_some_and(is_held)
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

    fn since(noted: Result<Option<LeaseObservation>, OtherRow>) -> Duration {
        noted.unwrap().unwrap().since
    }

    #[test]
    fn l4_a_row_is_watched_from_its_first_answer_and_a_renewal_begins_anew() {
        let watch = Watch::default();
        assert_eq!(since(watch.observe(Some(row(1, 1)), at(5), false)), at(5));
        assert_eq!(since(watch.observe(Some(row(1, 1)), at(7), false)), at(5));
        assert_eq!(since(watch.observe(Some(row(1, 2)), at(8), true)), at(8));
    }

    #[test]
    fn a_replica_that_lags_does_not_restart_the_watch() {
        let watch = Watch::default();
        assert_eq!(since(watch.observe(Some(row(1, 2)), at(5), false)), at(5));
        for shown in [Some(row(1, 1)), Some(row(2, 3)), None] {
            assert!(watch.observe(shown, at(6), false).is_err());
            assert_eq!(since(watch.observe(Some(row(1, 2)), at(7), true)), at(5));
        }
        assert!(watch.observe(None, at(9), true).unwrap().is_none());
    }
}
