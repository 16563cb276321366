//! The kinds of process that issue IDs.

use std::collections::BTreeMap;
use std::mem::take;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::simulation::{
    ConnectionOptions, NodeView, seeded_client, watermark_location,
};
use lamport_seq::__private::without_background_work;
use lamport_seq::store::{Upkeep, WatermarkOptions};
use lamport_seq::testing::simulation::SimulatedStore;
use lamport_seq::testing::{MemoryStore, SimulatedClock};
use lamport_seq::{Client, Error, PerKeySequence, Sequence, StoreHandle};
use tokio::time::{Instant, sleep};

use super::{Counter, DROPPED, Losses, STRICT, Scenario};
use crate::rng::ChanceExt as _;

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
    /// A server that cannot see the declaration, so it follows the rules of release 0.1.4.
    Legacy,
    /// Lacks the watermark store.
    Unconfigured,
}

pub(super) struct Process<'a> {
    scenario: &'a Scenario,
    role: Role,
    /// Without a directory, every process is on a fresh host.
    host: Option<MemoryStore>,
    handle: StoreHandle,
    client: Option<Client>,
    sequences: BTreeMap<&'static str, Sequence>,
    keys: Option<PerKeySequence>,
}

pub(super) fn connect(scenario: &Scenario, role: Role, host: Option<&MemoryStore>) -> StoreHandle {
    let random_route = || ConnectionOptions {
        to_copy: scenario.pick(&[0, 0, 500, 1000, 1000]),
        hides_declaration: role == Role::Legacy,
        ..ConnectionOptions::default()
    };
    let location = |network: &SimulatedStore, storage| {
        watermark_location(random_route().connect(network), storage)
    };

    let mut options = WatermarkOptions::default();
    if let Some(host) = host {
        options = options.host(location(&SimulatedStore::new(scenario.rng.clone()), host));
    }
    if role != Role::Unconfigured {
        let database = &scenario.independent;
        options = options.independent(location(&database.network, &database.servers().memory));
    }

    let store = ConnectionOptions {
        upkeep: Some(Upkeep::Coalesced),
        has_notices: true,
        cluster: scenario.cluster.clone().map(|cluster| cluster as Arc<dyn NodeView>),
        ..random_route()
    }
    .connect(&scenario.store.network);
    StoreHandle::with_clock(store, Arc::new(SimulatedClock::new())).with_watermarks(options)
}

impl<'a> Process<'a> {
    pub(super) fn start(scenario: &'a Scenario, role: Role) -> Self {
        Self::start_on(scenario, role, scenario.rng.happens(400).then(MemoryStore::new))
    }

    pub(super) fn start_on(scenario: &'a Scenario, role: Role, host: Option<MemoryStore>) -> Self {
        let handle = connect(scenario, role, host.as_ref());
        Self { scenario, role, host, handle, client: None, sequences: BTreeMap::new(), keys: None }
    }

    /// Returns the process's client. The first call starts the background work of a server.
    pub(super) async fn client(&mut self) -> Result<&Client, Error> {
        let client = match (self.client.take(), self.role) {
            (Some(client), _) => client,
            (None, Role::Server | Role::Legacy) => {
                seeded_client(&self.handle, &self.scenario.rng, self.role == Role::Legacy).await?
            }
            (None, _) => without_background_work(self.handle.clone(), TIMEOUT),
        };
        Ok(self.client.insert(client))
    }

    /// Makes the calls of one round.
    pub(super) async fn work(&mut self, counter: Counter) {
        let Scenario { rng, monitor, losses, .. } = self.scenario;
        // Release 0.1.4 stops a sequence for all clients until it has recovered it.
        let may_stop = counter == DROPPED || *losses == Losses::Crashes;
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
        let mut end = Instant::now() + RECOVERY_TIME;
        let mut may_restart = self.role == Role::Legacy;
        for counter in counters.iter().copied() {
            while let Err(error) = self.reserve(counter).await
                && counter != DROPPED
            {
                // Release 0.1.4 leaves a sequence stopped if the watermark store lacks a burned
                // range of it (S26), even after a newer client has repaired the row. Released
                // code cannot be fixed, so `docs/guides/upgrading.md` tells operators to restart it.
                if Instant::now() > end && error.stop().is_some() && take(&mut may_restart) {
                    self.scenario.count("release 0.1.4 restarted");
                    *self = Self::start_on(self.scenario, self.role, self.host.clone());
                    end = Instant::now() + RECOVERY_TIME;
                } else if Instant::now() > end {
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
            scenario.count(if self.role == Role::Legacy { "ID from release 0.1.4" } else { "ID" });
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
