//! A client's place in the waiting list of a row.
//!
//! The client writes a `Ticket` with its time of arrival, and waits until all earlier tickets have
//! expired. It renews its own while it waits, and ends it after its write. The tickets of clients
//! that have died expire together, so any number of them causes one short delay. A busy client can
//! stay at the front for several reservations (`kept_turn.rs`).

use std::time::Duration;

use futures_util::future::try_join;
use tokio::time::{Instant, sleep_until, timeout};

use super::Protocol;
use super::kept_turn::{KeptTurn, MAX_TURN, turn_length};
use crate::runtime::concurrent::join_all;
use crate::runtime::{boxed, halfway_to};
use crate::store::{StoreError, Ticket, WaitingList};
use crate::values::SequenceName;

/// How long a ticket is valid after it was written, which also limits the length of a turn.
const LIFETIME: Duration = Duration::from_secs(3);
/// How often a waiting client renews its ticket.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(2);
/// With this many clients ahead, a client sends no heartbeats. In a long line, they would take more
/// of the cluster's capacity than the polls do.
const FAR_BACK: u32 = 16;
/// The most tickets that one poll reads. A client with that many ahead needs no exact count.
const MAX_TICKETS: u32 = 64;
/// The lowest estimate of the length of a turn.
const MIN_PACE: Duration = Duration::from_millis(4);
/// The highest estimate, so that clients do not sleep through theirs after a stall.
const MAX_PACE: Duration = MAX_TURN;
/// The longest pause of the client behind a kept turn, which may end early.
const MAX_NAP: Duration = Duration::from_millis(15);
/// How long a ticket outlasts a kept turn, so that the client can finish its last write.
const GRACE: Duration = Duration::from_millis(10);
/// How long the next client waits for the one at the front, which may have died.
const MAX_STALL: Duration = Duration::from_millis(800);
/// How long a reservation may be held up by a request that ends a ticket.
const END_TIMEOUT: Duration = Duration::from_millis(250);

/// A reading of the list's clock, so that this host's time of day does not matter.
#[derive(Clone, Copy, Debug)]
pub(super) struct ListClock {
    reading: Duration,
    read_at: Instant,
}

impl ListClock {
    pub(super) async fn read(
        list: &dyn WaitingList,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Self, StoreError> {
        let reading = list.read_clock(name, halfway_to(deadline)).await?;
        Ok(Self { reading, read_at: Instant::now() })
    }

    fn now(self) -> Duration {
        self.reading.saturating_add(self.read_at.elapsed())
    }
}

/// The ticket at the front of the line, as a waiting client sees it.
#[derive(Clone, Copy)]
struct Front {
    ticket: Ticket,
    /// When it was first seen there.
    since: Instant,
}

/// One ticket of this client.
pub(super) struct Place<'a> {
    protocol: &'a Protocol,
    list: &'a dyn WaitingList,
    clock: ListClock,
    ticket: Ticket,
    /// The time of arrival on the local clock.
    arrived: Instant,
    /// When the ticket must be written next.
    renew_at: Instant,
    /// The number of valid tickets ahead, at the latest poll and at most.
    ahead: u32,
    most_ahead: u32,
    front: Option<Front>,
    /// When the current reservation reached the front, or began there.
    began: Instant,
    /// When this client's turn ends, once it has decided to keep that.
    until: Option<Instant>,
}

impl<'a> Place<'a> {
    /// Chooses the place at the end of the list. Other clients see it once the wait begins.
    pub(super) fn last(
        protocol: &'a Protocol,
        list: &'a dyn WaitingList,
        clock: ListClock,
    ) -> Self {
        let ticket = Ticket { arrival: clock.now(), expiry: Duration::ZERO };
        let now = Instant::now();
        Self {
            protocol,
            list,
            clock,
            ticket,
            arrived: now,
            renew_at: now,
            ahead: 0,
            most_ahead: 0,
            front: None,
            began: now,
            until: None,
        }
    }

    /// Continues the turn of the previous reservation, if the client still has that.
    pub(super) fn resume(protocol: &'a Protocol, list: &'a dyn WaitingList) -> Option<Self> {
        let KeptTurn { clock, ticket, until } = protocol.contention.turn.take()?;
        Some(Self { ticket, until: Some(until), ..Self::last(protocol, list, clock) })
    }

    /// Returns the turn that the client keeps after a write, if another reservation fits into it.
    /// The ticket then expires with the turn, in case the process exits or waits for the disks.
    pub(super) async fn keep(&mut self) -> Option<KeptTurn> {
        let length = turn_length(self.protocol.contention.streak(), self.most_ahead);
        let until = self.until.unwrap_or(self.began + length);
        let left = until.saturating_duration_since(Instant::now());
        if self.ahead > 0 || left <= self.began.elapsed() {
            return None;
        }

        if self.until.replace(until).is_none() {
            self.ticket.expiry = self.clock.now().saturating_add(left + GRACE);
            let write = self.list.write_ticket(self.protocol.name(), self.ticket, until + LIFETIME);
            drop(timeout(END_TIMEOUT, write).await);
        }
        Some(KeptTurn { clock: self.clock, ticket: self.ticket, until })
    }

    /// Returns whether other clients are still waiting for this one.
    pub(super) fn is_held(&self) -> bool {
        self.clock.now() < self.ticket.expiry
    }

    /// Waits until nobody is ahead, and returns whether that was in time to write by `deadline`.
    pub(super) async fn reach_front(&mut self, deadline: Instant) -> Result<bool, StoreError> {
        // If the list does not respond, time must remain to write without it.
        self.poll(halfway_to(deadline)).await?;
        self.wait(deadline).await?;
        self.began = Instant::now();
        Ok(self.ahead == 0)
    }

    /// Polls until nobody is ahead, or too little time is left.
    #[boxed]
    async fn wait(&mut self, deadline: Instant) -> Result<(), StoreError> {
        // Under overload, each client would otherwise get its turn too late to complete it.
        let give_up_at = deadline - deadline.saturating_duration_since(self.arrived) / 20;

        while self.ahead > 0 && Instant::now() < give_up_at {
            self.protocol.contention.note_wait();

            let next_poll = give_up_at.min(self.renew_at).min(Instant::now() + self.pause());
            if self.ahead >= FAR_BACK {
                self.protocol.handle.pause_heartbeats(next_poll);
            }
            sleep_until(next_poll).await;
            self.poll(deadline).await?;
        }
        Ok(())
    }

    /// Returns most of the expected wait, because polls take capacity from the writers.
    fn pause(&self) -> Duration {
        let turns_seen = self.most_ahead - self.ahead;
        let pace = (self.arrived.elapsed() / (turns_seen + 1)).clamp(MIN_PACE, MAX_PACE);

        // Only the ticket of a kept turn comes close to expiring. Any other turn may be almost
        // over.
        let left = self.front.map(|front| front.ticket.expiry.saturating_sub(self.clock.now()));
        let current = match left.filter(|left| *left <= MAX_TURN + GRACE) {
            Some(left) => left.saturating_sub(GRACE).clamp(MIN_PACE / 2, MAX_NAP),
            None => pace / 4,
        };
        current + pace * (self.ahead - 1) * 3 / 4
    }

    /// Writes the ticket if that is due, and counts the clients ahead.
    #[boxed]
    async fn poll(&mut self, deadline: Instant) -> Result<(), StoreError> {
        let name = self.protocol.name();
        let read = self.list.read_earlier(name, self.ticket, MAX_TICKETS, deadline);
        let earlier = if Instant::now() >= self.renew_at {
            self.renew_at = Instant::now() + RENEWAL_INTERVAL;
            self.ticket.expiry = self.clock.now().saturating_add(LIFETIME);
            try_join(self.list.write_ticket(name, self.ticket, deadline), read).await?.1
        } else {
            read.await?
        };

        // An expiry far in the future comes from a wrong clock or a damaged ticket.
        let now = self.clock.now();
        let valid = now..now.saturating_add(2 * LIFETIME);
        let (waiting, expired): (Vec<_>, Vec<_>) =
            earlier.into_iter().partition(|other| valid.contains(&other.expiry));
        self.ahead = u32::try_from(waiting.len()).unwrap_or(MAX_TICKETS);
        self.most_ahead = self.most_ahead.max(self.ahead);

        let stalled = self.note_front(waiting.last().copied());
        if stalled.is_some() {
            self.ahead = 0;
        }
        if self.ahead == 0 {
            // Cassandra's `now()` does not advance after the node's clock was set back. Every later
            // client would then wait again for the tickets that have expired during this wait.
            let wait = self.ticket.arrival..valid.start;
            let expired = expired.into_iter().filter(|other| wait.contains(&other.expiry));
            end_tickets(self.list, name, expired.chain(stalled).collect()).await;
        }
        Ok(())
    }

    /// Remembers the ticket at the front. Returns it if this client is next, and has waited for it
    /// for too long.
    fn note_front(&mut self, ticket: Option<Ticket>) -> Option<Ticket> {
        self.front = ticket.map(|ticket| {
            let same = self.front.filter(|front| front.ticket.arrival == ticket.arrival);
            Front { ticket, since: same.map_or_else(Instant::now, |front| front.since) }
        });
        let front = self.front.filter(|_| self.ahead == 1)?;
        (front.since.elapsed() >= MAX_STALL).then_some(front.ticket)
    }

    /// Lets the next client proceed.
    pub(super) async fn leave(&self) {
        end_tickets(self.list, self.protocol.name(), vec![self.ticket]).await;
    }
}

/// Ends tickets in the list of the row `name`. If a request fails, its ticket expires by itself.
#[boxed]
pub(super) async fn end_tickets(list: &dyn WaitingList, name: &SequenceName, tickets: Vec<Ticket>) {
    let writes = tickets.into_iter().map(|ticket| {
        let ended = Ticket { expiry: Duration::ZERO, ..ticket };
        list.write_ticket(name, ended, Instant::now() + LIFETIME)
    });
    drop(timeout(END_TIMEOUT, join_all(writes)).await);
}
