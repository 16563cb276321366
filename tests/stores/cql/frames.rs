//! Response encoding for version 4 of the CQL native protocol.

/// A serialized column value.
pub(super) type Cell = Vec<u8>;

/// Protocol type codes.
const BOOLEAN: &[u16] = &[0x04];
const INT: &[u16] = &[0x09];
const UUID: &[u16] = &[0x0C];
const TEXT: &[u16] = &[0x0D];
const INET: &[u16] = &[0x10];
const LIST_OF_TEXT: &[u16] = &[0x20, 0x0D];
const MAP_OF_TEXT: &[u16] = &[0x21, 0x0D, 0x0D];
const SET_OF_TEXT: &[u16] = &[0x22, 0x0D];

/// Returns the type of a system table column.
fn type_of(column: &str) -> &'static [u16] {
    match column {
        "durable_writes" => BOOLEAN,
        "default_time_to_live" | "initial_tablets" | "position" => INT,
        "host_id" | "id" | "schema_version" => UUID,
        "rpc_address" => INET,
        "field_names" | "field_types" => LIST_OF_TEXT,
        "replication" => MAP_OF_TEXT,
        "flags" | "tokens" => SET_OF_TEXT,
        _ => TEXT,
    }
}

/// A parsed SELECT statement.
pub(super) struct Select<'a> {
    pub(super) table: &'a str,
    pub(super) columns: Vec<&'a str>,
}

impl<'a> Select<'a> {
    pub(super) fn parse(cql: &'a str) -> Option<Self> {
        let (columns, rest) = cql.strip_prefix("SELECT ")?.split_once(" FROM ")?;
        let table = rest.split(' ').next()?;
        Some(Self { table, columns: columns.split(", ").collect() })
    }
}

fn int(number: usize) -> [u8; 4] {
    u32::try_from(number).unwrap().to_be_bytes()
}

/// Encodes a string with a two-byte length prefix.
pub(super) fn string(text: &str) -> Vec<u8> {
    let length = u16::try_from(text.len()).unwrap().to_be_bytes();
    [&length, text.as_bytes()].concat()
}

fn with_length(bytes: &[u8]) -> Vec<u8> {
    [&int(bytes.len()), bytes].concat()
}

/// Encodes a list or set of strings, or a map with alternating keys and values.
pub(super) fn collection(length: usize, texts: &[&str]) -> Cell {
    let texts = texts.iter().flat_map(|text| with_length(text.as_bytes()));
    int(length).into_iter().chain(texts).collect()
}

fn options(of: &[u16]) -> impl Iterator<Item = u8> {
    of.iter().flat_map(|option| option.to_be_bytes())
}

/// Encodes a global table spec followed by the column names and types.
fn column_specs(columns: &[&str]) -> Vec<u8> {
    let columns =
        columns.iter().flat_map(|name| string(name).into_iter().chain(options(type_of(name))));
    [string("keyspace"), string("table")].concat().into_iter().chain(columns).collect()
}

/// Encodes a Rows result.
pub(super) fn rows(columns: &[&str], rows: &[Vec<Option<Cell>>]) -> Vec<u8> {
    let cells = rows.iter().flatten().flat_map(|cell| match cell {
        Some(cell) => with_length(cell),
        None => (-1_i32).to_be_bytes().to_vec(),
    });
    let head = [int(2), int(1), int(columns.len())].concat();
    let body = [head, column_specs(columns), int(rows.len()).to_vec()].concat();
    body.into_iter().chain(cells).collect()
}

/// Encodes a Prepared result whose ID is the statement text plus the node's suffix.
pub(super) fn prepared(cql: &str, id_suffix: &str) -> Vec<u8> {
    let count = cql.matches('?').count();
    let bound_type = if cql.to_lowercase().contains(" in ?") { LIST_OF_TEXT } else { TEXT };
    let bound = (0..count).flat_map(|_| string("bound").into_iter().chain(options(bound_type)));
    let tables = [string("keyspace"), string("table")].concat();
    let head = [
        &int(4)[..],
        &string(&format!("{cql}{id_suffix}")),
        &int(1),
        &int(count),
        &int(0),
        &tables,
    ]
    .concat();
    let columns = Select::parse(cql).map(|select| select.columns).unwrap_or_default();
    let result = [&int(1)[..], &int(columns.len()), &column_specs(&columns)].concat();
    head.into_iter().chain(bound).chain(result).collect()
}
