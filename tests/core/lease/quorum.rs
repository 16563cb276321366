//! A lease over five independent stores.

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::store::{LeaseRow, Store};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Error, Lease, LeaseBuilder, StoreHandle};
use lamport_seq_simulate::SimulatedClock;
use test_support::{Intercepted, assert_matches};
use tokio::time::{Instant, sleep, timeout};

use super::connection::Connection;
use super::{TTL, is_about, job, seconds};

/// One machine, and its connections to the five stores.
struct Client {
    connections: Vec<Connection>,
    stores: Vec<StoreHandle>,
}

impl Client {
    fn new(memories: &[MemoryStore]) -> Self {
        let clock = Arc::new(SimulatedClock::new());
        let connections: Vec<_> = memories.iter().map(Connection::to).collect();
        let handle = |connection: &Connection| {
            StoreHandle::with_clock(Intercepted(connection.clone()), clock.clone())
        };
        Self { stores: connections.iter().map(handle).collect(), connections }
    }

    fn acquire(&self) -> LeaseBuilder {
        Lease::acquire_quorum(&self.stores, job())
    }

    fn disconnect(&self, stores: &[usize]) {
        for store in stores {
            self.connections[*store].disconnect();
        }
    }

    fn reconnect(&self, stores: &[usize]) {
        for store in stores {
            self.connections[*store].reconnect();
        }
    }
}

fn two_clients() -> (Vec<MemoryStore>, Client, Client) {
    let memories: Vec<_> = (0..5).map(|_| MemoryStore::new()).collect();
    let (a, b) = (Client::new(&memories), Client::new(&memories));
    (memories, a, b)
}

async fn tokens(memories: &[MemoryStore]) -> Vec<Option<i64>> {
    let mut tokens = Vec::new();
    for memory in memories {
        let row = memory.read_lease(&job(), Instant::now()).await.unwrap();
        tokens.push(row.filter(|row| !row.is_free()).map(|row| row.fencing_token));
    }
    tokens
}

#[tokio::test(start_paused = true)]
async fn a_lease_survives_two_of_five_stores_failing_but_not_three() {
    let (_, a, b) = two_clients();
    a.disconnect(&[1, 3]);
    b.disconnect(&[1, 3]);
    let began = Instant::now();
    let lease = a.acquire().await.unwrap();
    assert!(began.elapsed() < seconds(1), "{:?}", began.elapsed());
    assert_matches!(b.acquire().no_wait().await, Err(Error::Held { .. }));
    sleep(seconds(300)).await;
    assert!(lease.remaining() > seconds(18), "{lease:?}");
    lease.release().await.unwrap();
    let lease = b.acquire().wait(seconds(5)).await.unwrap();
    b.disconnect(&[0]);
    timeout(TTL, lease.lost()).await.unwrap();
    assert_matches!(b.acquire().no_wait().await, Err(Error::Unavailable { .. }));
}

#[tokio::test(start_paused = true)]
async fn renewal_restores_the_lease_in_a_store_that_lost_it() {
    let (memories, a, b) = two_clients();
    let lease = a.acquire().await.unwrap();
    for memory in &memories {
        memory.tamper_lease(&job(), None);
        sleep(seconds(11)).await;
        assert_eq!(tokens(&memories).await, [Some(lease.fencing_token()); 5]);
        assert_matches!(b.acquire().no_wait().await, Err(Error::Held { .. }));
    }
}

/// go-redsync/redsync#186: one of the holder's three stores loses its data, so a rival gains a
/// majority.
#[tokio::test(start_paused = true)]
async fn data_loss_in_a_bare_majority_is_covered_by_renewal_or_fencing() {
    for is_quick in [false, true] {
        let (memories, a, b) = two_clients();
        a.disconnect(&[3, 4]);
        let old = a.acquire().await.unwrap();
        a.reconnect(&[3, 4]);
        if !is_quick {
            sleep(seconds(11)).await;
        }
        memories[2].tamper_lease(&job(), None);
        let new = b.acquire().wait(seconds(1)).await;
        if is_quick {
            // Before the next renewal two holders are unavoidable, but their tokens differ.
            let new = new.unwrap();
            assert!(new.fencing_token() > old.fencing_token());
            timeout(seconds(11), old.lost()).await.unwrap();
        } else {
            assert_matches!(new, Err(Error::Held { .. }));
        }
    }
}

#[tokio::test(start_paused = true)]
async fn racing_clients_always_produce_one_holder() {
    let (memories, a, b) = two_clients();
    let mut last = 0;
    for _ in 0..50 {
        let (first, second) =
            tokio::join!(a.acquire().wait(seconds(20)), b.acquire().wait(seconds(20)));
        let mut held: Vec<_> = [first, second].into_iter().flatten().collect();
        assert_eq!(held.len(), 1, "{held:?}");
        let lease = held.remove(0);
        assert!(lease.fencing_token() > last);
        last = lease.fencing_token();
        lease.release().await.unwrap();
        sleep(seconds(2)).await;
    }
    assert_eq!(tokens(&memories).await, [None; 5]);
}

#[tokio::test(start_paused = true)]
async fn a_dead_holders_lease_is_taken_over_by_majority() {
    let (memories, a, b) = two_clients();
    let old = a.acquire().await.unwrap();
    a.disconnect(&[0, 1, 2, 3, 4]);
    // The leftover of a third client's failed attempt.
    let left = LeaseRow {
        fencing_token: old.fencing_token() + 1,
        node: uuid::Uuid::new_v4(),
        renewal: uuid::Uuid::now_v7(),
        ttl_ms: 30_000,
        holder: "a third".to_owned(),
    };
    memories[4].tamper_lease(&job(), Some(left));
    let began = Instant::now();
    let new = b.acquire().await.unwrap();
    assert!(began.elapsed() >= seconds(33) && began.elapsed() < seconds(36));
    assert!(old.remaining().is_zero() && new.fencing_token() > old.fencing_token());
}

#[tokio::test(start_paused = true)]
async fn a_quorum_requires_distinct_stores() {
    let (_, a, _) = two_clients();
    let twice = [a.stores[0].clone(), a.stores[1].clone(), a.stores[0].clone()];
    for stores in [&[][..], &twice] {
        assert_matches!(Lease::acquire_quorum(stores, job()).await, Err(Error::Refused { .. }));
    }
}

#[tokio::test(start_paused = true)]
async fn the_straggler_timeout_does_not_apply_before_a_majority_responds() {
    let (_, a, _) = two_clients();
    let latency = Duration::from_millis(1200);
    a.connections.iter().for_each(|connection| connection.delay(latency));
    let began = Instant::now();
    let lease = timeout(seconds(10), a.acquire()).await.unwrap().unwrap();
    // One read precedes the write. L2: the TTL starts when the write is sent.
    assert!(is_about(began.elapsed() + lease.remaining(), TTL + latency), "{lease:?}");
    sleep(seconds(300)).await;
    assert!(lease.remaining() > seconds(15), "{lease:?}");
}

#[tokio::test(start_paused = true)]
async fn a_minority_grant_is_released_while_other_stores_are_unreachable() {
    let (memories, a, _) = two_clients();
    a.connections.iter().for_each(|connection| connection.delay(Duration::from_millis(100)));
    let disconnect = async {
        sleep(Duration::from_millis(150)).await;
        a.disconnect(&[2, 3, 4]);
    };
    let (refused, ()) = tokio::join!(a.acquire().no_wait(), disconnect);
    assert_matches!(refused, Err(Error::Unavailable { .. }));
    sleep(seconds(1)).await;
    assert_eq!(tokens(&memories).await, [None; 5]);
}
