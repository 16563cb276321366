//! A lease over five independent stores.

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::store::{LeaseRow, Store};
use lamport_seq::testing::{MemoryStore, SimulatedClock};
use lamport_seq::{Error, Lease, LeaseBuilder, StoreHandle};
use test_support::Intercepted;
use tokio::time::{Instant, sleep, timeout};

use super::wire::Wire;
use super::{TTL, is_about, job, seconds};

/// One machine, and its connections to the five stores.
struct Client {
    wires: Vec<Wire>,
    stores: Vec<StoreHandle>,
}

impl Client {
    fn new(memories: &[MemoryStore]) -> Self {
        let clock = Arc::new(SimulatedClock::new());
        let wires: Vec<_> = memories.iter().map(Wire::to).collect();
        let handle =
            |wire: &Wire| StoreHandle::with_clock(Intercepted(wire.clone()), clock.clone());
        Self { stores: wires.iter().map(handle).collect(), wires }
    }

    fn acquire(&self) -> LeaseBuilder {
        Lease::acquire_quorum(&self.stores, job())
    }

    fn cut(&self, stores: &[usize]) {
        for store in stores {
            self.wires[*store].cut();
        }
    }

    fn mend(&self, stores: &[usize]) {
        for store in stores {
            self.wires[*store].mend();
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
async fn two_stores_of_five_may_be_down_and_not_three() {
    let (_, a, b) = two_clients();
    a.cut(&[1, 3]);
    b.cut(&[1, 3]);
    let began = Instant::now();
    let lease = a.acquire().await.unwrap();
    assert!(began.elapsed() < seconds(1), "{:?}", began.elapsed());
    let error = b.acquire().no_wait().await.unwrap_err();
    assert!(matches!(error, Error::Held { .. }), "{error:?}");
    sleep(seconds(300)).await;
    assert!(lease.remaining() > seconds(18), "{lease:?}");
    lease.release().await.unwrap();
    let lease = b.acquire().wait(seconds(5)).await.unwrap();
    b.cut(&[0]);
    timeout(TTL, lease.lost()).await.unwrap();
    let error = b.acquire().no_wait().await.unwrap_err();
    assert!(matches!(error, Error::Unavailable { .. }), "{error:?}");
}

#[tokio::test(start_paused = true)]
async fn a_store_that_is_emptied_is_asked_again_and_the_lease_goes_on() {
    let (memories, a, b) = two_clients();
    let lease = a.acquire().await.unwrap();
    for memory in &memories {
        memory.tamper_lease(&job(), None);
        sleep(seconds(11)).await;
        assert_eq!(tokens(&memories).await, [Some(lease.fencing_token()); 5]);
        let error = b.acquire().no_wait().await.unwrap_err();
        assert!(matches!(error, Error::Held { .. }), "{error:?}");
    }
}

/// go-redsync/redsync#186: three of five stores are held, one of them forgets, and a rival gets three.
#[tokio::test(start_paused = true)]
async fn the_stores_that_are_missing_are_asked_again_and_tokens_differ() {
    for is_quick in [false, true] {
        let (memories, a, b) = two_clients();
        a.cut(&[3, 4]);
        let old = a.acquire().await.unwrap();
        a.mend(&[3, 4]);
        if !is_quick {
            sleep(seconds(11)).await;
        }
        memories[2].tamper_lease(&job(), None);
        let new = b.acquire().wait(seconds(1)).await;
        if is_quick {
            // Nothing can prevent it. The token keeps the two apart.
            let new = new.unwrap();
            assert!(new.fencing_token() > old.fencing_token());
            timeout(seconds(11), old.lost()).await.unwrap();
        } else {
            assert!(matches!(new, Err(Error::Held { .. })), "{new:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn rivals_that_split_the_stores_come_to_an_end() {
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
async fn the_lease_of_a_dead_holder_is_taken_over_in_most_stores() {
    let (memories, a, b) = two_clients();
    let old = a.acquire().await.unwrap();
    a.cut(&[0, 1, 2, 3, 4]);
    // What an attempt has left behind that got two stores.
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
async fn a_quorum_needs_stores_that_are_not_the_same() {
    let (_, a, _) = two_clients();
    let twice = [a.stores[0].clone(), a.stores[1].clone(), a.stores[0].clone()];
    for stores in [&[][..], &twice] {
        let error = Lease::acquire_quorum(stores, job()).await.unwrap_err();
        assert!(matches!(error, Error::Refused { .. }), "{error:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn stores_that_are_needed_may_take_longer_than_a_second() {
    let (_, a, _) = two_clients();
    let way = Duration::from_millis(1200);
    a.wires.iter().for_each(|wire| wire.delay(way));
    let began = Instant::now();
    let lease = timeout(seconds(10), a.acquire()).await.unwrap().unwrap();
    // A look comes first. L2: the time counts from before the write.
    assert!(is_about(began.elapsed() + lease.remaining(), TTL + way), "{lease:?}");
    sleep(seconds(300)).await;
    assert!(lease.remaining() > seconds(15), "{lease:?}");
}

#[tokio::test(start_paused = true)]
async fn what_too_few_stores_have_granted_is_given_back_though_the_others_are_silent() {
    let (memories, a, _) = two_clients();
    a.wires.iter().for_each(|wire| wire.delay(Duration::from_millis(100)));
    let cut = async {
        sleep(Duration::from_millis(150)).await;
        a.cut(&[2, 3, 4]);
    };
    let (refused, ()) = tokio::join!(a.acquire().no_wait(), cut);
    assert!(matches!(refused, Err(Error::Unavailable { .. })), "{refused:?}");
    sleep(seconds(1)).await;
    assert_eq!(tokens(&memories).await, [None; 5]);
}
