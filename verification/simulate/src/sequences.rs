//! The simulation of ordinary sequences, with clients, an operator and a faulty store.
//!
//! [`run`] derives a scenario from a seed, runs the real library code in it, and validates the
//! recorded history with [`check`]. The same seed produces a
//! byte-identical history. To reproduce a failure, run
//! `cargo run --release -p lamport-seq-simulate -- --seed 42`.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::history::{Options, Report, Source, check};
use lamport_seq::{Definition, SequenceName};
use tokio::task::JoinSet;

use crate::buffer::SharedBuffer;
use crate::context::Simulation;
use crate::operator::{self, Operator};
use crate::{Chance, SimulatedStore, client, finish, in_virtual_time};

/// The result of a sequence simulation.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Run {
    /// The seed that reproduces this run.
    pub seed: u64,
    /// Each client's name and recorded history.
    pub histories: Vec<(String, Vec<u8>)>,
    /// The result of checking the histories.
    pub report: Report,
    /// Liveness failures, such as a client that issued no ID after faults ended.
    pub stuck: Vec<String>,
    /// The number of times each fault was injected.
    pub happened: BTreeMap<&'static str, u64>,
}

impl Run {
    /// Returns `true` if there was no safety violation or liveness failure.
    pub fn is_clean(&self) -> bool {
        self.report.is_clean() && self.stuck.is_empty()
    }
}

/// Lists the failures, one per line.
impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for violation in &self.report.violations {
            writeln!(f, "seed {}: {violation}", self.seed)?;
        }
        for stuck in &self.stuck {
            writeln!(f, "seed {}: stuck: {stuck}", self.seed)?;
        }
        Ok(())
    }
}

/// Runs the simulation for `seed`, covering about a minute of virtual time in milliseconds.
///
/// # Panics
///
/// Panics if a Tokio runtime cannot be created.
pub fn run(seed: u64) -> Run {
    let Recorded { buffers, mut stuck, happened } = in_virtual_time(simulate(seed));
    let histories: Vec<_> =
        buffers.into_iter().map(|(name, buffer)| (name, buffer.text())).collect();

    let source = |(name, text): &(String, Vec<u8>)| Source::bytes(name.clone(), text.clone());
    let sources: Vec<_> = histories.iter().map(source).collect();
    let report = check(&sources, Options::default()).unwrap_or_else(|error| {
        stuck.push(format!("cannot check the history: {error}"));
        Report::default()
    });
    Run { seed, histories, report, stuck, happened }
}

/// The parts of a [`Run`] that exist before its histories are checked.
struct Recorded {
    buffers: Vec<(String, SharedBuffer)>,
    stuck: Vec<String>,
    happened: BTreeMap<&'static str, u64>,
}

/// Derives a scenario from `seed`, runs its operator and clients under faults, and returns their
/// histories.
async fn simulate(seed: u64) -> Recorded {
    let rng = Chance::new(seed);
    let store = SimulatedStore::new(rng.clone());
    let sequences = (0..rng.number(1..=2)).map(|number| sequence(&rng, number)).collect();
    let duration = rng.millis(5_000..=40_000);
    let sim = Arc::new(Simulation::new(rng.clone(), store, sequences, duration));

    let mut buffers = vec![("operator".to_owned(), SharedBuffer::default())];
    let recorder = buffers[0].1.recorder("operator", rng.uuid(), &sim.clock);
    let operator = Operator::new(sim.clone(), recorder);
    if let Err(error) = operator.create().await {
        sim.report_stuck(format!("cannot create a sequence: {error}"));
    }

    let mut tasks = JoinSet::new();
    tasks.spawn(operator::inject_network_faults(sim.clone()));
    tasks.spawn(operator.work());

    // Most runs keep no durable watermarks. Those would stop a client after a loss even if its own
    // checks of the row were broken (S4 to S7).
    let has_watermarks = rng.happens(300);
    for number in 1..=rng.number(1..=4) {
        let name = format!("client{number}");
        let buffer = SharedBuffer::default();
        buffers.push((name.clone(), buffer.clone()));
        let keeps_watermarks = has_watermarks && rng.happens(700);
        tasks.spawn(client::run_client(sim.clone(), name, buffer, keeps_watermarks));
    }

    // This limit exceeds every timeout in the simulation, so only a hang reaches it.
    finish(tasks, sim.heals_at + Duration::from_secs(600), |message| sim.report_stuck(message))
        .await;
    Recorded { buffers, stuck: sim.stuck(), happened: sim.store.happened() }
}

/// Returns a sequence with a random direction, increment and size.
fn sequence(rng: &Chance, number: u64) -> (SequenceName, Definition) {
    let strides = [1, 1, 1, 3, -1, -2, 10];
    let stride = rng.choose(&strides).copied().unwrap_or(1);
    let mut builder = Definition::builder().increment_by(stride).strict(rng.happens(200));

    // Make some sequences small enough to be exhausted.
    if rng.happens(250) {
        let ids = i64::try_from(rng.number(5..=300)).unwrap_or(5);
        builder = if stride > 0 {
            builder.max_value(ids * stride)
        } else {
            builder.min_value(ids * stride)
        };
    }

    let definition = builder.build().unwrap_or_default();
    let name = SequenceName::try_from(format!("s{number}"));
    (name.expect("the name is valid"), definition)
}
