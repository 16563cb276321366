//! Notices that other clients write the same row, and reports them as the cause of a failure.

use std::sync::Mutex;
use std::time::Duration;

use tokio::time::{Instant, timeout};
use uuid::Uuid;

use super::Protocol;
use crate::error::{CONTENTION_HINT, Error};
use crate::runtime::{Tag, lock};
use crate::store::{Row, StoreError, Ticket};

/// How long a client expects contention after the last sign of it. The last winner meets no
/// conflict, and would otherwise keep writing ahead of those who wait.
const MEMORY: Duration = Duration::from_secs(5);
/// How long a slow waiting list may delay the opening of a sequence.
const LOOK_TIMEOUT: Duration = Duration::from_millis(250);
/// A key is busy if its client pauses for less than this between two reservations.
const BUSY_PAUSE: Duration = Duration::from_millis(20);
/// The longest that contention can delay a transaction. Cassandra gives up after at most 1.8 s by
/// default, whereas a node that does not respond is noticed after 3 s.
const MAX_CONGESTION: Duration = Duration::from_millis(2500);

/// Returns whether contention can explain a transaction that `took` this long to fail. Otherwise
/// the client should try the next node without delay.
pub(super) fn is_congestion(took: Duration) -> bool {
    took < MAX_CONGESTION
}

/// The signs of contention that one client has seen.
#[derive(Debug, Default)]
pub(super) struct Contention {
    is_key: bool,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// When another client was last seen writing or waiting.
    other_client: Option<Instant>,
    last_attempt: Option<Instant>,
    /// When the current reservation began.
    began: Option<Instant>,
    /// Whether it began right after the previous one.
    is_busy: bool,
    /// The number of its conflicts and timeouts.
    conflicts: u32,
}

impl Contention {
    pub(super) fn of_key() -> Self {
        Self { is_key: true, ..Self::default() }
    }

    /// Records the start of a reservation.
    pub(super) fn begin(&self) {
        let mut state = lock(&self.state);
        state.began = Some(Instant::now());
        state.is_busy = is_within(BUSY_PAUSE, state.last_attempt);
        state.conflicts = 0;
    }

    pub(super) fn end_attempt(&self) {
        lock(&self.state).last_attempt = Some(Instant::now());
    }

    pub(super) fn note_conflict(&self) {
        lock(&self.state).conflicts += 1;
    }

    pub(super) fn note_other_client(&self) {
        lock(&self.state).other_client = Some(Instant::now());
    }

    /// Returns whether the client should wait for a turn before it writes.
    pub(super) fn is_expected(&self) -> bool {
        let state = lock(&self.state);
        // Many clients use a key, but rarely at once, so one conflict only shows an outdated value.
        if self.is_key && !state.is_busy {
            return state.conflicts > 1;
        }
        state.conflicts > 0 || is_within(MEMORY, state.other_client)
    }
}

fn is_within(period: Duration, event: Option<Instant>) -> bool {
    event.is_some_and(|time| time.elapsed() < period)
}

impl Protocol {
    /// Records that the attempt `node` has changed the row since this client last saw it.
    pub(super) fn note_write(&self, node: Uuid) {
        if !node.is_nil() && Tag::of(node) != self.rng.tag() {
            self.contention.note_other_client();
        }
    }

    /// Makes even the first write wait for a turn if `row` was written while this client was
    /// starting, or if others are waiting for it. A wrong clock can only add or omit that wait.
    pub(super) async fn look_for_other_clients(&self, row: &Row, deadline: Instant) {
        let Some(written_us) = row.written.and_then(|written| written.value_us) else { return };
        let written = Duration::from_micros(written_us.try_into().unwrap_or(0));
        let age = self.handle.clock().time_of_day().abs_diff(written);
        if age >= MEMORY || row.timestamp.node.is_nil() {
            return;
        }

        // A command in a loop sees only its predecessor's write, and would pass the line each time.
        if age < self.handle.age() || self.has_waiting_client(written, deadline).await {
            self.note_write(row.timestamp.node);
        }
    }

    /// Returns whether the latest ticket was still valid when the row was `written`.
    async fn has_waiting_client(&self, written: Duration, deadline: Instant) -> bool {
        let Some(list) = self.store.waiting_list() else { return false };
        let end = Ticket { arrival: written + MEMORY, expiry: Duration::ZERO };
        let latest = timeout(LOOK_TIMEOUT, list.read_earlier(self.name(), end, 1, deadline)).await;
        matches!(latest, Ok(Ok(tickets)) if tickets.iter().any(|ticket| ticket.expiry > written))
    }

    /// Returns the error for a reservation that other clients are holding up, if they are.
    pub(crate) fn contended(&self) -> Option<Error> {
        let State { other_client, began, conflicts, .. } = *lock(&self.contention.state);
        let waited = began?.elapsed();
        let sequence = self.name().clone();
        is_within(waited / 2, other_client).then_some(Error::Contended {
            sequence,
            conflicts,
            waited,
        })
    }

    /// Names contention in `error` if that has caused it. An unknown outcome stays unknown (S3).
    pub(crate) fn explain_contention(&self, error: Error) -> Error {
        let Some(contended) = self.contended() else { return error };
        match error {
            Error::Unavailable { source, .. } if source.as_ref().is_none_or(is_unexplained) => {
                contended
            }
            Error::Unknown { location, source } if is_unexplained(&source) => {
                let kind = source.kind();
                let source = source.context(kind, "other clients were competing for the sequence");
                Error::Unknown { location, source: source.with_hint(CONTENTION_HINT) }
            }
            error => error,
        }
    }
}

/// Returns whether `error` comes from the store, and has no known remedy.
fn is_unexplained(error: &StoreError) -> bool {
    error.place().is_none() && error.hint().is_none()
}
