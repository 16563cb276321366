//! Real clients on more nodes than replicas, which lose their unsynced writes in a crash (S24).

mod clocks;
mod direct_io;
mod disks;
mod hazards;
mod leases;
mod many_replicas;
mod renewals;
mod replacements;
mod rolling;
mod rules;
mod runs;
mod simulation;
mod suspects;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use lamport_seq::__private::store::{Partition, Ring};
use tokio::time::Instant;
use uuid::Uuid;

use super::*;

/// The headroom of a large sequence, and so about the number of IDs that a skip leaves out.
const SKIP: i64 = 1_000_000;

/// Returns the definition of a six-digit sequence.
fn small() -> Definition {
    Definition::builder().max_value(999_999).build().unwrap()
}

/// Spreads the names evenly over the ring.
fn token_of(partition: Partition, name: &SequenceName) -> i64 {
    let name = placement::key_of(partition, name);
    let mix = |seed, byte| fastrand::Rng::with_seed(seed ^ u64::from(byte)).u64(..);
    name.as_str().bytes().fold(0, mix).cast_signed()
}

/// A cluster in which each node holds one range, and so do the nodes after it.
struct Large {
    cluster: Cluster,
    /// What each node has synced. Nodes sync only when a test says so, or another node starts.
    disks: Arc<Mutex<Vec<Tables>>>,
    /// The nodes in the order of the ring.
    order: Mutex<Vec<usize>>,
    replicas: usize,
    /// Is subtracted from all tokens, which then differ as if nodes had been added or removed.
    shift: u64,
}

impl Large {
    /// Returns a store with `skip-ahead`.
    async fn start(nodes: usize, replicas: usize) -> Self {
        Self::declared(nodes, replicas, Declaration::Skip { allows_keys: false }).await
    }

    async fn declared(nodes: usize, replicas: usize, protection: Declaration) -> Self {
        let cluster = Cluster::with_nodes(nodes);
        let disks = Arc::new(Mutex::new(vec![Tables::default(); nodes]));
        let order = Mutex::new((0..nodes).collect());
        let large = Self { cluster, disks, order, replicas, shift: 0 };
        large.place_rows();

        let catalog = Catalog::new(&large.cluster.connect());
        declare(&catalog, protection).await.unwrap();
        large.sync();
        large
    }

    fn place_rows(&self) {
        let order = self.order.lock().unwrap();
        let mut state = self.cluster.state();
        let width = u64::MAX / order.len() as u64;

        let mut ranges = BTreeMap::new();
        for first in 0..order.len() {
            let holders = order.iter().cycle().skip(first).take(self.replicas);
            let last_token =
                i64::MIN.saturating_add_unsigned(width * (first as u64 + 1) - self.shift);
            ranges.insert(last_token, holders.map(|node| state.host_ids[*node]).collect());
        }
        state.ring = Ring::new(&ranges, token_of).map(Arc::new);
        state.replicas = self.replicas;
    }

    /// Lets two nodes exchange their places in the ring and their data, as if each had streamed it
    /// to the other.
    fn exchange(&self, a: usize, b: usize) {
        for node in self.order.lock().unwrap().iter_mut().filter(|node| [a, b].contains(node)) {
            *node = a + b - *node;
        }
        self.cluster.state().tables.swap(a, b);
        self.place_rows();
        self.sync();
    }

    /// Removes a node, whose data goes to the nodes that take its place.
    fn decommission(&self, node: usize) {
        self.order.lock().unwrap().retain(|other| *other != node);
        self.cluster.state().removed.insert(node);
        self.place_rows();

        let leaving = self.cluster.snapshot(node);
        self.cluster.damage_all(|tables| tables.add_missing(&leaving));
        self.sync();
    }

    /// Creates a sequence whose replicas are `first` and the nodes after it.
    async fn create_on(&self, first: usize, definition: Definition) -> String {
        let text = {
            let state = self.cluster.state();
            let holders = state.host_ids.iter().cycle().skip(first).take(self.replicas);
            let holders: BTreeSet<Uuid> = holders.copied().collect();
            let ring = state.ring.as_ref().unwrap();
            let is_free = |text: &str| !state.tables[first].creations.contains_key(&name(text));
            let mut texts = (0..1000).map(|number| format!("s{number}"));
            texts
                .find(|text| {
                    ring.replicas_of(Partition::Row, &name(text)) == holders && is_free(text)
                })
                .unwrap()
        };

        Catalog::new(&self.cluster.connect()).create(text.as_str(), definition).await.unwrap();
        self.sync();
        text
    }

    fn sync(&self) {
        sync(&self.cluster, &self.disks);
    }

    /// Lets the disks of these nodes finish one more sync, and none after that.
    fn stall(&self, nodes: &[usize]) {
        self.sync();
        self.cluster.state().stalled.extend(nodes.iter().map(|node| (*node, Instant::now())));
    }

    /// Replaces a node with a new one, which streams its data from `source` alone.
    fn replace(&self, node: usize, source: usize) {
        let started = self.cluster.now();
        {
            let mut state = self.cluster.state();
            state.tables[node] = state.tables[source].clone();
            state.host_ids[node] = Uuid::from_u128(1000 + state.host_ids[node].as_u128());
            state.started[node] = Some(started);
        }
        self.place_rows();
        self.sync();
    }

    /// Makes all nodes sync every 10 seconds from now on, like Cassandra by default.
    fn sync_periodically(&self) {
        let cluster = self.cluster.clone();
        let disks = self.disks.clone();
        tokio::spawn(async move {
            loop {
                sleep(10 * SECOND).await;
                sync(&cluster, &disks);
            }
        });
    }

    fn lose_power(&self, nodes: &[usize]) {
        let disks = self.disks.lock().unwrap();
        let mut state = self.cluster.state();
        for &node in nodes {
            state.started[node] = None;
            state.stalled.remove(&node);
            state.tables[node] = disks[node].clone();
        }
    }

    /// Starts nodes, which serve as replicas but do not respond to clients yet.
    async fn start_unseen(&self, nodes: &[usize]) {
        sleep(5 * SECOND).await;
        let started = self.cluster.now();
        sleep(6 * SECOND).await;
        self.serve_unseen(nodes, started);
    }

    /// Lets nodes with this start time serve as replicas from now on.
    fn serve_unseen(&self, nodes: &[usize], started: i64) {
        self.sync();

        let mut state = self.cluster.state();
        for &node in nodes {
            state.started[node] = Some(started);
            state.unseen.insert(node);
        }
    }

    fn reveal(&self) {
        self.cluster.state().unseen.clear();
    }

    async fn start_nodes(&self, nodes: &[usize]) {
        self.start_unseen(nodes).await;
        self.reveal();
    }

    async fn crash(&self, nodes: &[usize]) {
        self.lose_power(nodes);
        self.start_nodes(nodes).await;
    }

    /// Like [`create_on`](Self::create_on), and issues ID 1, which is not on disk afterward.
    async fn used_on(&self, first: usize) -> String {
        let text = self.create_on(first, Definition::default()).await;
        assert_eq!(self.alloc(&text).await.unwrap(), 1);
        text
    }

    /// Reserves `count` IDs through a new client, and returns the last.
    async fn take(&self, text: &str, count: u64) -> Result<i64, Error> {
        Ok(open_sequence(&self.cluster.connect(), text).await?.reserve(count).await?.last())
    }

    /// Runs a command, which exits as soon as it has its ID.
    async fn alloc(&self, text: &str) -> Result<i64, Error> {
        command(self.cluster.connect(), text).await
    }

    /// Starts a client, and opens these sequences.
    async fn serve(&self, store: StoreHandle, names: &[&str]) -> (Client, Vec<Sequence>) {
        let client = Client::from_handle(store).await.unwrap();
        let mut sequences = Vec::new();
        for text in names {
            sequences.push(client.sequence(*text).block_size(1).prefetch(false).await.unwrap());
        }
        (client, sequences)
    }

    /// Returns how often the sequence has skipped, according to a new command.
    async fn skips(&self, text: &str) -> i64 {
        self.alloc(text).await.unwrap() / SKIP
    }

    /// Returns whether the journal shows that all sequences have dealt with the start of `node`.
    fn has_recorded(&self, node: usize) -> bool {
        let state = self.cluster.state();
        let id = state.host_ids[node].to_string();
        let started = state.started[node].unwrap() + state.skews[node];
        let entries = state.tables.iter().flat_map(|tables| &tables.watermarks);
        entries
            .filter(|((_, name), _)| name.as_str() == id)
            .any(|(_, entry)| entry[0].row.timestamp.value / 2 == started)
    }
}

/// Writes the data of each node to its disk, unless that has stalled.
fn sync(cluster: &Cluster, disks: &Mutex<Vec<Tables>>) {
    let mut disks = disks.lock().unwrap();
    let state = cluster.state();
    for node in (0..disks.len()).filter(|node| !state.stalled.contains_key(node)) {
        disks[node].clone_from(&state.tables[node]);
    }
}

/// Does what `lseq alloc` does.
async fn command(store: StoreHandle, text: &str) -> Result<i64, Error> {
    lamport_seq::__private::admin::await_skip_of(&Catalog::new(&store), &name(text)).await?;
    alloc(store, text).await
}
