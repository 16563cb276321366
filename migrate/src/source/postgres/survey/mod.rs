//! What PostgreSQL's catalogue tells of its sequences and keys, and what stops the ids of each.

mod catalog;
mod column;
mod default;
mod trigger;

use std::collections::{BTreeMap, BTreeSet};

use sqlx::postgres::PgRow;

use self::catalog::{COLUMNS, PARENTS, SEQUENCES, TRIGGERS};
use self::column::{Column, Maker};
use self::trigger::Trigger;
use super::Postgres;
use super::counter::end_of_type;
use crate::direction::Direction;
use crate::error::Error;
use crate::source::connection::get;
use crate::source::triggers::undecided;
use crate::source::written::Value;
use crate::source::{Found, Survey};
use crate::supply::{ColumnPath, CounterPath, Fence, Supply, dotted};

/// Schema and name of a table.
type TablePath = [String; 2];

pub(super) async fn survey(source: &mut Postgres) -> Result<Survey, Error> {
    let sequences = source.rows(SEQUENCES).await?;
    let rows = source.rows(COLUMNS).await?;
    let parents = source.rows(PARENTS).await?;
    let triggers = source.rows(TRIGGERS).await?;
    let triggers = triggers.iter().map(Trigger::new).collect::<Result<Vec<_>, _>>()?;
    let all = rows.iter().map(|row| Column::new(row, &triggers)).collect::<Result<Vec<_>, _>>()?;
    let are_shared: Vec<bool> = all.iter().map(|column| column.shares_ids(&all)).collect();
    let mut of_tables = BTreeSet::new();
    for (column, row) in all.iter().zip(&rows) {
        if !get::<_, bool>(row, 10)? {
            of_tables.extend(column.sequence.clone());
        }
    }
    let (mut survey, mut columns, mut borrowed) = (Survey::default(), Vec::new(), Vec::new());
    let mut archived = BTreeSet::new();
    for ((mut column, is_shared), row) in all.into_iter().zip(are_shared).zip(&rows) {
        let filler = triggers.iter().find(|trigger| trigger.fills(&column.path));
        let about = filler.map(|trigger| (Supply::of(column.path.clone()), trigger.name.clone()));
        survey.filled.extend(about);
        if get(row, 10)? {
            // What asks the table's own sequence is the table's.
            if column.sequence.as_ref().is_some_and(|own| of_tables.contains(own)) {
                continue;
            }
            column.maker = Some(Maker::Database("its rows go to another table".to_owned()));
        }
        let bringer = column.bringer.take().filter(|_| !is_shared);
        match bringer {
            // It refers to another table.
            _ if get(row, 9)? => borrowed.push(column),
            Some((_, _, Value::Archived)) => {
                archived.extend(column.sequence.clone());
                borrowed.push(column);
            }
            Some((_, _, Value::Copied)) if column.sequence.is_none() => borrowed.push(column),
            Some((trigger, ..)) if column.sequence.is_some() => {
                survey.unclear.push((Supply::of(column.path.clone()), undecided(&trigger)));
                columns.push(column);
            }
            _ => columns.push(column),
        }
    }
    // One partition may make its ids, and the others not.
    borrowed.retain(|own| own.takes_ids() && !columns.iter().any(|made| made.path == own.path));
    survey.borrowed.extend(borrowed.into_iter().map(|own| Supply::of(own.path)));
    let mut fed = Fed::new(columns, &parents)?;
    for row in &sequences {
        let sequence = Sequence::new(row)?;
        let columns = fed.by_sequence.remove(&sequence.path).unwrap_or_default();
        // That of an archive gives no ids.
        if !columns.is_empty() || !archived.contains(&sequence.path) {
            survey.found.push(sequence.found(columns));
        }
    }
    survey.found.extend(fed.others.into_iter().filter_map(Column::found));
    survey.unclear.extend(fed.ambiguous);
    Ok(survey)
}

/// The columns by what gives their ids.
struct Fed {
    by_sequence: BTreeMap<CounterPath, Vec<Column>>,
    /// No sequence is known for these.
    others: Vec<Column>,
    /// On the new side a column can only go on from one sequence.
    ambiguous: Vec<(Supply, String)>,
}

impl Fed {
    fn new(columns: Vec<Column>, parents: &[PgRow]) -> Result<Self, Error> {
        let mut sequences: BTreeMap<ColumnPath, BTreeSet<CounterPath>> = BTreeMap::new();
        for column in &columns {
            sequences.entry(column.path.clone()).or_default().extend(column.sequence.clone());
        }
        let mut parents_of: BTreeMap<TablePath, Vec<TablePath>> = BTreeMap::new();
        for row in parents {
            let parent = [get(row, 2)?, get(row, 3)?];
            parents_of.entry([get(row, 0)?, get(row, 1)?]).or_default().push(parent);
        }
        // What a table inherits is read and fenced with the table that it comes from.
        let origin = |column: &Column| {
            let [schema, table, name] = &column.path;
            let parents = parents_of.get(&[schema.clone(), table.clone()]).into_iter().flatten();
            let above =
                parents.map(|[schema, table]| [schema.clone(), table.clone(), name.clone()]);
            // A default of its own makes ids among those of the whole table.
            let is_own =
                column.sequence.is_none() && matches!(column.maker, Some(Maker::Database(_)));
            let is_same = |above: &ColumnPath| match sequences.get(above) {
                Some(counters) => is_own || Some(counters) == sequences.get(&column.path),
                None => false,
            };
            let height = |above: &ColumnPath| {
                let table = [above[0].clone(), above[1].clone()];
                parents_of.get(&table).map_or(0, Vec::len)
            };
            above.filter(is_same).min_by_key(height).unwrap_or_else(|| column.path.clone())
        };
        // One partition or child may make its ids in another way than the others.
        let mut merged: BTreeMap<(ColumnPath, Option<CounterPath>), Column> = BTreeMap::new();
        let (mut by_database, mut makers) = (BTreeMap::new(), BTreeMap::new());
        for column in columns {
            let key = (origin(&column), column.sequence.clone());
            match &column.maker {
                Some(maker @ Maker::Database(_)) => {
                    by_database.entry(key.0.clone()).or_insert_with(|| maker.clone());
                }
                Some(Maker::Application) => {
                    makers.insert(key.clone(), Maker::Application);
                }
                None => {}
            }
            if key.0 == column.path {
                merged.insert(key, column);
            }
        }
        let mut fed =
            Self { by_sequence: BTreeMap::new(), others: Vec::new(), ambiguous: Vec::new() };
        for (key, mut column) in merged {
            column.maker = by_database.get(&key.0).cloned().or_else(|| makers.remove(&key));
            let counters = &sequences[&column.path];
            match (column.sequence.clone(), counters.len()) {
                (Some(sequence), 1) => fed.by_sequence.entry(sequence).or_default().push(column),
                (None, 0) => fed.others.push(column),
                // Once for the first of them.
                (sequence, 2..) if sequence.as_ref() == counters.first() => {
                    fed.ambiguous.push(ambiguous(column.path, counters));
                }
                _ => {}
            }
        }
        Ok(fed)
    }
}

fn ambiguous(column: ColumnPath, counters: &BTreeSet<CounterPath>) -> (Supply, String) {
    let counters: Vec<String> = counters.iter().map(|counter| dotted(counter)).collect();
    let problem = format!(
        "takes ids from {}: let it ask one of them, in its partitions too, or write a sequence \
         for it into the plan by hand, beyond the ids of all of them and with `fence = \"table\"`",
        counters.join(" and from ")
    );
    (Supply::of(column), problem)
}

/// A sequence object.
struct Sequence {
    path: CounterPath,
    increment_by: i64,
    cycles: bool,
    kind: String,
    end: i64,
}

impl Sequence {
    fn new(row: &PgRow) -> Result<Self, Error> {
        let path = [get(row, 0)?, get(row, 1)?];
        let (increment_by, cycles) = (get(row, 2)?, get(row, 3)?);
        Ok(Self { path, increment_by, cycles, kind: get(row, 4)?, end: get(row, 5)? })
    }

    fn found(self, columns: Vec<Column>) -> Found {
        let mut remarks: Vec<String> = columns.iter().filter_map(Column::remark).collect();
        remarks.extend(columns.iter().filter_map(|column| column.refusal.clone()));
        // What holds no numbers, or takes over what another column got, is not fed with ids.
        let columns: Vec<Column> = columns.into_iter().filter(Column::takes_ids).collect();
        let is_held = columns.iter().all(|column| column.maker.is_none());
        // The columns say what fits, not the sequence, which may be wider.
        let bounds = columns.iter().filter_map(|column| column.bounds);
        let bounds = bounds.reduce(|a, b| (a.0.max(b.0), a.1.min(b.1)));
        let bounds =
            bounds.or_else(|| column::bounds_of(&self.kind)).unwrap_or((i64::MIN, i64::MAX));
        remarks.extend(self.remarks(bounds));
        let columns = columns.into_iter().map(|column| column.path).collect();
        Found {
            supply: Supply { counter: Some(self.path), columns },
            increment_by: self.increment_by,
            fence: if is_held { Fence::Counter } else { Fence::Table },
            is_explicit: false,
            bounds,
            remarks,
        }
    }

    fn remarks(&self, bounds: (i64, i64)) -> Vec<String> {
        let mut remarks = Vec::new();
        let direction = Direction::of(self.increment_by);
        let last = if direction == Direction::Ascending { bounds.1 } else { bounds.0 };
        if self.cycles {
            remarks.push(
                "its counter starts again at its end: ids may have come twice already".to_owned(),
            );
        } else if self.end != end_of_type(&self.kind, direction)
            && direction.is_beyond(last, self.end)
        {
            remarks.push(format!(
                "its counter ends at {}, by a bound of its own or by an earlier fence: if that \
                 lies before the start here, `seed` refuses it until the bound is taken away",
                self.end
            ));
        }
        if self.increment_by.unsigned_abs() != 1 {
            remarks.push(format!(
                "its counter goes by {}: ids in between count as given, and the new side goes by \
                 {}",
                self.increment_by,
                self.increment_by.signum()
            ));
        }
        remarks
    }
}
