//! Notices that other clients write the same row, and reports them as the cause of a failure.

use std::future::pending;
use std::pin::pin;
use std::sync::Mutex;
use std::time::Duration;

use futures_util::future::select;
use tokio::time::Instant;
use uuid::Uuid;

use super::Protocol;
use super::kept_turn::{IDLE, TurnHolder};
use super::place::ListClock;
use crate::error::{CONTENTION_HINT, Error};
use crate::runtime::{Tag, lock};
use crate::store::StoreError;

/// How long a client expects contention after the last sign of it. The last winner meets no
/// conflict, and would otherwise keep writing ahead of those who wait.
const MEMORY: Duration = Duration::from_secs(5);
/// A key is busy if its client pauses for less than this between two reservations.
const BUSY_PAUSE: Duration = Duration::from_millis(20);
/// Another client's write shows contention only if this client's last attempt was this recent.
const RECENT: Duration = Duration::from_secs(1);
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
    pub(super) turn: TurnHolder,
}

#[derive(Debug, Default)]
struct State {
    /// The clock for the client's first ticket, until it takes that.
    first_clock: Option<ListClock>,
    /// When another client was last seen writing or waiting.
    other_client: Option<Instant>,
    /// When this client last waited behind another.
    last_wait: Option<Instant>,
    last_attempt: Option<Instant>,
    /// Whether the last reservation has succeeded.
    has_succeeded: bool,
    /// How many reservations in a row have begun without a pause.
    streak: u32,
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
        let has_paused = !is_within(IDLE, state.last_attempt);
        state.streak = if has_paused { 0 } else { state.streak.saturating_add(1) };
        state.conflicts = 0;
    }

    /// Records the end of a reservation.
    pub(super) fn end(&self, has_succeeded: bool) {
        lock(&self.state).has_succeeded = has_succeeded;
    }

    pub(super) fn streak(&self) -> u32 {
        lock(&self.state).streak
    }

    /// Returns whether the current reservation began right after a successful one.
    pub(super) fn follows_success(&self) -> bool {
        let state = lock(&self.state);
        state.is_busy && state.has_succeeded
    }

    /// Returns whether the client's last attempt is too old to date another client's write.
    pub(super) fn has_paused(&self) -> bool {
        lock(&self.state).last_attempt.is_some_and(|time| time.elapsed() >= RECENT)
    }

    /// Records that another client is ahead in the line.
    pub(super) fn note_wait(&self) {
        let mut state = lock(&self.state);
        state.last_wait = Some(Instant::now());
        state.other_client = state.last_wait;
    }

    pub(super) fn end_attempt(&self) {
        lock(&self.state).last_attempt = Some(Instant::now());
    }

    pub(super) fn note_conflict(&self) {
        lock(&self.state).conflicts += 1;
    }

    fn note_other_client(&self) {
        lock(&self.state).other_client = Some(Instant::now());
    }

    /// Returns whether the client has yet to take the ticket for its first reservation.
    pub(super) fn is_starting(&self) -> bool {
        lock(&self.state).first_clock.is_some()
    }

    pub(super) fn take_first_clock(&self) -> Option<ListClock> {
        lock(&self.state).first_clock.take()
    }

    /// Returns whether other clients seem to be writing the row.
    pub(super) fn is_expected(&self) -> bool {
        let state = lock(&self.state);
        // Many clients use a key, but rarely at once, so one conflict only shows an outdated value.
        // If the key has a line, writing without a ticket would starve those who wait.
        if self.is_key && !state.is_busy {
            return state.conflicts > 1 || is_within(MEMORY, state.last_wait);
        }
        state.conflicts > 0 || is_within(MEMORY, state.other_client)
    }
}

fn is_within(period: Duration, event: Option<Instant>) -> bool {
    event.is_some_and(|time| time.elapsed() < period)
}

impl Protocol {
    /// Runs `open`, and meanwhile prepares a ticket for the first reservation. Clients that start
    /// together have seen no sign of each other yet, and would all write at once.
    pub(crate) async fn start_with<T>(
        &self,
        open: impl Future<Output = T>,
        deadline: Instant,
    ) -> T {
        let read_clock = async {
            if let Some(list) = self.store.waiting_list() {
                let clock = ListClock::read(list, self.name(), deadline).await;
                lock(&self.contention.state).first_clock = clock.ok();
            }
            // A slow list must not delay the opening.
            pending().await
        };
        select(pin!(read_clock), pin!(open)).await.factor_first().0
    }

    /// Records that the attempt `node` has changed the row since this client last saw it.
    pub(super) fn note_write(&self, node: Uuid) {
        if !node.is_nil() && Tag::of(node) != self.rng.tag() {
            self.contention.note_other_client();
        }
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
