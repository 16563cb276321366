//! Keeps the datacenters without replicas from delaying a new session (S13).
//!
//! The driver waits for every node that it connects to, and a firewall often hides such a
//! datacenter. The replication is unknown until there is a session, so one starts in three steps:
//!
//! 1. It connects to the datacenters of the contact points.
//! 2. It adds the datacenters that hold replicas, before the store sends its first request.
//! 3. It adds all others in the background, because the replication can change. A short command has
//!    ended by then.

use std::collections::{BTreeSet, HashSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use scylla::client::session::Session;
use scylla::cluster::metadata::{Peer, Strategy};
use scylla::policies::host_filter::HostFilter;
use tokio::time::{Instant, sleep, timeout_at};

use super::first_attempt;
use super::translator::AddressMap;
use crate::runtime::concurrent::spawn;
use crate::runtime::{halfway_to, lock};

/// The time until a session connects to the other datacenters, and between attempts to do so.
const BACKGROUND_DELAY: Duration = Duration::from_secs(10);

/// The datacenters that a new session waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum WaitFor {
    All,
    Replicas,
}

/// Tells the driver which nodes to connect to.
pub(super) struct DatacenterFilter {
    map: AddressMap,
    /// The contact points that have not stalled.
    contact_points: HashSet<SocketAddr>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The datacenters to wait for. While none is known, that is all of them.
    needed: BTreeSet<String>,
    /// Whether the other datacenters are accepted too.
    is_open: bool,
}

impl State {
    fn needs(&self, datacenter: Option<&str>) -> bool {
        self.needed.is_empty() || datacenter.is_none_or(|name| self.needed.contains(name))
    }
}

impl DatacenterFilter {
    pub(super) fn new(
        wait_for: WaitFor,
        map: AddressMap,
        contact_points: HashSet<SocketAddr>,
    ) -> Self {
        let state = State { is_open: wait_for == WaitFor::All, ..State::default() };
        Self { map, contact_points, state: Mutex::new(state) }
    }

    /// Returns whether the store may need the nodes of `datacenter`.
    pub(super) fn needs(&self, datacenter: Option<&str>) -> bool {
        lock(&self.state).needs(datacenter)
    }

    /// Connects a new session to the datacenters that hold `keyspace`, and accepts all others from
    /// then on. Returns `false` if the session still lacks some of the former.
    pub(super) async fn add_replicas(&self, session: &Session, keyspace: &str) -> bool {
        let missing = missing_datacenters(session, keyspace);
        let mut is_complete = missing.is_empty();
        if !is_complete {
            lock(&self.state).needed.extend(missing);
            is_complete = refresh(session).await;
            first_attempt::all_ended(session).await;
        }

        lock(&self.state).is_open = true;
        is_complete
    }
}

impl HostFilter for DatacenterFilter {
    /// The driver offers every node once before it connects to any, so the datacenters of the
    /// contact points are known in time.
    fn accept(&self, peer: &Peer) -> bool {
        let mut state = lock(&self.state);
        if state.is_open {
            return true;
        }

        let advertised = SocketAddr::new(peer.address.ip(), peer.address.port());
        if self.contact_points.contains(&self.map.public(advertised)) {
            state.needed.extend(peer.datacenter.clone());
        }
        state.needs(peer.datacenter.as_deref())
    }
}

/// Returns the datacenters that the session has left out, although they may hold replicas.
fn missing_datacenters(session: &Session, keyspace: &str) -> BTreeSet<String> {
    let cluster = session.get_cluster_state();
    let strategy = cluster.get_keyspace(keyspace).map(|keyspace| &keyspace.strategy);
    let may_hold_replicas = |name: &String| match strategy {
        Some(Strategy::NetworkTopologyStrategy { datacenter_repfactors }) => {
            datacenter_repfactors.get(name).is_some_and(|replicas| *replicas > 0)
        }
        _ => true,
    };

    let left_out = cluster.get_nodes_info().iter().filter(|node| !node.is_enabled());
    left_out.filter_map(|node| node.datacenter.clone()).filter(may_hold_replicas).collect()
}

/// Connects to the nodes that the session has left out, after a delay.
pub(super) fn connect_remaining_later(session: &Arc<Session>) {
    if !has_left_out_nodes(session) {
        return;
    }

    let session = Arc::downgrade(session);
    spawn(async move {
        loop {
            sleep(BACKGROUND_DELAY).await;
            let Some(session) = session.upgrade() else { return };
            if !has_left_out_nodes(&session) || refresh(&session).await {
                return;
            }
        }
    });
}

/// Connects to the nodes that the session has left out. Waits for at most half of the time until
/// `deadline`, after which the driver continues in the background.
pub(in crate::store::cql) async fn connect_remaining(session: &Session, deadline: Instant) {
    let connect = async {
        if has_left_out_nodes(session) {
            refresh(session).await;
        }
        first_attempt::all_ended(session).await;
    };
    _ = timeout_at(halfway_to(deadline), connect).await;
}

fn has_left_out_nodes(session: &Session) -> bool {
    session.get_cluster_state().get_nodes_info().iter().any(|node| !node.is_enabled())
}

/// Makes the driver apply the filter again, and returns whether it has done so.
async fn refresh(session: &Session) -> bool {
    let refreshed = session.refresh_metadata().await;
    refreshed.inspect_err(|error| tracing::debug!(%error, "cannot add datacenters")).is_ok()
}
