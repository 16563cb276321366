//! Reads the schema of an application's table.

use std::time::Duration;

use scylla::client::session::Session;

use super::column::Column;
use super::reader::system_rows;
use crate::store::cql::tables::quoted;
use crate::store::{StoreError, refused};
use crate::values::ColumnType;

/// The CQL types of key columns, which have one conventional text form.
const KEY_TYPES: [&str; 9] =
    ["text", "ascii", "uuid", "timeuuid", "date", "tinyint", "smallint", "int", "bigint"];

/// The columns of a table. A table that does not exist has none.
pub(super) struct TableSchema {
    columns: Vec<ColumnSchema>,
}

pub(super) struct ColumnSchema {
    /// The column's index within the partition key or the clustering key.
    position: i32,
    pub(super) name: String,
    kind: String,
    cql_type: String,
}

impl ColumnSchema {
    /// Returns the column's type, if it is an integer.
    pub(super) fn integer_type(&self) -> Option<ColumnType> {
        ColumnType::ALL.into_iter().find(|integer| integer.name() == self.cql_type)
    }

    pub(super) fn is_integer(&self) -> bool {
        self.integer_type().is_some()
    }

    /// Returns whether the column can supply a part of a key of a per-key sequence.
    pub(super) fn can_be_key(&self) -> bool {
        KEY_TYPES.contains(&self.cql_type.as_str())
    }
}

impl TableSchema {
    pub(super) async fn read(
        session: &Session,
        keyspace: &str,
        table: &str,
        timeout: Duration,
    ) -> Result<Self, StoreError> {
        let cql = "SELECT position, column_name, kind, type FROM system_schema.columns \
                   WHERE keyspace_name = ? AND table_name = ?";
        system_rows(session, cql, &(keyspace, table), timeout).await.map(Self::from_rows)
    }

    /// Takes the position, name, kind and type of each column.
    pub(super) fn from_rows(rows: Vec<(i32, String, String, String)>) -> Self {
        let mut columns = Vec::new();
        for (position, name, kind, cql_type) in rows {
            columns.push(ColumnSchema { position, name, kind, cql_type });
        }
        columns.sort_by_key(|column| column.position);
        Self { columns }
    }

    /// Returns the type of `column`. Fails unless it is an integer, and its key columns are usable.
    pub(super) fn check(&self, column: &Column) -> Result<ColumnType, StoreError> {
        let integers = ColumnType::ALL.map(ColumnType::name);
        let index = self.require_type(column, &column.name, &integers, "is not an integer")?;
        for key in &column.keys {
            self.require_type(column, key, &KEY_TYPES, "cannot be part of a key")?;
        }
        Ok(ColumnType::ALL[index])
    }

    /// Returns the index of a column's type in `types`. Any other type is reported as `problem`.
    fn require_type(
        &self,
        scanned: &Column,
        name: &str,
        types: &[&str],
        problem: &str,
    ) -> Result<usize, StoreError> {
        let column = Column::new(&scanned.keyspace, &scanned.table, name);
        let Some(found) = self.columns.iter().find(|found| found.name == name) else {
            let hint = "check the spelling; names with uppercase letters need double quotes";
            return Err(refused(format!("column {column} does not exist")).with_hint(hint));
        };

        let cql_type = &found.cql_type;
        types.iter().position(|supported| supported == cql_type).ok_or_else(|| {
            refused(format!("column {column} {problem}: its type is {cql_type}"))
                .with_hint(format!("supported types: {}", types.join(", ")))
        })
    }

    /// Returns the quoted names of the partition key's columns, in order.
    pub(super) fn partition_key(&self) -> Vec<String> {
        self.of_kind("partition_key").map(|column| quoted(&column.name)).collect()
    }

    /// Returns the columns of the partition key and then the clustering columns, in order.
    pub(super) fn primary_key(&self) -> Vec<&ColumnSchema> {
        self.of_kind("partition_key").chain(self.of_kind("clustering")).collect()
    }

    fn of_kind(&self, kind: &'static str) -> impl Iterator<Item = &ColumnSchema> {
        self.columns.iter().filter(move |column| column.kind == kind)
    }
}
