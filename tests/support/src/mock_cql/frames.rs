//! Response encoding for version 4 of the CQL native protocol.

use lamport_seq::store::cql::scylla::errors::DbError;
use scylla_proxy::{RequestOpcode, ResponseOpcode};
use uuid::Uuid;

/// A serialized column value.
pub type Cell = Vec<u8>;

/// The frame flag for a body that starts with a custom payload.
pub(super) const CUSTOM_PAYLOAD: u8 = 0x04;
/// The selector for a node's current time.
pub(super) const CLOCK: &str = "toUnixTimestamp(now())";
/// The selector for a new time UUID.
pub(super) const NOW: &str = "now()";
/// The columns of a response to `DESCRIBE`.
pub(super) const DESCRIBE: [&str; 4] = ["keyspace_name", "type", "name", "create_statement"];

// Protocol type codes.
const BIGINT: u16 = 0x02;
const BLOB: u16 = 0x03;
const BOOLEAN: u16 = 0x04;
const INT: u16 = 0x09;
const TIMESTAMP: u16 = 0x0B;
const UUID: u16 = 0x0C;
const TEXT: u16 = 0x0D;
const TIMEUUID: u16 = 0x0F;
const INET: u16 = 0x10;
const DATE: u16 = 0x11;
const LIST: u16 = 0x20;
const MAP: u16 = 0x21;
const SET: u16 = 0x22;
const TUPLE: u16 = 0x31;

pub(super) struct RequestFrame {
    pub(super) opcode: RequestOpcode,
    pub(super) body: Vec<u8>,
}

pub(super) struct ResponseFrame {
    pub(super) flags: u8,
    pub(super) opcode: ResponseOpcode,
    pub(super) body: Vec<u8>,
}

/// Returns the type of a column or selector.
fn type_of(table: &str, column: &str) -> &'static [u16] {
    match column {
        "name" if table == "shop.ceilings" => &[TEXT],
        "created" if table == "shop.ceilings" => &[UUID],
        "ascending" if table == "shop.ceilings" => &[BOOLEAN],
        "stamps" if table == "shop.ceilings" => &[LIST, TUPLE, 3, BIGINT, BIGINT, BIGINT],
        _ if table == "shop.ceilings" => &[BIGINT],
        "value" if table == "shop.counters" => &[BIGINT],
        _ if column.starts_with("WRITETIME(") || column.ends_with("_value") => &[BIGINT],
        _ if column.starts_with("TTL(") => &[INT],
        CLOCK | "fencing_token" | "first" | "given" | "increment_by" | "last" | "last_token"
        | "range_end" | "range_start" => &[BIGINT],
        "row_key" => &[BLOB],
        "[applied]" | "durable_writes" | "retired" | "strict" => &[BOOLEAN],
        "default_time_to_live"
        | "gc_grace_seconds"
        | "gossip_generation"
        | "initial_tablets"
        | "position"
        | "ttl_ms" => &[INT],
        "at" | "created_at" | "repair_time" | "started_at" => &[TIMESTAMP],
        "attempt" | "before_attempt" | "cf_id" | "created" | "host_id" | "id" | "node"
        | "renewal" | "schema_version" | "table_uuid" => &[UUID],
        NOW | "most_recent_commit_at" => &[TIMEUUID],
        "rpc_address" => &[INET],
        "day" => &[DATE],
        "field_names" | "field_types" => &[LIST, TEXT],
        "replicas" => &[LIST, TUPLE, 2, UUID, INT],
        "truncated_at" if table == "system.truncated" => &[TIMESTAMP],
        "truncated_at" => &[MAP, UUID, BLOB],
        "extensions" => &[MAP, TEXT, BLOB],
        "options" | "replication" | "replication_v2" => &[MAP, TEXT, TEXT],
        "columnfamily_names" | "flags" | "successful_ranges" | "tokens" => &[SET, TEXT],
        _ => &[TEXT],
    }
}

/// A parsed SELECT statement. `DESCRIBE` is treated as a read of a table with that name.
#[derive(Default)]
pub(super) struct Select<'a> {
    pub(super) table: &'a str,
    pub(super) columns: Vec<&'a str>,
}

impl<'a> Select<'a> {
    pub(super) fn parse(cql: &'a str) -> Option<Self> {
        if cql.starts_with("DESCRIBE ") {
            return Some(Self { table: "DESCRIBE", columns: DESCRIBE.into() });
        }
        let (columns, rest) = cql.strip_prefix("SELECT ")?.split_once(" FROM ")?;
        let table = rest.split(' ').next()?;
        Some(Self { table, columns: columns.split(", ").collect() })
    }

    /// Encodes the result metadata.
    fn metadata(&self) -> Vec<u8> {
        let mut bytes = [&int(1)[..], &int(self.columns.len()), &table_spec(self.table)].concat();
        for column in &self.columns {
            let alias = column.rsplit(" AS ").next().unwrap();
            bytes.extend(column_spec(alias, type_of(self.table, column)));
        }
        bytes
    }
}

/// Returns the statement text or ID at the start of a request, and the rest of the body.
pub(super) fn statement(frame: &RequestFrame) -> Option<(&str, &[u8])> {
    let (length, rest) = frame.body.split_at(match frame.opcode {
        RequestOpcode::Query | RequestOpcode::Prepare => 4,
        RequestOpcode::Execute => 2,
        _ => return None,
    });
    let length = length.iter().fold(0, |length, byte| length << 8 | usize::from(*byte));
    let (text, rest) = rest.split_at(length);
    Some((std::str::from_utf8(text).unwrap(), rest))
}

/// Encodes a `bigint` or a `timestamp`.
pub fn bigint(number: i64) -> Cell {
    number.to_be_bytes().into()
}

fn int(number: usize) -> [u8; 4] {
    u32::try_from(number).unwrap().to_be_bytes()
}

/// Encodes a string with a two-byte length prefix.
pub(super) fn string(text: &str) -> Vec<u8> {
    let length = u16::try_from(text.len()).unwrap().to_be_bytes();
    [&length, text.as_bytes()].concat()
}

pub(super) fn with_length(bytes: &[u8]) -> Vec<u8> {
    [&int(bytes.len()), bytes].concat()
}

/// Encodes a list or set of strings, or a map with alternating keys and values.
pub fn collection(length: usize, texts: &[&str]) -> Cell {
    let texts = texts.iter().flat_map(|text| with_length(text.as_bytes()));
    int(length).into_iter().chain(texts).collect()
}

/// Encodes the replicas of a tablet, each on shard 0.
pub fn tablet_replicas(hosts: &[Uuid]) -> Cell {
    let replica = |host: &Uuid| with_length(&tuple(&[host.as_bytes(), &int(0)]));
    int(hosts.len()).into_iter().chain(hosts.iter().flat_map(replica)).collect()
}

/// Encodes a custom payload that announces one tablet for all tokens.
pub(super) fn tablet_payload(hosts: &[Uuid]) -> Vec<u8> {
    let tablet = tuple(&[&bigint(i64::MIN), &bigint(i64::MAX), &tablet_replicas(hosts)]);
    [vec![0, 1], string("tablets-routing-v1"), with_length(&tablet)].concat()
}

fn tuple(fields: &[&[u8]]) -> Cell {
    fields.iter().flat_map(|field| with_length(field)).collect()
}

fn table_spec(table: &str) -> Vec<u8> {
    let (keyspace, table) = table.split_once('.').unwrap_or(("keyspace", "table"));
    [string(keyspace), string(table)].concat()
}

fn column_spec(name: &str, codes: &[u16]) -> Vec<u8> {
    string(name).into_iter().chain(codes.iter().flat_map(|code| code.to_be_bytes())).collect()
}

/// Encodes the response to an OPTIONS request.
pub(super) fn supported(options: &[(&str, &str)]) -> Vec<u8> {
    let count = u16::try_from(options.len()).unwrap().to_be_bytes();
    let entries =
        options.iter().flat_map(|(name, value)| [string(name), vec![0, 1], string(value)]);
    count.into_iter().chain(entries.flatten()).collect()
}

/// Encodes an error response.
pub(super) fn error(error: &DbError, reason: &str) -> Vec<u8> {
    let (code, details) = match error {
        DbError::ServerError => (0x0000, Vec::new()),
        DbError::Overloaded => (0x1001, Vec::new()),
        DbError::ConfigError => (0x2300, Vec::new()),
        DbError::AuthenticationError => (0x0100, Vec::new()),
        DbError::Unauthorized => (0x2100, Vec::new()),
        DbError::Invalid => (0x2200, Vec::new()),
        DbError::Unavailable { consistency, required, alive } => {
            let level = (*consistency as u16).to_be_bytes();
            (0x1000, [&level[..], &required.to_be_bytes(), &alive.to_be_bytes()].concat())
        }
        DbError::WriteTimeout { consistency, received, required, write_type } => {
            let level = (*consistency as u16).to_be_bytes();
            let counts = [received.to_be_bytes(), required.to_be_bytes()].concat();
            (0x1100, [&level[..], &counts, &string(write_type.as_str())].concat())
        }
        other => panic!("the mock cannot encode {other:?}"),
    };
    [&int(code)[..], &string(reason), &details].concat()
}

/// Encodes a Rows result.
pub(super) fn rows(select: &Select<'_>, rows: &[Vec<Option<Cell>>]) -> Vec<u8> {
    let cells = rows.iter().flatten().flat_map(|cell| match cell {
        Some(cell) => with_length(cell),
        None => (-1_i32).to_be_bytes().to_vec(),
    });
    let head = [&int(2)[..], &select.metadata(), &int(rows.len())].concat();
    head.into_iter().chain(cells).collect()
}

/// Infers the type of a bind marker from the text before it.
fn marker_type(table: &str, before: &str) -> Vec<u16> {
    match before.split_whitespace().collect::<Vec<_>>()[..] {
        [.., "LIMIT"] => vec![INT],
        [.., column, "IN" | "in"] => [&[LIST], type_of(table, column)].concat(),
        [.., column, _] => type_of(table, column).into(),
        _ => vec![TEXT],
    }
}

/// Returns the columns that an INSERT statement names.
fn inserted_columns(cql: &str) -> Vec<&str> {
    let columns = cql.strip_prefix("INSERT ").and_then(|rest| rest.split(['(', ')']).nth(1));
    columns.map_or_else(Vec::new, |columns| columns.split(", ").collect())
}

/// Encodes a Prepared result whose ID is the statement text plus the node's suffix.
pub(super) fn prepared(cql: &str, id_suffix: &str) -> Vec<u8> {
    let select = Select::parse(cql).unwrap_or_default();
    let count = cql.matches('?').count();
    let inserted = inserted_columns(cql);
    let id = string(&format!("{cql}{id_suffix}"));
    let mut bytes = [&int(4)[..], &id, &int(1), &int(count)].concat();
    // The number of markers in the partition key, and their positions.
    if count == 1 && cql.ends_with("WHERE name = ?") {
        bytes.extend(int(1).into_iter().chain([0, 0]));
    } else {
        bytes.extend(int(0));
    }
    bytes.extend(table_spec(select.table));
    for (index, before) in cql.split('?').take(count).enumerate() {
        let codes = match inserted.get(index) {
            Some(column) => type_of(select.table, column).into(),
            None => marker_type(select.table, before),
        };
        bytes.extend(column_spec("bound", &codes));
    }
    [bytes, select.metadata()].concat()
}
