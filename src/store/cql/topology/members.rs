//! Reads the nodes of the cluster and the replication of the keyspace from the system tables.

use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

use futures_util::future::try_join3;
use scylla::cluster::ClusterState;
use scylla::cluster::metadata::Strategy;
use tokio::time::Instant;
use uuid::Uuid;

use crate::runtime::boxed;
use crate::store::cql::executor::Executor;
use crate::store::cql::identify::no_local_row;
use crate::store::cql::schema::query::{Query, first_response};
use crate::store::{StoreError, Token};

const LOCAL: &str = "SELECT host_id, partitioner, tokens FROM system.local WHERE key = 'local'";
const PEERS: &str = "SELECT host_id, rpc_address, tokens FROM system.peers";

/// The `tokens` column, which is null until a node has joined the ring.
type Tokens = Option<Vec<String>>;

/// One node's description of the cluster.
pub(super) struct Members {
    pub(super) ids: BTreeSet<Uuid>,
    /// `None` if the keyspace is missing, or has a strategy that the driver does not implement.
    pub(super) strategy: Option<Strategy>,
    /// With any other partitioner, the driver gives each node a random token.
    pub(super) uses_murmur3: bool,
    /// The tokens of the Murmur3 partitioner, each with the host ID of its node.
    tokens: BTreeSet<(Token, Uuid)>,
}

impl Members {
    #[boxed]
    pub(super) async fn read(
        executor: &Arc<Executor>,
        deadline: Instant,
    ) -> Result<Self, StoreError> {
        let read = |query| Self::read_from(query, &executor.tables.keyspace);
        first_response(executor, deadline, read).await
    }

    /// Reads the cluster's nodes, its partitioner and the replication of `keyspace` from the system
    /// tables of one node.
    async fn read_from(node: Query, keyspace: &str) -> Result<Self, StoreError> {
        let replication = format!(
            "SELECT replication FROM system_schema.keyspaces WHERE keyspace_name = '{keyspace}'"
        );
        let (local, peers, mut keyspaces) = try_join3(
            node.rows::<(Uuid, Option<String>, Tokens)>(LOCAL),
            node.rows::<(Option<Uuid>, Option<IpAddr>, Tokens)>(PEERS),
            node.rows::<(HashMap<String, String>,)>(&replication),
        )
        .await?;
        let (own_id, partitioner, own_tokens) =
            local.into_iter().next().ok_or_else(no_local_row)?;

        let mut ids = BTreeSet::from([own_id]);
        let mut tokens: BTreeSet<_> = parse_tokens(own_id, own_tokens).collect();
        for peer in peers {
            // A node that was removed can leave a partial row behind.
            if let (Some(id), Some(_address), held) = peer {
                ids.insert(id);
                tokens.extend(parse_tokens(id, held));
            }
        }

        Ok(Self {
            ids,
            tokens,
            strategy: keyspaces.pop().and_then(|(options,)| strategy(options)),
            uses_murmur3: partitioner.is_some_and(|name| name.ends_with("Murmur3Partitioner")),
        })
    }

    /// Returns the nodes that the driver's metadata lacks.
    pub(super) fn unknown_to(&self, driver: &ClusterState) -> BTreeSet<Uuid> {
        self.ids.iter().copied().filter(|id| driver.get_node_by_host_id(*id).is_none()).collect()
    }

    /// Returns whether the driver has other nodes or tokens, or another replication of `keyspace`.
    pub(super) fn differ_from(&self, driver: &ClusterState, keyspace: &str) -> bool {
        let known: BTreeSet<_> = driver.get_nodes_info().iter().map(|node| node.host_id).collect();
        let strategies = self.strategy.as_ref().zip(driver.get_keyspace(keyspace));
        let ring = driver.replica_locator().ring().iter();
        let tokens: BTreeSet<_> = ring.map(|(token, node)| (token.value(), node.host_id)).collect();

        known != self.ids
            || strategies.is_some_and(|(own, keyspace)| *own != keyspace.strategy)
            || (self.uses_murmur3 && tokens != self.tokens)
    }

    /// Returns the number of replicas of a row, or 0 if that is unknown.
    pub(super) fn replicas(&self) -> usize {
        let wanted = match &self.strategy {
            Some(Strategy::SimpleStrategy { replication_factor }) => *replication_factor,
            Some(Strategy::NetworkTopologyStrategy { datacenter_repfactors }) => {
                datacenter_repfactors.values().copied().fold(0, usize::saturating_add)
            }
            _ => 0,
        };
        wanted.min(self.ids.len())
    }
}

fn parse_tokens(id: Uuid, tokens: Tokens) -> impl Iterator<Item = (Token, Uuid)> {
    tokens.into_iter().flatten().filter_map(move |token| Some((token.parse().ok()?, id)))
}

fn strategy(mut options: HashMap<String, String>) -> Option<Strategy> {
    let class = options.remove("class")?;
    let factors = options.into_iter().map(|(name, factor)| Some((name, factor.parse().ok()?)));
    let factors: HashMap<String, usize> = factors.collect::<Option<_>>()?;

    match class.trim_start_matches("org.apache.cassandra.locator.") {
        "SimpleStrategy" => {
            let replication_factor = *factors.get("replication_factor")?;
            Some(Strategy::SimpleStrategy { replication_factor })
        }
        "NetworkTopologyStrategy" => {
            Some(Strategy::NetworkTopologyStrategy { datacenter_repfactors: factors })
        }
        _ => None,
    }
}
