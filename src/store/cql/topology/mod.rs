//! Finds the nodes whose restarts matter, and connections to them (S24).
//!
//! The driver's metadata is used only as far as the system tables confirm it, because the driver
//! hides its failures:
//!
//! - If its first read of the schema fails, it continues with placeholders: the contact points with
//!   random host IDs and invented tokens, no keyspaces, and an empty cluster name. A column type
//!   that it cannot parse makes that permanent.
//! - If a later read fails, it keeps the old metadata.
//! - If it cannot read `system.peers` or `system.local`, it leaves out the nodes of that table.
//! - For an unknown keyspace or strategy, it reports a single replica.

mod identity;
mod members;
mod placement;
mod silence;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use scylla::client::session::Session;
use scylla::cluster::{ClusterState, Node, NodeAddr};
use tokio::time::{Instant, timeout_at};
use uuid::Uuid;

use self::members::Members;
use super::executor::Executor;
use super::{CqlOptions, CqlStore, connection};
use crate::error::Error;
use crate::runtime::{halfway_to, lock};
use crate::store::cql::CqlStoreExt as _;
use crate::store::{Nodes, StoreError};

/// How long a topology lasts if the driver's metadata stays the same. The driver normally replaces
/// that after every change, and once a minute.
const LIFETIME: Duration = Duration::from_secs(90);

/// The same while the driver lacks nodes, and thus the pause between attempts to correct that.
const INCOMPLETE_LIFETIME: Duration = Duration::from_secs(10);

/// The same when the driver and the system tables have only just begun to differ.
const MIN_LIFETIME: Duration = Duration::from_secs(1);

/// A topology of this age needs no confirmation. It includes one that was read for the same poll.
const RECENT: Duration = Duration::from_secs(3);

/// The nodes of the cluster at one time.
pub(super) struct Topology {
    /// The nodes that can hold a row, without their statuses.
    pub(super) holders: Nodes,
    /// The nodes that the driver lacks. A placeholder may still lead to one of them.
    pub(super) unknown: BTreeSet<Uuid>,
    /// The session that the [targets](Self::targets) belong to.
    pub(super) executor: Arc<Executor>,
    driver: Arc<ClusterState>,
    /// Since when the driver and the system tables differ.
    differs_since: Option<Instant>,
    /// When the system tables were last compared with the driver.
    confirmed_at: Mutex<Instant>,
    expires: Instant,
}

impl Topology {
    /// Returns those of the driver's nodes that may lead to a holder.
    pub(super) fn targets(&self) -> impl Iterator<Item = &Arc<Node>> {
        let nodes = self.driver.get_nodes_info().iter();
        nodes.filter(|node| is_placeholder(node) || self.holders.all.contains_key(&node.host_id))
    }
}

/// A node, and the session through which it has responded to a poll.
#[derive(Clone)]
pub(super) struct Coordinator {
    pub(super) executor: Arc<Executor>,
    pub(super) node: Arc<Node>,
}

/// Reads the topology of one store, and keeps it until it may have changed.
pub(super) struct Discovery {
    main: Arc<Executor>,
    /// A session only for watching the nodes, if the main one reaches just its contact points.
    auxiliary: OnceLock<Arc<Executor>>,
    latest: Mutex<Option<Arc<Topology>>>,
    /// The nodes of the latest poll by their own host IDs, which the driver may not know.
    pub(super) coordinators: Mutex<BTreeMap<Uuid, Coordinator>>,
}

impl Discovery {
    pub(super) fn new(main: Arc<Executor>) -> Arc<Self> {
        Arc::new(Self {
            main,
            auxiliary: OnceLock::new(),
            latest: Mutex::default(),
            coordinators: Mutex::default(),
        })
    }

    /// Makes a new session read its metadata again, if a failed request has left that incomplete.
    pub(super) async fn complete_metadata(self: &Arc<Self>, deadline: Instant) {
        let driver = self.main.session.get_cluster_state();
        let has_read_local = !driver.cluster_name().is_empty();
        let has_read_peers = driver.get_nodes_info().len() > 1;
        if has_read_local && has_read_peers {
            return;
        }

        // If the nodes do not respond, the store's first request reports that.
        if self.topology(deadline).await.is_ok_and(|topology| !topology.unknown.is_empty()) {
            tracing::warn!(
                target: "lamport_seq::compatibility",
                hint = "check that the cluster is not overloaded, and that the role can read \
                        system.local, system.peers and system_schema",
                "the driver cannot read the cluster's metadata, so it does not know every node"
            );
        }
    }

    /// Returns IDs of nodes that identify the cluster. Any of them do, so a request is needed only
    /// if the driver has invented its own.
    pub(super) async fn host_ids(
        self: &Arc<Self>,
        deadline: Instant,
    ) -> Result<BTreeSet<Uuid>, StoreError> {
        let driver = self.executor().session.get_cluster_state();
        let nodes = driver.get_nodes_info();
        if !nodes.iter().any(|node| is_placeholder(node)) {
            return Ok(nodes.iter().map(|node| identity::unique_id(node, &driver)).collect());
        }

        match self.topology(deadline).await {
            Ok(topology) => {
                let ids = topology.holders.all.keys().copied();
                Ok(ids.filter(|id| !identity::is_numbered(*id)).collect())
            }
            Err(error) if error.is_transient() => Err(error),
            // The client then uses all of its host's evidence.
            Err(_) => Ok(BTreeSet::new()),
        }
    }

    /// Returns the latest topology, or reads a new one if it may have changed.
    pub(super) async fn topology(
        self: &Arc<Self>,
        deadline: Instant,
    ) -> Result<Arc<Topology>, StoreError> {
        let driver = self.executor().session.get_cluster_state();
        if let Some(latest) = lock(&self.latest).clone()
            && Arc::ptr_eq(&latest.driver, &driver)
            && Instant::now() < latest.expires
        {
            return Ok(latest);
        }

        let members = Members::read(self.executor(), deadline).await?;
        if !members.unknown_to(&driver).is_empty() {
            // The system tables list nodes that the driver does not know, so search for them. Wait
            // for only half of the caller's time; a slower search continues, for a later call.
            let search = self.clone().find_missing_nodes(members.ids.len());
            drop(timeout_at(halfway_to(deadline), self.main.liveness.spawn(search)).await);
        }

        // The search may have refreshed the metadata, or opened another session.
        let executor = self.executor().clone();
        let driver = executor.session.get_cluster_state();
        let holders = placement::holders(&members, &driver, &executor.tables);
        let unknown = members.unknown_to(&driver);
        let mut lifetime = if unknown.is_empty() { LIFETIME } else { INCOMPLETE_LIFETIME };

        // Nodes learn of a change at slightly different times, and the driver reports it only once.
        // So read again soon, and less often the longer a difference lasts.
        let earlier = lock(&self.latest).as_ref().and_then(|latest| latest.differs_since);
        let differs = members.differ_from(&driver, &executor.tables.keyspace);
        let differs_since = differs.then(|| earlier.unwrap_or_else(Instant::now));
        if let Some(since) = differs_since {
            lifetime = since.elapsed().clamp(MIN_LIFETIME, lifetime);
        }
        let expires = Instant::now() + lifetime;

        let topology = Arc::new(Topology {
            holders,
            unknown,
            executor,
            driver,
            differs_since,
            confirmed_at: Mutex::new(Instant::now()),
            expires,
        });
        *lock(&self.latest) = Some(topology.clone());
        Ok(topology)
    }

    /// Returns whether the ring of `topology` is still in force. Asks the nodes unless it was read
    /// only just now, because the driver can take a minute to notice a change.
    pub(super) async fn confirm_ring(
        &self,
        topology: &Topology,
        deadline: Instant,
    ) -> Result<bool, StoreError> {
        if topology.holders.ring.is_none() || lock(&topology.confirmed_at).elapsed() < RECENT {
            return Ok(true);
        }

        let members = Members::read(&topology.executor, deadline).await;
        let keyspace = &topology.executor.tables.keyspace;
        let is_confirmed = members.map(|members| !members.differ_from(&topology.driver, keyspace));
        if matches!(is_confirmed, Ok(true)) {
            *lock(&topology.confirmed_at) = Instant::now();
        } else {
            *lock(&self.latest) = None;
        }
        is_confirmed
    }

    fn executor(&self) -> &Arc<Executor> {
        self.auxiliary.get().unwrap_or(&self.main)
    }

    /// Tries to get connections to all nodes of a cluster of this size.
    async fn find_missing_nodes(self: Arc<Self>, size: usize) {
        let session = &self.executor().session;
        let Err(error) = session.refresh_metadata().await else { return };
        tracing::debug!(%error, "the driver cannot read the cluster's metadata");

        if self.auxiliary.get().is_none()
            && connected_nodes(session) < size
            && let Err(error) = self.connect_auxiliary().await
        {
            tracing::debug!(%error, "cannot open a session for watching the nodes");
        }
    }

    /// Connects to the main session's contact points again, without reading any column types. The
    /// driver does not reveal a session's login or TLS settings, so this fails if they are needed.
    async fn connect_auxiliary(&self) -> Result<(), Error> {
        let Executor { session: main, liveness, tables, request_timeout, .. } = &*self.main;
        let driver = main.get_cluster_state();
        let placeholders = driver.get_nodes_info().iter().filter(|node| is_placeholder(node));
        let hosts: Vec<_> = placeholders.map(|node| CqlStore::name_of(node)).collect();
        if hosts.is_empty() {
            return Ok(());
        }

        let options = CqlOptions::new(&hosts.join(","), &tables.keyspace)?;
        let session = Arc::new(connection::session(&options).await?);

        // The advertised addresses may be unreachable without the application's translation.
        if connected_nodes(&session) > connected_nodes(main) {
            let executor =
                Executor::new(session, liveness.clone(), tables.clone(), *request_timeout);
            self.auxiliary.get_or_init(|| Arc::new(executor));
        }
        Ok(())
    }
}

/// Returns whether the driver has made up a node from a contact point.
pub(super) fn is_placeholder(node: &Node) -> bool {
    !matches!(node.address, NodeAddr::Translatable(_))
}

fn connected_nodes(session: &Session) -> usize {
    session.get_cluster_state().get_nodes_info().iter().filter(|node| node.is_connected()).count()
}
