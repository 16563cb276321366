//! Nobody can block the line, and a client that is alone uses it only once.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::{join, join_all};
use lamport_seq::__private::store::{Ticket, WaitingList as _};
use lamport_seq::{Error, Sequence};
use lamport_seq_simulate::Faults;
use tokio::time::{Instant, sleep};

use super::{Coordinator, RESERVATION, RUN, longest_wait, take_ids};

const TICKET_LIFETIME: Duration = Duration::from_secs(3);

/// Adds the ticket of a client that never writes the row.
async fn add_ticket(store: &Coordinator, arrival: Option<Duration>, lifetime: Duration) {
    let name = "orders".parse().unwrap();
    let deadline = Instant::now() + RUN;
    let now = store.list.read_clock(&name, deadline).await.unwrap();
    let ticket = Ticket { arrival: arrival.unwrap_or(now), expiry: now + lifetime };
    store.list.write_ticket(&name, ticket, deadline).await.unwrap();
    // A client's estimate of the list's clock may lag, and must not put it ahead of this ticket.
    sleep(RESERVATION).await;
}

async fn time_of_call(client: &Sequence) -> Duration {
    let began = Instant::now();
    client.next_id().await.unwrap();
    began.elapsed()
}

#[tokio::test(start_paused = true)]
async fn any_number_of_dead_clients_causes_one_delay() {
    for count in [2, 500] {
        let store = Coordinator::new(1);
        let client = store.client(true).await;
        join_all((0..count).map(|_| add_ticket(&store, None, TICKET_LIFETIME))).await;

        let waited = time_of_call(&client).await;
        assert!(TICKET_LIFETIME / 2 < waited && waited < TICKET_LIFETIME * 3 / 2, "{waited:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_has_died_at_the_front_is_passed_within_a_second() {
    let store = Coordinator::new(1);
    let client = store.client(true).await;
    add_ticket(&store, None, TICKET_LIFETIME).await;

    let waited = time_of_call(&client).await;
    assert!((500..1000).contains(&waited.as_millis()), "{waited:?}");
}

/// Cassandra's `now()` does not advance after the node's clock was set back, so nothing expires.
#[tokio::test(start_paused = true)]
async fn the_ticket_of_a_dead_client_is_ended_for_later_ones() {
    let store = Coordinator::new(1);
    let client = store.client(true).await;
    add_ticket(&store, None, TICKET_LIFETIME).await;
    client.next_id().await.unwrap();

    let name = "orders".parse().unwrap();
    let last = Ticket { arrival: Duration::MAX, expiry: Duration::ZERO };
    let tickets = store.list.read_earlier(&name, last, 10, Instant::now() + RUN).await.unwrap();
    let expiries: Vec<_> = tickets.iter().map(|ticket| ticket.expiry).collect();
    assert_eq!(expiries, [Duration::ZERO; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_ticket_from_the_future_is_ignored() {
    let store = Coordinator::new(1);
    let client = store.client(true).await;
    add_ticket(&store, None, Duration::from_secs(3600)).await;
    assert!(time_of_call(&client).await < 5 * RESERVATION);
}

#[tokio::test(start_paused = true)]
async fn a_line_that_never_moves_fails_no_call() {
    let store = Coordinator::new(1);
    let client = store.client(true).await;
    let renew = async || {
        for arrival in [0, 1].map(Duration::from_nanos) {
            add_ticket(&store, Some(arrival), TICKET_LIFETIME).await;
        }
    };
    renew().await;
    let stay_at_front = async {
        for _ in 0..12 {
            sleep(TICKET_LIFETIME / 2).await;
            renew().await;
        }
    };
    let ((), waited) = join(stay_at_front, time_of_call(&client)).await;
    assert!(waited > 2 * TICKET_LIFETIME, "{waited:?}");
}

#[tokio::test(start_paused = true)]
async fn clients_back_off_if_the_list_fails() {
    let store = Coordinator::new(1);
    store.lists.set_faults(Faults { refused: 1000, ..Faults::default() });
    let clients = join_all((0..16).map(|_| store.client(true))).await;

    let ids = join_all(clients.iter().map(Sequence::next_id)).await;
    let mut ids: Vec<_> = ids.into_iter().map(Result::unwrap).collect();
    ids.sort_unstable();
    assert_eq!(ids, (1..=16).collect::<Vec<_>>());
    assert!(store.lists.happened()["refused"] >= 15);
}

#[tokio::test(start_paused = true)]
async fn clients_beyond_the_rows_capacity_are_told_that_it_is_busy() {
    let store = Coordinator::new(1);
    let mut clients = Vec::new();
    for _ in 0..100 {
        clients.push(store.open(false).timeout(Duration::from_secs(3)).await.unwrap());
    }

    let results = join_all(clients.iter().map(|client| client.reserve(10))).await;
    let failures: Vec<Error> = results.into_iter().filter_map(Result::err).collect();
    assert!((1..70).contains(&failures.len()), "{} failures", failures.len());
    for failure in failures {
        assert!(!failure.is_unknown(), "{failure}");
        test_support::assert_contains!(format!("{:#}", anyhow::Error::from(failure)), "is busy");
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_that_is_left_alone_stops_using_the_list() {
    let store = Coordinator::new(1);
    let clients = [store.client(true).await, store.client(true).await];
    longest_wait(&clients).await;
    take_ids(&clients[0], Duration::ZERO).await;

    // Every request to the list would now be counted.
    store.lists.set_faults(Faults { refused: 1000, ..Faults::default() });
    store.peeks.store(0, Ordering::Relaxed);
    take_ids(&clients[0], Duration::ZERO).await;
    assert!(store.lists.happened().is_empty());
    assert_eq!(store.peeks.load(Ordering::Relaxed), 0);
}
