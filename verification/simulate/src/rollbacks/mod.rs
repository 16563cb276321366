//! Deterministic simulation of rollbacks combined with client restarts.
//!
//! Clients crash and restart on shared or fresh hosts, and some keep no watermarks. In half of the
//! runs, the row or the whole keyspace is rolled back and later recovered. A run checks that:
//!
//! - no client issues an ID that one of its watermark locations should have evidence of;
//! - without data loss, no client stops and no ID is issued twice;
//! - every host can issue IDs after recovery.

// Rates are per mille, so `happens(300)` is true 30% of the time. Faults end at `heals_at`. The
// *monitor* is told what clients receive, and reports violations.

mod client;
mod monitor;
mod operator;

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::{Definition, SequenceName};
use tokio::task::JoinSet;

use self::monitor::Monitor;
use super::context::Simulation;
pub use super::leases::Run;
use super::location::Location;
use super::operator::inject_network_faults;
use super::{Chance, SimulatedStore, finish, in_virtual_time};

/// State shared by the clients and the operator.
struct Scenario {
    sim: Arc<Simulation>,
    name: SequenceName,
    definition: Definition,
    monitor: Monitor,
    cluster: Location,
    independent: Option<Location>,
    hosts: [Location; 2],
    /// Whether the network is reliable, so that publishing a rollback must succeed (S19).
    is_reliable: bool,
}

/// Runs the simulation for `seed`.
///
/// # Panics
///
/// Panics if a Tokio runtime cannot be created.
pub fn run(seed: u64) -> Run {
    in_virtual_time(simulate(seed))
}

/// Derives a scenario from `seed`, runs its operator and clients, and then checks that the sequence
/// issues IDs again after a recovery.
async fn simulate(seed: u64) -> Run {
    let rng = Chance::new(seed);
    let store = SimulatedStore::new(rng.clone());
    store.servers().enable_slow_responses();

    let name: SequenceName = "orders".parse().expect("the name is valid");
    let increment = rng.choose(&[1, 1, 3, -1, -2]).copied().unwrap_or(1);
    let definition = Definition::builder().increment_by(increment).strict(rng.happens(200));
    let definition = definition.build().expect("the definition is valid");
    let sequences = vec![(name.clone(), definition)];

    let sim = Arc::new(Simulation::new(rng.clone(), store, sequences, rng.millis(2_000..=8_000)));
    let scenario = Arc::new(Scenario {
        sim: sim.clone(),
        name,
        definition,
        monitor: Monitor::default(),
        cluster: Location::new(sim.store.servers().memory.clone()),
        independent: rng.happens(300).then(Location::default),
        hosts: Default::default(),
        is_reliable: rng.happens(400),
    });

    let monitor = &scenario.monitor;
    if let Err(error) = operator::create(&scenario).await {
        monitor.report(format!("cannot create the sequence: {error}"));
    }

    let mut tasks = JoinSet::new();
    if !scenario.is_reliable {
        tasks.spawn(inject_network_faults(sim.clone()));
    }
    tasks.spawn(operator::work(scenario.clone()));
    for _ in 0..rng.number(2..=4) {
        tasks.spawn(client::run_client(scenario.clone()));
    }

    // Only a task that hangs reaches this limit.
    finish(tasks, sim.heals_at + Duration::from_secs(600), |message| monitor.report(message)).await;

    // Let delayed requests arrive.
    tokio::time::sleep(Duration::from_secs(60)).await;
    if let Err(error) = operator::check_recovery(&scenario).await {
        monitor.report(format!("no ID was issued after recovery: {error}"));
    }
    Run { seed, violations: monitor.violations(), happened: sim.store.happened() }
}

impl Scenario {
    fn count(&self, event: &'static str) {
        self.sim.store.servers().count(event);
    }
}
