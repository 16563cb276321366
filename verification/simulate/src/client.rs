//! A simulated client process that opens generators, calls them at random, crashes and restarts.
//!
//! A *generator* is an open sequence. Rates are per mille, so `happens(300)` is true 30% of the
//! time. The run is *healed* once its faults have ended.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

use lamport_seq::__private::history::Recorder;
use lamport_seq::__private::open_sequence;
use lamport_seq::store::Upkeep;
use lamport_seq::{Error, Sequence, StoreHandle};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::buffer::SharedBuffer;
use super::connection::SimulatedConnection;
use super::context::Simulation;

/// How soon after faults end every running generator must issue an ID. Covers the longest generator
/// timeout, the longest write delay and twice the largest backoff window.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);

/// A generator and the index of its sequence in [`Simulation::sequences`].
#[derive(Clone)]
struct Generator {
    number: usize,
    sequence: Sequence,
}

/// Restarts a client repeatedly until faults end, then checks that it makes progress.
pub(super) async fn run_client(
    sim: Arc<Simulation>,
    name: String,
    buffer: SharedBuffer,
    keeps_watermarks: bool,
) {
    loop {
        let recorder = buffer.recorder(&name, sim.rng.uuid(), &sim.clock);
        let connection = sim.store.connect();
        if keeps_watermarks {
            connection.enable_watermarks(Upkeep::Coalesced);
        }
        let handle = StoreHandle::new(connection.clone());
        let generators = open(&sim, &handle, &recorder).await;

        // In 15% of the processes, a tenth of the swaps panic while the callers run.
        if sim.rng.happens(150) {
            connection.panic(100);
        }
        if !sim.is_healed() {
            run(&sim, &connection, &generators).await;
        }
        connection.panic(0);

        if sim.is_healed() {
            for generator in &generators {
                check_progress(&sim, &name, generator).await;
            }
            return;
        }

        // Some processes close their generators before they exit.
        if sim.rng.happens(400) {
            for generator in &generators {
                generator.sequence.close();
            }
        }
        // Crash with requests still in flight.
        connection.kill();
        buffer.end();
        drop(generators);
        tokio::time::sleep(sim.rng.millis(0..=3000)).await;
    }
}

/// Opens one to three generators on one handle, skipping any that fail to open.
async fn open(sim: &Arc<Simulation>, handle: &StoreHandle, recorder: &Recorder) -> Vec<Generator> {
    let last = u64::try_from(sim.sequences.len()).unwrap_or(1) - 1;
    let mut generators = Vec::new();
    for _ in 0..sim.rng.number(1..=3) {
        let number = usize::try_from(sim.rng.number(0..=last)).unwrap_or_default();
        let (name, definition) = &sim.sequences[number];

        let builder = open_sequence(handle, name.clone());
        // Vary the buffering, except for a strict sequence, which has no buffer.
        let builder = match sim.rng.number(0..=2) {
            _ if definition.is_strict() => builder,
            0 => builder.block_size(sim.rng.number(1..=20)),
            1 => builder.block_sizes(1..=sim.rng.number(1..=200)),
            _ => builder.block_size(sim.rng.number(1..=20)).prefetch(false),
        };
        let builder = builder
            .timeout(sim.rng.millis(300..=10_000))
            .entropy(Arc::new(sim.rng.clone()))
            .record(recorder);

        loop {
            match builder.clone().await {
                Ok(sequence) => break generators.push(Generator { number, sequence }),
                // Opening may fail while faults are active or if the sequence is gone.
                Err(error) if !sim.is_healed() || is_final(&error) => break,
                Err(error) if Instant::now() > sim.heals_at + RECOVERY_TIMEOUT => {
                    break sim.report_stuck(format!("cannot open `{name}`: {error:?}"));
                }
                Err(_) => {}
            }
        }
    }
    generators
}

/// Calls the generators from several tasks for a random duration.
async fn run(sim: &Arc<Simulation>, connection: &SimulatedConnection, generators: &[Generator]) {
    let mut callers = JoinSet::new();
    for generator in generators {
        for _ in 0..sim.rng.number(1..=2) {
            callers.spawn(call(sim.clone(), generator.clone()));
        }
    }

    let until = (Instant::now() + sim.rng.millis(200..=15_000)).min(sim.heals_at);
    if sim.rng.happens(200) {
        connection.pause(Instant::now() + sim.rng.millis(10..=12_000));
    }

    let all = async { while callers.join_next().await.is_some() {} };
    // Callers that are still running at the deadline are aborted.
    drop(tokio::time::timeout_at(until, all).await);
}

/// Makes random calls until faults end or the generator fails permanently.
async fn call(sim: Arc<Simulation>, generator: Generator) {
    let Generator { number, sequence } = generator;
    let mut local = sequence.local();
    let rng = &sim.rng;

    while !sim.is_healed() {
        let call = async {
            // The width of each range is the percentage of calls of that kind.
            match rng.number(0..=99) {
                0..30 => _ = sequence.next_id().await?,
                30..45 => _ = local.next_id().await?,
                45..50 => drop(local.try_next_id()),
                50..51 => local = sequence.local(),
                51..65 => drop(sequence.try_next_id()),
                65..73 => _ = sequence.next_ids(rng.number(0..=12)).await?,
                73..79 => _ = sequence.reserve(rng.number(1..=12)).await?,
                79..85 => {
                    // Exchange timestamps with the other clients of this sequence.
                    sim.broadcast(number, sequence.timestamp());
                    sim.receive(number).map_or(Ok(()), |seen| sequence.observe(seen))?;
                }
                85..88 => sequence.warm_up().await?,
                // Cancel the call while it may be in progress.
                88..95 => drop(timeout(rng.millis(0..=15), sequence.next_id()).await),
                95 => lose_runtime(&sequence),
                _ => tokio::time::sleep(rng.millis(0..=2000)).await,
            }
            Ok(())
        };

        match call.await {
            Err(error) if is_final(&error) => return,
            Ok(()) if rng.happens(300) => tokio::time::sleep(rng.millis(0..=50)).await,
            Ok(()) | Err(_) => {}
        }
        tokio::task::yield_now().await;
    }
}

/// Starts a reservation on a runtime that shuts down before running it.
fn lose_runtime(sequence: &Sequence) {
    let Ok(other) = tokio::runtime::Builder::new_current_thread().enable_time().build() else {
        return;
    };
    {
        let _inside = other.enter();
        let begun = pin!(sequence.next_id());
        let _ = begun.poll(&mut Context::from_waker(Waker::noop()));
    }
    other.shutdown_background();
}

/// Returns whether the generator is not expected to recover from `error`.
fn is_final(error: &Error) -> bool {
    matches!(
        error,
        Error::Stopped(_) | Error::Closed { .. } | Error::Exhausted { .. } | Error::NotFound { .. }
    )
}

async fn check_progress(sim: &Simulation, client: &str, generator: &Generator) {
    let until = sim.heals_at.max(Instant::now()) + RECOVERY_TIMEOUT;
    let mut last = None;
    while Instant::now() < until {
        match generator.sequence.next_id().await {
            Ok(_) => return,
            Err(error) if is_final(&error) => return,
            Err(error) => last = Some(error),
        }
    }

    let name = generator.sequence.name();
    sim.report_stuck(format!(
        "{client} got no ID from `{name}` within {RECOVERY_TIMEOUT:?} after faults ended: {last:?}"
    ));
}
