//! The tables of one mock node, and its responses.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::SystemTime;

use lamport_seq::store::cql::scylla::errors::DbError;
use scylla_proxy::{RequestOpcode, ResponseOpcode};
use uuid::Uuid;

use super::frames::{self, CLOCK, Cell, DESCRIBE, NOW, RequestFrame, ResponseFrame, Select};

type Row = BTreeMap<&'static str, Cell>;

/// The column with a row's key. Only a request that contains those bytes gets the row.
pub(super) const KEY: &str = "[key]";

/// An error that is returned for statements that contain `text`, `remaining` more times.
#[derive(Clone)]
struct Refusal {
    text: String,
    error: DbError,
    reason: &'static str,
    remaining: Arc<AtomicUsize>,
}

impl Refusal {
    fn applies_to(&self, cql: &str) -> bool {
        let count_down = |remaining: usize| remaining.checked_sub(1);
        cql.contains(&self.text)
            && self.remaining.try_update(Ordering::SeqCst, Ordering::SeqCst, count_down).is_ok()
    }
}

/// The canned responses of one node. Queries return every row of a table, except those that were
/// added for another key. Writes are ignored.
#[derive(Clone, Default)]
pub struct MockNode {
    rows: HashMap<String, Vec<Row>>,
    refusals: Vec<Refusal>,
    /// Whether the node asks for a login.
    pub needs_login: bool,
    /// Whether the node refuses connections.
    pub(super) is_stopped: bool,
    /// If set, the node rejects every login with this message.
    login_error: Option<&'static str>,
    /// The response to an OPTIONS request.
    pub supported: Vec<(&'static str, &'static str)>,
    /// Appended to prepared statement IDs, to imitate another server version.
    pub id_suffix: &'static str,
    /// How far the node's clock is ahead, in milliseconds.
    pub clock_offset_ms: i64,
    /// The low 64 bits of `now()`, which a test can change while the node runs.
    pub run_id: Arc<AtomicU64>,
    /// If set, responses for `counters` announce a single tablet with these replicas.
    pub tablet_hint: Option<Vec<Uuid>>,
}

impl MockNode {
    /// Creates `table`, or deletes all its rows.
    pub fn clear(&mut self, table: &str) {
        self.rows.insert(table.to_owned(), Vec::new());
    }

    /// Adds an empty table whose primary key is `id bigint`.
    pub fn empty_table(&mut self, keyspace: &str, table: &str) {
        let name = || [("keyspace_name", keyspace.into()), ("table_name", table.into())];
        let id = [
            ("column_name", "id".into()),
            ("kind", "partition_key".into()),
            ("position", vec![0; 4]),
            ("type", "bigint".into()),
        ];
        self.clear(&format!("{keyspace}.{table}"));
        self.row("system_schema.tables", name().into_iter().chain([("id", vec![0; 16])]));

        // A query for this table's columns must not return those of the store.
        let rows = self.rows.entry("system_schema.columns".to_owned()).or_default();
        for row in rows {
            let own = row["keyspace_name"].clone();
            row.entry(KEY).or_insert(own);
        }
        let key = (KEY, frames::with_length(keyspace.as_bytes()));
        self.row("system_schema.columns", name().into_iter().chain(id).chain([key]));
    }

    /// Appends a row to `table`.
    pub fn row(&mut self, table: &str, columns: impl IntoIterator<Item = (&'static str, Cell)>) {
        self.rows.entry(table.to_owned()).or_default().push(columns.into_iter().collect());
    }

    /// Records the protection `off`, without which clients reserve nothing.
    pub fn declare_off(&mut self) {
        let entry = format!("v1 2@{} {} -", Uuid::from_u128(3), Uuid::nil());
        let key = frames::with_length(b"journal/protection");
        self.row(
            "shop.watermarks",
            [(KEY, key), ("lineage", "-".into()), ("watermark", entry.into())],
        );
    }

    /// Adds a row to `lseq_meta`.
    pub fn meta(&mut self, key: &str, value: &str) {
        self.row("shop.lseq_meta", [(KEY, format!("'{key}'").into()), ("value", value.into())]);
    }

    /// Sets `column` in every row of `table`.
    pub fn change(&mut self, table: &str, column: &'static str, cell: &[u8]) {
        for row in self.rows.get_mut(table).unwrap() {
            row.insert(column, cell.to_vec());
        }
    }

    /// Sets the datacenter of a node, wherever this one lists it.
    pub(super) fn set_datacenter(&mut self, host_id: Uuid, name: &str) {
        let is_node =
            |row: &&mut Row| row.get("host_id").is_some_and(|id| id == host_id.as_bytes());
        for row in self.rows.values_mut().flatten().filter(is_node) {
            row.insert("data_center", name.into());
        }
    }

    /// Sets a text column of `system.local`.
    pub fn local(&mut self, column: &'static str, text: &str) {
        self.change("system.local", column, text.as_bytes());
    }

    /// Rejects every statement that contains `text`.
    pub fn refuse(&mut self, text: &str, error: DbError, reason: &'static str) {
        self.refuse_first(usize::MAX, text, error, reason);
    }

    /// Rejects the first `times` statements that contain `text`.
    pub fn refuse_first(&mut self, times: usize, text: &str, error: DbError, reason: &'static str) {
        let remaining = Arc::new(AtomicUsize::new(times));
        self.refusals.push(Refusal { text: text.to_owned(), error, reason, remaining });
    }

    /// Rejects every login.
    pub fn refuse_login(&mut self, reason: &'static str) {
        self.needs_login = true;
        self.login_error = Some(reason);
    }

    /// Adds rows to the settings table, creating it if necessary. Later rows take precedence.
    pub fn settings(&mut self, settings: &[(&str, &str)]) {
        let is_scylladb = self.rows.contains_key("system.config");
        let table = if is_scylladb { "system.config" } else { "system_views.settings" };
        self.rows.entry(table.to_owned()).or_default();
        for &(name, value) in settings {
            self.row(table, [("name", name.into()), ("value", value.into())]);
        }
    }

    /// Makes the node identify itself as a single-shard ScyllaDB.
    pub fn scylladb(&mut self, features: &str) {
        self.supported = vec![
            ("SCYLLA_SHARD", "0"),
            ("SCYLLA_NR_SHARDS", "1"),
            ("SCYLLA_SHARDING_IGNORE_MSB", "12"),
        ];
        self.local("release_version", "3.0.8");
        self.local("supported_features", features);
        self.row("system.versions", [("version", "2026.1.11-0.20260801.1".into())]);
        self.clear("system.config");
        self.clear("system.truncated");
        self.clear("system_schema.scylla_tables");
        self.clear("system_schema.scylla_keyspaces");
    }

    /// Makes the keyspace use tablets.
    pub fn use_tablets(&mut self) {
        let row = [("keyspace_name", "shop".into()), ("initial_tablets", vec![0; 4])];
        self.row("system_schema.scylla_keyspaces", row);
    }

    /// Makes the node a Cassandra 6.0 that describes `table` with these transactional options.
    pub fn transactional_mode(&mut self, table: &str, mode: &str, migration_from: &str) {
        self.local("release_version", "6.0-alpha2");
        let statement = format!(
            "CREATE TABLE shop.{table} (...) WITH comment = ''\n    \
             AND transactional_mode = '{mode}'\n    \
             AND transactional_migration_from = '{migration_from}';"
        );
        let cells = ["shop", "table", table, &statement].map(Cell::from);
        self.row("DESCRIBE", DESCRIBE.into_iter().zip(cells));
    }

    pub(super) fn response(&self, frame: &RequestFrame) -> ResponseFrame {
        let response = |opcode, body| ResponseFrame { flags: 0, opcode, body };
        let error = |error, reason| response(ResponseOpcode::Error, frames::error(&error, reason));
        let Some((cql, _)) = frames::statement(frame) else {
            return match frame.opcode {
                RequestOpcode::Options => {
                    response(ResponseOpcode::Supported, frames::supported(&self.supported))
                }
                RequestOpcode::Startup if self.needs_login => {
                    let class = frames::string("org.apache.cassandra.auth.PasswordAuthenticator");
                    response(ResponseOpcode::Authenticate, class)
                }
                RequestOpcode::AuthResponse => match self.login_error {
                    Some(reason) => error(DbError::AuthenticationError, reason),
                    None => response(ResponseOpcode::AuthSuccess, frames::with_length(&[])),
                },
                _ => response(ResponseOpcode::Ready, Vec::new()),
            };
        };
        if frame.opcode == RequestOpcode::Prepare {
            return response(ResponseOpcode::Result, frames::prepared(cql, self.id_suffix));
        }
        match (self.execute(cql, &frame.body), &self.tablet_hint) {
            (Err((kind, reason)), _) => error(kind, reason),
            (Ok(rows), Some(hosts)) if cql.contains("shop.counters") => {
                let body = [frames::tablet_payload(hosts), rows].concat();
                ResponseFrame {
                    flags: frames::CUSTOM_PAYLOAD,
                    opcode: ResponseOpcode::Result,
                    body,
                }
            }
            (Ok(rows), _) => response(ResponseOpcode::Result, rows),
        }
    }

    fn execute(&self, cql: &str, body: &[u8]) -> Result<Vec<u8>, (DbError, &'static str)> {
        if let Some(refusal) = self.refusals.iter().find(|refusal| refusal.applies_to(cql)) {
            return Err((refusal.error.clone(), refusal.reason));
        }
        let Some(mut select) = Select::parse(cql) else {
            let applied = Select { table: "", columns: vec!["[applied]"] };
            return Ok(frames::rows(&applied, &[vec![Some(vec![1])]]));
        };
        let rows = self.rows.get(select.table).ok_or((DbError::Invalid, "unconfigured table"))?;
        if select.columns == ["*"] {
            select.columns = rows[0].keys().copied().collect();
        }
        // Every table fits in the first page.
        let rows = rows.iter().filter(|_| !cql.contains("> token("));
        let contains = |key: &Cell| body.windows(key.len()).any(|bytes| bytes == key);
        let rows = rows.filter(|row| row.get(KEY).is_none_or(contains));
        let cells = |row| select.columns.iter().map(|column| self.cell(row, column)).collect();
        Ok(frames::rows(&select, &rows.map(cells).collect::<Vec<_>>()))
    }

    fn cell(&self, row: &Row, column: &str) -> Option<Cell> {
        if column == CLOCK {
            return Some(frames::bigint(now_ms() + self.clock_offset_ms));
        }
        if column == NOW {
            const VERSION_1: u64 = 0x1000;
            const VARIANT: u64 = 1 << 63;
            let low_bits = VARIANT | self.run_id.load(Ordering::SeqCst);
            return Some(Uuid::from_u64_pair(VERSION_1, low_bits).into_bytes().into());
        }
        row.get(column.split(" AS ").next()?).cloned()
    }
}

/// Returns the Unix time in milliseconds.
pub fn now_ms() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis().try_into().unwrap()
}
