//! Short-lived client processes, each with a follower, a tiny cache and concurrent callers.
//!
//! A *follower* watches for an operator's changes, such as a recovery. A *location* keeps
//! watermarks, and the *monitor* checks the IDs that callers receive. Rates are per mille, so
//! `happens(300)` is true 30% of the time. The run is *healed* once its faults have ended.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::join_all;
use lamport_seq::__private::simulation::seeded_follower;
use lamport_seq::__private::{Follower, lock, open_per_key};
use lamport_seq::{Error, Key, PerKeySequence, Statistics, Stop, StopCause, StoreHandle};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use super::losses::recover_completely;
use super::{Loss, SEQUENCE, SETTLING_TIME, Scenario};
use crate::SimulatedConnection;
use crate::buffer::SharedBuffer;
use crate::location::{Location, Snapshot};

/// How many recoveries a stopped follower may need. Each client can have evidence that is only in
/// its memory, and stops the sequence again when it finds that a recovery has missed it.
const RECOVERIES: usize = 8;

struct Process<'a> {
    scenario: &'a Scenario,
    handle: StoreHandle,
    /// The locations that every reservation must read and raise.
    locations: Vec<Location>,
    sequence: PerKeySequence,
    /// The keys that may have a reservation in flight, which a new call can join.
    busy: Mutex<BTreeMap<u64, Busy>>,
    has_stopped: AtomicBool,
    /// The keys whose latest call failed after a write with an unknown outcome.
    in_doubt: Mutex<BTreeSet<u64>>,
    /// Aborts the follower on drop.
    _follower: JoinSet<()>,
}

struct Busy {
    /// The calls that have not succeeded. The reservation of a failed call may outlive it.
    calls: u32,
    /// Captured when the first of them began.
    snapshot: Snapshot,
}

/// Where a client keeps watermarks.
#[derive(Clone, Copy)]
enum Host<'a> {
    /// Nowhere, like a release that predates the watermarks of keys.
    Unprotected,
    /// In the store, in any watermark store, and in this location, if any.
    Protected(Option<&'a Location>),
}

/// Runs one process after another until faults end. The last one must then still work.
pub(super) async fn run_client(scenario: Arc<Scenario>, history: SharedBuffer) {
    let sim = &scenario.sim;
    let host = if sim.rng.happens(200) {
        scenario.count("client without watermarks");
        Host::Unprotected
    } else {
        Host::Protected(sim.rng.choose(&scenario.hosts).filter(|_| sim.rng.happens(700)))
    };

    while !sim.is_healed() {
        let connection = scenario.connect();
        let Ok(process) = Process::start(&scenario, &connection, host, &history).await else {
            sleep(sim.rng.millis(10..=500)).await;
            continue;
        };

        let end = Instant::now() + sim.rng.millis(5..=5000);
        if end >= sim.heals_at {
            // This process outlives the faults, so it must issue an ID again, here of key 0. If
            // keys have lost writes, that may take a recovery.
            process.run_until(sim.heals_at).await;
            sleep_until(sim.heals_at + SETTLING_TIME).await;
            if scenario.loss == Some(Loss::Keys) {
                process.await_recovery().await;
            } else {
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

/// Checks that a new process can use every key, and respects the evidence of all hosts. This also
/// reveals a gap after a key's last ID.
pub(super) async fn use_every_key(scenario: &Scenario, history: &SharedBuffer) {
    sleep_until(scenario.sim.heals_at + SETTLING_TIME).await;
    if scenario.loss == Some(Loss::Keys) {
        recover_completely(scenario, None).await;
    }

    match Process::start(scenario, &scenario.connect(), Host::Protected(None), history).await {
        Ok(mut process) => {
            process.locations.extend(scenario.hosts.iter().cloned());
            for key in scenario.monitor.keys().into_iter().chain([0]) {
                process.expect_id(key).await;
            }
        }
        Err(error) => scenario.monitor.report(format!("cannot open the sequence: {error}")),
    }
}

/// Returns the rolled-back key that caused `stop`, and the value that it had reached.
fn lost_key(stop: &Stop) -> Option<(Key, i64)> {
    let StopCause::KeyRolledBack { name, seen, .. } = &stop.cause else { return None };
    let (_, key) = name.as_str().split_once(':')?;
    Some((Key::new(key).ok()?, *seen))
}

/// Tells the monitor if a stop has kept a process from opening the sequence.
fn note_refusal(scenario: &Scenario, error: &Error) {
    let Error::Stopped(stop) = error else { return };
    scenario.monitor.stopped(stop);
    scenario.count(match stop.cause {
        StopCause::KeyRolledBack { .. } => "refusal for a recent key",
        StopCause::AwaitingRecovery => "refusal for a mark",
        _ => "refusal for a lost parent",
    });
}

impl<'a> Process<'a> {
    /// Starts a process with a follower, and opens the sequence with a random cache size and
    /// timeout. Reports a violation if that succeeds although one of the host's recent keys has
    /// lost writes.
    async fn start(
        scenario: &'a Scenario,
        connection: &SimulatedConnection,
        host: Host<'_>,
        history: &SharedBuffer,
    ) -> Result<Self, Error> {
        let rng = &scenario.sim.rng;
        let (handle, locations) = match host {
            Host::Unprotected => (StoreHandle::new(connection.clone()), Vec::new()),
            Host::Protected(host) => scenario.attach(connection, host),
        };
        let keys_behind = || match host {
            Host::Protected(Some(host)) => scenario.recent_keys_behind(host),
            _ => Vec::new(),
        };

        let mut follower = JoinSet::new();
        follower.spawn(seeded_follower(&handle, rng).await.run());
        let recorder = history.recorder("client", rng.uuid(), &scenario.sim.clock);

        // A short timeout abandons writes that are still in flight.
        let is_hasty = !scenario.is_reliable && !scenario.sim.is_healed() && rng.happens(600);
        let behind = keys_behind();
        let sequence = open_per_key(&handle, SEQUENCE)
            .cache_size(rng.choose(&[1, 2, 4]).copied().unwrap_or(1))
            .timeout(rng.millis(if is_hasty { 150..=400 } else { 1000..=3000 }))
            .entropy(Arc::new(rng.clone()))
            .record(&recorder)
            .await
            .inspect_err(|error| note_refusal(scenario, error))?;

        // A key that was behind both before and after the open must have prevented it.
        if let Some(key) = keys_behind().into_iter().find(|key| behind.contains(key)) {
            scenario.monitor.report(format!("the sequence opened although key {key} is behind"));
        }

        Ok(Self {
            scenario,
            handle,
            locations,
            sequence,
            busy: Mutex::default(),
            has_stopped: AtomicBool::default(),
            in_doubt: Mutex::default(),
            _follower: follower,
        })
    }

    /// Starts calls until `end`, and waits for the last of them.
    async fn run_until(&self, end: Instant) {
        let scenario = self.scenario;
        let rng = &self.scenario.sim.rng;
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

    /// Checks that this process issues an ID after a few recoveries at most, without a restart.
    async fn await_recovery(&self) {
        for _ in 0..RECOVERIES {
            let Err(error) = self.call(0).await else { return };
            // A client without locations can report its evidence only in the error.
            let reported = match &error {
                Error::Stopped(stop) if self.handle.watermark_origins().is_empty() => {
                    lost_key(stop)
                }
                _ => None,
            };
            recover_completely(self.scenario, reported).await;
            sleep(Follower::INTERVAL * 3).await;
        }
        self.expect_id(0).await;
    }

    async fn call(&self, key: u64) -> Result<(), Error> {
        let scenario = self.scenario;
        let result = self.allocate(key).await;
        match &result {
            Err(Error::Stopped(stop)) => {
                scenario.monitor.stopped(stop);
                if !self.has_stopped.swap(true, Ordering::Relaxed) {
                    scenario.count("stop");
                    if lost_key(stop).is_some() && scenario.is_reliable {
                        self.handle.flush_watermarks(Duration::from_secs(1)).await;
                        scenario.monitor.published();
                    }
                }
            }
            Err(Error::NotAKey { .. }) => scenario.count("name taken by an ordinary sequence"),
            _ => {}
        }
        result
    }

    /// Counts a new call for `key`, and returns a snapshot that precedes its reservation.
    fn enter(&self, key: u64) -> Snapshot {
        let mut keys = lock(&self.busy);
        let idle = || Busy { calls: 0, snapshot: Snapshot::of(&self.locations, key) };
        let busy = keys.entry(key).or_insert_with(idle);
        busy.calls += 1;
        busy.snapshot.clone()
    }

    fn succeed(&self, key: u64) {
        lock(&self.busy).retain(|other, busy| {
            busy.calls -= u32::from(*other == key);
            busy.calls > 0
        });
    }

    /// Requests one or two IDs for `key`, and passes them to the monitor, which checks them.
    async fn allocate(&self, key: u64) -> Result<(), Error> {
        let scenario = self.scenario;
        let name = key.to_string();
        let was_stopped = self.has_stopped.load(Ordering::Relaxed);
        let call = scenario.monitor.begin(key, was_stopped, self.enter(key));

        let generator = self.sequence.key(&name).await?;
        let before = generator.statistics();

        // Count a rare case, to show that the simulation reaches it. If the key's last call had an
        // unknown outcome but its statistics are empty, the cache has replaced its generator.
        if lock(&self.in_doubt).remove(&key) && before == Statistics::default() && !was_stopped {
            scenario.count("key evicted during an unknown outcome");
        }

        let result = if scenario.sim.rng.happens(100) {
            generator.reserve(2).await.map(Vec::from_iter)
        } else {
            self.sequence.next_id(&name).await.map(|id| vec![id])
        };

        // A failure or an unknown outcome may leave a gap. The monitor requires consecutive IDs
        // only of keys whose calls were all resolved without either.
        let had_unknown_outcome = generator.statistics().unknown > before.unknown;
        if result.is_ok() && !had_unknown_outcome {
            scenario.monitor.resolved(&call);
        } else if result.is_err() && had_unknown_outcome {
            lock(&self.in_doubt).insert(key);
        }

        for id in result? {
            scenario.monitor.issued(&call, id);
            scenario.count(if was_stopped { "ID after resuming" } else { "ID" });
        }
        self.succeed(key);
        Ok(())
    }
}
