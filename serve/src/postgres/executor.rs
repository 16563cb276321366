//! Query execution, the only step of the PostgreSQL protocol that allocates IDs.

use super::cancel::Key;
use super::catalog;
use super::error::{PgError, RequestError};
use super::rows::{Cells, Rows};
use super::sequences::SessionSequences;
use super::statement::{Argument, CatalogQuery, Column, Expression, Query, Source, Table};
use super::value::{Type, Value};
use crate::net::Wire;
use crate::shared::Shared;

/// Executes the queries of one session.
pub(crate) struct Executor {
    pub(crate) shared: Shared,
    pub(crate) user: String,
    pub(crate) database: String,
    pub(crate) process: u32,
    pub(crate) sequences: SessionSequences,
}

impl Executor {
    /// Executes a query unless a cancel request arrives first.
    pub(crate) async fn rows(
        &mut self,
        wire: &mut Wire,
        key: &Key,
        query: &Query,
        parameters: &[Value],
    ) -> Result<Rows, RequestError> {
        let rows = async {
            tokio::select! {
                biased;
                rows = self.execute(query, parameters) => rows,
                () = key.cancelled() => {
                    Err(PgError::new("57014", "canceling statement due to user request"))
                }
            }
        };
        Ok(wire.wait(rows).await??)
    }

    async fn execute(&mut self, query: &Query, parameters: &[Value]) -> Result<Rows, PgError> {
        match &query.source {
            Source::Expressions { items, series } => {
                let count =
                    series.as_ref().map_or(Ok(1), |series| series_length(series, parameters))?;
                self.expressions(&query.columns, items, count, parameters).await
            }
            Source::CatalogQuery(catalog) => {
                let rows = self.catalog(catalog, parameters).await?;
                Ok(Rows::table(query.columns.len(), rows))
            }
        }
    }

    async fn expressions(
        &mut self,
        columns: &[Column],
        items: &[Expression],
        count: u64,
        parameters: &[Value],
    ) -> Result<Rows, PgError> {
        if count > 1 {
            let cells = count.saturating_mul(items.len() as u64);
            let checked = self.shared.ids.check(cells);
            checked.map_err(|error| PgError::limit(error.to_string()))?;
        }
        // Resolve every name first, so that an unknown one fails before any ID is allocated.
        for (column, expression) in columns.iter().zip(items) {
            if let Expression::Next(name) = expression {
                let name = name.of(parameters)?;
                self.sequences.open(&self.shared, &name).await?;
                if column.kind == Type::Int4 {
                    self.sequences.position(&name).map_or(Ok(()), |id| fits(column.kind, id))?;
                }
            }
        }
        let mut cells = Vec::with_capacity(items.len());
        for (column, expression) in columns.iter().zip(items) {
            cells.push(self.cells(column.kind, expression, count, parameters).await?);
        }
        Ok(Rows { left: count, cells })
    }

    async fn cells(
        &mut self,
        kind: Type,
        expression: &Expression,
        count: u64,
        parameters: &[Value],
    ) -> Result<Cells, PgError> {
        let value = match expression {
            Expression::Next(_) if count == 0 => Value::Null,
            Expression::Next(name) if count == 1 => {
                Value::Integer(self.sequences.next(&self.shared, &name.of(parameters)?).await?)
            }
            Expression::Next(name) => {
                let ranges =
                    self.sequences.many(&self.shared, &name.of(parameters)?, count).await?;
                let ends = ranges.iter().flat_map(|range| [range.first(), range.last()]);
                ends.into_iter().try_for_each(|id| fits(kind, id))?;
                return Ok(Cells::ids(ranges));
            }
            Expression::Current(name) => {
                Value::Integer(self.sequences.current(&self.shared, &name.of(parameters)?).await?)
            }
            Expression::Last => Value::Integer(self.sequences.last()?),
            Expression::Argument(argument) => argument.of(parameters).clone(),
            Expression::Database => self.database.as_str().into(),
            Expression::User => self.user.as_str().into(),
            Expression::Process => Value::Integer(self.process.into()),
        };
        if let Value::Integer(id) = value {
            fits(kind, id)?;
        }
        Ok(Cells::Same(value))
    }

    async fn catalog(
        &self,
        catalog: &CatalogQuery,
        parameters: &[Value],
    ) -> Result<Vec<Vec<Value>>, PgError> {
        let project = |row: Vec<Value>| catalog.project(&row, parameters);
        Ok(match catalog.table {
            Table::Empty => Vec::new(),
            Table::Settings => catalog::settings().filter_map(project).collect(),
            Table::Types => catalog::types().filter_map(project).collect(),
            Table::Sequences => self.sequences().await?.into_iter().filter_map(project).collect(),
        })
    }

    /// Returns the rows for sequences and block views, sorted by name.
    async fn sequences(&self) -> Result<Vec<Vec<Value>>, PgError> {
        let views = &self.shared.options.views;
        let listed = self.shared.ids.list(usize::MAX).await;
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

/// Checks that an ID fits the requested type. Truncating it would produce a duplicate.
fn fits(kind: Type, id: i64) -> Result<(), PgError> {
    if kind == Type::Int4 && i32::try_from(id).is_err() {
        return Err(PgError::new("22003", format!("ID {id} is out of range for type integer")));
    }
    Ok(())
}

/// Returns the number of rows in an inclusive `generate_series` range.
fn series_length(series: &[Argument; 2], parameters: &[Value]) -> Result<u64, PgError> {
    let bound = |argument: &Argument| {
        let bound = argument.of(parameters).integer().map(i128::from);
        bound.ok_or_else(|| PgError::new("22P02", "generate_series bound is not an integer"))
    };
    let (from, to) = (bound(&series[0])?, bound(&series[1])?);
    Ok(u64::try_from((to - from + 1).max(0)).unwrap_or(u64::MAX))
}
