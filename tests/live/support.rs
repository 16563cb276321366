//! The cluster that the live tests run on, and what they do to it.

use std::sync::Arc;
use std::thread;
use std::time::Duration;

use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::cql::scylla::client::session_builder::SessionBuilder;
use lamport_seq::store::cql::{CqlOptions, CqlStore, Replication, Schema};
use lamport_seq::{Definition, Sequence, SequenceBuilder, SequenceName, StoreHandle};
use test_support::should_drop_keyspaces;
use tokio::runtime::Runtime;
use tokio::sync::{Mutex, MutexGuard};

/// Long enough for a busy machine, short enough for a test: the servers' own limit is 2 s.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// What takes longer hangs.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);

static SCHEMA: Mutex<()> = Mutex::const_new(());

/// Held by who changes the schema. Cassandra wants one change at a time: of two, a node may learn late.
pub(crate) async fn changing_the_schema() -> MutexGuard<'static, ()> {
    SCHEMA.lock().await
}

/// What `lseq init` does. Returns how many creation records were written.
pub(crate) async fn init(store: &CqlStore, replicas: Option<u32>, adopt: bool) -> u64 {
    let _alone = changing_the_schema().await;
    let schema = Schema::inspect(store, TIMEOUT).await.unwrap();
    let replication = replicas.map(Replication::Everywhere);
    let plan = schema.plan(replication.as_ref(), adopt).unwrap();
    schema.apply(&plan, TIMEOUT, |_| ()).await.unwrap()
}

/// A plain statement, which no client of this library ever sends. It may change the schema.
pub(crate) async fn run(store: &CqlStore, cql: &str) {
    let _alone = changing_the_schema().await;
    store.session().query_unpaged(cql, ()).await.unwrap();
}

/// The nodes' addresses.
pub(crate) fn contact_points() -> Vec<String> {
    test_support::contact_points().split(',').map(str::to_owned).collect()
}

/// How many tests use the keyspace that they share.
static SHARING: Mutex<usize> = Mutex::const_new(0);

/// A keyspace with the tables in it. When the test ends, it is taken away where it would stay.
pub(crate) struct Keyspace {
    pub(crate) name: String,
    /// As an application has it, with the driver's own defaults. Only of other keyspaces it knows nothing.
    pub(crate) session: Arc<Session>,
}

impl Keyspace {
    /// One of the test's own.
    pub(crate) async fn create(replicas: u32) -> Self {
        let name = format!("live_{}", &uuid::Uuid::new_v4().simple().to_string()[..12]);
        let keyspace = Self::named(name).await;
        keyspace.init(replicas).await;
        keyspace
    }

    /// The one of all tests that look at nothing but rows and tables of their own: making one keeps the cluster busy for a
    /// second.
    pub(crate) async fn shared() -> Self {
        let mut sharing = SHARING.lock().await;
        let keyspace = Self::named(shared_name()).await;
        *sharing += 1;
        if *sharing == 1 {
            keyspace.init(3).await;
        }
        keyspace
    }

    async fn named(name: String) -> Self {
        let session = session(&name).await;
        Self { name, session: Arc::new(session) }
    }

    /// What `lseq init` does.
    pub(crate) async fn init(&self, replicas: u32) {
        init(&self.store(), Some(replicas), false).await;
    }

    /// A store with connections of its own, as another process has them.
    pub(crate) async fn connect(&self) -> StoreHandle {
        let options = CqlOptions::new(&contact_points().join(","), &self.name).unwrap();
        let options = options.request_timeout(REQUEST_TIMEOUT);
        StoreHandle::new(CqlStore::connect(options).await.unwrap())
    }

    /// A store on the session of the application.
    pub(crate) fn store(&self) -> CqlStore {
        CqlStore::from_session(self.session.clone(), &self.name).unwrap()
    }

    /// A plain statement. `{t}` stands for the table of counters.
    pub(crate) async fn plain(&self, cql: &str) {
        run(&self.store(), &cql.replace("{t}", &format!("{}.counters", self.name))).await;
    }
}

impl Drop for Keyspace {
    fn drop(&mut self) {
        if should_drop_keyspaces() {
            let name = std::mem::take(&mut self.name);
            // The test's own runtime stands still meanwhile, and its session with it.
            let gone = thread::spawn(|| Runtime::new().unwrap().block_on(take_away(name))).join();
            assert!(gone.is_ok() || thread::panicking(), "the keyspace stays");
        }
    }
}

/// The last one takes away what is shared.
async fn take_away(keyspace: String) {
    let mut sharing = SHARING.lock().await;
    if keyspace == shared_name() {
        *sharing -= 1;
        if *sharing > 0 {
            return;
        }
    }
    let _alone = changing_the_schema().await;
    let session = session(&keyspace).await;
    let cql = format!("DROP KEYSPACE IF EXISTS {keyspace}");
    // A node that still carries out a late write answers `Unknown CF`, with the keyspace gone or not.
    for _ in 0..5 {
        match session.query_unpaged(&*cql, ()).await {
            Ok(_) => return,
            Err(error) => assert!(error.to_string().contains("Unknown CF"), "{error}"),
        }
    }
    panic!("{keyspace} can't be dropped");
}

async fn session(keyspace: &str) -> Session {
    let session = SessionBuilder::new().known_nodes(contact_points());
    session.keyspaces_to_fetch([keyspace]).build().await.expect("the cluster answers")
}

fn shared_name() -> String {
    format!("live_shared_{}", std::process::id())
}

/// A generator of blocks of ten, created on demand.
pub(crate) fn tens(store: &StoreHandle, name: &str) -> SequenceBuilder {
    Sequence::open(store, SequenceName::new(name).unwrap())
        .block_size(10)
        .prefetch(false)
        .timeout(Duration::from_secs(20))
        .create_if_missing(Definition::default())
}

/// The number, as the launcher counts, of the node that is asked first for this sequence.
pub(crate) fn first_replica(keyspace: &Keyspace, name: &str) -> usize {
    let state = keyspace.session.get_cluster_state();
    let endpoints = state.get_endpoints(&keyspace.name, "counters", &(name,)).unwrap();
    let address = endpoints[0].0.address.ip();
    let index = contact_points().iter().position(|node| *node == address.to_string());
    index.expect("a replica is a contact point") + 1
}
