//! Combines the sequence and table statements that enforce a `Limit` in PostgreSQL.
//!
//! A counter fence ends the sequence at the boundary. A table fence adds a `CHECK` constraint to
//! each column.

use super::check::{Checks, Constraint};
use super::counter::{Bound, State, end_of_type};
use super::{Postgres, counter_path, literal, path};
use crate::direction::Direction;
use crate::error::Error;
use crate::source::connection::get;
use crate::source::{Batch, Catalog as _, Gap, Limit};
use crate::supply::{ColumnPath, CounterPath, Fence, Supply};

impl Postgres {
    /// Returns the statements that enforce `limit`, or none if it is already enforced.
    pub(super) async fn limit(
        &mut self,
        supply: &Supply,
        fence: Fence,
        limit: Limit,
        gaps: &[Gap],
    ) -> Result<Vec<Batch>, Error> {
        let mut batches = Vec::new();
        let mut direction = Direction::Ascending;
        if let Some(counter) = &supply.counter {
            let path = counter_path(counter);
            let state = self.state(&path).await?;
            direction = state.direction();
            let statements = match fence {
                Fence::Counter => state.statements(&path, limit),
                Fence::Table => state.statements_with_table_fence(&path, limit),
            };
            batches.push(Batch::new(counter, statements));
        }

        // The last ID that the tables may accept, or `None` if they are to have no fence.
        let last = match (fence, limit) {
            (Fence::Counter, _) | (_, Limit::Reopen { .. }) => None,
            (Fence::Table, Limit::Fence(last) | Limit::Extend { boundary: last, .. }) => Some(last),
            // Close the tables at their furthest stored ID, or at 0 if they are empty.
            (Fence::Table, Limit::Close(last)) => {
                let stored = self.read(supply).await?.stored;
                Some(direction.nearest(last, stored.unwrap_or(0)))
            }
        };

        for column in &supply.columns {
            // A view or a foreign table cannot enforce a constraint.
            let Some(mut checks) = self.checks(column).await? else { continue };
            checks.gaps = gaps;
            let mut statements = match (limit, last) {
                (Limit::Extend { .. }, Some(last)) => checks.replace(direction, last),
                _ => checks.statements(direction, last),
            };

            // When the source moves on to new IDs, the seal from a cutover has to go. So do copies
            // of the old fence on other tables, which would reject those IDs.
            if matches!(limit, Limit::Reopen { .. } | Limit::Extend { .. }) {
                statements.extend(checks.unseal());
                statements.extend(self.drop_copies(column, supply).await?);
            }
            // Without a label, a table that is closed exactly at its boundary would look merely
            // fenced.
            if let Limit::Close(boundary) = limit
                && last == Some(boundary)
            {
                statements.extend(checks.label_closed(direction, boundary));
            }
            batches.push(Batch::new(column, statements));
        }
        Ok(batches)
    }

    /// See [`State::seal`].
    pub(in crate::source) async fn seal_sequence(
        &mut self,
        counter: &CounterPath,
        boundary: i64,
    ) -> Result<(Vec<String>, [i64; 2]), Error> {
        let path = counter_path(counter);
        Ok(self.state(&path).await?.seal(&path, boundary))
    }

    async fn state(&mut self, path: &str) -> Result<State, Error> {
        let sql = format!(
            "SELECT last_value, is_called, seqincrement, seqcycle, seqtypid::regtype::text AS \
             type, CASE WHEN seqincrement > 0 THEN seqmax ELSE seqmin END AS end_bound, CASE \
             WHEN seqincrement > 0 THEN seqmin ELSE seqmax END AS start_bound, seqstart, \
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
            restart: get(&row, "seqstart")?,
            bound: Bound { end: get(&row, "end_bound")?, cycles: get(&row, "seqcycle")? },
            end_of_type: end_of_type(get(&row, "type")?, Direction::of(increment)),
            comment: get(&row, "comment")?,
        })
    }

    /// Rejects views, and tables with a foreign table at or below them. A foreign table accepts
    /// constraints but does not enforce them.
    pub(super) async fn check_table(
        &mut self,
        [schema, table, _]: &ColumnPath,
    ) -> Result<(), Error> {
        let path = path([schema, table]);
        let sql = format!(
            "WITH RECURSIVE tree AS (SELECT {}::regclass::oid AS oid UNION SELECT inhrelid FROM \
             pg_inherits, tree WHERE inhparent = tree.oid) SELECT oid::regclass::text AS name \
             FROM tree JOIN pg_class USING (oid) WHERE relkind NOT IN ('r', 'p') LIMIT 1",
            literal(&path)
        );

        let Some(row) = self.rows(&sql).await?.pop() else { return Ok(()) };
        let other: String = get(&row, "name")?;
        Err(Error::refused(format!(
            "cannot fence {path} because {other} is not a local table: fence the underlying table \
             manually, then add `accepted = \"...\"` to the plan entry"
        )))
    }

    /// Reads the `CHECK` constraints that fence a column. Returns `None` for a column of a view or
    /// foreign table, which cannot enforce them.
    pub(super) async fn checks<'c>(
        &mut self,
        column: &'c ColumnPath,
    ) -> Result<Option<Checks<'c>>, Error> {
        let [schema, table, name] = column;
        let sql = format!(
            "SELECT t.typcategory = 'S' AS is_text, r.relkind IN ('r', 'p') AS is_local, \
             c.conname::text AS name, c.coninhcount > 0 AS inherited, \
             pg_get_constraintdef(c.oid) AS definition, obj_description(c.oid, 'pg_constraint') \
             AS comment FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid JOIN pg_class r \
             ON r.oid = a.attrelid LEFT JOIN pg_constraint c ON c.conrelid = {table}::regclass \
             AND c.contype = 'c' AND c.conkey = ARRAY[a.attnum] WHERE a.attrelid = \
             {table}::regclass AND a.attname = {}",
            literal(name),
            table = literal(&path([schema, table])),
        );
        let rows = self.rows(&sql).await?;
        let first = rows.first().ok_or_else(|| {
            Error::refused(format!("{} has no column {name}", path([schema, table])))
        })?;

        let mut constraints = Vec::new();
        for row in &rows {
            // For a column without constraints, the outer join yields one row without a name.
            let Some(name) = get(row, "name")? else { continue };
            let inherited = get(row, "inherited")?;
            let definition = get(row, "definition")?;
            constraints.push(Constraint::new(name, inherited, definition, get(row, "comment")?));
        }

        let checks = Checks::new(column, get(first, "is_text")?, constraints);
        Ok(get::<_, bool>(first, "is_local")?.then_some(checks))
    }
}
