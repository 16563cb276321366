//! The data read from a store, which is the input of the checks.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::time::Duration;

use lamport_seq::__private::Space;
use lamport_seq::__private::cql::scan::{Column, ScanSummary};
use lamport_seq::__private::recovery::KeyReport;
use lamport_seq::__private::server::{Distribution, Product, Server, Version};
use lamport_seq::recovery::{Declaration, Source};
use lamport_seq::store::{Listed, Row, WatermarkOrigin};
use lamport_seq::{Definition, SequenceName, StopCause};
use uuid::Uuid;

use crate::checks::spellings::Spellings;

pub(crate) type ReadResult<T> = Result<T, Unreadable>;

/// The reason a read failed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Unreadable {
    pub(crate) reason: String,
    /// The `GRANT` statement or command that makes the data readable.
    pub(crate) grant: Option<String>,
}

impl Unreadable {
    pub(crate) fn new(reason: impl Into<String>) -> Self {
        Self { reason: reason.into(), grant: None }
    }

    /// Describes a failure with the whole chain of its causes.
    pub(crate) fn because(context: &str, error: &dyn Error) -> Self {
        let reason = format!("{context}: {error}");
        match error.source() {
            Some(source) => Self::because(&reason, source),
            None => Self::new(reason),
        }
    }

    /// Appends a hint to the reason.
    pub(crate) fn hint(mut self, hint: Option<&str>) -> Self {
        self.reason.extend(hint.map(|hint| format!("; {hint}")));
        self
    }
}

/// Everything read from one store before the checks run. A failed read leaves an `Unreadable`.
#[derive(Clone, Debug)]
pub(crate) struct Facts {
    /// The local Unix time, in microseconds.
    pub(crate) now_us: i64,
    pub(crate) rows: ReadResult<Vec<Listed>>,
    /// `None` if the store cannot list its creation records.
    pub(crate) creations: Option<ReadResult<Creations>>,
    pub(crate) cluster: Option<Cluster>,
    /// SQLite integrity check errors; `None` for other stores.
    pub(crate) damage: Option<ReadResult<Vec<String>>>,
    /// `None` if the evidence has not been read.
    pub(crate) losses: Option<ReadResult<Losses>>,
    /// Why reservations fail, if `losses` does not show that.
    pub(crate) reservation_failure: ReadResult<Option<String>>,
    /// Why the `ceilings` table is unusable, if it is. `None` unless the store keeps ceilings.
    pub(crate) ceilings_failure: Option<ReadResult<Option<String>>>,
    /// The watermark directories, and the space on their volumes.
    pub(crate) volumes: Vec<(WatermarkOrigin, ReadResult<Space>)>,
    /// Why this user may not write a watermark directory that clients require.
    pub(crate) unwritable_directory: Option<Unreadable>,
    pub(crate) scans: Vec<ColumnScan>,
    pub(crate) unscanned: Vec<UnscannedColumn>,
    /// The IDs that clients reserve per day, for the sequences that may run out within a year.
    pub(crate) daily_use: BTreeMap<SequenceName, ReadResult<f64>>,
    /// `None` unless the check was requested.
    pub(crate) spellings: Option<ReadResult<Spellings>>,
    pub(crate) has_independent_store: bool,
    pub(crate) declaration: Declaration,
    /// `None` unless the store declares a watermark store.
    pub(crate) unrecorded: Option<ReadResult<Unrecorded>>,
}

impl Facts {
    pub(crate) fn new(now_us: i64, rows: ReadResult<Vec<Listed>>) -> Self {
        Self {
            now_us,
            rows,
            creations: None,
            cluster: None,
            damage: None,
            losses: None,
            reservation_failure: Ok(None),
            ceilings_failure: None,
            volumes: Vec::new(),
            unwritable_directory: None,
            scans: Vec::new(),
            unscanned: Vec::new(),
            daily_use: BTreeMap::new(),
            spellings: None,
            has_independent_store: false,
            declaration: Declaration::Off,
            unrecorded: None,
        }
    }

    /// Returns whether every client claims its ranges in the watermark store.
    pub(crate) fn has_claims(&self) -> bool {
        self.declaration == Declaration::Independent
    }

    /// Returns when a sequence was created, as in [`Creation::at_us`].
    pub(crate) fn created_us(&self, name: &SequenceName) -> i64 {
        let mut creations = self.creations.iter().flatten();
        let record = creations.find_map(|creations| creations.after.get(name.as_str()));
        record.map_or(self.now_us, |record| record.at_us)
    }

    /// Returns the sorted names of the sequences outside this run's batch.
    pub(crate) fn skipped(&self) -> &[String] {
        let replicas = self.cluster.as_ref().and_then(|cluster| cluster.replicas.as_ref().ok());
        replicas.map_or(&[], |replicas| &replicas.skipped)
    }
}

/// The sequences for which, or for whose keys, the watermark store is behind.
#[derive(Clone, Debug)]
pub(crate) struct Unrecorded {
    pub(crate) sequences: Vec<SequenceName>,
    /// Whether some keys were not compared.
    pub(crate) is_partial: bool,
}

/// The result of comparing the rows with their watermarks and reservation records.
#[derive(Clone, Debug, Default)]
pub(crate) struct Losses {
    pub(crate) found: Vec<Loss>,
    pub(crate) keys: Vec<KeyLoss>,
    /// The sequences that clients refuse because of an entry in the journal.
    pub(crate) stopped: Vec<(SequenceName, StopCause)>,
    /// The sequences whose move from or to this store is unfinished.
    pub(crate) moving: Vec<SequenceName>,
    /// The sequences that another store has taken over.
    pub(crate) moved: Vec<SequenceName>,
    /// The sequences whose lost writes, if any, clients repair from the watermark store (S30).
    pub(crate) repairable: BTreeSet<SequenceName>,
    /// The failed reads, each with the sequences that it affects.
    pub(crate) unreadable: BTreeMap<Unreadable, Vec<SequenceName>>,
    pub(crate) unavailable: Vec<UnavailableLocation>,
}

#[derive(Clone, Debug)]
pub(crate) struct Loss {
    pub(crate) name: SequenceName,
    /// The row's value, or `None` if the row is missing.
    pub(crate) value: Option<i64>,
    /// The sources that contradict the row, and their values.
    pub(crate) sources: Vec<(Source, i64)>,
}

/// A per-key sequence that needs a recovery of its keys.
#[derive(Clone, Debug)]
pub(crate) struct KeyLoss {
    pub(crate) name: SequenceName,
    /// Whether the parent row is flagged as stopped, which stops all clients.
    pub(crate) is_stopped: bool,
    /// The comparison of the keys with their watermarks. Empty if it failed.
    pub(crate) keys: KeyReport,
}

/// A watermark location that could not be listed.
#[derive(Clone, Debug)]
pub(crate) struct UnavailableLocation {
    /// Whether clients refuse to allocate without the location.
    pub(crate) is_required: bool,
    /// Whether it is a configured directory that does not exist, which clients create instead.
    pub(crate) is_missing: bool,
    /// What the operator should do about it.
    pub(crate) advice: String,
    pub(crate) cause: Unreadable,
}

#[derive(Clone, Debug)]
pub(crate) struct ColumnScan {
    pub(crate) sequence: SequenceName,
    pub(crate) column: Column,
    pub(crate) result: ReadResult<(ScanSummary, Counters)>,
}

/// A configured column whose rows were not read.
#[derive(Clone, Debug)]
pub(crate) struct UnscannedColumn {
    pub(crate) sequence: SequenceName,
    pub(crate) column: Column,
    /// Why the cluster's schema would make a scan fail, if it would.
    pub(crate) mismatch: ReadResult<Option<String>>,
}

/// The state of a sequence as read after scanning its column.
#[derive(Clone, Debug)]
pub(crate) enum Counters {
    Row(Option<Row>),
    Keys(KeyReport, Definition),
}

/// Creation records by name, read before and after the rows to allow for concurrent creation.
#[derive(Clone, Debug, Default)]
pub(crate) struct Creations {
    pub(crate) before: BTreeMap<String, Creation>,
    pub(crate) after: BTreeMap<String, Creation>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Creation {
    pub(crate) created: Uuid,
    /// The Unix time of creation, in microseconds. 0 if the record was restored without it.
    pub(crate) at_us: i64,
}

#[derive(Clone, Debug)]
pub(crate) struct Cluster {
    pub(crate) product: Product,
    /// All nodes, except the unreachable ones in datacenters without replicas.
    pub(crate) nodes: Vec<Node>,
    pub(crate) keyspace: Keyspace,
    /// The total replication factor of `system_auth`, if that keyspace exists.
    pub(crate) login_replicas: ReadResult<Option<u32>>,
    /// The client's timeout for one request.
    pub(crate) request_timeout: Duration,
    /// `None` if the connection is anonymous or its role is unknown.
    pub(crate) role: Option<Role>,
    pub(crate) replicas: ReadResult<Replicas>,
    pub(crate) repairs: ReadResult<Vec<Repair>>,
    /// The tables that may run on Accord, with the option that shows it. `None` without Accord.
    pub(crate) accord_tables: Option<ReadResult<BTreeMap<String, String>>>,
}

impl Cluster {
    /// Returns the nodes that can hold the replicas configured for `datacenter`.
    pub(crate) fn nodes_for(&self, datacenter: &str) -> impl Iterator<Item = &Node> {
        self.nodes
            .iter()
            .filter(move |node| self.keyspace.is_simple || node.datacenter == datacenter)
    }

    /// Returns the nodes from which `input` could not be read, each with the reason.
    pub(crate) fn unreadable<'a, T: 'a>(
        &'a self,
        input: fn(&Node) -> &ReadResult<T>,
    ) -> impl Iterator<Item = (&'a str, &'a Unreadable)> {
        let nodes = self.nodes.iter();
        nodes.filter_map(move |node| Some((node.name.as_str(), input(node).as_ref().err()?)))
    }

    /// Returns the datacenters that can hold a replica.
    pub(crate) fn datacenters(&self) -> BTreeSet<&str> {
        if self.keyspace.is_simple {
            return self.nodes.iter().map(|node| node.datacenter.as_str()).collect();
        }
        let replicas = self.keyspace.replicas.iter().filter(|(_, replicas)| **replicas > 0);
        replicas.map(|(name, _)| name.as_str()).collect()
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Node {
    /// The node's address.
    pub(crate) name: String,
    pub(crate) datacenter: String,
    pub(crate) is_connected: bool,
    pub(crate) server: ReadResult<Server>,
    /// The product's own version, which on ScyllaDB differs from [`Server::release`].
    pub(crate) version: ReadResult<Version>,
    pub(crate) settings: ReadResult<BTreeMap<String, String>>,
    /// How far the node's clock is ahead of the local clock, in microseconds.
    pub(crate) clock_offset_us: ReadResult<i64>,
}

impl Node {
    pub(crate) fn server(&self) -> ReadResult<&Server> {
        self.server.as_ref().map_err(Clone::clone)
    }

    pub(crate) fn settings(&self) -> ReadResult<&BTreeMap<String, String>> {
        self.settings.as_ref().map_err(Clone::clone)
    }
}

#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct Keyspace {
    pub(crate) name: String,
    /// Whether the keyspace has yet to be created.
    pub(crate) is_planned: bool,
    pub(crate) is_simple: bool,
    /// Replication factors by datacenter. `SimpleStrategy` has one entry for the whole cluster.
    pub(crate) replicas: BTreeMap<String, u32>,
    /// Why `replicas` is incomplete, if it is.
    pub(crate) unknown_replicas: Option<Unreadable>,
    pub(crate) durable_writes: bool,
    pub(crate) distribution: Distribution,
    /// Whether the replication names racks instead of numbers, as ScyllaDB allows.
    pub(crate) has_rack_lists: bool,
    /// Whether the server keeps a history of the repairs of `counters`.
    pub(crate) records_repairs: bool,
    /// The write timestamp of the replication settings, in microseconds.
    pub(crate) changed_us: Option<i64>,
    /// How long the Paxos state of `counters` is kept. `None` if that is the default.
    pub(crate) paxos_grace: ReadResult<Option<Duration>>,
    /// The qualified CQL name of the `counters` table.
    pub(crate) counters: String,
    /// The qualified CQL name of the `sequences` table.
    pub(crate) sequences: String,
    /// The qualified CQL name of the `ceilings` table.
    pub(crate) ceilings: String,
    /// The qualified CQL name of the `watermarks` table.
    pub(crate) watermarks: String,
}

impl Keyspace {
    pub(crate) fn has_tablets(&self) -> bool {
        self.distribution == Distribution::Tablets
    }

    /// Returns whether the nodes of `datacenter` may hold replicas.
    pub(crate) fn may_use(&self, datacenter: &str) -> bool {
        let is_unknown = self.replicas.is_empty() || self.unknown_replicas.is_some();
        let has_replicas = self.replicas.get(datacenter).is_some_and(|replicas| *replicas > 0);
        self.is_simple || is_unknown || datacenter.is_empty() || has_replicas
    }

    /// Returns the replication factor summed over all datacenters.
    pub(crate) fn total_replicas(&self) -> u32 {
        self.replicas.values().sum()
    }
}

/// The logged-in role.
#[derive(Clone, Debug)]
pub(crate) struct Role {
    pub(crate) name: String,
    pub(crate) is_encrypted: bool,
    pub(crate) is_superuser: ReadResult<bool>,
    pub(crate) own: ReadResult<Vec<Permission>>,
    /// The permissions of all roles on `counters`.
    pub(crate) on_counters: ReadResult<Vec<Permission>>,
    /// The permissions of all roles on `ceilings`. Unreadable if the store lacks that table.
    pub(crate) on_ceilings: ReadResult<Vec<Permission>>,
    /// The permissions of all roles on `watermarks`.
    pub(crate) on_watermarks: ReadResult<Vec<Permission>>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Permission {
    pub(crate) role: String,
    /// The resource name, such as `<table shop.counters>`.
    pub(crate) resource: String,
    pub(crate) name: String,
}

/// The rows read from each replica individually.
#[derive(Clone, Debug)]
pub(crate) struct Replicas {
    pub(crate) first: Snapshot,
    /// A later snapshot, taken once in-flight writes have had time to arrive.
    pub(crate) last: Snapshot,
    /// The nodes that could not be read.
    pub(crate) unreadable: BTreeMap<String, Unreadable>,
    /// The sorted names of the sequences that were not compared.
    pub(crate) skipped: Vec<String>,
    pub(crate) commits: ReadResult<Commits>,
}

/// Rows by sequence, then by node; `None` where the row is missing.
pub(crate) type Snapshot = BTreeMap<String, BTreeMap<String, Option<ReplicaRow>>>;

/// The last Paxos commit time by sequence, then by node; `None` without Paxos state. Times are in
/// 100 ns ticks, and the last digit encodes the serial consistency level.
pub(crate) type Commits = BTreeMap<String, BTreeMap<String, Option<u64>>>;

/// One row of `counters` on one replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReplicaRow {
    pub(crate) value: Option<i64>,
    pub(crate) node: Option<Uuid>,
    pub(crate) created: Option<Uuid>,
    pub(crate) increment_by: Option<i64>,
    pub(crate) value_written_us: Option<i64>,
    pub(crate) node_written_us: Option<i64>,
    /// The shorter remaining TTL of `value` and `node`, in seconds.
    pub(crate) timestamp_ttl: Option<i32>,
    /// The shortest remaining TTL of the other columns, in seconds.
    pub(crate) definition_ttl: Option<i32>,
}

/// The successful part of a full repair.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Repair {
    /// The Unix time at which the repair started, in microseconds.
    pub(crate) started_us: i64,
    /// The repaired `(start, end]` token ranges.
    pub(crate) ranges: Vec<(i64, i64)>,
}
