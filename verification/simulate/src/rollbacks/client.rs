//! Short-lived client processes with varying watermark locations.
//!
//! A *location* keeps watermarks. A *snapshot* notes which IDs the client's locations should have
//! evidence of at one moment, and the *monitor* reports a client that issues one of them again.
//! Rates are per mille, so `happens(300)` is true 30% of the time.

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::open_sequence;
use lamport_seq::store::Upkeep;
use lamport_seq::{Error, Sequence, StoreHandle};
use tokio::time::{sleep, timeout};

use super::Scenario;
use crate::SimulatedConnection;
use crate::location::{Location, Snapshot, attach};

pub(super) struct Process<'a> {
    scenario: &'a Scenario,
    connection: SimulatedConnection,
    pub(super) handle: StoreHandle,
    /// The locations that every reservation must read and raise.
    locations: Vec<Location>,
}

/// Starts and kills one process after another until faults end.
pub(super) async fn run_client(scenario: Arc<Scenario>) {
    let rng = &scenario.sim.rng;
    let is_legacy = rng.happens(250);
    let host = rng.choose(&scenario.hosts);
    while !scenario.sim.is_healed() {
        let process = if is_legacy {
            scenario.count("start without watermarks");
            Process::without_watermarks(&scenario)
        } else if rng.happens(300) {
            scenario.count("start on a fresh host");
            Process::new(&scenario, rng.happens(500).then(Location::default).as_ref())
        } else {
            Process::new(&scenario, host)
        };

        // The timeout is the crash, which can interrupt any step.
        drop(timeout(rng.millis(5..=3000), process.run()).await);
        process.connection.kill();
        sleep(rng.millis(0..=500)).await;
    }
}

impl<'a> Process<'a> {
    pub(super) fn new(scenario: &'a Scenario, host: Option<&Location>) -> Self {
        let connection = scenario.sim.store.connect();
        let upkeep =
            if scenario.sim.rng.happens(500) { Upkeep::Coalesced } else { Upkeep::Immediate };
        let (handle, locations) =
            attach(&connection, &scenario.cluster, upkeep, host, scenario.independent.as_ref());
        Self { scenario, connection, handle, locations }
    }

    fn without_watermarks(scenario: &'a Scenario) -> Self {
        let connection = scenario.sim.store.connect();
        let handle = StoreHandle::new(connection.clone());
        Self { scenario, connection, handle, locations: Vec::new() }
    }

    pub(super) fn snapshot(&self) -> Snapshot {
        Snapshot::of(&self.locations, 0)
    }

    pub(super) async fn open(&self) -> Result<Sequence, Error> {
        let Scenario { sim, name, definition, is_reliable, .. } = self.scenario;
        let mut builder = open_sequence(&self.handle, name.clone())
            .timeout(sim.rng.millis(500..=3000))
            .entropy(Arc::new(sim.rng.clone()));
        if !definition.is_strict() {
            // A stop during a prefetch could not be attributed to a snapshot for the S19 check.
            builder = builder.block_size(sim.rng.number(1..=5)).prefetch(!is_reliable);
        }
        builder.await
    }

    /// Requests IDs until the sequence stops, and passes them to the monitor.
    async fn run(&self) {
        let Scenario { sim, monitor, .. } = self.scenario;
        // The monitor compares each ID with the evidence that existed before it was reserved. A
        // buffered ID may have been reserved long ago, so the snapshot is renewed only when the
        // buffer is burned.
        let mut snapshot = self.snapshot();
        let sequence = match self.open().await {
            Ok(sequence) => sequence,
            Err(error) => return self.fail(&error, &snapshot, "refusal on open").await,
        };

        loop {
            sleep(sim.rng.millis(0..=200)).await;
            let mut fresh = None;
            let result = if sim.rng.happens(300) {
                sequence.next_id().await.map(|id| vec![id])
            } else {
                // `reserve` always starts a new reservation, and burns the buffer.
                fresh = Some(self.snapshot());
                sequence.reserve(sim.rng.number(1..=3)).await.map(Vec::from_iter)
            };

            match result {
                Ok(ids) => {
                    snapshot = fresh.unwrap_or(snapshot);
                    for id in ids {
                        monitor.issued(id, &snapshot);
                    }
                }
                Err(error @ Error::Stopped(_)) => {
                    return self.fail(&error, &fresh.unwrap_or(snapshot), "stop").await;
                }
                Err(_) => {}
            }
        }
    }

    /// Exits after `error`, counting `event` if the error is a stop.
    async fn fail(&self, error: &Error, snapshot: &Snapshot, event: &'static str) {
        let Error::Stopped(stop) = error else { return };
        self.scenario.count(event);
        self.scenario.monitor.stopped(stop);
        self.handle.flush_watermarks(Duration::from_secs(1)).await;
        if self.scenario.is_reliable {
            // S19: the evidence of each location must now be in all of them.
            snapshot.protect(snapshot.protected());
        }
    }
}
