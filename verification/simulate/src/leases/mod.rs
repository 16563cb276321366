//! Deterministic simulation of a lease under clock drift, pauses, crashes and lost rows.
//!
//! [`run`] derives a scenario from a seed, runs the real lease code in it, and checks that:
//!
//! - The protected resource never accepts a stale write or loses an update.
//! - No fencing token is issued twice.
//! - At most one client holds the lease, except for one TTL after its row is lost, restored or
//!   forcibly released.
//! - An unexpired lease is never taken over, except after one of those events.
//! - Every client can acquire the lease once faults end.

// Rates are per mille, so `happens(300)` is true 30% of the time. Faults end at `heals_at`. The
// *monitor* is told what clients receive, and reports violations.

mod client;
mod monitor;
mod nemesis;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::simulation::Clock;
use lamport_seq::SequenceName;
use tokio::task::JoinSet;
use tokio::time::Instant;

use self::monitor::Monitor;
use super::{Chance, SimulatedStore, finish, in_virtual_time};
use crate::SimulatedClock;

/// The result of a lease, rollback or per-key simulation.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Run {
    /// The seed that reproduces this run.
    pub seed: u64,
    /// A description of each invariant violation.
    pub violations: Vec<String>,
    /// The number of occurrences of each fault and event.
    pub happened: BTreeMap<&'static str, u64>,
}

impl Run {
    /// Returns `true` if no invariant was violated.
    pub fn is_clean(&self) -> bool {
        self.violations.is_empty()
    }
}

/// Lists the violations, one per line.
impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.violations.iter().try_for_each(|message| writeln!(f, "seed {}: {message}", self.seed))
    }
}

/// State shared by the clients and the operator.
#[derive(Debug)]
struct Simulation {
    rng: Chance,
    store: SimulatedStore,
    lease: SequenceName,
    monitor: Monitor,
    start: Instant,
    /// When fault injection ends.
    heals_at: Instant,
    /// Whether the row may be lost or restored. If so, wall clocks are kept in sync, because unique
    /// tokens then depend on them (L8).
    has_disasters: bool,
}

impl Simulation {
    fn is_healed(&self) -> bool {
        Instant::now() >= self.heals_at
    }

    /// Returns an accurate clock for a new machine.
    fn clock(&self) -> Arc<SimulatedClock> {
        let clock = SimulatedClock::new();
        clock.set_time_of_day(clock.time_of_day() + self.start.elapsed());
        Arc::new(clock)
    }
}

/// Runs the simulation for `seed`, covering minutes of virtual time in milliseconds.
///
/// # Panics
///
/// Panics if a Tokio runtime cannot be created.
pub fn run(seed: u64) -> Run {
    in_virtual_time(simulate(seed))
}

/// Derives a scenario from `seed`, in which two to four clients compete for one lease under faults,
/// and returns what the monitor has found.
async fn simulate(seed: u64) -> Run {
    let rng = Chance::new(seed);
    let lease = SequenceName::new("job").expect("the name is valid");
    let start = Instant::now();
    let sim = Arc::new(Simulation {
        store: SimulatedStore::new(rng.clone()),
        lease,
        monitor: Monitor::default(),
        start,
        heals_at: start + rng.millis(30_000..=300_000),
        has_disasters: rng.happens(400),
        rng,
    });
    sim.store.servers().enable_slow_responses();

    let mut tasks = JoinSet::new();
    tasks.spawn(nemesis::inject_network_faults(sim.clone()));
    tasks.spawn(nemesis::inject_disasters(sim.clone()));
    let watched = sim.clone();
    tasks.spawn(async move { watched.monitor.watch(watched.heals_at).await });
    for number in 1..=sim.rng.number(2..=4) {
        tasks.spawn(client::run_client(sim.clone(), number));
    }

    // This limit exceeds every timeout in the simulation, so only a hang reaches it.
    finish(tasks, sim.heals_at + Duration::from_secs(3600), |message| {
        sim.monitor.violation(message);
    })
    .await;

    let mut happened = sim.store.happened();
    happened.extend(sim.monitor.happened());
    Run { seed, violations: sim.monitor.violations(), happened }
}
