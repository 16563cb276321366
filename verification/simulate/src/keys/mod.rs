//! Deterministic simulation of a per-key sequence.
//!
//! Clients with tiny caches race for new keys and return to evicted ones. Depending on the seed,
//! they also suffer network faults and crashes, compete with a client that predates keys, or lose
//! the table, the latest writes of one key, or every write since a backup. Their watermark
//! locations vary, and some keep none. A run checks that:
//!
//! - each key's IDs are unique and linearizable, unless that key was rolled back;
//! - no client issues an ID that one of its watermark locations should have evidence of;
//! - a client cannot open the sequence while one of its host's latest keys is behind;
//! - a client that detects a rollback marks the parent, and no later call returns an ID;
//! - only an unknown outcome, an abandoned call or a stop leaves a gap, and a recovery does not;
//! - no name issues IDs both as a key and as an ordinary sequence;
//! - a client stops only after data loss, and then stays stopped until a recovery;
//! - every key works in the end, and followers resume after a recovery;
//! - the history checker accepts runs without data loss or a client that predates keys.

// Rates are per mille, so `happens(300)` is true 30% of the time. Faults end at `heals_at`. The
// *monitor* is told what clients receive, and reports violations.

mod client;
mod legacy;
mod losses;
mod monitor;
mod operator;

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::history::{Options, Source, check};
use lamport_seq::store::{Row, Upkeep};
use lamport_seq::{Definition, SequenceName, StoreHandle};
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio::time::Instant;

use self::monitor::Monitor;
use super::buffer::SharedBuffer;
use super::connection::ConnectionOptions;
use super::context::Simulation;
pub use super::leases::Run;
use super::location::{Location, attach};
use super::{Chance, SimulatedConnection, SimulatedStore, finish, in_virtual_time};

const SEQUENCE: &str = "tickets";
/// How long after the end of faults all delayed requests have arrived and recovery is complete.
const SETTLING_TIME: Duration = Duration::from_secs(20);

/// State shared by the clients and the operator.
struct Scenario {
    sim: Arc<Simulation>,
    definition: Definition,
    monitor: Monitor,
    start: Instant,
    /// Whether the network is reliable, no call is canceled, and every restart is graceful.
    is_reliable: bool,
    loss: Option<Loss>,
    /// The watermarks in the sequence's own store.
    own: Location,
    hosts: [Location; 2],
    independent: Option<Location>,
    /// Held by the one operator who is recovering the sequence.
    operator: Mutex<()>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Loss {
    /// The table is truncated and then recovered.
    Table,
    /// Key rows are rolled back while the parent survives, and then recovered from watermarks.
    Keys,
}

/// Runs the simulation for `seed`.
///
/// # Panics
///
/// Panics if a Tokio runtime cannot be created.
pub fn run(seed: u64) -> Run {
    in_virtual_time(simulate(seed))
}

/// Derives a scenario from `seed`, runs its clients and faults, and checks the IDs of every key.
async fn simulate(seed: u64) -> Run {
    let scenario = Arc::new(Scenario::new(&Chance::new(seed)));
    let Scenario { sim, monitor, .. } = &*scenario;
    if let Err(error) = operator::create(&scenario).await {
        monitor.report(format!("cannot create the sequence: {error}"));
    }

    let mut tasks = JoinSet::new();
    if !scenario.is_reliable {
        tasks.spawn(operator::inject_faults(scenario.clone()));
    }

    // Half of the runs without data loss have a client of a release that predates keys.
    if scenario.loss.is_none() && sim.rng.happens(500) {
        tasks.spawn(legacy::run_client(scenario.clone()));
    } else if scenario.loss == Some(Loss::Table) {
        tasks.spawn(operator::truncate_and_recover(scenario.clone()));
    } else if scenario.loss == Some(Loss::Keys) {
        tasks.spawn(losses::lose_writes_and_recover(scenario.clone()));
    }

    let histories: Vec<_> = (0..sim.rng.number(2..=3)).map(|_| SharedBuffer::default()).collect();
    for history in &histories {
        tasks.spawn(client::run_client(scenario.clone(), history.clone()));
    }

    // Only a task that hangs reaches this limit.
    finish(tasks, sim.heals_at + Duration::from_secs(600), |message| monitor.report(message)).await;

    client::use_every_key(&scenario, &histories[0]).await;
    monitor.check_gaps(scenario.definition);
    if scenario.loss.is_none() {
        check_histories(&histories, monitor);
    }
    Run { seed, violations: monitor.violations(), happened: sim.store.happened() }
}

fn check_histories(histories: &[SharedBuffer], monitor: &Monitor) {
    let numbered = histories.iter().enumerate();
    let sources: Vec<_> = numbered
        .map(|(number, history)| Source::bytes(format!("client{number}"), history.text()))
        .collect();

    match check(&sources, Options::default()) {
        Ok(report) if report.summary.ids == 0 => monitor.report("no ID was recorded".to_owned()),
        Ok(report) => {
            for violation in &report.violations {
                monitor.report(violation.to_string());
            }
        }
        Err(error) => monitor.report(format!("cannot check the history: {error}")),
    }
}

fn parent_name() -> SequenceName {
    SEQUENCE.parse().expect("the name is valid")
}

fn row_name(key: u64) -> SequenceName {
    format!("{SEQUENCE}:{key}").parse().expect("the name is valid")
}

impl Scenario {
    fn new(rng: &Chance) -> Self {
        let store = SimulatedStore::new(rng.clone());
        store.servers().enable_slow_responses();
        let increment = rng.choose(&[1, 1, 3, -1]).copied().unwrap_or(1);
        let definition = Definition::builder().increment_by(increment).strict(true).build();
        let losses = [None, Some(Loss::Table), Some(Loss::Keys)];

        Self {
            monitor: Monitor::new(store.clone()),
            own: Location::new(store.servers().memory.clone()),
            hosts: Default::default(),
            independent: rng.happens(300).then(Location::default),
            operator: Mutex::default(),
            sim: Arc::new(Simulation::new(rng.clone(), store, vec![], rng.millis(2_000..=6_000))),
            definition: definition.expect("the definition is valid"),
            start: Instant::now(),
            is_reliable: rng.happens(250),
            loss: rng.choose(&losses).copied().flatten(),
        }
    }

    fn connect(&self) -> SimulatedConnection {
        ConnectionOptions { has_notices: true, ..Default::default() }.connect(&self.sim.store)
    }

    /// Returns a handle on `host`, and the locations that every reservation must read and raise.
    fn attach(
        &self,
        connection: &SimulatedConnection,
        host: Option<&Location>,
    ) -> (StoreHandle, Vec<Location>) {
        let upkeep = if self.sim.rng.happens(500) { Upkeep::Coalesced } else { Upkeep::Immediate };
        attach(connection, &self.own, upkeep, host, self.independent.as_ref())
    }

    fn row(&self, key: u64) -> Option<Row> {
        self.sim.store.servers().current(&row_name(key))
    }

    /// Returns the keys that `host` raised last and whose rows are behind an ID that it has issued.
    fn recent_keys_behind(&self, host: &Location) -> Vec<u64> {
        let recent = host.recent.names();
        let mut keys = self.monitor.keys();
        keys.retain(|key| {
            let value = || self.row(*key).map_or(0, |row| row.timestamp.value.unsigned_abs());
            recent.contains(&row_name(*key)) && value() < host.protected(*key)
        });
        keys
    }

    /// Picks a key. Most callers want the newest, which changes four times per second. Rarely used
    /// keys stay absent for long enough that a late insert can be applied.
    fn pick_key(&self) -> u64 {
        let rng = &self.sim.rng;
        let newest = (self.start.elapsed() * 4).as_secs();
        match rng.number(0..=4) {
            0 => rng.number(0..=newest + 20),
            1 | 2 => rng.number(0..=2),
            _ => newest,
        }
    }

    fn count(&self, event: &'static str) {
        self.sim.store.servers().count(event);
    }
}
