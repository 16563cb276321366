//! Combines the sequence and table statements that enforce a limit in PostgreSQL.

use super::check::{Checks, Constraint};
use super::counter::{Bound, State, end_of_type};
use super::{Postgres, counter_path, literal, path};
use crate::direction::Direction;
use crate::error::Error;
use crate::source::connection::get;
use crate::source::{Catalog as _, Limit};
use crate::supply::{ColumnPath, Fence, Supply};

impl Postgres {
    /// Returns the statements that enforce `limit`, or none if it is already enforced.
    pub(super) async fn limit(
        &mut self,
        supply: &Supply,
        fence: Fence,
        limit: Limit,
    ) -> Result<Vec<String>, Error> {
        let mut statements = Vec::new();
        let mut direction = Direction::Ascending;
        if fence == Fence::Table
            && supply.columns.is_empty()
            && !matches!(limit, Limit::Reopen { .. })
        {
            return Err(Error::refused(
                "a table fence needs a column: add `columns` to the plan entry",
            ));
        }
        if let Some(counter) = &supply.counter {
            let path = counter_path(counter);
            let state = self.state(&path).await?;
            direction = state.direction();
            // A table fence leaves the counter unbounded until cutover.
            if fence == Fence::Counter || !matches!(limit, Limit::Fence(_)) {
                statements = state.statements(&path, limit);
            }
        }
        let last = match (fence, limit) {
            (Fence::Counter, _) | (_, Limit::Reopen { .. }) => None,
            (Fence::Table, Limit::Fence(last)) => Some(last),
            // Close the table at its current high-water mark.
            (Fence::Table, Limit::Close(last)) => {
                let stored = self.read(supply).await?.stored;
                Some(direction.nearest(last, stored.unwrap_or(0)))
            }
        };
        for column in &supply.columns {
            let checks = self.checks(column).await?;
            let changes = checks.statements(direction, last);
            if last.is_some() && !changes.is_empty() {
                self.check_table(column).await?;
            }
            statements.extend(changes);
            if let Limit::Close(boundary) = limit
                && last == Some(boundary)
            {
                statements.extend(checks.mark_closed(direction, boundary));
            }
        }
        Ok(statements)
    }

    async fn state(&mut self, path: &str) -> Result<State, Error> {
        let sql = format!(
            "SELECT last_value, is_called, seqincrement, seqcycle, seqtypid::regtype::text AS \
             type, CASE WHEN seqincrement > 0 THEN seqmax ELSE seqmin END AS end_bound, CASE \
             WHEN seqincrement > 0 THEN seqmin ELSE seqmax END AS start_bound, \
             coalesce(obj_description(seqrelid, 'pg_class'), '') AS comment FROM {path}, \
             pg_sequence WHERE seqrelid = {}::regclass",
            literal(path)
        );
        let row = self.row(&sql).await?;
        let increment = get(&row, "seqincrement")?;
        Ok(State {
            last_value: get(&row, "last_value")?,
            is_called: get(&row, "is_called")?,
            increment,
            start: get(&row, "start_bound")?,
            bound: Bound { end: get(&row, "end_bound")?, cycles: get(&row, "seqcycle")? },
            end_of_type: end_of_type(get(&row, "type")?, Direction::of(increment)),
            comment: get(&row, "comment")?,
        })
    }

    /// Rejects foreign tables, which accept constraints but do not enforce them.
    async fn check_table(&mut self, [schema, table, _]: &ColumnPath) -> Result<(), Error> {
        let path = path([schema, table]);
        let sql = format!(
            "SELECT relkind IN ('r', 'p') AS is_local FROM pg_class WHERE oid = {}::regclass",
            literal(&path)
        );
        if get(&self.row(&sql).await?, "is_local")? {
            return Ok(());
        }
        Err(Error::refused(format!(
            "cannot fence {path} because it is not a local table: fence the underlying table \
             manually, then add `accepted = \"...\"` to the plan entry"
        )))
    }

    async fn checks<'c>(&mut self, column: &'c ColumnPath) -> Result<Checks<'c>, Error> {
        let [schema, table, name] = column;
        let sql = format!(
            "SELECT c.conname::text AS name, c.coninhcount > 0 AS inherited, \
             pg_get_constraintdef(c.oid) AS definition, obj_description(c.oid, 'pg_constraint') \
             AS comment FROM pg_constraint c JOIN pg_attribute a ON a.attrelid = c.conrelid AND \
             c.conkey = ARRAY[a.attnum] WHERE c.contype = 'c' AND c.conrelid = {}::regclass AND \
             a.attname = {}",
            literal(&path([schema, table])),
            literal(name)
        );
        let rows = self.rows(&sql).await?;
        let constraints = rows.iter().map(|row| {
            let (name, inherited) = (get(row, "name")?, get(row, "inherited")?);
            Ok(Constraint::new(name, inherited, get(row, "definition")?, get(row, "comment")?))
        });
        Ok(Checks::new(column, constraints.collect::<Result<_, Error>>()?))
    }
}
