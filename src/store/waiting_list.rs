//! Storage for the tickets of clients that wait to write the same row.

use std::time::Duration;

use tokio::time::Instant;

use super::StoreFuture;
use crate::values::SequenceName;

/// A waiting list for each row.
///
/// The list only delays writes, so it needs neither consensus nor durability. A lost or outdated
/// ticket can cause a conflict, but never a duplicate.
pub trait WaitingList: Send + Sync {
    /// Reads the clock that all clients of a row share. No two readings should be equal.
    fn read_clock<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Duration>;

    /// Adds a ticket, or replaces the one with the same time of arrival.
    fn write_ticket<'a>(
        &'a self,
        name: &'a SequenceName,
        ticket: Ticket,
        deadline: Instant,
    ) -> StoreFuture<'a, ()>;

    /// Returns up to `limit` tickets that precede `ticket`, nearest first.
    fn read_earlier<'a>(
        &'a self,
        name: &'a SequenceName,
        ticket: Ticket,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Ticket>>;
}

/// A client's entry in a waiting list. Its times are those of the list's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ticket {
    /// When the client began to wait, which determines its place.
    pub arrival: Duration,
    /// When other clients stop waiting for it.
    pub expiry: Duration,
}
