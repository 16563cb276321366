//! Reads all that the checks judge. Nothing here writes, and what can't be read ends nothing else.

mod file;
mod keyspace;
mod nodes;
mod repairs;
mod replicas;
mod rights;
mod sequences;

use std::error::Error as _;
use std::time::{Duration, SystemTime};

use lamport_seq::store::cql::scylla::deserialize::row::DeserializeRow;
use lamport_seq::store::cql::{CqlStore, Replication};
use lamport_seq::store::sqlite::SqliteStore;
use lamport_seq::store::{Store as _, StoreError, StoreErrorKind};
use lamport_seq::{Error, StoreHandle};
use tokio::time::Instant;

use crate::checks::{BEFORE_USE, CHECKS};
use crate::facts::{Cluster, Facts, Keyspace, Node, Seen, Unseen};
use crate::finding::Finding;
use crate::report::Report;

/// After how long a question is asked again.
const AGAIN: Duration = Duration::from_millis(100);

/// How to examine a store.
#[derive(Clone, Copy, Debug)]
#[must_use]
pub struct Options {
    timeout: Duration,
    all: bool,
}

impl Default for Options {
    /// 10 seconds a question, and the replicas of 1,000 sequences.
    fn default() -> Self {
        Self { timeout: Duration::from_secs(10), all: false }
    }
}

impl Options {
    /// How long to wait for the answer to one question, 1 ms to 1 h. The default is 10 seconds.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout.clamp(Duration::from_millis(1), Duration::from_secs(3600));
        self
    }

    /// Compares the replicas of all sequences. The default is 1,000 of them.
    pub fn all(mut self) -> Self {
        self.all = true;
        self
    }

    fn deadline(self) -> Instant {
        Instant::now() + self.timeout
    }
}

/// Examines a store: one on Cassandra, ScyllaDB or SQLite thoroughly, another as far as it lists its rows.
///
/// It only reads. It takes half a second and what the answers take, and 10 seconds more if a replica seems to lack
/// something, since that may be on its way.
///
/// # Errors
///
/// [`Error::Unavailable`]: no node answers. [`Error::Refused`]: there is no keyspace, or no tables in it. Whatever else
/// can't be read is a finding of its own, of level [`Unseen`](crate::Level::Unseen).
pub fn examine(
    store: &StoreHandle,
    options: Options,
) -> impl Future<Output = Result<Report, Error>> + Send {
    Box::pin(async move {
        let facts = if let Some(cluster) = store.downcast::<CqlStore>() {
            // Many questions are under way at once.
            Box::pin(of_cluster(cluster, options)).await?
        } else {
            match store.downcast::<SqliteStore>() {
                Some(file) => file::read(file, options).await,
                None => {
                    let rows = sequences::rows(&**store.store(), options).await;
                    Facts { now_us: now_us(), rows, creations: None, cluster: None, damage: None }
                }
            }
        };
        Ok(Report::of(&facts))
    })
}

/// What can be said of a cluster before it has sequences: its settings and replication. `lseq init` warns of it.
///
/// `planned` is the replication of a keyspace that is to be made; `None` if it is there.
///
/// # Errors
///
/// As [`examine()`].
pub fn before_use<'a>(
    store: &'a CqlStore,
    planned: Option<&'a Replication>,
    timeout: Duration,
) -> impl Future<Output = Result<Vec<Finding>, Error>> + Send + 'a {
    Box::pin(async move {
        let options = Options::default().timeout(timeout);
        let nodes = nodes::read(store, options).await;
        let keyspace = match planned {
            Some(replication) => keyspace::planned(store, replication, &nodes),
            None => keyspace::read(store, options).await?.0,
        };
        let facts = Facts {
            now_us: now_us(),
            rows: Err(Unseen::new("no row was read")),
            creations: None,
            cluster: Some(cluster(store, nodes, keyspace)),
            damage: None,
        };
        let checks = CHECKS.iter().filter(|check| BEFORE_USE.contains(&check.id));
        Ok(checks.filter_map(|check| check.make(&facts)).flatten().collect())
    })
}

fn cluster(store: &CqlStore, nodes: Vec<Node>, keyspace: Keyspace) -> Cluster {
    Cluster {
        is_scylladb: store.is_scylladb(),
        nodes,
        keyspace,
        login_replicas: Ok(None),
        request_timeout: store.request_timeout(),
        role: None,
        replicas: Err(Unseen::new("the replicas were not asked")),
        repairs: Ok(Vec::new()),
    }
}

async fn of_cluster(store: &CqlStore, options: Options) -> Result<Facts, Error> {
    let began = Instant::now();
    let (nodes, keyspace) =
        tokio::join!(nodes::read(store, options), keyspace::read(store, options));
    if let Some(silence) = silence(&nodes) {
        let source = Some(StoreError::new(StoreErrorKind::NotApplied, silence));
        let (location, waited) = (store.location().into(), began.elapsed());
        return Err(Error::Unavailable { location, waited, source });
    }
    let (keyspace, counters) = keyspace?;
    let table = format!("table {}", store.table("counters"));
    let counters = counters.ok_or_else(|| keyspace::missing(store, &table))?;
    let (replicas, role, login_replicas, repairs) = tokio::join!(
        replicas::read(store, counters, options),
        rights::read(store, options),
        keyspace::login_replicas(store, options),
        repairs::read(store, counters, options),
    );
    // Replicas that answer together mend each other. So they are asked one by one before.
    let (rows, creations) = sequences::read(store, options).await;
    let cluster =
        Cluster { login_replicas, role, replicas, repairs, ..cluster(store, nodes, keyspace) };
    let (creations, cluster) = (Some(creations), Some(cluster));
    Ok(Facts { now_us: now_us(), rows, creations, cluster, damage: None })
}

/// Asks what any node can answer. One may be silent, and then another is asked.
async fn any_node<T, F>(options: Options, ask: impl Fn(Instant) -> F) -> Result<T, StoreError>
where
    F: Future<Output = Result<T, StoreError>>,
{
    let deadline = options.deadline();
    loop {
        let answer = ask(deadline).await;
        let is_transient = answer.as_ref().is_err_and(|error| {
            matches!(error.kind(), StoreErrorKind::NotApplied | StoreErrorKind::Unknown)
        });
        if !is_transient || Instant::now() + AGAIN >= deadline {
            return answer;
        }
        tokio::time::sleep(AGAIN).await;
    }
}

/// Why nobody answers, if nobody does.
fn silence(nodes: &[Node]) -> Option<String> {
    let silence = nodes.iter().map(|node| node.ahead_us.as_ref().err().map(|e| e.why.clone()));
    let silence: Option<Vec<_>> = silence.collect();
    silence.map(|reasons| reasons.into_iter().next().unwrap_or("no node is known".to_owned()))
}

/// Microseconds since 1970.
fn now_us() -> i64 {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    i64::try_from(now.as_micros()).unwrap_or(i64::MAX)
}

/// Why `what` could not be read, and the `right` that the role lacks if it is that, as in `SELECT ON system.paxos`.
fn unseen(store: &CqlStore, what: &str, right: &str) -> impl Fn(StoreError) -> Unseen {
    move |error| {
        let cause = error.source().map_or_else(|| error.to_string(), ToString::to_string);
        let is_right =
            ["permission", "authorized", "privilege"].iter().any(|word| cause.contains(word));
        if error.kind() != StoreErrorKind::Refused || !is_right {
            return Unseen::new(format!("{what} can't be read: {cause}"));
        }
        let role =
            store.login().map_or_else(|| "ROLE".to_owned(), |login| CqlStore::quoted(&login.user));
        let grant = Some(format!("GRANT {right} TO {role};"));
        Unseen { why: format!("this role may not read {what}"), grant }
    }
}

/// What some of the nodes say; an error if all have failed.
fn of_some<T>(all: Vec<Seen<T>>) -> Seen<Vec<T>> {
    let (mut seen, mut hidden) = (Vec::new(), None);
    for one in all {
        match one {
            Ok(one) => seen.push(one),
            Err(unseen) => hidden = hidden.or(Some(unseen)),
        }
    }
    match hidden {
        Some(unseen) if seen.is_empty() => Err(unseen),
        _ => Ok(seen),
    }
}
