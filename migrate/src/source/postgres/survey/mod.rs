//! Finds the sequences and ID columns of a PostgreSQL database, and the fence that each needs.

mod catalog;
mod column;
mod default;
mod routines;

use std::collections::{BTreeMap, BTreeSet};

use sqlx::postgres::PgRow;

use self::catalog::{ANCESTORS, COLUMNS, SEQUENCES};
use self::column::Column;
use super::counter::end_of_type;
use super::{Postgres, literal};
use crate::direction::Direction;
use crate::error::Error;
use crate::source::analysis::{Analysis, TablePath};
use crate::source::connection::get;
use crate::source::survey::Generator;
use crate::source::{Feed, Found, Survey};
use crate::supply::{ColumnPath, CounterPath, Fence, Supply, dotted};

pub(super) async fn survey(source: &mut Postgres) -> Result<Survey, Error> {
    let rows = source.rows(SEQUENCES).await?;
    let sequences = rows.iter().map(Sequence::new).collect::<Result<Vec<_>, _>>()?;
    let mut ancestors: BTreeMap<TablePath, Vec<TablePath>> = BTreeMap::new();
    for row in source.rows(ANCESTORS).await? {
        ancestors.entry(get(&row, "child")?).or_default().push(get(&row, "ancestor")?);
    }

    let mut schema = routines::load(source, &ancestors).await?;
    schema.sequences = sequences.iter().map(|sequence| sequence.path.clone()).collect();
    let mut survey = Survey { analysis: Analysis::new(&schema), ..Survey::default() };

    let coded = survey.analysis.fed_columns().map(|(column, is_certain)| {
        format!(", ({}, {is_certain})", column.each_ref().map(|name| literal(name)).join(", "))
    });
    let rows =
        source.rows(&COLUMNS.replace("{coded}", &coded.collect::<Vec<_>>().concat())).await?;
    let Columns { generating, derived } = classify_columns(&rows, &mut survey)?;

    add_supplies(sequences, Grouped::new(generating, &ancestors), derived, &mut survey);
    Ok(survey)
}

/// The ID columns, divided by where their IDs come from.
struct Columns {
    generating: Vec<Column>,
    /// The keys that only repeat the IDs of another table.
    derived: Vec<Column>,
}

/// Parses the rows of [`COLUMNS`], and separates the columns that get new IDs from those that
/// repeat the IDs of another table.
///
/// Also records in `survey.indirect` the sequences that defaults use through functions.
fn classify_columns(rows: &[PgRow], survey: &mut Survey) -> Result<Columns, Error> {
    let all = rows.iter().map(Column::new).collect::<Result<Vec<_>, _>>()?;
    // The columns are grouped by sequence, because code that copies an ID within such a group does
    // not make a column derived.
    let mut supplies = BTreeMap::new();
    for Column { sequence, path, .. } in all.iter().filter(|column| column.sequence.is_some()) {
        let empty = Supply { counter: sequence.clone(), columns: Vec::new() };
        supplies.entry(sequence.clone()).or_insert(empty).columns.push(path.clone());
    }

    let mut generating = Vec::new();
    let mut derived = Vec::new();
    for (mut column, row) in all.into_iter().zip(rows) {
        if get(row, "is_view")? {
            // The fence of the underlying table covers a view that uses the same sequence.
            if get(row, "is_passthrough")? && column.generator.is_none() {
                continue;
            }
            column.generator =
                Some(Generator::Database("it is a view with its own default".to_owned()));
        }

        // A default that is not a plain `nextval` may call a function that uses a sequence.
        if let Some(default) = get(row, "expression")?
            && column.generator.is_some()
            && column.is_id_column()
        {
            let sequences = survey.analysis.sequences_behind(default);
            survey.indirect.entry(column.path.clone()).or_default().extend(sequences);
        }

        let standalone = Supply::of(column.path.clone());
        let supply = supplies.get(&column.sequence).unwrap_or(&standalone);
        let has_counter =
            column.sequence.is_some() || column.generator != Some(Generator::Application);
        if get(row, "is_derived")?
            || survey.analysis.copied_from(&column.path, supply, has_counter).is_some()
        {
            derived.push(column);
        } else {
            generating.push(column);
        }
    }

    // A key is not derived if any of its partitions generates IDs.
    derived
        .retain(|key| key.is_id_column() && !generating.iter().any(|other| other.path == key.path));
    Ok(Columns { generating, derived })
}

/// Adds a supply for each sequence, and for each column that has no single known sequence.
fn add_supplies(
    sequences: Vec<Sequence>,
    mut grouped: Grouped,
    derived: Vec<Column>,
    survey: &mut Survey,
) {
    for sequence in sequences {
        survey.owners.extend(sequence.owner.clone().map(|owner| (sequence.path.clone(), owner)));
        let columns = grouped.by_sequence.remove(&sequence.path).unwrap_or_default();

        // A sequence is never used if its only columns copy their IDs, as in an archive table.
        let is_unused = columns.is_empty()
            && derived.iter().any(|key| key.sequence.as_ref() == Some(&sequence.path));
        if !is_unused {
            survey.found.push(sequence.found(columns));
        }
    }

    // The sequences that remain were not listed, because they belong to extensions. Their columns
    // are treated like those without a sequence.
    grouped.others.extend(grouped.by_sequence.into_values().flatten());
    survey.found.extend(grouped.others.into_iter().filter_map(Column::found));
    survey.derived.extend(derived.into_iter().map(|key| Supply::of(key.path)));
    for (column, counters) in grouped.ambiguous {
        survey.unresolved.push(ambiguous(column.clone(), &counters));
        survey.defaults.insert(column, counters);
    }
}

/// ID columns grouped by the sequence that feeds them.
struct Grouped {
    by_sequence: BTreeMap<CounterPath, Vec<Column>>,
    /// Columns with no known sequence.
    others: Vec<Column>,
    /// Columns fed by several sequences, which one target sequence cannot replace automatically.
    ambiguous: Vec<(ColumnPath, BTreeSet<CounterPath>)>,
}

impl Grouped {
    /// Groups the columns by sequence. The column of a partition or child table is merged into that
    /// of its topmost ancestor in the same ID space, through which it is read and fenced.
    fn new(columns: Vec<Column>, ancestors: &BTreeMap<TablePath, Vec<TablePath>>) -> Self {
        let mut sequences: BTreeMap<ColumnPath, BTreeSet<CounterPath>> = BTreeMap::new();
        for column in &columns {
            sequences.entry(column.path.clone()).or_default().extend(column.sequence.clone());
        }

        // Partitions and children of one table may generate IDs in different ways. Only the
        // ancestor's column is kept, so their generators are collected for it. One in the database
        // takes precedence over the application.
        let mut merged: BTreeMap<(ColumnPath, Option<CounterPath>), Column> = BTreeMap::new();
        let mut by_database = BTreeMap::new();
        let mut by_application = BTreeMap::new();
        for column in columns {
            let origin = origin(&column, &sequences, ancestors);
            let key = (origin.clone(), column.sequence.clone());
            match &column.generator {
                Some(generator @ Generator::Database(_)) => {
                    by_database.entry(origin.clone()).or_insert_with(|| generator.clone());
                }
                Some(Generator::Application) => {
                    by_application.insert(key.clone(), Generator::Application);
                }
                None => {}
            }
            if origin == column.path {
                merged.insert(key, column);
            }
        }

        let mut grouped =
            Self { by_sequence: BTreeMap::new(), others: Vec::new(), ambiguous: Vec::new() };
        for (key, mut column) in merged {
            column.generator =
                by_database.get(&column.path).cloned().or_else(|| by_application.remove(&key));
            let counters = &sequences[&column.path];
            match (column.sequence.clone(), counters.len()) {
                (Some(sequence), 1) => {
                    grouped.by_sequence.entry(sequence).or_default().push(column);
                }
                (None, 0) => grouped.others.push(column),
                // A column with several sequences occurs once for each, and is reported with the
                // first.
                (sequence, 2..) if sequence.as_ref() == counters.first() => {
                    grouped.ambiguous.push((column.path, counters.clone()));
                }
                // Another occurrence of the same column stands for this one.
                _ => {}
            }
        }
        grouped
    }
}

/// Returns the column through which `column` is read and fenced: that of its topmost ancestor in
/// the same ID space, or else itself.
fn origin(
    column: &Column,
    sequences: &BTreeMap<ColumnPath, BTreeSet<CounterPath>>,
    ancestors: &BTreeMap<TablePath, Vec<TablePath>>,
) -> ColumnPath {
    let [schema, table, name] = &column.path;
    let parents = ancestors.get(&[schema.clone(), table.clone()]).into_iter().flatten();
    let above = parents.map(|[schema, table]| [schema.clone(), table.clone(), name.clone()]);

    // A child's own default generates IDs in the parent's ID space.
    let overrides_default =
        column.sequence.is_none() && matches!(column.generator, Some(Generator::Database(_)));
    let is_same = |above: &ColumnPath| match sequences.get(above) {
        Some(counters) => overrides_default || Some(counters) == sequences.get(&column.path),
        None => false,
    };

    let depth = |above: &ColumnPath| {
        let table = [above[0].clone(), above[1].clone()];
        ancestors.get(&table).map_or(0, Vec::len)
    };
    above.filter(is_same).min_by_key(depth).unwrap_or_else(|| column.path.clone())
}

fn ambiguous(column: ColumnPath, counters: &BTreeSet<CounterPath>) -> (Supply, String) {
    let counters: Vec<String> = counters.iter().map(|counter| dotted(counter)).collect();
    let problem = format!(
        "takes IDs from {}: make it and all its partitions use one sequence, or add a plan entry \
         manually that starts beyond all of them and has `fence = \"table\"`",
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
    owner: Option<ColumnPath>,
}

impl Sequence {
    fn new(row: &PgRow) -> Result<Self, Error> {
        Ok(Self {
            path: get(row, "path")?,
            increment_by: get(row, "increment")?,
            cycles: get(row, "cycles")?,
            kind: get(row, "kind")?,
            end: get(row, "bound")?,
            owner: get(row, "owner")?,
        })
    }

    fn found(self, columns: Vec<Column>) -> Found {
        let mut remarks: Vec<String> = columns.iter().filter_map(Column::remark).collect();
        let rejections = columns.iter().filter_map(|column| column.always_remark.clone()).collect();
        let columns: Vec<Column> = columns.into_iter().filter(Column::is_id_column).collect();
        let feeds = columns.iter().map(|column| Feed::of(column.generator.as_ref()));
        let feed = feeds.max().unwrap_or(Feed::Counter);

        // The columns determine the range, because the sequence may be wider.
        let bounds = columns.iter().filter_map(|column| column.bounds);
        let bounds = bounds.reduce(|a, b| (a.0.max(b.0), a.1.min(b.1)));
        let bounds =
            bounds.or_else(|| column::bounds_of(&self.kind)).unwrap_or((i64::MIN, i64::MAX));
        remarks.extend(self.remarks(bounds));

        let columns = columns.into_iter().map(|column| column.path).collect();
        Found {
            increment_by: self.increment_by,
            fence: if feed == Feed::Counter { Fence::Counter } else { Fence::Table },
            feed,
            is_computed: feed == Feed::Expression,
            rejections,
            remarks,
            ..Found::counted(Supply { counter: Some(self.path), columns }, bounds)
        }
    }

    /// Returns review notes if the sequence cycles, has been given an early end, or skips values.
    /// `bounds` are the lowest and highest ID that its columns can store.
    fn remarks(&self, bounds: (i64, i64)) -> Vec<String> {
        let mut remarks = Vec::new();
        let direction = Direction::of(self.increment_by);
        let end_of_columns = if direction == Direction::Ascending { bounds.1 } else { bounds.0 };

        if self.cycles {
            remarks.push("its counter cycles, so IDs may already have been reissued".to_owned());
        } else if self.end != end_of_type(&self.kind, direction)
            && direction.is_beyond(end_of_columns, self.end)
        {
            remarks.push(format!(
                "its counter ends at {} because of its own limit or an earlier fence: if that is \
                 before `start_value`, `seed` fails until the limit is removed",
                self.end
            ));
        }

        if self.increment_by.unsigned_abs() != 1 {
            remarks.push(format!(
                "its counter increments by {}: the skipped IDs count as issued, and the target \
                 increments by {}. If other shards issue them, discover with --source for each",
                self.increment_by,
                self.increment_by.signum()
            ));
        }
        remarks
    }
}
