//! Starts the servers, and injects one fault after another.

use std::sync::Arc;
use std::time::Duration;

use crate::Faults;
use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use lamport_seq::SequenceName;
use lamport_seq::testing::MemoryStore;
use tokio::time::{Instant, sleep};

use super::ceilings::Position;
use super::server::Process;
use super::{DROPPED, Deployment, STRICT, Scenario};
use crate::cluster::NODES;

/// How long a node serves as a replica before it responds to clients, as measured on Cassandra.
const UNSEEN_SERVICE: Duration = Duration::from_secs(10);

pub(super) struct Nemesis<'a> {
    scenario: &'a Arc<Scenario>,
    servers: Vec<Server>,
    /// How often the cluster has lost its quorum.
    pub(super) losses: usize,
    after_last_loss: Option<Position>,
}

struct Server {
    directory: Option<MemoryStore>,
    process: Process,
}

impl Server {
    fn start(scenario: &Arc<Scenario>, directory: Option<MemoryStore>) -> Self {
        Self { process: Process::start(scenario, directory.as_ref()), directory }
    }

    /// Starts a server on a new host. With a watermark store, it needs no directory.
    fn start_afresh(scenario: &Arc<Scenario>) -> Self {
        Self::start(scenario, scenario.independent.is_none().then(MemoryStore::new))
    }

    fn restart(&mut self, scenario: &Arc<Scenario>) {
        *self = if scenario.rng.happens(500) {
            scenario.count("server restarted");
            Self::start(scenario, self.directory.take())
        } else {
            scenario.count("server replaced");
            Self::start_afresh(scenario)
        };
    }
}

impl<'a> Nemesis<'a> {
    pub(super) fn new(scenario: &'a Arc<Scenario>) -> Self {
        let servers = (0..scenario.rng.number(2..=3)).map(|_| Server::start_afresh(scenario));
        Self { scenario, servers: servers.collect(), losses: 0, after_last_loss: None }
    }

    pub(super) async fn inject_faults(&mut self) {
        let Scenario { rng, store, deployment, .. } = &**self.scenario;
        if *deployment == Deployment::Undamaged {
            for _ in 0..3 {
                self.inject_harmless_fault().await;
                sleep(rng.millis(3_000..=6_000)).await;
            }
            return;
        }
        if *deployment == Deployment::PartlyReachable {
            return self.lose_power_unseen().await;
        }
        if *deployment == Deployment::Independent && rng.happens(500) {
            self.drop_sequence().await;
        }
        if rng.happens(500) {
            let rare = 10;
            store.set_faults(Faults {
                request_lost: rare,
                answer_lost: rare,
                late: rare,
                slow: 100,
                refused: rare,
            });
        }
        for _ in 0..rng.number(1..=3) {
            if *deployment != Deployment::Synced && rng.happens(300) {
                self.stall_disks().await;
            }
            self.lose_power().await;
            self.disturb_recovery().await;
        }
    }

    /// Ends the faults, and waits until every server has reserved from every sequence.
    pub(super) async fn await_progress(&mut self) {
        self.scenario.store.heal();
        self.scenario.monitor.heal();
        join_all(self.servers.iter_mut().map(|server| server.process.finish(self.scenario))).await;
    }

    async fn inject_harmless_fault(&mut self) {
        let scenario = self.scenario;
        let Scenario { rng, cluster, .. } = &**scenario;

        match rng.number(0..=5) {
            0 => {
                scenario.count("rolling restart");
                let pause = if rng.happens(500) { Duration::ZERO } else { rng.millis(0..=5_000) };
                for node in 0..NODES {
                    cluster.stop(node);
                    self.block_for_all(&[node]);
                    // A node is down for at least 12 seconds. A shorter time can be too little for
                    // an idle client's pass (S38), which then skips to be safe.
                    cluster.boot(node, rng.millis(8_000..=10_000)).await;
                    sleep(UNSEEN_SERVICE).await;
                    self.block_for_all(&[]);
                    sleep(pause).await;
                }
            }
            1 => {
                scenario.count("one node lost");
                let node = self.pick(NODES);
                cluster.stop(node);
                cluster.boot(node, rng.millis(5_000..=40_000)).await;
            }
            2 => {
                let outage = rng.millis(1_000..=40_000);
                self.any_server().process.cut_off(Instant::now() + outage);
                sleep(outage).await;
            }
            3 => {
                scenario.count("two nodes unreachable");
                let blocked = self.pick_two_nodes();
                let routes = &self.any_server().process.routes;
                routes.block(&blocked);
                sleep(rng.millis(10_000..=60_000)).await;
                routes.block(&[]);
            }
            4 => {
                scenario.count("restart beside an unreachable node");
                let [blocked, restarted] = self.pick_two_nodes();
                self.block_for_all(&[blocked]);
                cluster.stop(restarted);
                cluster.boot(restarted, rng.millis(1_100..=30_000)).await;
                sleep(rng.millis(0..=40_000)).await;
                self.block_for_all(&[]);
                // An idle server must see the node before the next fault restarts it.
                sleep(Duration::from_secs(5)).await;
            }
            _ => self.any_server().restart(scenario),
        }
    }

    /// Cuts the power of two nodes, one or both of which have long been out of the servers' reach.
    async fn lose_power_unseen(&mut self) {
        let scenario = self.scenario;
        let Scenario { rng, cluster, .. } = &**scenario;
        let nodes = self.pick_two_nodes();
        let (blocked, event) = if rng.happens(500) {
            (&nodes[..], "crash unseen")
        } else {
            (&nodes[..1], "crash partly seen")
        };
        scenario.count(event);
        self.block_for_all(blocked);
        sleep(rng.millis(40_000..=70_000)).await;

        self.losses += 1;
        for node in nodes {
            cluster.stop(node);
        }
        if rng.happens(500) {
            self.servers.fill_with(|| Server::start_afresh(scenario));
            self.block_for_all(blocked);
        }
        join_all(nodes.map(|node| cluster.boot(node, rng.millis(0..=25_000)))).await;

        sleep(rng.millis(10_000..=30_000)).await;
        self.any_server().restart(scenario);
        sleep(rng.millis(0..=10_000)).await;
        self.block_for_all(&[]);
    }

    fn block_for_all(&self, nodes: &[usize]) {
        for server in &self.servers {
            server.process.routes.block(nodes);
        }
    }

    fn pick_two_nodes(&self) -> [usize; 2] {
        let first = self.pick(NODES);
        [first, (first + 1) % NODES]
    }

    async fn drop_sequence(&self) {
        match self.scenario.catalog().drop(DROPPED).await {
            Ok(info) => {
                self.scenario.monitor.dropped(DROPPED, info.timestamp.value);
                self.scenario.count("drop");
            }
            Err(error) => self.scenario.monitor.report(format!("cannot drop {DROPPED}: {error}")),
        }
    }

    /// Stalls the disks, often for so long that writes fail. Most stalls last until the next loss.
    async fn stall_disks(&self) {
        let Scenario { rng, store, .. } = &**self.scenario;
        let disks = &store.servers().disks;
        self.scenario.count("disks stalled");
        disks.stall();
        sleep(rng.millis(0..=40_000)).await;

        if rng.happens(250) {
            disks.resume();
            sleep(rng.millis(0..=10_000)).await;
        }
    }

    /// Cuts the power of two or all nodes, and possibly of servers, and waits until all are back.
    async fn lose_power(&mut self) {
        let scenario = self.scenario;
        let Scenario { rng, cluster, .. } = &**scenario;
        if rng.happens(500) {
            self.await_reservation().await;
        }
        let survivor = rng.happens(250).then(|| self.pick(NODES));
        scenario.count(if survivor.is_some() { "two nodes lost power" } else { "power loss" });
        let nodes = (0..NODES).filter(|node| Some(*node) != survivor);
        nodes.clone().for_each(|node| cluster.stop(node));
        self.losses += 1;
        let before = scenario.position();

        let outage = rng.millis(0..=25_000);
        let crash_rate = rng.choose(&[0, 0, 500, 1000]).copied().unwrap_or_default();
        for server in &mut self.servers {
            if rng.happens(crash_rate) {
                server.restart(scenario);
            } else if rng.happens(300) {
                // Its reservations in progress continue after the outage.
                server.process.pause(Instant::now() + outage + rng.millis(4_000..=20_000));
            }
        }

        // Look at the store as soon as it serves again, before any client has changed it.
        let boots = nodes.map(|node| async move {
            cluster.boot(node, outage + rng.millis(0..=4_000)).await;
            cluster.has_quorum().then(|| scenario.position()).flatten()
        });
        let positions: Vec<_> = FuturesUnordered::from_iter(boots).collect().await;
        let after = positions.into_iter().flatten().next();

        if let Some((before, after)) = before.zip(after) {
            scenario.count_loss(self.after_last_loss, before, after);
        }
        self.after_last_loss = after;
    }

    /// Waits briefly for a write, and returns while its server may still be confirming it.
    async fn await_reservation(&self) {
        let Scenario { rng, store, .. } = &**self.scenario;
        let name = SequenceName::new(STRICT).expect("the name is valid");
        let before = store.servers().current(&name);
        let end = Instant::now() + Duration::from_secs(2);
        while store.servers().current(&name) == before && Instant::now() < end {
            sleep(Duration::from_millis(5)).await;
        }
        sleep(rng.millis(0..=10)).await;
    }

    /// Lets time pass, often too little for a recovery, while servers restart or stall.
    async fn disturb_recovery(&mut self) {
        let scenario = self.scenario;
        let rng = &self.scenario.rng;
        let steps = rng.number(1..=4);
        if steps == 1 {
            scenario.count("recovery cut short");
        }
        for _ in 0..steps {
            sleep(rng.millis(0..=10_000)).await;
            match rng.number(0..=3) {
                0 => self.any_server().restart(scenario),
                1 => self.any_server().process.pause(Instant::now() + rng.millis(0..=20_000)),
                _ => {}
            }
        }
    }

    fn any_server(&mut self) -> &mut Server {
        let index = self.pick(self.servers.len());
        &mut self.servers[index]
    }

    fn pick(&self, count: usize) -> usize {
        let indices: Vec<_> = (0..count).collect();
        self.scenario.rng.choose(&indices).copied().unwrap_or_default()
    }
}
