//! When a client polls the nodes, and what it concludes from their start times (S24).

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use lamport_seq::__private::BoxFuture;
use lamport_seq::recovery::{Declaration, declare};
use lamport_seq::store::{NodeStatus, Nodes, Store, WatermarkStore};
use lamport_seq::testing::{MemoryStore, SimulatedClock};
use lamport_seq::{Catalog, Definition, Follower, Sequence, StoreHandle};
use test_support::{Intercepted, Interceptor};
use tokio::time::{Instant, sleep};
use uuid::Uuid;

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);
const ROUND_TRIP: Duration = Duration::from_millis(2);
const PERIODIC: Duration = NodeStatus::DEFAULT_SYNC_PERIOD;
const SKIP: i64 = 1_000_000;

/// Three replicas of a store that skips ahead.
#[derive(Clone)]
struct Cluster {
    rows: MemoryStore,
    table: MemoryStore,
    epoch: Instant,
    state: Arc<Mutex<State>>,
}

struct State {
    /// The start time of each node that responds.
    started: [Option<i64>; 3],
    first_host_id: u128,
    sync_period: Duration,
    polls: u32,
}

impl Interceptor for Cluster {
    fn inner(&self) -> &dyn Store {
        &self.rows
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(Arc::new(self.table.clone()))
    }

    fn nodes(&self) -> Option<BoxFuture<'_, Nodes>> {
        Some(Box::pin(async {
            sleep(ROUND_TRIP).await;
            let mut state = self.state();
            state.polls += 1;

            let status = |started| NodeStatus::new(started, self.now(), state.sync_period);
            let statuses = state.started.map(|started| started.map(status));
            let all = (state.first_host_id..).map(Uuid::from_u128).zip(statuses).collect();
            Nodes { replicas: 3, all, ..Nodes::default() }
        }))
    }
}

impl Cluster {
    async fn start(sync_period: Duration) -> Self {
        let state = State { started: [Some(1); 3], first_host_id: 1, sync_period, polls: 0 };
        let cluster = Self {
            rows: MemoryStore::new(),
            table: MemoryStore::new(),
            epoch: Instant::now(),
            state: Arc::new(Mutex::new(state)),
        };

        let catalog = Catalog::new(&cluster.connect());
        catalog.create("orders", Definition::default()).await.unwrap();
        declare(&catalog, Declaration::Skip { allows_keys: false }).await.unwrap();
        cluster
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }

    fn now(&self) -> i64 {
        1000 + self.epoch.elapsed().as_secs().cast_signed()
    }

    fn connect(&self) -> StoreHandle {
        StoreHandle::with_clock(Intercepted(self.clone()), Arc::new(SimulatedClock::new()))
    }

    /// Reserves one ID like a command.
    async fn alloc(&self) -> i64 {
        reserve(&Sequence::open(&self.connect(), "orders").timeout(MINUTE).await.unwrap()).await
    }

    /// Returns a running client that issued ID 1 a minute ago.
    async fn idle_client(&self) -> Sequence {
        let store = self.connect();
        tokio::spawn(Follower::new(&store).await.run());
        let sequence = Sequence::open(&store, "orders").timeout(MINUTE).await.unwrap();
        assert_eq!(reserve(&sequence).await, 1);
        sleep(MINUTE).await;
        sequence
    }

    async fn polls_in_a_minute(&self) -> u32 {
        self.state().polls = 0;
        sleep(MINUTE).await;
        self.state().polls
    }

    async fn restart(&self, node: usize) {
        self.state().started[node] = None;
        sleep(4 * SECOND).await;
        let started = self.now();
        sleep(2 * SECOND).await;
        self.state().started[node] = Some(started);
    }
}

async fn reserve(sequence: &Sequence) -> i64 {
    sequence.reserve(1).await.unwrap().first()
}

async fn reserve_at_once(sequence: &Sequence) -> i64 {
    let began = Instant::now();
    let id = reserve(sequence).await;
    assert!(began.elapsed() <= ROUND_TRIP, "waited for {:?}", began.elapsed());
    id
}

#[tokio::test(start_paused = true)]
async fn an_idle_client_polls_quickly_only_after_a_node_has_changed() {
    let cluster = Cluster::start(PERIODIC).await;
    let _client = cluster.idle_client().await;
    assert_eq!(cluster.polls_in_a_minute().await, 12);

    cluster.state().started[0] = None;
    assert!(cluster.polls_in_a_minute().await > 100);

    sleep(10 * SECOND).await;
    assert_eq!(cluster.polls_in_a_minute().await, 12, "the node is still down");
}

#[tokio::test(start_paused = true)]
async fn a_reservation_after_an_idle_time_waits_for_at_most_one_poll() {
    let cluster = Cluster::start(PERIODIC).await;
    let client = cluster.idle_client().await;

    for id in 2..40 {
        sleep(id * SECOND / 3).await;
        assert_eq!(reserve_at_once(&client).await, i64::from(id));
    }
}

#[tokio::test(start_paused = true)]
async fn s24_a_rolling_restart_beside_an_idle_client_causes_no_skip() {
    for phase in 0..10 {
        let cluster = Cluster::start(PERIODIC).await;
        let client = cluster.idle_client().await;
        sleep(phase * SECOND / 2).await;

        for node in 0..3 {
            cluster.restart(node).await;
        }
        assert_eq!(reserve_at_once(&client).await, 2);
        assert_eq!(cluster.alloc().await, 3);
    }
}

#[tokio::test(start_paused = true)]
async fn s24_a_crash_between_two_idle_polls_is_noticed_before_the_next_reservation() {
    for phase in 0..10 {
        let cluster = Cluster::start(PERIODIC).await;
        let client = cluster.idle_client().await;
        sleep(phase * SECOND / 2).await;

        cluster.state().started = [None; 3];
        sleep(3 * SECOND).await;
        cluster.state().started = [Some(cluster.now()); 3];
        assert_eq!(reserve(&client).await, SKIP + 2);
    }
}

#[tokio::test(start_paused = true)]
async fn s24_a_restart_is_a_loss_if_the_old_or_the_new_setting_is_periodic() {
    const BATCH: Duration = Duration::ZERO;

    for (old, new, skipped) in [(BATCH, PERIODIC, SKIP), (PERIODIC, BATCH, SKIP), (BATCH, BATCH, 0)]
    {
        let cluster = Cluster::start(old).await;
        cluster.state().started = [Some(cluster.now()); 3];
        cluster.state().sync_period = new;
        assert_eq!(cluster.alloc().await, skipped + 1);
    }
}

#[tokio::test(start_paused = true)]
async fn s24_start_times_under_invented_host_ids_cause_one_skip() {
    let cluster = Cluster::start(PERIODIC).await;
    cluster.state().first_host_id = 100;

    let (one, other) = tokio::join!(cluster.alloc(), cluster.alloc());
    assert_eq!([one.min(other), one.max(other)], [SKIP + 1, SKIP + 2]);
    assert_eq!(cluster.alloc().await, SKIP + 3);
}
