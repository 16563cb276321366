//! Waiting lists, in partitions of the `notices` table that no follower reads.
//!
//! A row gets a new partition every hour. Tickets are never deleted, and their TTL ends long after
//! that hour, so no read meets a tombstone.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use scylla::value::CqlValue;
use tokio::time::Instant;
use uuid::Uuid;

use super::CqlStore;
use super::executor::rows_of;
use super::statements::Action;
use crate::store::{StoreErrorKind, StoreFuture, Ticket, WaitingList, refused};
use crate::values::SequenceName;

const SECONDS_PER_PARTITION: u64 = 3600;

/// Returns the columns `kind` and `name`. Later tickets sort first, which avoids reversed reads.
fn primary_key(row: &SequenceName, ticket: Ticket) -> (String, String) {
    let hour = ticket.arrival.as_secs() / SECONDS_PER_PARTITION;
    let position = u64::MAX - nanoseconds(ticket.arrival);
    (format!("tickets/{hour}/{}", row.as_str()), format!("{position:016x}"))
}

fn decode(position: &str, id: Uuid) -> Option<Ticket> {
    let arrival = Duration::from_nanos(u64::MAX - u64::from_str_radix(position, 16).ok()?);
    Some(Ticket { arrival, expiry: Duration::from_nanos(id.as_u64_pair().1) })
}

fn nanoseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}

impl WaitingList for CqlStore {
    fn read_clock<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Duration> {
        Box::pin(async move {
            // The statement names the row, so that all clients ask the same node.
            let found = self.peek_row(name, deadline).await?;
            let time = found.and_then(|row| Uuid::from(row.clock?).get_timestamp());
            let (seconds, nanos) = time.ok_or_else(|| refused("the row is missing"))?.to_unix();
            Ok(Duration::new(seconds, nanos))
        })
    }

    fn write_ticket<'a>(
        &'a self,
        name: &'a SequenceName,
        ticket: Ticket,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            let (kind, position) = primary_key(name, ticket);
            let id = Uuid::from_u64_pair(0, nanoseconds(ticket.expiry));
            let values =
                [CqlValue::Uuid(id), CqlValue::Text(kind.clone()), CqlValue::Text(position)];
            let write = |action| self.executor.send_unprepared(action, &kind, &values, deadline);

            let needs_quorum = &self.executor.tickets_need_quorum;
            if !needs_quorum.load(Relaxed) {
                match write(Action::WriteTicket).await {
                    // A guardrail can forbid writes at `ONE`. Each server words that differently.
                    Err(error) if error.kind() == StoreErrorKind::Refused => {}
                    result => return result.map(drop),
                }
            }
            write(Action::WriteTicketQuorum).await?;
            needs_quorum.store(true, Relaxed);
            Ok(())
        })
    }

    fn read_earlier<'a>(
        &'a self,
        name: &'a SequenceName,
        ticket: Ticket,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Ticket>> {
        Box::pin(async move {
            let (kind, position) = primary_key(name, ticket);
            let limit = CqlValue::Int(limit.cast_signed());
            let values = [CqlValue::Text(kind.clone()), CqlValue::Text(position), limit];
            let sent = self.executor.send_unprepared(Action::ReadTickets, &kind, &values, deadline);
            let rows: Vec<(String, Uuid)> = rows_of(Action::ReadTickets, sent.await?)?;
            Ok(rows.iter().filter_map(|(position, id)| decode(position, *id)).collect())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_tickets_sort_first_within_their_hour() {
        let key = |seconds| {
            let ticket = Ticket { arrival: Duration::from_secs(seconds), expiry: Duration::ZERO };
            primary_key(&"orders".parse().unwrap(), ticket)
        };
        assert_eq!(key(1), ("tickets/0/orders".to_owned(), "ffffffffc46535ff".to_owned()));
        assert!(key(3599) < key(1));
        assert_eq!(key(3600).0, "tickets/1/orders");
    }
}
