//! The execution of queries that are not pipelined.
//!
//! The session waits for such a query before it handles the next message.

use std::sync::Arc;

use lamport_seq::{IdRange, SequenceName};

use super::argument::Argument;
use super::cancel::Key;
use super::catalog;
use super::datum::Input;
use super::error::{PgError, RequestError};
use super::message::MAX_MESSAGE_BYTES;
use super::rows::{Cells, Fetch, Rows};
use super::sequences::SessionSequences;
use super::statement::{CatalogQuery, Column, Expression, Query, Source, Table};
use super::value::{Type, Value};
use crate::memory::{Budget, Charge};
use crate::net::Wire;
use crate::shared::Shared;

/// The memory charged per value of a catalog result.
const BYTES_PER_VALUE: usize = 64;

/// Executes the queries of one session.
pub(crate) struct Executor {
    pub(crate) shared: Shared,
    pub(crate) budget: Budget,
    pub(crate) user: Arc<str>,
    pub(crate) database: Arc<str>,
    pub(crate) process: u32,
    pub(crate) sequences: SessionSequences,
}

/// What a result needs, as far as that is known before any ID is allocated.
#[derive(Default)]
struct ResultSize {
    /// The bytes of text in each row.
    row_bytes: usize,
    /// The number of values that come from block views, if there are several rows.
    view_results: u64,
    /// The number of rows whose IDs are allocated only if the client fetches them.
    deferred: u64,
}

impl ResultSize {
    /// Checks the size of a row, and charges the memory that the result will hold.
    fn charge(&self, budget: &Budget) -> Result<Option<Charge>, PgError> {
        if self.row_bytes > MAX_MESSAGE_BYTES {
            return Err(PgError::limit(format!("result row exceeds {MAX_MESSAGE_BYTES} bytes")));
        }

        // IDs from a sequence are held as a few ranges, but each result of a view is its own range.
        let ranges = usize::try_from(self.view_results).unwrap_or(usize::MAX);
        Ok(budget.charge(ranges.saturating_mul(size_of::<IdRange>()), 0)?)
    }
}

impl Executor {
    /// Resets `currval` and `lastval`.
    pub(crate) fn reset_sequences(&mut self) {
        self.sequences = SessionSequences::new(&self.budget);
    }

    /// Executes a query unless a cancel request arrives first.
    pub(crate) async fn rows(
        &mut self,
        wire: &mut Wire,
        key: &Key,
        query: &Query,
        parameters: &[Input],
        fetch: Fetch,
    ) -> Result<Rows, RequestError> {
        let rows = async {
            tokio::select! {
                biased;
                rows = self.execute(query, parameters, fetch) => rows,
                () = key.cancelled() => Err(PgError::canceled()),
            }
        };
        let context = wire.context.clone();
        Ok(wire.wait(context.timed(rows)).await??)
    }

    async fn execute(
        &mut self,
        query: &Query,
        parameters: &[Input],
        fetch: Fetch,
    ) -> Result<Rows, PgError> {
        match &query.source {
            Source::Expressions { items, series } => {
                let count =
                    series.as_ref().map_or(Ok(1), |series| series_length(series, parameters))?;
                let count = fetch.deferred.unwrap_or(count);
                self.expressions(&query.columns, items, count, fetch.max_rows, parameters).await
            }
            Source::CatalogQuery(catalog) => self.catalog(catalog, parameters).await,
        }
    }

    /// Evaluates a select list for `count` rows, of which the client fetches `max_rows` now.
    async fn expressions(
        &mut self,
        columns: &[Column],
        items: &[Expression],
        count: u64,
        max_rows: u64,
        parameters: &[Input],
    ) -> Result<Rows, PgError> {
        // The limit on IDs per request also bounds the rows of a query that takes no IDs.
        if count > 1 {
            let ids_per_row =
                items.iter().filter(|item| matches!(item, Expression::Next(_))).count();
            let checked = self.shared.ids.check(count.saturating_mul(ids_per_row.max(1) as u64));
            checked.map_err(|error| PgError::limit(error.to_string()))?;
        }

        // Check everything that can be checked before any ID is allocated: that each name exists,
        // that its IDs fit the column's type, and that the result fits the memory limit.
        let mut size = ResultSize::default();
        for (column, expression) in columns.iter().zip(items) {
            size.row_bytes += text_bytes(expression, parameters)?;
            let Expression::Next(name) = expression else { continue };

            let target = name.resolve(parameters)?;
            let handle = self.sequences.open(&self.shared.ids, &target).await?;
            let source = self.sequences.source(&handle);
            if source.is_key() {
                // Allocate only the rows that the client fetches now. If it never fetched the rest,
                // they would be a gap in the key's numbers.
                size.deferred = count.saturating_sub(max_rows);
            }
            if count > 1 && source.is_view() {
                size.view_results += count;
            }
            if column.kind == Type::Int4 {
                fits(column.kind, source.position())?;
            }
        }
        let charge = size.charge(&self.budget)?;

        let count = count - size.deferred;
        let mut cells = Vec::with_capacity(items.len());
        for (column, expression) in columns.iter().zip(items) {
            cells.push(self.cells(column.kind, expression, count, parameters).await?);
        }
        Ok(Rows { left: count, deferred: size.deferred, cells, _charge: charge })
    }

    /// Evaluates one column for `count` rows.
    ///
    /// Only `nextval` differs from row to row. Fails if an ID does not fit the column's type
    /// `kind`, because a truncated ID could be a duplicate.
    async fn cells(
        &mut self,
        kind: Type,
        expression: &Expression,
        count: u64,
        parameters: &[Input],
    ) -> Result<Cells, PgError> {
        let ids = &self.shared.ids;
        let value = match expression {
            // Without rows, no ID is needed, and this placeholder is never sent.
            Expression::Next(_) if count == 0 => Value::Null,
            Expression::Next(name) if count == 1 => {
                Value::Integer(self.sequences.next(ids, &*name.resolve(parameters)?).await?)
            }
            Expression::Next(name) => {
                let ranges = self.sequences.many(ids, &*name.resolve(parameters)?, count).await?;
                for range in &ranges {
                    fits(kind, range.first())?;
                    fits(kind, range.last())?;
                }
                return Ok(Cells::ids(ranges));
            }
            Expression::Current(name) => {
                Value::Integer(self.sequences.current(ids, &*name.resolve(parameters)?).await?)
            }
            Expression::Last => Value::Integer(self.sequences.last()?),
            Expression::Constant(value) => value.clone(),
            Expression::Argument(argument) => argument.value(parameters)?,
            Expression::Database => Value::Text(self.database.clone()),
            Expression::User => Value::Text(self.user.clone()),
            Expression::Process => Value::Integer(self.process.into()),
        };

        if let Value::Integer(id) = value {
            fits(kind, id)?;
        }
        Ok(Cells::Same(value))
    }

    async fn catalog(&self, catalog: &CatalogQuery, parameters: &[Input]) -> Result<Rows, PgError> {
        let filter = catalog.filter(parameters)?;
        let mut table = match catalog.table {
            Table::Empty => Vec::new(),
            Table::Settings => catalog::settings().collect(),
            Table::Types => catalog::types().collect(),
            Table::Sequences => self.sequences(filter.sequence_name()).await?,
        };
        table.retain(|row| filter.matches(row));
        let width = catalog.fields.len();
        // The charge for the statement covers one row.
        let row_bytes = width * BYTES_PER_VALUE;
        let charge = self.budget.charge(table.len().saturating_mul(row_bytes), row_bytes)?;
        Ok(Rows::table(width, table.iter().map(|row| catalog.project(row)).collect(), charge))
    }

    /// Returns the rows for sequences and block views, sorted by name. With a `name`, reads only
    /// the sequence that it refers to.
    async fn sequences(&self, name: Option<&Value>) -> Result<Vec<Vec<Value>>, PgError> {
        let views = &self.shared.config.options.views;
        let listed = match name {
            None => self.shared.ids.list(usize::MAX).await,
            Some(Value::Text(name)) => {
                // A view has no row in the store, so read the sequence that it is based on.
                let view = views.iter().find(|view| view.name.as_str() == &**name);
                let name = view.map_or(&**name, |view| view.sequence.as_str());
                self.shared.ids.list_named(SequenceName::try_from(name).ok().as_slice()).await
            }
            // A value that is not text, such as NULL, matches no name.
            Some(_) => Ok(Vec::new()),
        };

        let mut rows = Vec::new();
        for info in listed.map_err(|error| PgError::from_allocation("sequences", &error))? {
            for view in views.iter().filter(|view| view.sequence == info.name) {
                let row = catalog::sequence(&self.database, &info, Some(view));
                rows.push((view.name.clone(), row));
            }
            // As in `nextval`, a block view shadows a sequence of the same name.
            if !views.iter().any(|view| view.name == info.name) {
                let row = catalog::sequence(&self.database, &info, None);
                rows.push((info.name, row));
            }
        }

        rows.sort_by(|(one, _), (other, _)| one.cmp(other));
        Ok(rows.into_iter().map(|(_, row)| row).collect())
    }
}

/// Returns the length of the text that the client has supplied as the value of a column.
fn text_bytes(expression: &Expression, parameters: &[Input]) -> Result<usize, PgError> {
    Ok(match expression {
        Expression::Constant(Value::Text(text)) => text.len(),
        Expression::Argument(argument) => {
            argument.evaluate(parameters)?.map_or(0, |datum| datum.text.len())
        }
        _ => 0,
    })
}

/// Checks that an ID fits the requested type. Truncating it would produce a duplicate.
fn fits(kind: Type, id: i64) -> Result<(), PgError> {
    if kind == Type::Int4 && i32::try_from(id).is_err() {
        return Err(PgError::new("22003", format!("ID {id} is out of range for type integer")));
    }
    Ok(())
}

/// Returns the number of rows in an inclusive `generate_series` range.
fn series_length(series: &[Argument; 2], parameters: &[Input]) -> Result<u64, PgError> {
    let bound = |argument: &Argument| {
        let bound = argument.value(parameters)?.integer().map(i128::from);
        bound.ok_or_else(|| PgError::new("22P02", "generate_series bound is not an integer"))
    };
    let from = bound(&series[0])?;
    let to = bound(&series[1])?;
    Ok(u64::try_from((to - from + 1).max(0)).unwrap_or(u64::MAX))
}
