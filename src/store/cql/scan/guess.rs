//! Guesses the columns that store a sequence's IDs from the names of the cluster's tables.

use std::time::Duration;

use scylla::client::session::Session;

use super::Column;
use super::reader::system_rows;
use super::table::{ColumnSchema, TableSchema};
use crate::store::StoreError;
use crate::values::SequenceName;

/// Returns the likely ID columns of each table that is named like the sequence, in any keyspace.
pub(crate) async fn guess_columns(
    session: &Session,
    name: &SequenceName,
    is_per_key: bool,
    timeout: Duration,
) -> Result<Vec<Column>, StoreError> {
    let cql = "SELECT keyspace_name, table_name FROM system_schema.tables";
    let tables: Vec<(String, String)> = system_rows(session, cql, &(), timeout).await?;

    let mut columns = Vec::new();
    for (keyspace, table) in &tables {
        let is_system = keyspace == "system" || keyspace.starts_with("system_");
        let is_name = |text: &str| text.eq_ignore_ascii_case(name.as_str());
        if is_system || !(is_name(table) || is_name(&format!("{keyspace}.{table}"))) {
            continue;
        }

        let schema = TableSchema::read(session, keyspace, table, timeout).await?;
        let column = |found: &ColumnSchema| Column::new(keyspace, table, &found.name);
        if !is_per_key {
            columns.extend(id_columns(&schema).into_iter().map(column));
        } else if let Some((number, keys)) = numbered_by_key(&schema) {
            columns.push(column(number).keyed_by(keys.iter().map(|key| &key.name)));
        }
    }
    Ok(columns)
}

/// Returns the integer `id` of the primary key. Without one, and if the partition key is a single
/// integer, returns every integer of the primary key, because any of them could be the ID.
fn id_columns(schema: &TableSchema) -> Vec<&ColumnSchema> {
    let mut key = schema.primary_key();
    let has_integer_partitions = schema.partition_key().len() == 1 && key[0].is_integer();
    key.retain(|column| column.is_integer());

    match key.iter().find(|column| column.name.eq_ignore_ascii_case("id")) {
        Some(id) => vec![id],
        None if has_integer_partitions => key,
        None => Vec::new(),
    }
}

/// Splits a primary key such as `(tenant, number)` into its last column and those before it.
fn numbered_by_key(schema: &TableSchema) -> Option<(&ColumnSchema, Vec<&ColumnSchema>)> {
    let mut keys = schema.primary_key();
    let number = keys.pop().filter(|last| last.is_integer())?;
    let has_keys = !keys.is_empty() && keys.iter().all(|key| key.can_be_key());
    has_keys.then_some((number, keys))
}
