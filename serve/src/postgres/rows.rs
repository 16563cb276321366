//! Query results, encoded lazily one row at a time.

use lamport_seq::IdRange;

use super::reply::{Formats, Reply};
use super::statement::Column;
use super::value::Value;
use crate::memory::Charge;

/// The unsent rows of a result. Their IDs are already allocated.
pub(crate) struct Rows {
    pub(crate) left: u64,
    /// The number of further rows, whose IDs are allocated only if the client fetches them.
    pub(crate) deferred: u64,
    pub(crate) cells: Vec<Cells>,
    pub(crate) _charge: Option<Charge>,
}

/// The part of a result that a client requests.
#[derive(Clone, Copy)]
pub(crate) struct Fetch {
    /// The [`Rows::deferred`] of the previous fetch, if there was one.
    pub(crate) deferred: Option<u64>,
    pub(crate) max_rows: u64,
}

impl Fetch {
    pub(crate) const ALL: Self = Self { deferred: None, max_rows: u64::MAX };
}

/// The values of one column.
pub(crate) enum Cells {
    Same(Value),
    Each(std::vec::IntoIter<Value>),
    Ids(std::iter::Flatten<std::vec::IntoIter<IdRange>>),
}

impl Cells {
    pub(crate) fn ids(ranges: Vec<IdRange>) -> Self {
        Self::Ids(ranges.into_iter().flatten())
    }

    fn next(&mut self) -> Value {
        match self {
            Self::Same(value) => value.clone(),
            Self::Each(values) => values.next().unwrap_or(Value::Null),
            Self::Ids(ids) => ids.next().map_or(Value::Null, Value::Integer),
        }
    }
}

impl Rows {
    /// Builds a result from materialized rows.
    pub(crate) fn table(width: usize, rows: Vec<Vec<Value>>, charge: Option<Charge>) -> Self {
        let left = rows.len() as u64;
        let mut columns = vec![Vec::with_capacity(rows.len()); width];
        for row in rows {
            columns.iter_mut().zip(row).for_each(|(column, value)| column.push(value));
        }
        let cells = columns.into_iter().map(|column| Cells::Each(column.into_iter()));
        Self { left, deferred: 0, cells: cells.collect(), _charge: charge }
    }

    /// Writes the next row. Returns `false` if none remain.
    pub(crate) fn write(
        &mut self,
        columns: &[Column],
        formats: &Formats,
        reply: &mut Reply<'_>,
    ) -> bool {
        let Some(left) = self.left.checked_sub(1) else { return false };
        self.left = left;
        reply.row(columns, formats, |index| self.cells[index].next());
        true
    }
}
