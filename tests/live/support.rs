//! Keyspace setup and helpers for the live tests.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use lamport_seq::__private::open_sequence;
use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::cql::scylla::client::session_builder::SessionBuilder;
use lamport_seq::store::cql::{CqlOptions, CqlStore, Replication, Schema};
use lamport_seq::{Definition, SequenceBuilder, SequenceName, StoreHandle};
use test_support::{node_addresses, replicas, should_drop_keyspaces};
use tokio::runtime::Runtime;
use tokio::sync::{Mutex, MutexGuard};

/// Exceeds the server's 2 s timeout, with a margin for a busy machine.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// An operation that takes longer is considered hung.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);

static SCHEMA: Mutex<()> = Mutex::const_new(());

/// Serializes schema changes, since Cassandra may propagate concurrent changes late.
pub(crate) async fn lock_schema() -> MutexGuard<'static, ()> {
    SCHEMA.lock().await
}

/// Creates the schema like `lseq init`. Returns the number of creation records written.
pub(crate) async fn init(store: &CqlStore, replicas: Option<u32>, adopt: bool) -> u64 {
    let _guard = lock_schema().await;
    let schema = Schema::inspect(store, TIMEOUT).await.unwrap();
    let replication = replicas.map(Replication::Everywhere);
    let plan = schema.plan(replication.as_ref(), adopt).unwrap();
    schema.apply(&plan, TIMEOUT, |_| ()).await.unwrap()
}

/// Runs raw CQL, which may be DDL.
pub(crate) async fn run(store: &CqlStore, cql: &str) {
    let _guard = lock_schema().await;
    store.session().query_unpaged(cql, ()).await.unwrap();
}

pub(crate) fn contact_points() -> Vec<String> {
    test_support::contact_points().split(',').map(str::to_owned).collect()
}

static SHARED_KEYSPACE_USERS: Mutex<usize> = Mutex::const_new(0);

/// An initialized keyspace. It is dropped after the test unless the cluster is temporary.
pub(crate) struct Keyspace {
    pub(crate) name: String,
    /// A session with the driver's defaults, except that it fetches metadata for this keyspace
    /// only.
    pub(crate) session: Arc<Session>,
}

impl Keyspace {
    /// Creates a keyspace for one test.
    pub(crate) async fn create(replicas: u32) -> Self {
        let name = format!("live_{}", &uuid::Uuid::new_v4().simple().to_string()[..12]);
        let keyspace = Self::named(name).await;
        keyspace.init(replicas).await;
        keyspace
    }

    /// Returns the keyspace shared by tests that use only their own rows and tables. Creating a
    /// keyspace takes about a second.
    pub(crate) async fn shared() -> Self {
        let mut users = SHARED_KEYSPACE_USERS.lock().await;
        let keyspace = Self::named(shared_name()).await;
        *users += 1;
        if *users == 1 {
            keyspace.init(replicas()).await;
        }
        keyspace
    }

    async fn named(name: String) -> Self {
        let session = session(&name).await;
        Self { name, session: Arc::new(session) }
    }

    /// Creates the schema like `lseq init`.
    pub(crate) async fn init(&self, replicas: u32) {
        init(&self.store(), Some(replicas), false).await;
    }

    /// Opens a store with its own connections, like a separate process.
    pub(crate) async fn connect(&self) -> StoreHandle {
        let options = CqlOptions::new(&contact_points().join(","), &self.name).unwrap();
        let options = options.request_timeout(REQUEST_TIMEOUT);
        StoreHandle::new(CqlStore::connect(options).await.unwrap())
    }

    /// Returns a store on the existing session.
    pub(crate) fn store(&self) -> CqlStore {
        CqlStore::from_session(self.session.clone(), &self.name).unwrap()
    }

    /// Runs raw CQL, replacing `{t}` with the `counters` table.
    pub(crate) async fn execute(&self, cql: &str) {
        run(&self.store(), &cql.replace("{t}", &format!("{}.counters", self.name))).await;
    }
}

impl Drop for Keyspace {
    fn drop(&mut self) {
        if should_drop_keyspaces() {
            let name = std::mem::take(&mut self.name);
            // Use a new runtime, since joining blocks the test's runtime and its session.
            let dropped =
                thread::spawn(|| Runtime::new().unwrap().block_on(drop_keyspace(name))).join();
            assert!(dropped.is_ok() || thread::panicking(), "failed to drop the keyspace");
        }
    }
}

/// Drops a keyspace. The shared keyspace is dropped only by its last user.
async fn drop_keyspace(keyspace: String) {
    let mut users = SHARED_KEYSPACE_USERS.lock().await;
    if keyspace == shared_name() {
        *users -= 1;
        if *users > 0 {
            return;
        }
    }
    let _guard = lock_schema().await;
    let session = session(&keyspace).await;
    let cql = format!("DROP KEYSPACE IF EXISTS {keyspace}");
    // A node still applying a delayed write returns `Unknown CF`, whether or not the drop
    // succeeded.
    for _ in 0..5 {
        match session.query_unpaged(&*cql, ()).await {
            Ok(_) => return,
            Err(error) => assert!(error.to_string().contains("Unknown CF"), "{error}"),
        }
    }
    panic!("{keyspace} cannot be dropped");
}

async fn session(keyspace: &str) -> Session {
    let session = SessionBuilder::new().known_nodes(contact_points());
    session
        .keyspaces_to_fetch([keyspace])
        .build()
        .await
        .expect("cannot connect to the test cluster")
}

fn shared_name() -> String {
    format!("live_shared_{}", std::process::id())
}

/// Opens or creates a sequence with a block size of ten.
pub(crate) fn blocks_of_ten(store: &StoreHandle, name: &str) -> SequenceBuilder {
    open_sequence(store, SequenceName::new(name).unwrap())
        .block_size(10)
        .prefetch(false)
        .timeout(Duration::from_secs(20))
        .create_if_missing(Definition::default())
}

/// Returns the one-based number of the sequence's preferred coordinator.
pub(crate) fn first_replica(keyspace: &Keyspace, name: &str) -> usize {
    let state = keyspace.session.get_cluster_state();
    let endpoints = state.get_endpoints(&keyspace.name, "counters", &(name,)).unwrap();
    let (replica, _) = endpoints.first().expect("this test requires a keyspace without tablets");
    let index = node_addresses().iter().position(|node| node.ip() == replica.address.ip());
    index.expect("a replica is a contact point") + 1
}
