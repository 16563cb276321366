//! The kinds of process that issue IDs.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use crate::{
    ConnectionOptions, NodeView, SimulatedClock, SimulatedConnection, SimulatedStore,
    watermark_location,
};
use lamport_seq::__private::simulation::seeded_client;
use lamport_seq::__private::without_background_work;
use lamport_seq::store::{Upkeep, WatermarkOptions};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Client, Error, PerKeySequence, Sequence, StoreHandle};
use tokio::time::{Instant, sleep};

use super::{Counter, DROPPED, STRICT, Scenario};

/// How long a client may go without an ID once the faults have ended.
const RECOVERY_TIME: Duration = Duration::from_secs(60);
/// The default timeout of a call.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Just long enough for a generator to keep a reserve.
pub(super) const AHEAD: Duration = Duration::from_secs(61);
pub(super) const BLOCK_SIZES: RangeInclusive<u64> = 1..=200;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// Has a follower and a supervisor, may keep reserves, and keeps the databases reconciled.
    Server,
    /// Keeps its generators, and has no follower.
    Library,
    /// Starts a new process for every call.
    Command,
    /// Lacks the watermark store.
    Unconfigured,
}

pub(super) struct Process<'a> {
    scenario: &'a Scenario,
    role: Role,
    /// Without a directory, every process is on a fresh host.
    host: Option<MemoryStore>,
    handle: StoreHandle,
    /// The connection to the watermark store, which an unconfigured process never uses.
    pub(super) independent: SimulatedConnection,
    client: Option<Client>,
    sequences: BTreeMap<&'static str, Sequence>,
    keys: Option<PerKeySequence>,
}

pub(super) fn connect(scenario: &Scenario, role: Role, host: Option<&MemoryStore>) -> StoreHandle {
    connect_through(
        random_route(scenario).connect(&scenario.independent.network),
        scenario,
        role,
        host,
    )
}

fn random_route(scenario: &Scenario) -> ConnectionOptions {
    ConnectionOptions {
        to_copy: scenario.pick(&[0, 0, 500, 1000, 1000]),
        ..ConnectionOptions::default()
    }
}

fn connect_through(
    independent: SimulatedConnection,
    scenario: &Scenario,
    role: Role,
    host: Option<&MemoryStore>,
) -> StoreHandle {
    let mut options = WatermarkOptions::default();
    if let Some(host) = host {
        let connection = SimulatedStore::new(scenario.rng.clone()).connect();
        options = options.host(watermark_location(connection, host));
    }
    if role != Role::Unconfigured {
        let storage = &scenario.independent.servers().memory;
        options = options.independent(watermark_location(independent, storage));
    }

    let store = ConnectionOptions {
        upkeep: Some(Upkeep::Coalesced),
        has_notices: true,
        cluster: scenario.cluster.clone().map(|cluster| cluster as Arc<dyn NodeView>),
        ..random_route(scenario)
    }
    .connect(&scenario.store.network);
    StoreHandle::with_clock(store, Arc::new(SimulatedClock::new())).with_watermarks(options)
}

impl<'a> Process<'a> {
    pub(super) fn start(scenario: &'a Scenario, role: Role) -> Self {
        Self::start_on(scenario, role, scenario.rng.happens(400).then(MemoryStore::new))
    }

    pub(super) fn start_on(scenario: &'a Scenario, role: Role, host: Option<MemoryStore>) -> Self {
        let independent = random_route(scenario).connect(&scenario.independent.network);
        let handle = connect_through(independent.clone(), scenario, role, host.as_ref());
        Self {
            scenario,
            role,
            host,
            handle,
            independent,
            client: None,
            sequences: BTreeMap::new(),
            keys: None,
        }
    }

    /// Returns the process's client. The first call starts the background work of a server.
    pub(super) async fn client(&mut self) -> Result<&Client, Error> {
        let client = match (self.client.take(), self.role) {
            (Some(client), _) => client,
            (None, Role::Server) => seeded_client(&self.handle, &self.scenario.rng).await?,
            (None, _) => without_background_work(self.handle.clone(), TIMEOUT),
        };
        Ok(self.client.insert(client))
    }

    /// Makes the calls of one round.
    pub(super) async fn work(&mut self, counter: Counter) {
        let Scenario { rng, monitor, .. } = self.scenario;
        let may_stop = counter == DROPPED;
        for _ in 0..rng.number(2..=4) {
            sleep(rng.millis(0..=40)).await;
            match self.call(counter, rng.happens(500)).await {
                Err(error) if !error.is_retryable() && !error.is_unknown() && !may_stop => {
                    return monitor.report(format!("{:?} was refused: {error}", self.role));
                }
                _ => {}
            }
        }
    }

    /// Reserves from each of `counters` that is in service.
    pub(super) async fn await_service(&mut self, counters: &[Counter]) {
        let end = Instant::now() + RECOVERY_TIME;
        for counter in counters.iter().copied() {
            while let Err(error) = self.reserve(counter).await
                && counter != DROPPED
            {
                if Instant::now() > end {
                    return self
                        .scenario
                        .monitor
                        .report(format!("{:?} got no ID: {error}", self.role));
                }
                sleep(Duration::from_secs(1)).await;
            }
        }
    }

    /// Makes a call that no buffer can serve.
    pub(super) async fn reserve(&mut self, counter: Counter) -> Result<(), Error> {
        let must_reserve = true;
        self.call(counter, must_reserve).await
    }

    pub(super) async fn call(&mut self, counter: Counter, must_reserve: bool) -> Result<(), Error> {
        let scenario = self.scenario;
        if self.role == Role::Command {
            *self = Self::start_on(scenario, self.role, self.host.take());
        }
        let ids = match counter {
            (name, Some(key)) => vec![self.open_keys(name).await?.next_id(key).await?],
            (name, None) if must_reserve => self
                .open(name)
                .await?
                .reserve(scenario.rng.number(1..=3))
                .await?
                .into_iter()
                .collect(),
            (name, None) => vec![self.open(name).await?.next_id().await?],
        };
        for id in ids {
            scenario.count("ID");
            scenario.monitor.issued(counter, id);
        }
        Ok(())
    }

    async fn open(&mut self, name: &'static str) -> Result<&Sequence, Error> {
        let rng = &self.scenario.rng;
        if !self.sequences.contains_key(name) {
            let mut builder = self.client().await?.sequence(name).entropy(Arc::new(rng.clone()));
            if name != STRICT.0 && self.role == Role::Server && rng.happens(500) {
                self.scenario.count("reserve");
                builder = builder.block_sizes(BLOCK_SIZES).ahead(AHEAD);
            } else if name != STRICT.0 {
                builder = builder.block_size(rng.number(1..=3));
            }
            self.sequences.insert(name, builder.await?);
        }
        Ok(&self.sequences[name])
    }

    async fn open_keys(&mut self, name: &'static str) -> Result<&PerKeySequence, Error> {
        let entropy = Arc::new(self.scenario.rng.clone());
        let keys = match self.keys.take() {
            Some(keys) => keys,
            None => self.client().await?.per_key(name).entropy(entropy).await?,
        };
        Ok(self.keys.insert(keys))
    }
}
