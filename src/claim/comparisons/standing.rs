//! Lets the clients of a store share one reconciliation of the two databases (S31). Performs no
//! I/O.
//!
//! The clients communicate through one entry in the store. Every write raises its time by one:
//!
//! | Entry | Meaning | Tag |
//! |---|---|---|
//! | Open | A request: a client asks whether a reconciliation is needed | That client |
//! | Open | A client is reconciling | Nil |
//! | Closed | An answer: no loss since a complete reconciliation | Seconds until the next one |
//!
//! A client answers only after it has read the entry and then found its heartbeats intact. An
//! answer to a request therefore covers the time up to the first heartbeat of the client that asks.

use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use crate::evidence::Entry;

/// The databases are reconciled this often even if nothing suggests a loss.
pub(super) const MAX_PAUSE: Duration = Duration::from_hours(24);

/// A client reconciles once its own request has been the latest entry for this many heartbeats.
const UNANSWERED_AFTER: u32 = 3;
/// The writer of an open entry is gone once that has not changed for this many heartbeats.
const ABANDONED_AFTER: u32 = 4;
/// A client reconciles after this many heartbeats without a sign of another reconciliation, even if
/// other requests keep replacing its own.
const MAX_WAIT: u32 = 10;

/// What a client knows about the losses before its latest heartbeat.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Standing {
    /// Nothing, because it has sent no heartbeat.
    #[default]
    Starting,
    Waiting(Wait),
    /// A reconciliation that it needs is due or running, here or on a client that it has elected.
    Comparing,
    /// That reconciliation is complete, and the other clients have yet to be told.
    Compared,
    /// Its heartbeats have been intact since a complete reconciliation, which counts until this
    /// time.
    Complete(Instant),
}

/// A wait for an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Wait {
    /// The time that follows the first entry of this wait. Only a later answer counts.
    asked: i64,
    latest: Entry,
    /// The heartbeats since the entry last changed.
    unchanged: u32,
    /// The heartbeats since the wait began, or since another client last said that it reconciles.
    waited: u32,
}

impl Standing {
    /// Returns the standing after a heartbeat of `client`, and the entry to write. `entry` was read
    /// before that heartbeat, or after it if it was the first.
    ///
    /// Clients use this shared entry to avoid reconciling the databases more often than necessary.
    /// An open entry is a request from the client in its tag or, with a nil tag, a running
    /// reconciliation. A closed entry is the answer that nothing was lost, and its tag holds the
    /// seconds until the next reconciliation is due.
    pub(super) fn after_heartbeat(
        self,
        client: Uuid,
        entry: Entry,
        now: Instant,
    ) -> (Self, Option<Entry>) {
        let time = entry.time.saturating_add(1);

        // The three things that a client can do: answer, ask, or reconcile the databases itself.
        let open = |tag| Entry { time, is_open: true, tag };
        let answer = |until: Instant| {
            let tag = Uuid::from_u64_pair(0, until.saturating_duration_since(now).as_secs());
            (Self::Complete(until), Some(Entry { time, is_open: false, tag }))
        };
        let ask = |asked, waited| {
            let latest = open(client);
            (Self::Waiting(Wait { asked, latest, unchanged: 0, waited }), Some(latest))
        };
        let compare = (Self::Comparing, Some(open(Uuid::nil())));

        let is_comparison = entry.is_open && entry.tag.is_nil();
        match self {
            // Another client is reconciling. It may have noticed a loss and may exit before it is
            // done, so wait for its answer. Write no request, which would hide its entry from the
            // others.
            Self::Starting | Self::Complete(_) if is_comparison => {
                (Self::Waiting(Wait { asked: time, latest: entry, unchanged: 0, waited: 0 }), None)
            }
            Self::Starting => ask(time, 0),
            Self::Comparing => compare,
            Self::Compared => answer(now + MAX_PAUSE),
            Self::Complete(until) if now >= until => ask(time, 0),
            Self::Complete(until) if entry.is_open => answer(until),
            Self::Complete(_) => (self, None),
            // Only an answer that was written after the request covers the time before this wait.
            Self::Waiting(Wait { asked, .. }) if !entry.is_open && entry.time > asked => {
                let left = Duration::from_secs(entry.tag.as_u64_pair().1);
                (Self::Complete(now + left.min(MAX_PAUSE)), None)
            }
            Self::Waiting(Wait { asked, latest, unchanged, waited }) => {
                // Count the heartbeats since the entry changed, and since a reconciliation last
                // showed progress.
                let unchanged = if entry == latest { unchanged + 1 } else { 0 };
                let waited = if is_comparison && unchanged == 0 { 0 } else { waited + 1 };

                let is_unanswered = entry.tag == client && unchanged >= UNANSWERED_AFTER;
                if is_unanswered || waited >= MAX_WAIT {
                    compare
                } else if !entry.is_open || unchanged >= ABANDONED_AFTER {
                    // The answer is too old, or the writer of the open entry is gone.
                    ask(asked, waited)
                } else {
                    (Self::Waiting(Wait { asked, latest: entry, unchanged, waited }), None)
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLIENT: Uuid = Uuid::max();

    fn closed(time: i64) -> Entry {
        Entry { time, is_open: false, tag: Uuid::from_u128(60) }
    }

    #[test]
    fn an_answer_that_may_precede_the_first_heartbeat_does_not_count() {
        let now = Instant::now();
        let (waiting, _) = Standing::Starting.after_heartbeat(CLIENT, closed(7), now);
        assert!(matches!(waiting.after_heartbeat(CLIENT, closed(8), now).0, Standing::Waiting(_)));
        let complete = Standing::Complete(now + Duration::from_secs(60));
        assert_eq!(waiting.after_heartbeat(CLIENT, closed(9), now), (complete, None));
    }

    #[test]
    fn an_answer_does_not_postpone_the_daily_comparison() {
        let now = Instant::now();
        let until = now + Duration::from_secs(60);
        let (complete, request) = (Standing::Complete(until), Entry { is_open: true, ..closed(7) });
        assert_eq!(complete.after_heartbeat(CLIENT, request, now), (complete, Some(closed(8))));
        assert!(matches!(
            complete.after_heartbeat(CLIENT, closed(8), until).0,
            Standing::Waiting(_)
        ));
    }

    #[test]
    fn requests_of_other_clients_cannot_delay_a_comparison_forever() {
        let requests = (0..=MAX_WAIT).map(|time| Entry { is_open: true, ..closed(time.into()) });
        let step =
            |standing: Standing, entry| standing.after_heartbeat(CLIENT, entry, Instant::now()).0;
        assert_eq!(requests.fold(Standing::Starting, step), Standing::Comparing);
    }
}
