//! Short-lived client processes, each with a follower, a tiny cache and concurrent callers.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use futures_util::future::join_all;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use super::{Loss, SEQUENCE, SETTLING_TIME, Scenario};
use crate::error::Error;
use crate::protocol::Follower;
use crate::runtime::lock;
use crate::sequence::{PerKeySequence, Statistics};
use crate::store::StoreHandle;
use crate::testing::simulation::SimulatedConnection;
use crate::testing::simulation::buffer::SharedBuffer;

struct Process<'a> {
    scenario: &'a Scenario,
    sequence: PerKeySequence,
    has_stopped: AtomicBool,
    /// The keys whose latest call failed after a write with an unknown outcome.
    in_doubt: Mutex<BTreeSet<u64>>,
    /// Aborts the follower on drop.
    _follower: JoinSet<()>,
}

/// Runs one process after another until faults end. The last one must then still work.
pub(super) async fn run_client(scenario: Arc<Scenario>, history: SharedBuffer) {
    let sim = &scenario.sim;
    while !sim.is_healed() {
        let connection = scenario.connect();
        let Ok(process) = Process::start(&scenario, &connection, &history).await else {
            sleep(sim.rng.millis(10..=500)).await;
            continue;
        };
        let end = Instant::now() + sim.rng.millis(5..=5000);
        if end >= sim.heals_at {
            process.run_until(sim.heals_at).await;
            sleep_until(sim.heals_at + SETTLING_TIME).await;
            if scenario.loss != Some(Loss::Key) {
                process.expect_id(0).await;
            }
        } else if scenario.is_reliable {
            process.run_until(end).await;
            scenario.count("graceful restart");
        } else {
            // The timeout is the crash, which can interrupt any step.
            drop(timeout_at(end, process.run_until(end)).await);
            connection.kill();
        }
        history.end();
    }
}

/// Checks that a new process can use every key. This also reveals a gap after a key's last ID.
pub(super) async fn use_every_key(scenario: &Scenario, history: &SharedBuffer) {
    sleep_until(scenario.sim.heals_at + SETTLING_TIME).await;
    match Process::start(scenario, &scenario.connect(), history).await {
        Ok(process) => {
            for key in scenario.monitor.keys().into_iter().chain([0]) {
                process.expect_id(key).await;
            }
        }
        Err(error) => scenario.monitor.report(format!("cannot open the sequence: {error}")),
    }
}

impl<'a> Process<'a> {
    async fn start(
        scenario: &'a Scenario,
        connection: &SimulatedConnection,
        history: &SharedBuffer,
    ) -> Result<Self, Error> {
        let (rng, handle) = (&scenario.sim.rng, StoreHandle::new(connection.clone()));
        let mut follower = JoinSet::new();
        follower.spawn(Follower::with_entropy(&handle, Arc::new(rng.clone())).await.run());
        let recorder = history.recorder("client", rng.uuid(), &scenario.sim.clock);
        // A short timeout abandons writes that are still in flight.
        let is_hasty = !scenario.is_reliable && !scenario.sim.is_healed() && rng.happens(600);
        let sequence = PerKeySequence::open(&handle, SEQUENCE)
            .cache_size(rng.choose(&[1, 2, 4]).copied().unwrap_or(1))
            .timeout(rng.millis(if is_hasty { 150..=400 } else { 1000..=3000 }))
            .entropy(Arc::new(rng.clone()))
            .record(&recorder.expect("writing to memory cannot fail"))
            .await?;
        let (has_stopped, in_doubt) = Default::default();
        Ok(Self { scenario, sequence, has_stopped, in_doubt, _follower: follower })
    }

    /// Starts calls until `end`, and waits for the last of them.
    async fn run_until(&self, end: Instant) {
        let (scenario, rng) = (self.scenario, &self.scenario.sim.rng);
        let caller = |_| async {
            while Instant::now() < end {
                let in_doubt = lock(&self.in_doubt).first().copied().filter(|_| rng.happens(200));
                let key = in_doubt.unwrap_or_else(|| scenario.pick_key());
                if scenario.is_reliable && scenario.loss.is_none() {
                    self.expect_id(key).await;
                } else if scenario.is_reliable || rng.happens(900) {
                    drop(self.call(key).await);
                } else if timeout(rng.millis(0..=20), self.call(key)).await.is_err() {
                    scenario.count("call canceled");
                }
                sleep(rng.millis(1..=400)).await;
            }
        };
        join_all((0..rng.number(1..=4)).map(caller)).await;
    }

    async fn expect_id(&self, key: u64) {
        match self.call(key).await {
            Ok(()) | Err(Error::NotAKey { .. }) => {}
            Err(error) => {
                self.scenario.monitor.report(format!("key {key} fails without a fault: {error}"));
            }
        }
    }

    async fn call(&self, key: u64) -> Result<(), Error> {
        self.allocate(key).await.inspect_err(|error| match error {
            Error::Stopped(stop) => {
                self.scenario.monitor.stopped(stop);
                if !self.has_stopped.swap(true, Ordering::Relaxed) {
                    self.scenario.count("stop");
                }
            }
            Error::NotAKey { .. } => self.scenario.count("name taken by an ordinary sequence"),
            _ => {}
        })
    }

    async fn allocate(&self, key: u64) -> Result<(), Error> {
        let (scenario, name) = (self.scenario, key.to_string());
        let was_stopped = self.has_stopped.load(Ordering::Relaxed);
        let call = scenario.monitor.begin(key, was_stopped);
        let generator = self.sequence.key(&name).await?;
        let before = generator.statistics();
        if lock(&self.in_doubt).remove(&key) && before == Statistics::default() && !was_stopped {
            scenario.count("key evicted during an unknown outcome");
        }

        let result = if scenario.sim.rng.happens(100) {
            generator.reserve(2).await.map(Vec::from_iter)
        } else {
            self.sequence.next_id(&name).await.map(|id| vec![id])
        };
        match (&result, generator.statistics().unknown > before.unknown) {
            (Ok(_), false) => scenario.monitor.resolved(&call),
            (Err(_), true) => lock(&self.in_doubt).extend([key]),
            _ => {}
        }
        for id in result? {
            scenario.monitor.issued(&call, id);
            scenario.count(if was_stopped { "ID after resuming" } else { "ID" });
        }
        Ok(())
    }
}
