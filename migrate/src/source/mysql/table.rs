//! Reads the counter, largest ID and fence triggers of a MySQL table.
//!
//! The counter is the table's `AUTO_INCREMENT` value. A closed table generates no IDs, but may
//! store those of the target.

use super::MySql;
use super::dialect::{MySqlDialect, literal, quoted};
use crate::error::Error;
use crate::source::connection::get;
use crate::source::fence::{FenceTriggers, Table};
use crate::source::{Condition, bigint};
use crate::supply::ColumnPath;

/// A fence trigger found in the catalog.
struct InstalledTrigger {
    name: String,
    body: String,
}

impl InstalledTrigger {
    fn refers_to(&self, column: &str) -> bool {
        self.body.contains(&format!("NEW.{}", quoted(column)))
    }
}

impl MySql {
    /// Reads the state of a column's table, and prepares to generate its fence SQL.
    pub(super) async fn table(
        &mut self,
        path: &ColumnPath,
    ) -> Result<(Table, MySqlDialect), Error> {
        let [_, table, column] = path;
        let found = self.triggers_for(path).await?;
        let triggers = FenceTriggers::new(found.iter().map(|trigger| &*trigger.name));
        let state = self.read_table(path, triggers).await?;

        let is_current = found.iter().all(|trigger| trigger.refers_to(column));
        let mut dialect = MySqlDialect::new(path, self.label(table, column), is_current);
        let renamed = self.fences.iter().filter(|(name, on)| on != table && name.ends_with('~'));
        let taken = found.iter().map(|trigger| &trigger.name).chain(renamed.map(|(name, _)| name));
        dialect.taken = taken.map(|name| name.to_lowercase()).collect();
        Ok((state, dialect))
    }

    /// Reads the counter and the largest IDs in one query.
    async fn read_table(
        &mut self,
        path: &ColumnPath,
        triggers: FenceTriggers,
    ) -> Result<Table, Error> {
        let [schema, table, column] = path;
        let largest = format!(
            "SELECT CAST(MAX({}) AS CHAR) FROM {}.{}",
            quoted(column),
            quoted(schema),
            quoted(table)
        );
        // In a closed table, the IDs beyond the boundary came from the target.
        let generated = match triggers.closed_boundary() {
            Some(boundary) => format!("{largest} WHERE {} <= {boundary}", quoted(column)),
            None => largest.clone(),
        };

        // AUTO_INCREMENT can be NULL for a table that has never had a row.
        let sql = format!(
            "SELECT CAST((SELECT COALESCE(t.AUTO_INCREMENT, 1) FROM information_schema.COLUMNS c \
             WHERE {} AND c.COLUMN_NAME = {} AND c.EXTRA LIKE '%auto_increment%') AS CHAR), \
             ({largest}), ({generated}) FROM information_schema.TABLES t WHERE {}",
            is_table(path, "c.TABLE_SCHEMA", "c.TABLE_NAME"),
            literal(column),
            is_table(path, "t.TABLE_SCHEMA", "t.TABLE_NAME")
        );
        let row = self.row(&sql).await?;

        let number = |index| {
            let text: Option<String> = get(&row, index)?;
            text.map(|text| bigint(&text)).transpose()
        };
        let next = number(0)?;
        let largest = number(1)?;
        // `AUTO_INCREMENT` is the next ID, so the last one issued is one less. The server may read
        // it before the rows, in which case a concurrent insert makes the largest row more recent.
        let counter = next.map(|next| next.saturating_sub(1).max(largest.unwrap_or(0)));
        Ok(Table { triggers, counter, largest, largest_generated: number(2)? })
    }

    /// See [`MySqlDialect::temporary_fence`].
    pub(in crate::source) async fn temporary_fence(
        &mut self,
        path: &ColumnPath,
        boundary: i64,
        resume: i64,
    ) -> Result<[String; 2], Error> {
        Ok(self.table(path).await?.1.temporary_fence(boundary, resume))
    }

    /// Returns the conditions that a new row must meet, each as a description and its SQL: the
    /// table's `CHECK` constraints, and the end of its last range partition.
    pub(super) async fn limits(&mut self, path: &ColumnPath) -> Result<Vec<Condition>, Error> {
        let table = is_table(path, "TABLE_SCHEMA", "TABLE_NAME");
        let last = format!(
            "PARTITIONS WHERE {table} AND PARTITION_METHOD LIKE 'RANGE%' ORDER BY \
             PARTITION_ORDINAL_POSITION DESC LIMIT 1"
        );
        let last = self.catalog(["PARTITION_EXPRESSION", "PARTITION_DESCRIPTION"], &last).await?;
        let bounded = last.iter().filter(|[_, end]| !end.contains("MAXVALUE"));
        let bounds = bounded
            .map(|[key, end]| ["its partition bounds".to_owned(), format!("({key}) < ({end})")]);
        let bounds: Vec<_> = bounds.collect();

        let schema = literal(&path[0]);
        // MySQL's view of the constraints has no table name, and includes those that are not
        // enforced.
        let of_table = if self.is_mariadb {
            is_table(path, "CONSTRAINT_SCHEMA", "TABLE_NAME")
        } else {
            format!(
                "CONSTRAINT_SCHEMA = {schema} AND CONSTRAINT_NAME IN (SELECT CONSTRAINT_NAME FROM \
                 information_schema.TABLE_CONSTRAINTS WHERE {table} AND ENFORCED = 'YES')"
            )
        };
        let from = format!("CHECK_CONSTRAINTS WHERE {of_table}");
        let checks = self.catalog(["CONSTRAINT_NAME", "CHECK_CLAUSE"], &from).await?.into_iter();

        // The caller runs these conditions as SQL. The catalog does not preserve the escaping of
        // strings, so any condition with a quote or a semicolon is left out.
        let checks = checks.map(|[name, sql]| [format!("constraint {name}"), sql]);
        Ok(checks.chain(bounds).filter(|[_, sql]| !sql.contains(['\'', ';'])).collect())
    }

    /// Returns the fence triggers of a column. Includes triggers that refer to a renamed or dropped
    /// column: they reject every row, so the next fence must replace them.
    async fn triggers_for(&mut self, path: &ColumnPath) -> Result<Vec<InstalledTrigger>, Error> {
        let sql = format!(
            "SELECT CAST(TRIGGER_NAME AS CHAR), CAST(ACTION_STATEMENT AS CHAR) FROM \
             information_schema.TRIGGERS WHERE {} AND LEFT(TRIGGER_NAME, 5) = 'lseq_'",
            is_table(path, "EVENT_OBJECT_SCHEMA", "EVENT_OBJECT_TABLE")
        );
        let rows = self.rows(&sql).await?;
        let mut found = Vec::new();
        for row in &rows {
            found.push(InstalledTrigger { name: get(row, 0)?, body: get(row, 1)? });
        }

        let column = &path[2];
        if found.iter().all(|trigger| trigger.refers_to(column)) {
            return Ok(found);
        }

        // A trigger that refers to another existing column belongs to that column's fence.
        let sql = format!(
            "SELECT CAST(COLUMN_NAME AS CHAR) FROM information_schema.COLUMNS WHERE {} AND \
             COLUMN_NAME <> {}",
            is_table(path, "TABLE_SCHEMA", "TABLE_NAME"),
            literal(column)
        );
        for row in self.rows(&sql).await? {
            let other: String = get(&row, 0)?;
            found.retain(|trigger| !trigger.refers_to(&other));
        }
        Ok(found)
    }

    /// Returns the suffix for a table's fence trigger names: the table name, extended if a renamed
    /// table still has triggers with that suffix.
    fn label(&self, table: &str, column: &str) -> String {
        let end = |name: &str| {
            let (_, end) = name.strip_prefix("lseq_")?.split_once('_')?;
            let last = end.split_once('_').filter(|(last, _)| last.parse::<i64>().is_ok());
            Some(last.map_or(end, |(_, end)| end).to_owned())
        };

        // Trigger names are case-insensitive.
        let is_taken = |label: &str| {
            let ends = [label.to_lowercase(), format!("{label}.{column}").to_lowercase()];
            let mut others = self.fences.iter().filter(|(_, on)| on != table);
            others.any(|(name, _)| end(name).is_some_and(|end| ends.contains(&end.to_lowercase())))
        };

        let mut label = table.to_owned();
        while is_taken(&label) {
            label.push('~');
        }
        label
    }
}

/// Returns a SQL condition that selects one table. The plain comparison avoids opening every table,
/// and the binary one makes the match case-sensitive.
pub(super) fn is_table(
    [schema, table, _]: &ColumnPath,
    schema_column: &str,
    table_column: &str,
) -> String {
    let schema = literal(schema);
    let table = literal(table);
    format!(
        "{schema_column} = {schema} AND {table_column} = {table} AND BINARY {table_column} = \
         {table}"
    )
}
