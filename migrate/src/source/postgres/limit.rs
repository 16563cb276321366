//! What has to be run for a limit: on the counter, on the tables, or on both.

use super::check::{Checks, Constraint};
use super::counter::{Bound, State, end_of_type};
use super::{Postgres, counter_path, literal, path};
use crate::direction::Direction;
use crate::error::Error;
use crate::source::connection::get;
use crate::source::{Catalog as _, Limit};
use crate::supply::{ColumnPath, Fence, Supply};

impl Postgres {
    /// The statements that bring `limit` about; none if it holds already.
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
                "it has no column whose table could refuse ids: name its `columns` in the plan",
            ));
        }
        if let Some(counter) = &supply.counter {
            let path = counter_path(counter);
            let state = self.state(&path).await?;
            direction = state.direction();
            // Where the table refuses the ids, its counter may go on as far as it likes.
            if fence == Fence::Counter || !matches!(limit, Limit::Fence(_)) {
                statements = state.statements(&path, limit);
            }
        }
        let last = match (fence, limit) {
            (Fence::Counter, _) | (_, Limit::Reopen { .. }) => None,
            (Fence::Table, Limit::Fence(last)) => Some(last),
            // It takes no row any more beyond those that it has.
            (Fence::Table, Limit::Close(last)) => {
                let stored = self.read(supply).await?.stored;
                Some(direction.nearest(last, stored.unwrap_or(0)))
            }
        };
        for column in &supply.columns {
            let checks = self.checks(column).await?;
            let own = checks.statements(direction, last);
            if last.is_some() && !own.is_empty() {
                self.check_table(column).await?;
            }
            statements.extend(own);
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
            "SELECT last_value, is_called, seqincrement, seqcycle, seqtypid::regtype::text, \
             CASE WHEN seqincrement > 0 THEN seqmax ELSE seqmin END, \
             CASE WHEN seqincrement > 0 THEN seqmin ELSE seqmax END, \
             coalesce(obj_description(seqrelid, 'pg_class'), '') \
             FROM {path}, pg_sequence WHERE seqrelid = {}::regclass",
            literal(path)
        );
        let row = self.row(&sql).await?;
        let increment = get(&row, 2)?;
        Ok(State {
            last_value: get(&row, 0)?,
            is_called: get(&row, 1)?,
            increment,
            start: get(&row, 6)?,
            bound: Bound { end: get(&row, 5)?, cycles: get(&row, 3)? },
            end_of_type: end_of_type(get(&row, 4)?, Direction::of(increment)),
            comment: get(&row, 7)?,
        })
    }

    /// A foreign table takes a constraint, and does not keep to it.
    async fn check_table(&mut self, [schema, table, _]: &ColumnPath) -> Result<(), Error> {
        let path = path([schema, table]);
        let sql = format!(
            "SELECT relkind IN ('r', 'p') FROM pg_class WHERE oid = {}::regclass",
            literal(&path)
        );
        if get(&self.row(&sql).await?, 0)? {
            return Ok(());
        }
        Err(Error::refused(format!(
            "the rows of {path} are elsewhere, so it can't refuse any: see to them there, and write `accepted = \"...\"`"
        )))
    }

    async fn checks<'c>(&mut self, column: &'c ColumnPath) -> Result<Checks<'c>, Error> {
        let [schema, table, name] = column;
        let sql = format!(
            "SELECT c.conname::text AS name, c.coninhcount > 0 AS inherited, pg_get_constraintdef(c.oid) AS definition, obj_description(c.oid, 'pg_constraint') AS comment FROM pg_constraint c \
             JOIN pg_attribute a ON a.attrelid = c.conrelid AND c.conkey = ARRAY[a.attnum] \
             WHERE c.contype = 'c' AND c.conrelid = {}::regclass AND a.attname = {}",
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
