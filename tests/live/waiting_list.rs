//! The waiting list on a real cluster. Clients fall back on backoff if its statements fail, so no
//! other test would notice.

use std::time::Duration;

use lamport_seq::__private::store::{Ticket, WaitingList as _};
use tokio::time::Instant;

use crate::support::{Keyspace, blocks_of_ten};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_waiting_list_returns_the_nearest_earlier_tickets() {
    // With one replica, every read sees the writes before it.
    let keyspace = Keyspace::create(1).await;
    let name = "o'brien".parse().unwrap();
    blocks_of_ten(&keyspace.connect().await, "o'brien").await.unwrap();
    let store = keyspace.store();
    let deadline = Instant::now() + Duration::from_secs(60);

    let earlier = store.read_clock(&name, deadline).await.unwrap();
    assert!(earlier < store.read_clock(&name, deadline).await.unwrap());

    let ticket = |arrival, expiry| Ticket {
        arrival: Duration::from_secs(arrival),
        expiry: Duration::from_secs(expiry),
    };
    for (arrival, expiry) in [(3, 30), (1, 10), (5, 50), (2, 20), (4, 40), (2, 0)] {
        store.write_ticket(&name, ticket(arrival, expiry), deadline).await.unwrap();
    }
    let found = store.read_earlier(&name, ticket(4, 40), 2, deadline).await.unwrap();
    assert_eq!(found, [ticket(3, 30), ticket(2, 0)]);
}
