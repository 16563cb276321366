//! Deterministic simulation of a store that has declared a watermark store (S29 to S32).
//!
//! In each round, all clients call at once while a database loses data. A run checks that:
//!
//! - no ID is issued twice, or beyond the final value of a dropped sequence;
//! - no sequence stops, and every client gets IDs after the faults, without reopening anything;
//! - keys have no gaps, unless a fault overlaps a call;
//! - a `Client` issues its reserve throughout an outage, and follows a drop and a revival;
//! - a client that lacks the watermark store is refused;
//! - a sequence stops for all clients once a host shows that both databases have lost data.

mod continuity;
mod database;
mod decisions;
mod elections;
mod monitor;
mod nemesis;
mod process;

use std::sync::Arc;
use std::time::Duration;

use crate::{Chance, in_virtual_time};
use futures::future::{join, join_all};
use lamport_seq::__private::admin;
use lamport_seq::__private::store::NodeStatus;
use lamport_seq::recovery::{Declaration, declare};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Catalog, Definition, Error};
use tokio::time::{sleep, timeout};

use self::database::Database;
use self::monitor::Monitor;
use self::process::{Process, Role};
use crate::Run;
use crate::cluster::Cluster;

/// A sequence, and one of its keys if it has any.
type Counter = (&'static str, Option<&'static str>);

const BUFFERED: Counter = ("orders", None);
const STRICT: Counter = ("invoices", None);
/// Is dropped during the first round that uses it.
const DROPPED: Counter = ("retired", None);
const PER_KEY: &str = "tickets";
const COUNTERS: [Counter; 5] =
    [BUFFERED, STRICT, DROPPED, (PER_KEY, Some("a")), (PER_KEY, Some("b"))];

/// Which databases lose data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Losses {
    /// The store may go back, but only while no call is in flight.
    AtRest,
    Store,
    Independent,
    /// Each in turn, with a reconciliation between.
    InTurn,
    /// The store loses power.
    Crashes,
}

/// State shared by the clients and the nemesis.
struct Scenario {
    rng: Chance,
    losses: Losses,
    store: Database,
    independent: Database,
    /// The nodes of the store, if they can crash.
    cluster: Option<Arc<Cluster>>,
    monitor: Monitor,
}

/// Runs the simulation for `seed`, which also selects the databases that lose data.
///
/// # Panics
///
/// Panics if a Tokio runtime cannot be created.
pub fn run(seed: u64) -> Run {
    let losses = match seed % 16 {
        15 => Losses::Crashes,
        0 | 8 => Losses::AtRest,
        1 | 9 => Losses::Independent,
        2 | 6 | 10 | 14 => Losses::InTurn,
        _ => Losses::Store,
    };
    in_virtual_time(async {
        let scenario = Scenario::new(losses, Chance::new(seed));
        match timeout(Duration::from_secs(3600), Box::pin(scenario.simulate())).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => scenario.monitor.report(format!("a command failed: {error}")),
            Err(_) => scenario.monitor.report("the simulation did not terminate".to_owned()),
        }
        scenario.store.servers().result(seed, scenario.monitor.violations())
    })
}

impl Scenario {
    fn new(losses: Losses, rng: Chance) -> Self {
        let store = Database::new(&rng);
        let independent = Database::new(&rng);
        let cluster = (losses == Losses::Crashes)
            .then(|| Cluster::start(store.network.clone(), NodeStatus::DEFAULT_SYNC_PERIOD));
        Self { rng, losses, store, independent, cluster, monitor: Monitor::default() }
    }

    fn count(&self, event: &'static str) {
        self.store.servers().count(event);
    }

    fn pick<T: Copy>(&self, list: &[T]) -> T {
        *self.rng.choose(list).expect("the list is not empty")
    }

    /// Returns the catalog of an operator who has no host directory.
    fn catalog(&self) -> Catalog {
        Catalog::new(&process::connect(self, Role::Command, None))
            .entropy(Arc::new(self.rng.clone()))
    }

    async fn simulate(&self) -> Result<(), Error> {
        self.set_up().await?;

        let choices = [Role::Server, Role::Library, Role::Library, Role::Command, Role::Command];
        let roles: [_; 3] = std::array::from_fn(|_| self.pick(&choices));
        let mut clients = roles.map(|role| Process::start(self, role));
        for process in &mut clients {
            process.client().await?;
        }

        let first_round = self.rng.number(0..=1);
        let mut used = Vec::new();
        for round in first_round..first_round + self.rng.number(2..=3) {
            // The other counters stay idle, so that only a reconciliation repairs them.
            let counter = self.pick(&COUNTERS);
            used.push(counter);
            let calls = join_all(clients.iter_mut().map(|client| client.work(counter)));
            let work = join(calls, self.operate(counter));
            let has_server = roles.contains(&Role::Server);
            self.disturb(round, has_server, work).await?;
        }

        // This client has no evidence of its own.
        Process::start_on(self, Role::Library, None).await_service(&COUNTERS).await;
        for client in &mut clients {
            client.await_service(&used).await;
        }

        self.run_final_scenarios(clients).await
    }

    /// Runs the scripted scenarios for this kind of loss, which start clients of their own.
    async fn run_final_scenarios(&self, clients: [Process<'_>; 3]) -> Result<(), Error> {
        if self.losses == Losses::AtRest {
            self.count("keys checked for gaps");
            self.monitor.check_consecutive();
            drop(clients);
            self.lose_decisions().await?;
            self.lose_during_slow_claim().await?;
            self.lose_both().await?;
        } else if self.losses == Losses::InTurn && self.rng.happens(250) {
            drop(clients);
            self.lose_drop_in_turn().await?;
        } else if self.losses == Losses::InTurn {
            drop(clients);
            self.lose_during_restart().await?;
            self.lose_during_election().await?;
        } else if self.losses == Losses::Independent && self.rng.happens(500) {
            drop(clients);
            self.check_continuity().await?;
        }
        Ok(())
    }

    /// Creates the sequences, and declares the watermark store while a client without it is
    /// running.
    async fn set_up(&self) -> Result<(), Error> {
        let handle = process::connect(self, Role::Unconfigured, None);
        let catalog = Catalog::new(&handle).entropy(Arc::new(self.rng.clone()));
        if self.cluster.is_some() {
            // A cluster needs a protection from the start.
            declare(&catalog, Declaration::Skip { allows_keys: true }).await?;
        }

        for counter in [BUFFERED, STRICT, DROPPED] {
            let definition = Definition::builder().increment_by(self.pick(&[1, 1, 3, -1, -2]));
            let definition = definition.strict(counter == STRICT).build();
            catalog.create(counter.0, definition.expect("the definition is valid")).await?;
        }
        catalog.create_per_key(PER_KEY, Definition::default()).await?;
        self.store.back_up();

        let mut client = Process::start(self, Role::Unconfigured);
        let counter = self.pick(&COUNTERS);
        client.reserve(counter).await?;

        declare(&self.catalog(), Declaration::Independent).await?;
        admin::reconcile(&self.catalog(), &mut |_| ()).await?;
        self.independent.back_up();

        // S34: the callers of a running client may retry, because a restarted one can serve them.
        let running = client.reserve(counter).await;
        let started = Process::start(self, Role::Unconfigured).reserve(counter).await;
        let running_may_retry = running.is_err_and(|error| error.is_retryable());
        let started_is_refused = matches!(started, Err(Error::Refused { .. }));
        if !running_may_retry || !started_is_refused {
            self.monitor.report("a client without the watermark store was not refused".to_owned());
        }

        // A power loss must not undo the declaration.
        sleep(2 * NodeStatus::DEFAULT_SYNC_PERIOD).await;
        Ok(())
    }

    /// Runs a command during a round. A fault may make it fail.
    async fn operate(&self, counter: Counter) {
        sleep(self.rng.millis(0..=200)).await;
        if counter == DROPPED {
            if let Ok(info) = self.catalog().drop(DROPPED.0).await {
                self.count("drop");
                self.monitor.dropped(&info);
            }
        } else if self.losses == Losses::AtRest || self.rng.happens(100) {
            drop(admin::reconcile(&self.catalog(), &mut |_| ()).await);
        }
    }

    /// Replaces the store with empty tables, and later lets the watermark store lose a drop.
    async fn lose_drop_in_turn(&self) -> Result<(), Error> {
        // S30: new tables may drop a sequence only after `lseq init`, whose record may have been lost.
        admin::reconcile(&self.catalog(), &mut |_| ()).await?;
        let before_drop = self.independent.servers().backup();
        match self.catalog().drop(DROPPED.0).await {
            // A round may have dropped the sequence.
            Ok(_) | Err(Error::Stopped(_)) => {}
            Err(error) => return Err(error),
        }
        // The watermark store first forgets the drop, and that the tables were replaced before.
        self.store.change_instance();
        admin::reconcile(&self.catalog(), &mut |_| ()).await?;
        self.independent.servers().restore(&before_drop);
        admin::reconcile(&self.catalog(), &mut |_| ()).await?;
        self.store.servers().restore(&MemoryStore::new());
        self.store.change_instance();
        admin::reconcile(&self.catalog(), &mut |_| ()).await?;
        self.independent.restore_first();
        if Process::start(self, Role::Command).reserve(DROPPED).await.is_ok() {
            self.monitor.report("a dropped sequence is in service again".to_owned());
        }
        Ok(())
    }

    /// Makes both databases lose an ID that a host remembers.
    async fn lose_both(&self) -> Result<(), Error> {
        let counter = self.pick(&[BUFFERED, STRICT, (PER_KEY, Some("a"))]);
        let mut witness = Process::start_on(
            self,
            self.pick(&[Role::Library, Role::Command]),
            Some(MemoryStore::new()),
        );
        witness.reserve(counter).await?;
        self.count("double loss");
        self.store.restore_first();
        self.independent.restore_first();
        for mut client in [witness, Process::start(self, Role::Command)] {
            let result = client.reserve(counter).await;
            if !matches!(result, Err(Error::Stopped(_))) {
                self.monitor
                    .report(format!("{counter:?} did not stop after a double loss: {result:?}"));
            }
        }
        Ok(())
    }
}
