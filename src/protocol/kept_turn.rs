//! Lets a busy client keep its turn for its next reservations.
//!
//! Handing a turn over takes about as long as a reservation, and the polls of the waiting clients
//! take capacity too. A client that reserves without a pause therefore stays at the front of the
//! line for a short time. It must earn that time, because a caller that reserves in short bursts
//! would leave most of it unused.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::Protocol;
use super::place::{ListClock, end_tickets};
use crate::runtime::{self, lock};
use crate::store::Ticket;

/// The longest that a client keeps its turn. A newcomer waits this long for each busy client.
pub(super) const MAX_TURN: Duration = Duration::from_millis(50);
/// The time that all clients in a long line share.
const ROUND: Duration = Duration::from_secs(2);
/// What a client earns with each reservation, after the second, that follows without a pause.
const EARNED: Duration = Duration::from_millis(10);
/// A client that pauses for this long loses its turn, and the time that it has earned.
pub(super) const IDLE: Duration = Duration::from_millis(5);

/// Returns how long a client may keep its turn in a line of this length. `streak` is the number of
/// its reservations in a row that have begun without a pause.
pub(super) fn turn_length(streak: u32, line: u32) -> Duration {
    let earned = EARNED * streak.saturating_sub(1);
    MAX_TURN.min(ROUND / line.max(1)).min(earned)
}

/// A place at the front of the line.
#[derive(Clone, Copy, Debug)]
pub(super) struct KeptTurn {
    pub(super) clock: ListClock,
    pub(super) ticket: Ticket,
    /// When the turn ends.
    pub(super) until: Instant,
}

/// Holds a turn between two reservations, together with the time at which the first has ended.
#[derive(Debug, Default)]
pub(super) struct TurnHolder(Arc<Mutex<Option<(KeptTurn, Instant)>>>);

impl TurnHolder {
    /// Returns the turn of the previous reservation, if the client still has that.
    pub(super) fn take(&self) -> Option<KeptTurn> {
        let (turn, _) = lock(&self.0).take_if(|(turn, _)| Instant::now() < turn.until)?;
        Some(turn)
    }

    /// Leaves `turn` to the next reservation of `protocol`, and ends it if none follows at once.
    pub(super) fn hold(&self, protocol: &Protocol, turn: KeptTurn) {
        let now = Instant::now();
        *lock(&self.0) = Some((turn, now));

        let held = self.0.clone();
        let store = protocol.store.clone();
        let name = protocol.name().clone();
        runtime::spawn(async move {
            sleep(IDLE).await;
            let is_idle = lock(&held).take_if(|(_, since)| *since == now).is_some();
            if is_idle && let Some(list) = store.waiting_list() {
                end_tickets(list, &name, vec![turn.ticket]).await;
            }
        });
    }
}
