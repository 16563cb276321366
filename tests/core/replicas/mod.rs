//! Real clients on simulated replicas that lag, lose columns or are restored (S10, S37 to S41).

mod cluster;
mod confirmation;
mod copies;
mod declaration;
mod lagging;
mod node_records;
mod one_down;
mod opening;
mod operator;
mod placement;
mod recoveries;
mod restores;
mod ring;
mod signs;
mod simulation;

use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use lamport_seq::__private::open_sequence;
use lamport_seq::__private::recovery::RecoveryRun;
use lamport_seq::recovery::{Declaration, RecoveryOptions, declare};
use lamport_seq::store::WatermarkOptions;
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Catalog, Client, Definition, Error, Sequence, SequenceName, StoreHandle};
use lamport_seq_simulate::SimulatedClock;
use test_support::Intercepted;
use tokio::time::sleep;

use self::cluster::{Cluster, Tables};

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);
/// An ascending sequence, a descending one, and one with six digits.
const NAMES: [&str; 3] = ["orders", "refunds", "pins"];

fn name(text: &str) -> SequenceName {
    text.parse().unwrap()
}

/// Reserves one ID, bypassing the buffer.
async fn reserve(sequence: &Sequence) -> Result<i64, Error> {
    Ok(sequence.reserve(1).await?.first())
}

/// Reserves one ID like a command.
async fn alloc(store: StoreHandle, name: &str) -> Result<i64, Error> {
    reserve(&open_sequence(&store, name).await?).await
}

impl Cluster {
    /// Returns a store with `skip-ahead`, in which each of [`NAMES`] has issued one ID.
    async fn start() -> Self {
        let cluster = Self::new();
        cluster.initialize().await;
        cluster
    }

    async fn initialize(&self) {
        let catalog = Catalog::new(&self.connect());
        declare(&catalog, Declaration::Skip { allows_keys: true }).await.unwrap();

        let builder = Definition::builder;
        let definitions = [builder(), builder().increment_by(-1), builder().max_value(999_999)];
        for (name, definition) in NAMES.into_iter().zip(definitions) {
            catalog.create(name, definition.build().unwrap()).await.unwrap();
            self.alloc(name).await.unwrap();
        }
    }

    async fn create_many(&self, count: usize) -> Vec<String> {
        let catalog = Catalog::new(&self.connect());
        let names: Vec<_> = (0..count).map(|number| format!("tenant{number}")).collect();
        let create = |name| catalog.create(name, Definition::default());
        try_join_all(names.iter().map(String::as_str).map(create)).await.unwrap();
        names
    }

    fn connect(&self) -> StoreHandle {
        StoreHandle::with_clock(Intercepted(self.clone()), Arc::new(SimulatedClock::new()))
    }

    /// Connects from a host whose watermark directory is `host`.
    fn connect_from(&self, host: &MemoryStore) -> StoreHandle {
        self.connect().with_watermarks(WatermarkOptions::default().host(Arc::new(host.clone())))
    }

    async fn alloc(&self, name: &str) -> Result<i64, Error> {
        alloc(self.connect(), name).await
    }

    /// Starts a client that has opened one sequence.
    async fn serve(&self, name: &str) -> (Client, Sequence) {
        let client = Client::from_handle(self.connect()).await.unwrap();
        let sequence = client.sequence(name).block_size(1).prefetch(false).await.unwrap();
        sleep(2 * SECOND).await;
        (client, sequence)
    }

    async fn recover(&self, options: RecoveryOptions) -> Result<(), Error> {
        RecoveryRun::new(&Catalog::new(&self.connect()), options).execute().await
    }

    fn snapshot(&self, node: usize) -> Tables {
        self.state().tables[node].clone()
    }

    /// Changes the data of all replicas.
    fn damage_all(&self, damage: impl Fn(&mut Tables)) {
        self.state().tables.iter_mut().for_each(damage);
    }

    fn restore(&self, snapshot: &Tables) {
        self.damage_all(|tables| tables.clone_from(snapshot));
    }

    /// Changes the data of all replicas but one, and lets the damaged ones form the quorum.
    fn damage_all_but(&self, intact: usize, damage: impl Fn(&mut Tables)) {
        let kept = self.snapshot(intact);
        self.damage_all(damage);
        self.state().tables[intact] = kept;
        self.state().slowest = Some(intact);
    }

    fn stop_node(&self, node: usize) {
        self.state().started[node] = None;
    }

    async fn start_nodes(&self) {
        let started = self.now();
        sleep(5 * SECOND).await;
        for node in &mut self.state().started {
            node.get_or_insert(started);
        }
    }
}
