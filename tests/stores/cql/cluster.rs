//! A mock cluster that returns documented responses, for setups that the live tests lack: other
//! versions, ScyllaDB and rolling upgrades.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use lamport_seq::Error;
use lamport_seq::store::cql::scylla::errors::DbError;
use lamport_seq::store::cql::{CqlOptions, CqlStore};
use scylla_proxy::{
    Condition, Node, Proxy, Reaction, RequestFrame, RequestOpcode, RequestReaction, RequestRule,
    ResponseFrame, ResponseOpcode, RunningProxy, get_exclusive_local_address,
};
use uuid::Uuid;

use super::frames::{self, Cell, Select};

type Row = BTreeMap<&'static str, Cell>;

/// Settings that produce no warnings.
pub(super) const SAFE: [(&str, &str); 2] = [("commitlog_sync", "batch"), ("paxos_variant", "v2")];

/// The canned responses of one node.
#[derive(Clone, Default)]
pub(super) struct MockNode {
    rows: HashMap<String, Vec<Row>>,
    /// The error returned for reads of each table.
    refusals: HashMap<String, (DbError, &'static str)>,
    /// The response to an OPTIONS request.
    supported: HashMap<String, Vec<String>>,
    /// If set, the node requires authentication and rejects every login with this message.
    login_error: Option<&'static str>,
    /// Appended to prepared statement IDs, to imitate another server version.
    pub(super) id_suffix: &'static str,
}

impl MockNode {
    /// Appends a row to `table`.
    pub(super) fn row(
        &mut self,
        table: &str,
        columns: impl IntoIterator<Item = (&'static str, Cell)>,
    ) {
        self.rows.entry(table.to_owned()).or_default().push(columns.into_iter().collect());
    }

    /// Sets `column` in every row of `table`.
    pub(super) fn change(&mut self, table: &str, column: &'static str, cell: &[u8]) {
        for row in self.rows.get_mut(table).unwrap() {
            row.insert(column, cell.to_vec());
        }
    }

    pub(super) fn refuse(&mut self, table: &str, error: DbError, reason: &'static str) {
        self.refusals.insert(table.to_owned(), (error, reason));
    }

    pub(super) fn refuse_login(&mut self, reason: &'static str) {
        self.login_error = Some(reason);
    }

    /// Populates `system_views.settings`, which exists since Cassandra 4.0.
    pub(super) fn settings(&mut self, settings: &[(&str, &str)]) {
        self.rows.insert("system_views.settings".to_owned(), Vec::new());
        for (name, value) in settings {
            let cells = [("name", name.as_bytes().to_vec()), ("value", value.as_bytes().to_vec())];
            self.row("system_views.settings", cells);
        }
    }

    /// Makes the node identify itself as a single-shard ScyllaDB.
    pub(super) fn scylladb(&mut self, features: &str) {
        for (name, value) in
            [("SCYLLA_SHARD", "0"), ("SCYLLA_NR_SHARDS", "1"), ("SCYLLA_SHARDING_IGNORE_MSB", "12")]
        {
            self.supported.insert(name.to_owned(), vec![value.to_owned()]);
        }
        self.change("system.local", "supported_features", features.as_bytes());
        for table in ["system_schema.scylla_tables", "system_schema.scylla_keyspaces"] {
            self.rows.insert(table.to_owned(), Vec::new());
        }
    }

    fn response(&self, frame: &RequestFrame) -> ResponseFrame {
        let RequestFrame { params, opcode, body, .. } = frame;
        let response =
            |kind, body: Vec<u8>| ResponseFrame::new(params.for_response(), kind, body.into());
        let error = |error, reason| ResponseFrame::forged_error(*params, error, reason).unwrap();
        let cql = match opcode {
            RequestOpcode::Options => {
                return ResponseFrame::forged_supported(*params, &self.supported).unwrap();
            }
            RequestOpcode::Startup if self.login_error.is_some() => {
                let class = frames::string("org.apache.cassandra.auth.PasswordAuthenticator");
                return response(ResponseOpcode::Authenticate, class);
            }
            RequestOpcode::AuthResponse => {
                return error(DbError::AuthenticationError, self.login_error);
            }
            RequestOpcode::Query | RequestOpcode::Prepare => text(body, 4),
            RequestOpcode::Execute => text(body, 2),
            _ => return ResponseFrame::forged_ready(*params),
        };
        match self.read(cql) {
            Ok(_) if *opcode == RequestOpcode::Prepare => {
                response(ResponseOpcode::Result, frames::prepared(cql, self.id_suffix))
            }
            Ok(rows) => response(ResponseOpcode::Result, rows),
            Err((kind, reason)) => error(kind, Some(reason)),
        }
    }

    fn read(&self, cql: &str) -> Result<Vec<u8>, (DbError, &'static str)> {
        let Some(Select { table, columns }) = Select::parse(cql) else {
            // Writes are accepted and ignored.
            return Ok(frames::rows(&[], &[]));
        };
        if let Some(refusal) = self.refusals.get(table) {
            return Err(refusal.clone());
        }
        let Some(rows) = self.rows.get(table) else {
            return Err((DbError::Invalid, "unconfigured table"));
        };
        let cells = |row: &Row| columns.iter().map(|column| row.get(column).cloned()).collect();
        Ok(frames::rows(&columns, &rows.iter().map(cells).collect::<Vec<_>>()))
    }
}

/// Reads the statement text or ID at the start of a request, after a length prefix of `width`
/// bytes.
fn text(body: &[u8], width: usize) -> &str {
    let (length, rest) = body.split_at(width);
    let length = length.iter().fold(0, |length, byte| length << 8 | usize::from(*byte));
    std::str::from_utf8(&rest[..length]).unwrap()
}

/// Three nodes in one datacenter, each on its own loopback address.
pub(super) struct Cluster {
    pub(super) nodes: [MockNode; 3],
    addresses: [IpAddr; 3],
}

/// A started cluster, which stops when dropped.
#[must_use]
pub(super) struct Running {
    contact_point: IpAddr,
    changes: Arc<AtomicUsize>,
    _proxy: RunningProxy,
}

impl Cluster {
    /// Creates a cluster with only the system keyspaces.
    pub(super) fn new() -> Self {
        let addresses = [(); 3].map(|()| get_exclusive_local_address());
        let nodes = addresses.map(|own| {
            let mut node = MockNode::default();
            for address in addresses {
                let table = if address == own { "system.local" } else { "system.peers" };
                node.row(table, topology_row(address));
            }
            for table in ["keyspaces", "tables", "columns", "types", "views"] {
                node.rows.insert(format!("system_schema.{table}"), Vec::new());
            }
            node
        });
        Self { nodes, addresses }
    }

    /// Creates a cluster with an initialized `add_shop_keyspace` keyspace.
    pub(super) fn with_tables() -> Self {
        let mut cluster = Self::new();
        for node in &mut cluster.nodes {
            add_shop_keyspace(node);
        }
        cluster
    }

    pub(super) async fn start(self) -> Running {
        let changes = Arc::<AtomicUsize>::default();
        let nodes = self.nodes.into_iter().zip(self.addresses).map(|(node, address)| {
            let changes = changes.clone();
            let response = RequestReaction::forge_response(Arc::new(move |frame: RequestFrame| {
                let is_change = frame.opcode == RequestOpcode::Query
                    && ["CREATE", "ALTER"]
                        .iter()
                        .any(|verb| text(&frame.body, 4).starts_with(verb));
                changes.fetch_add(is_change.into(), Ordering::Relaxed);
                node.response(&frame)
            }));
            let rules = vec![RequestRule(Condition::True, response)];
            let address = SocketAddr::new(address, 9042);
            Node::builder().proxy_address(address).request_rules(rules).build_dry_mode()
        });
        let proxy = Proxy::new(nodes).run().await.unwrap();
        Running { contact_point: self.addresses[0], changes, _proxy: proxy }
    }
}

impl Running {
    /// Returns the number of DDL statements received.
    pub(super) fn changes(&self) -> usize {
        self.changes.load(Ordering::Relaxed)
    }

    pub(super) async fn connect(&self) -> Result<CqlStore, Error> {
        let options = CqlOptions::new(&self.contact_point.to_string(), "shop")?;
        let options =
            options.user("app").password("s3cret").connect_timeout(Duration::from_secs(5));
        CqlStore::connect(options).await
    }
}

/// Returns the `system.local` or `system.peers` row for `address`.
fn topology_row(address: IpAddr) -> [(&'static str, Cell); 7] {
    let IpAddr::V4(ip) = address else { unreachable!("the proxy gives out loopback addresses") };
    let number = u128::from(ip.to_bits());
    [
        ("host_id", Uuid::from_u128(number).into_bytes().to_vec()),
        ("rpc_address", ip.octets().to_vec()),
        ("data_center", b"dc1".to_vec()),
        ("rack", b"rack1".to_vec()),
        ("tokens", frames::collection(1, &[&number.to_string()])),
        ("cluster_name", b"simulated".to_vec()),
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
            ("replication", frames::collection(2, &replication)),
            ("durable_writes", vec![1]),
        ],
    );
    let mut table = "";
    for line in include_str!("../../../cql/tables.cql").lines() {
        if let Some(rest) = line.strip_prefix("CREATE TABLE IF NOT EXISTS lseq.") {
            table = rest.trim_end_matches(" (");
            let number = node.rows["system_schema.tables"].len() as u128;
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
            let is_key = column_type.contains("PRIMARY KEY");
            let column_type = column_type.split([' ', ',']).next().unwrap();
            node.row(
                "system_schema.columns",
                [
                    ("keyspace_name", text("shop")),
                    ("table_name", text(table)),
                    ("column_name", text(name)),
                    ("kind", text(if is_key { "partition_key" } else { "regular" })),
                    ("position", (if is_key { 0_i32 } else { -1 }).to_be_bytes().to_vec()),
                    ("type", text(column_type)),
                ],
            );
        }
    }
    node.row("shop.lseq_meta", [("value", text("1"))]);
    for table in ["shop.counters", "shop.sequences"] {
        node.rows.insert(table.to_owned(), Vec::new());
    }
}
