//! A mock cluster that returns documented responses, for setups that the live tests lack: other
//! versions, ScyllaDB and rolling upgrades.

mod frames;
mod node;
mod server;

use std::net::{IpAddr, SocketAddr};
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use lamport_seq::Error;
use lamport_seq::store::cql::scylla::errors::{DbError, WriteType};
use lamport_seq::store::cql::scylla::statement::Consistency;
use lamport_seq::store::cql::{CqlOptions, CqlStore};
use scylla_proxy::{RequestOpcode, get_exclusive_local_address};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use uuid::Uuid;

use self::frames::RequestFrame;
pub use self::frames::{Cell, bigint, collection, tablet_replicas};
pub use self::node::{MockNode, now_ms};

/// Cassandra settings that produce no warnings.
pub const SAFE: [(&str, &str); 7] = [
    ("commitlog_sync", "batch"),
    ("commit_failure_policy", "stop"),
    ("paxos_repair_enabled", "true"),
    ("write_request_timeout", "2000ms"),
    ("paxos_variant", "v2"),
    ("dynamic_snitch", "false"),
    ("endpoint_snitch", "GossipingPropertyFileSnitch"),
];

/// The relevant features of ScyllaDB 2025.4 and later.
pub const LWT_ON_TABLETS: &str = "LWT,LWT_WITH_TABLETS,TABLETS";

/// What ScyllaDB 2026.1.11 answered to the first transaction on a table, on a busy cluster.
pub const FIRST_TRANSACTION_FAILURES: [(DbError, &str); 2] = [
    (
        DbError::WriteTimeout {
            consistency: Consistency::Serial,
            received: 0,
            required: 2,
            write_type: WriteType::Cas,
        },
        "Operation timed out for shop.lseq_meta - received only 0 responses from 2 CL=SERIAL.",
    ),
    (
        DbError::ServerError,
        "group [00000000-0000-0000-0000-000000000000] raft operation [read_barrier] timed out",
    ),
];

/// Nodes that each have their own loopback address. By default, they are all in datacenter `dc1`.
#[must_use]
pub struct Cluster<const N: usize = 3> {
    /// The nodes, which run Cassandra 5.0 unless changed.
    pub nodes: [MockNode; N],
    addresses: [IpAddr; N],
}

/// A started cluster, which stops when dropped.
#[must_use]
pub struct Running {
    /// The address of the first node.
    pub contact_point: SocketAddr,
    last_node: SocketAddr,
    requests: Arc<Mutex<Vec<Request>>>,
    /// The text of each PREPARE request that any node has received.
    preparations: Arc<Mutex<Vec<String>>>,
    _servers: JoinSet<()>,
    /// Reserves the port number, because other test processes use the same addresses.
    _port: TcpListener,
}

/// A statement that a node was asked to execute.
#[derive(Clone, Debug)]
pub struct Request {
    /// The index of the node.
    pub node: usize,
    /// The requested consistency level.
    pub consistency: Consistency,
    cql: String,
}

impl Cluster {
    /// Creates a cluster with only the system keyspaces.
    #[expect(clippy::new_without_default, reason = "each call takes new addresses")]
    pub fn new() -> Self {
        Self::empty(1)
    }

    /// Creates a cluster with an initialized keyspace, `shop`.
    pub fn with_tables() -> Self {
        Self::with_tokens(1)
    }
}

impl<const N: usize> Cluster<N> {
    /// Like [`Cluster::with_tables`], but each node has this many tokens.
    pub fn with_tokens(tokens: usize) -> Self {
        Self::empty(tokens).each(add_shop_keyspace)
    }

    fn empty(tokens: usize) -> Self {
        let addresses = [(); N].map(|()| get_exclusive_local_address());
        let row = |index| topology_row(index, addresses[index], (index..).step_by(N).take(tokens));
        let rows: Vec<_> = (0..N).map(row).collect();

        let nodes = addresses.map(|own| {
            let mut node = MockNode::default();
            for (address, row) in addresses.into_iter().zip(&rows) {
                let table = if address == own { "system.local" } else { "system.peers" };
                node.row(table, row.clone());
            }
            for table in ["keyspaces", "tables", "columns", "types", "views"] {
                node.clear(&format!("system_schema.{table}"));
            }
            node
        });
        Self { nodes, addresses }
    }

    /// Applies `change` to every node.
    pub fn each(mut self, change: impl Fn(&mut MockNode)) -> Self {
        self.nodes.iter_mut().for_each(change);
        self
    }

    /// Moves the nodes with these indexes to another datacenter.
    pub fn in_datacenter(self, name: &str, indexes: Range<usize>) -> Self {
        self.each(move |node| {
            for index in indexes.clone() {
                node.set_datacenter(host_id(index), name);
            }
        })
    }

    /// Makes the nodes with these indexes refuse connections.
    pub fn stop(mut self, indexes: Range<usize>) -> Self {
        for node in &mut self.nodes[indexes] {
            node.is_stopped = true;
        }
        self
    }

    /// Starts the nodes on the current runtime.
    pub async fn start(self) -> Running {
        let port = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addresses: [SocketAddr; N] =
            self.addresses.map(|ip| (ip, port.local_addr().unwrap().port()).into());
        let requests = Arc::<Mutex<Vec<_>>>::default();
        let preparations = Arc::<Mutex<Vec<_>>>::default();
        let mut servers = JoinSet::new();
        for (index, node) in self.nodes.into_iter().enumerate().filter(|(_, node)| !node.is_stopped)
        {
            let requests = requests.clone();
            let preparations = preparations.clone();
            let handler = move |frame: &RequestFrame| {
                match frames::statement(frame) {
                    Some((cql, _)) if frame.opcode == RequestOpcode::Prepare => {
                        preparations.lock().unwrap().push(cql.to_owned());
                    }
                    Some((cql, [high, low, ..])) => {
                        let consistency = u16::from_be_bytes([*high, *low]).try_into().unwrap();
                        let request = Request { node: index, consistency, cql: cql.to_owned() };
                        requests.lock().unwrap().push(request);
                    }
                    _ => {}
                }
                node.response(frame)
            };
            let listener = TcpListener::bind(addresses[index]).await.unwrap();
            servers.spawn(server::serve(listener, Arc::new(handler)));
        }
        Running {
            contact_point: addresses[0],
            last_node: addresses[N - 1],
            requests,
            preparations,
            _servers: servers,
            _port: port,
        }
    }
}

impl Running {
    /// Returns the received statements that contain `text`, oldest first.
    pub fn requests(&self, text: &str) -> Vec<Request> {
        let requests = self.requests.lock().unwrap();
        requests.iter().filter(|request| request.cql.contains(text)).cloned().collect()
    }

    /// Returns how often any node was asked to prepare a statement that contains `text`.
    pub fn preparations(&self, text: &str) -> usize {
        self.preparations.lock().unwrap().iter().filter(|cql| cql.contains(text)).count()
    }

    /// Returns the store URL, without a user.
    pub fn url(&self) -> String {
        format!("cassandra://{}/shop", self.contact_point)
    }

    /// Returns a URL of the same store that names the last node instead of the first.
    pub fn url_of_peer(&self) -> String {
        format!("cassandra://{}/shop", self.last_node)
    }

    /// Connects as the user `app`.
    pub async fn connect(&self) -> Result<CqlStore, Error> {
        let options = CqlOptions::from_url(&self.url())?.user("app").password("s3cret");
        CqlStore::connect(options.connect_timeout(Duration::from_secs(60))).await
    }
}

/// Returns the host ID of the node with this index.
pub fn host_id(index: usize) -> Uuid {
    Uuid::from_u128(index as u128 + 1)
}

/// Returns a node's row in `system.local` or `system.peers`.
fn topology_row(
    index: usize,
    address: IpAddr,
    tokens: impl Iterator<Item = usize>,
) -> [(&'static str, Cell); 9] {
    let tokens: Vec<_> = tokens.map(|token| token.to_string()).collect();
    let tokens: Vec<_> = tokens.iter().map(String::as_str).collect();
    let IpAddr::V4(ip) = address else { unreachable!("the proxy gives out loopback addresses") };
    [
        ("host_id", host_id(index).into_bytes().to_vec()),
        ("rpc_address", ip.octets().to_vec()),
        ("data_center", b"dc1".to_vec()),
        ("rack", b"rack1".to_vec()),
        ("tokens", collection(tokens.len(), &tokens)),
        ("partitioner", b"org.apache.cassandra.dht.Murmur3Partitioner".to_vec()),
        ("cluster_name", b"simulated".to_vec()),
        ("release_version", b"5.0.9".to_vec()),
        ("schema_version", Uuid::from_u128(1).into_bytes().to_vec()),
    ]
}

/// Adds the system table rows that describe cql/tables.cql.
fn add_shop_keyspace(node: &mut MockNode) {
    let text = |text: &str| text.as_bytes().to_vec();
    let replication = ["class", "org.apache.cassandra.locator.NetworkTopologyStrategy", "dc1", "3"];
    node.row(
        "system_schema.keyspaces",
        [
            ("keyspace_name", text("shop")),
            ("replication", collection(2, &replication)),
            ("durable_writes", vec![1]),
        ],
    );
    let mut table = "";
    for (number, line) in (0..).zip(include_str!("../../../../cql/tables.cql").lines()) {
        if let Some(rest) = line.strip_prefix("CREATE TABLE IF NOT EXISTS lseq.") {
            table = rest.trim_end_matches(" (");
            node.clear(&format!("shop.{table}"));
            node.row(
                "system_schema.tables",
                [
                    ("keyspace_name", text("shop")),
                    ("table_name", text(table)),
                    ("id", Uuid::from_u128(number).into_bytes().to_vec()),
                ],
            );
        } else if let Some((name, column_type)) =
            line.strip_prefix("    ").and_then(|l| l.split_once(' '))
            && !name.chars().any(char::is_uppercase)
        {
            // Of the tables with a compound key, only `ceilings` is validated.
            let (kind, position) = match (table, name) {
                _ if column_type.contains("PRIMARY KEY") => ("partition_key", 0_i32),
                ("ceilings", "name") => ("partition_key", 0),
                ("ceilings", "created") => ("clustering", 0),
                ("ceilings", "position") => ("clustering", 1),
                ("ceilings", "revision") => ("clustering", 2),
                _ => ("regular", -1),
            };
            let column_type = column_type.trim_end_matches(',').trim_end_matches(" PRIMARY KEY");
            node.row(
                "system_schema.columns",
                [
                    ("keyspace_name", text("shop")),
                    ("table_name", text(table)),
                    ("column_name", text(name)),
                    ("kind", text(kind)),
                    ("position", position.to_be_bytes().to_vec()),
                    ("type", text(column_type)),
                ],
            );
        }
    }
    node.meta("format", "1");
}
