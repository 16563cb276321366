//! ID counters, the columns they feed, and the ways to fence them.

use std::fmt;

/// The schema and name of a sequence object in the source.
pub type CounterPath = [String; 2];
/// The schema, table and name of a column in the source.
pub type ColumnPath = [String; 3];

/// One ID space in the source: a counter and the columns that store its IDs. Either can be absent.
///
/// The counter generates the IDs. It is a sequence object, the `AUTO_INCREMENT` value of a table,
/// or a table in which the application keeps its next ID. For example, the PostgreSQL sequence
/// `orders_id_seq` and the column `orders.id` that it fills form one supply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Supply {
    /// The sequence object, or `None` if there is none, as with `AUTO_INCREMENT`.
    pub counter: Option<CounterPath>,
    /// The ID columns. Empty if only application code uses the counter.
    pub columns: Vec<ColumnPath>,
}

impl Supply {
    /// Returns the supply of a column that has no known sequence object.
    pub(crate) fn of(column: ColumnPath) -> Self {
        Self { counter: None, columns: vec![column] }
    }

    /// Returns the counter alone.
    pub(crate) fn without_columns(&self) -> Self {
        Self { counter: self.counter.clone(), columns: Vec::new() }
    }

    /// Returns the columns alone.
    pub(crate) fn without_counter(&self) -> Self {
        Self { counter: None, columns: self.columns.clone() }
    }

    /// Returns the paths of the counter and of every column.
    pub(crate) fn paths(&self) -> impl Iterator<Item = &[String]> {
        let columns = self.columns.iter().map(|column| &column[..]);
        self.counter.iter().map(|counter| &counter[..]).chain(columns)
    }

    /// Returns whether the supplies have a counter or column in common.
    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        self.paths().any(|path| other.paths().any(|own| own == path))
    }

    /// Returns whether this supply includes the counter and all columns of `found`.
    pub(crate) fn covers(&self, found: &Self) -> bool {
        let counter = found.counter.is_none() || found.counter == self.counter;
        counter && found.columns.iter().all(|column| self.columns.contains(column))
    }
}

impl fmt::Display for Supply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.columns[..], &self.counter) {
            ([], Some(counter)) => f.write_str(&dotted(counter)),
            (columns, _) => {
                let columns: Vec<String> = columns.iter().map(|column| dotted(column)).collect();
                f.write_str(&columns.join(", "))
            }
        }
    }
}

/// Formats a path for display, omitting the empty schema of a source that has none.
pub(crate) fn dotted(path: &[String]) -> String {
    let parts: Vec<&str> =
        path.iter().map(String::as_str).filter(|part| !part.is_empty()).collect();
    parts.join(".")
}

/// How the source is prevented from issuing IDs beyond the boundary.
///
/// [`Fence::Counter`] allows explicit IDs, so a table can stay in the source while its rows use
/// target IDs. [`Fence::Table`] rejects those rows too.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Fence {
    /// Limits the counter. Sufficient only if nothing else in the database generates the IDs.
    #[default]
    Counter,
    /// Also rejects every row with an ID beyond the boundary, however the ID was generated.
    Table,
}
