//! Guesses the columns that store a sequence's IDs from the names of the cluster's tables.

use std::time::Duration;

use scylla::client::session::Session;

use super::Column;
use super::reader::system_rows;
use super::table::{ColumnSchema, TableSchema};
use crate::store::StoreError;
use crate::values::{ColumnType, SequenceName};

/// The words that follow a table's name in that of its ID, as in `order_id` and `invoice_no`.
const ID_SUFFIXES: [&str; 5] = ["id", "no", "nr", "num", "number"];

/// The endings of a singular and of its plural.
const PLURALS: [(&str, &str); 5] =
    [("", ""), ("", "s"), ("", "es"), ("y", "ies"), ("person", "people")];

/// A column that may store a sequence's IDs.
pub(crate) struct Guess {
    pub(crate) column: Column,
    pub(crate) column_type: ColumnType,
    /// Whether the column is its table's ID, and not possibly a bucket or a foreign key.
    pub(crate) is_certain: bool,
}

/// The columns of one table that may be its ID.
enum IdColumn<'a> {
    Certain(&'a ColumnSchema),
    AnyOf(Vec<&'a ColumnSchema>),
}

/// Returns the likely ID columns of each table that is named like the sequence, in any keyspace.
pub(crate) async fn guess_columns(
    session: &Session,
    name: &SequenceName,
    is_per_key: bool,
    timeout: Duration,
) -> Result<Vec<Guess>, StoreError> {
    let cql = "SELECT keyspace_name, table_name FROM system_schema.tables";
    let tables: Vec<(String, String)> = system_rows(session, cql, &(), timeout).await?;

    let mut guesses = Vec::new();
    for (keyspace, table) in &tables {
        let is_system = keyspace == "system" || keyspace.starts_with("system_");
        let is_name = |text: &str| text.eq_ignore_ascii_case(name.as_str());
        if !is_system && (is_name(table) || is_name(&format!("{keyspace}.{table}"))) {
            let schema = TableSchema::read(session, keyspace, table, timeout).await?;
            guesses.extend(guess_in(keyspace, table, &schema, is_per_key));
        }
    }
    Ok(guesses)
}

fn guess_in(keyspace: &str, table: &str, schema: &TableSchema, is_per_key: bool) -> Vec<Guess> {
    let (found, keys) = if is_per_key {
        let Some((number, keys)) = numbered_by_key(schema) else { return Vec::new() };
        (IdColumn::Certain(number), keys)
    } else {
        (id_column(table, schema), Vec::new())
    };
    let (columns, is_certain) = match found {
        IdColumn::Certain(column) => (vec![column], true),
        IdColumn::AnyOf(columns) => (columns, false),
    };

    let guess = |found: &ColumnSchema| {
        let column = Column::new(keyspace, table, &found.name);
        let column = column.keyed_by(keys.iter().map(|key| &key.name));
        Some(Guess { column, column_type: found.integer_type()?, is_certain })
    };
    columns.into_iter().filter_map(guess).collect()
}

/// Finds the ID among the integers of the primary key.
fn id_column<'a>(table: &str, schema: &'a TableSchema) -> IdColumn<'a> {
    let key = schema.primary_key();
    let integers: Vec<_> = key.iter().copied().filter(|column| column.is_integer()).collect();
    let is_named = |column: &&ColumnSchema| is_id_of(table, &column.name);
    let named: Vec<_> = integers.iter().copied().filter(is_named).collect();

    match (&key[..], &named[..]) {
        ([only], _) if only.is_integer() => IdColumn::Certain(only),
        (_, [only]) => IdColumn::Certain(only),
        (_, [_, ..]) => IdColumn::AnyOf(named),
        ([first, ..], []) if schema.partition_key().len() == 1 && first.is_integer() => {
            IdColumn::AnyOf(integers)
        }
        // A name such as `item_id` or `o_id` may abbreviate that of the table.
        ([.., last], []) if last.is_integer() && !key.iter().any(is_named) => {
            let is_id = plain(&last.name).ends_with("id");
            IdColumn::AnyOf(Vec::from_iter(is_id.then_some(*last)))
        }
        _ => IdColumn::AnyOf(Vec::new()),
    }
}

/// Returns whether a column is named `id`, or after its table, as `order_id` is in `orders`.
fn is_id_of(table: &str, column: &str) -> bool {
    // A table such as `orders_by_customer` holds orders.
    let table = table.to_lowercase();
    let noun = plain(table.split_once("_by_").map_or(&table, |(noun, _)| noun));
    let column = plain(column);

    let is_noun = |stem: &str| has_plural(stem, &noun) || has_plural(&noun, stem);
    column == "id" || ID_SUFFIXES.iter().filter_map(|word| column.strip_suffix(word)).any(is_noun)
}

fn has_plural(singular: &str, plural: &str) -> bool {
    PLURALS.iter().any(|(ending, replacement)| {
        singular.strip_suffix(ending).is_some_and(|stem| plural == format!("{stem}{replacement}"))
    })
}

/// Makes `order_id`, `orderid` and `OrderId` equal.
fn plain(name: &str) -> String {
    name.to_lowercase().replace('_', "")
}

/// Splits a primary key such as `(tenant, number)` into its last column and those before it.
fn numbered_by_key(schema: &TableSchema) -> Option<(&ColumnSchema, Vec<&ColumnSchema>)> {
    let mut keys = schema.primary_key();
    let number = keys.pop().filter(|last| last.is_integer())?;
    let has_keys = !keys.is_empty() && keys.iter().all(|key| key.can_be_key());
    has_keys.then_some((number, keys))
}

#[cfg(test)]
mod tests;
