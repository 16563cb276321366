//! Clients that share a row take turns. All times are simulated.
//!
//! These stores are faster under contention than a cluster, so they show fairness, but no rate.
//! `cargo xtask bench fleet` and `lseq bench` measure that.

mod kept_turns;
mod paxos_v1;
mod waiting_list;

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures::future::{join, join_all, try_join_all};
use lamport_seq::__private::open_sequence;
use lamport_seq::__private::store::{Ticket, WaitingList};
use lamport_seq::recovery::{Declaration, declare};
use lamport_seq::store::{Change, Row, Store, StoreError, StoreErrorKind, StoreFuture, Swapped};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{
    Catalog, Client, Definition, LamportTimestamp, Sequence, SequenceBuilder, SequenceName,
    StoreHandle,
};
use lamport_seq_simulate::{Chance, SimulatedConnection, SimulatedStore};
use test_support::outage::{Databases, Link};
use test_support::{Intercepted, Interceptor, StoreResult, assert_contains};
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use self::paxos_v1::PaxosV1;

/// The mean time of a reservation without contention: a write and a serial read.
const RESERVATION: Duration = Duration::from_millis(30);
const RUN: Duration = Duration::from_secs(20);

/// A store that runs one transaction at a time, like the coordinator of a row under Paxos v2. A
/// write that conflicts delays the others almost as much as one that is applied.
#[derive(Clone)]
struct Coordinator {
    memory: MemoryStore,
    paxos: Arc<Mutex<()>>,
    peeks: Arc<AtomicU32>,
    chance: Chance,
    /// The factor by which its requests are faster than usual.
    speed: u64,
    /// Holds only the waiting list, so that faults can be injected there alone.
    lists: SimulatedStore,
    list: SimulatedConnection,
}

impl Coordinator {
    fn new(seed: u64) -> Self {
        let (memory, paxos, peeks) = Default::default();
        let chance = Chance::new(seed);
        let lists = SimulatedStore::new(chance.clone());
        Self { memory, paxos, peeks, chance, speed: 1, list: lists.connect(), lists }
    }

    async fn delay(&self, mean_ms: u64) {
        let delay = self.chance.number(mean_ms / 2..=mean_ms * 3 / 2) / self.speed;
        sleep(Duration::from_millis(delay)).await;
    }

    async fn client(&self, is_strict: bool) -> Sequence {
        self.open(is_strict).await.unwrap()
    }

    fn open(&self, is_strict: bool) -> SequenceBuilder {
        let definition = Definition::builder().strict(is_strict).build().unwrap();
        let open = open_sequence(&StoreHandle::new(Intercepted(self.clone())), "orders");
        let open = if is_strict { open } else { open.block_size(100) };
        open.entropy(Arc::new(self.chance.clone())).create_if_missing(definition)
    }
}

impl Interceptor for Coordinator {
    fn inner(&self) -> &dyn Store {
        &self.memory
    }

    fn waiting_list(&self) -> Option<&dyn WaitingList> {
        Some(&self.list)
    }

    fn peek<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> Option<StoreFuture<'a, Option<LamportTimestamp>>> {
        self.peeks.fetch_add(1, Ordering::Relaxed);
        Some(Box::pin(async move {
            let row = self.memory.read(name, deadline).await?;
            self.delay(2).await;
            Ok(row.map(|row| row.timestamp))
        }))
    }

    async fn read(&self, name: &SequenceName, deadline: Instant) -> StoreResult<Option<Row>> {
        let paxos = self.paxos.lock().await;
        self.delay(6).await;
        let row = self.memory.read(name, deadline).await;
        drop(paxos);
        self.delay(4).await;
        row
    }

    async fn swap(
        &self,
        name: &SequenceName,
        expected: &Row,
        change: Change,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        self.delay(4).await;
        let _paxos = self.paxos.lock().await;
        self.delay(10).await;
        let swapped = self.memory.swap(name, expected, change, deadline).await?;
        if swapped == Swapped::Applied {
            self.delay(6).await;
        }
        Ok(swapped)
    }
}

/// Takes IDs for the time of a run, with a `pause` between calls. Returns the time of each call.
async fn take_ids(sequence: &Sequence, pause: Duration) -> Vec<Duration> {
    let (end, mut waits) = (Instant::now() + RUN, Vec::new());
    while Instant::now() < end {
        let began = Instant::now();
        sequence.next_id().await.unwrap();
        waits.push(began.elapsed());
        if !pause.is_zero() {
            sleep(pause).await;
        }
    }
    waits
}

/// Keeps all `clients` busy for one run, and returns the time of the longest call.
async fn longest_wait(clients: &[Sequence]) -> Duration {
    let waits = join_all(clients.iter().map(|client| take_ids(client, Duration::ZERO))).await;
    waits.into_iter().flatten().max().unwrap()
}

#[tokio::test(start_paused = true)]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
async fn clients_that_start_at_once_take_turns() {
    for (seed, count, is_strict) in [(1, 16, true), (2, 32, true), (3, 16, false), (4, 32, false)] {
        let store = Coordinator::new(seed);
        let mut clients = Vec::new();
        for _ in 0..count {
            clients.push(store.client(is_strict).await);
        }
        let round = RESERVATION * count;
        let first = longest_wait(&clients).await;
        let conflicts: u64 = clients.iter().map(|client| client.statistics().conflicts).sum();
        assert!(conflicts < 5 * u64::from(count), "{count} clients had {conflicts} conflicts");
        assert!(first < 6 * round, "{count} clients waited up to {first:?} at the start");
        let later = longest_wait(&clients).await;
        assert!(later < 2 * round, "{count} clients waited up to {later:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn clients_do_not_wait_long_for_idle_ones() {
    let store = Coordinator::new(1);
    let mut clients = Vec::new();
    for pause in [0, 3, 4, 5, 6] {
        clients.push((store.client(true).await, Duration::from_secs(pause)));
    }
    let waits = join_all(clients.iter().map(|(client, pause)| take_ids(client, *pause))).await;
    let used = RESERVATION * u32::try_from(waits[0].len()).unwrap();
    assert!(used > RUN / 3, "the busy client used the row for {used:?}");
    let longest = waits.into_iter().flatten().max().unwrap();
    assert!(longest < 30 * RESERVATION, "{longest:?}");
}

#[tokio::test(start_paused = true)]
async fn a_client_does_not_wait_for_the_one_that_it_replaces() {
    let store = Coordinator::new(1);
    store.client(true).await.next_id().await.unwrap();
    take_ids(&store.client(true).await, Duration::ZERO).await;
    assert_eq!(store.peeks.load(Ordering::Relaxed), 0);
}

/// How the clients of a fleet send their first write.
#[derive(PartialEq, Eq)]
enum FirstWrite {
    InLine,
    /// They could not use the waiting list when they started.
    AtOnce,
}

/// Opens a strict sequence on Paxos v1 in `count` processes at the same moment.
async fn open_on_paxos_v1(
    count: usize,
    declaration: Declaration,
    first: FirstWrite,
) -> Vec<Sequence> {
    on_paxos_v1(count, declaration, first).await.1
}

async fn on_paxos_v1(
    count: usize,
    declaration: Declaration,
    first: FirstWrite,
) -> (Intercepted<PaxosV1>, Vec<Sequence>) {
    let chance = Chance::new(1);
    let databases = Databases::undeclared();
    let watermarks = databases.handle().store().watermarks().unwrap();
    let store = Intercepted(PaxosV1::new(watermarks, chance.clone()));
    let connect = || match declaration {
        Declaration::Independent => databases.handle_to(store.clone()),
        _ => StoreHandle::new(store.clone()),
    };

    let catalog = Catalog::new(&connect()).entropy(Arc::new(chance.clone()));
    declare(&catalog, declaration).await.unwrap();
    catalog.create("orders", Definition::builder().strict(true).build().unwrap()).await.unwrap();
    databases.set(Link::Distant(Duration::from_millis(2)), Link::Distant(Duration::from_millis(1)));

    let open = async |_| {
        open_sequence(&connect(), "orders").entropy(Arc::new(chance.clone())).await.unwrap()
    };
    store.0.set_has_list(first == FirstWrite::InLine);
    let clients = join_all((0..count).map(open)).await;
    store.0.set_has_list(true);
    (store, clients)
}

#[tokio::test(start_paused = true)]
async fn the_first_writes_of_a_fleet_do_not_compete() {
    for declaration in [Declaration::Independent, Declaration::Skip { allows_keys: false }] {
        let clients = open_on_paxos_v1(32, declaration, FirstWrite::InLine).await;
        try_join_all(clients.iter().map(Sequence::next_id)).await.unwrap();

        let statistics = clients.iter().map(Sequence::statistics);
        let failed_writes: u64 = statistics.map(|own| own.conflicts + own.unknown).sum();
        assert!(failed_writes < 8, "{declaration:?}: {failed_writes} failed writes");
    }
}

/// Returns the requests for watermarks that a client sends while `ahead` others wait for 4 seconds.
async fn requests_while_waiting(ahead: u64) -> u32 {
    let databases = Databases::undeclared();
    let store = PaxosV1::new(databases.handle().store().watermarks().unwrap(), Chance::new(1));
    databases.set(Link::Distant(RESERVATION), Link::Distant(RESERVATION));
    let client = Client::from_handle(Intercepted(store.clone()).into()).await.unwrap();
    let orders = client.sequence("orders").create_if_missing(Definition::default()).await.unwrap();

    let list = store.waiting_list().unwrap();
    let deadline = Instant::now() + RUN;
    let expiry = list.read_clock(orders.name(), deadline).await.unwrap() + Duration::from_secs(5);
    for place in 0..ahead {
        let ticket = Ticket { arrival: Duration::from_nanos(place), expiry };
        list.write_ticket(orders.name(), ticket, deadline).await.unwrap();
    }

    let count = async {
        sleep(Duration::from_millis(500)).await;
        databases.take_requests();
        sleep(Duration::from_millis(3500)).await;
        databases.take_requests()[0]
    };
    let (id, requests) = join(orders.next_id(), count).await;
    assert_eq!(id.unwrap(), 1);
    requests
}

#[tokio::test(start_paused = true)]
async fn a_client_far_back_in_the_line_sends_no_heartbeats() {
    assert!(requests_while_waiting(3).await > 0);
    assert_eq!(requests_while_waiting(20).await, 0);
}

/// Keeps all `clients` busy for two runs, and returns each one's number of calls in the second.
/// Panics if a call of either run fails.
async fn calls_in_second_run(clients: &[Sequence]) -> Vec<usize> {
    let run_twice = async |client| {
        take_ids(client, Duration::ZERO).await;
        take_ids(client, Duration::ZERO).await.len()
    };
    join_all(clients.iter().map(run_twice)).await
}

#[tokio::test(start_paused = true)]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
async fn clients_that_time_out_together_all_get_their_share() {
    for declaration in [Declaration::Independent, Declaration::Skip { allows_keys: false }] {
        let clients = open_on_paxos_v1(32, declaration, FirstWrite::AtOnce).await;
        let calls = calls_in_second_run(&clients).await;

        // Most first writes time out, because the clients do not know of each other yet.
        let timeouts: u64 = clients.iter().map(|client| client.statistics().unknown).sum();
        assert!(timeouts >= 16, "{declaration:?}: {timeouts} timeouts");
        let mean = calls.iter().sum::<usize>() / calls.len();
        assert!(calls.iter().all(|own| *own >= mean / 2), "{declaration:?}: {calls:?}");
    }
}

/// A store in which a rival wins every race, and the loser's write fails with `error`.
struct Outrun {
    memory: MemoryStore,
    error: StoreErrorKind,
}

impl Interceptor for Outrun {
    fn inner(&self) -> &dyn Store {
        &self.memory
    }

    async fn swap(
        &self,
        name: &SequenceName,
        expected: &Row,
        _: Change,
        deadline: Instant,
    ) -> StoreResult<Swapped> {
        let to = LamportTimestamp::new(expected.timestamp.value + 1, Uuid::max());
        self.memory.swap(name, expected, Change::Move { to }, deadline).await?;
        sleep(RESERVATION).await;
        Err(StoreError::new(self.error, "the transaction timed out"))
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_fails_under_contention_says_so() {
    for error in [StoreErrorKind::NotApplied, StoreErrorKind::Unknown] {
        let store = StoreHandle::new(Intercepted(Outrun { memory: MemoryStore::new(), error }));
        let orders = open_sequence(&store, "orders").create_if_missing(Definition::default());
        let orders = orders.await.unwrap();

        let failure = orders.reserve(10).await.unwrap_err();
        assert_eq!(failure.is_unknown(), error == StoreErrorKind::Unknown);
        for failure in [failure, orders.next_id().await.unwrap_err()] {
            assert_contains!(failure.hint().unwrap(), "--workers");
            assert_contains!(format!("{:#}", anyhow::Error::from(failure)), "competing");
        }
    }
}
