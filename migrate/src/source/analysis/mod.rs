//! Finds the columns that a source's triggers, rules, events and routines can write.
//!
//! The analysis fails closed. A routine is understood only if every statement is on the allow-list
//! and every name resolves; any other routine is [`Opaque`] and may write any column. All
//! application routines are analyzed, so it does not matter whether a trigger, a default, an
//! operator or a client calls them. See `docs/reference/migration-reference.md`.
//!
//! Text passes through [`lexer`], then [`body`] and [`dml`], then [`resolve`]. Names are compared
//! in lowercase, and an ambiguous name stands for all of its candidates.

mod body;
mod dml;
mod graph;
mod handlers;
mod lexer;
mod links;
mod opaque;
mod resolve;
mod schema;
mod temporary;
#[cfg(test)]
mod tests;
mod value;
mod variables;

use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat;

use self::body::Effects;
use self::graph::{Follow, Graph};
pub(super) use self::lexer::{Dialect, Engine};
pub(crate) use self::opaque::Opaque;
pub(super) use self::opaque::Reason;
pub(super) use self::resolve::Origin;
use self::resolve::Resolver;
use self::schema::lowercase;
pub(super) use self::schema::{
    Cascade, Relation, RelationKind, Routine, RoutineKind, Schema, TablePath, Trigger,
};
use crate::supply::{ColumnPath, CounterPath, Supply};

/// A routine or foreign key that stores values in a column.
#[derive(Debug)]
pub(crate) struct Writer {
    pub(crate) label: String,
    pub(crate) origin: Origin,
    /// The name of the trigger, event or routine, if the write is a side effect of something other
    /// than an insert of this row. Closing the table would make that fail.
    pub(crate) trigger: Option<String>,
    /// The sequences that the value may be derived from. For an unknown or computed value, these
    /// are all that the routine, its callees and the callers that pass it arguments use.
    pub(crate) sequences: BTreeSet<CounterPath>,
}

impl Writer {
    /// Returns whether the value is always an ID that the counter of `supply` has issued.
    fn stays_within(&self, supply: &Supply) -> bool {
        match &self.origin {
            Origin::Default => true,
            Origin::Sequence(sequence) => supply.counter.as_ref() == Some(sequence),
            Origin::Archived(from) | Origin::Copied(from) => {
                supply.columns.iter().any(|column| lowercase(column) == *from)
            }
            Origin::Unknown | Origin::Constant | Origin::Computed => false,
        }
    }

    /// Returns whether the writer evidently generates IDs, as opposed to possibly copying them.
    pub(crate) fn generates_ids(&self) -> bool {
        matches!(self.origin, Origin::Sequence(_) | Origin::Constant | Origin::Computed)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Analysis {
    writers: BTreeMap<ColumnPath, Vec<Writer>>,
    /// The sequences that each routine or its callees may use, by unqualified routine name.
    sequences: BTreeMap<String, BTreeSet<CounterPath>>,
    pub(crate) opaque: Vec<Opaque>,
    /// The columns of each table, as the catalog spells them.
    pub(crate) tables: BTreeMap<TablePath, Vec<String>>,
    /// Lowercase table names, each with the MySQL handler that can defeat its fence and advice.
    pub(super) error_handlers: BTreeMap<String, String>,
    /// Lowercase columns, each with the `BEFORE` triggers that may change it in their own row.
    pub(super) row_triggers: BTreeMap<ColumnPath, BTreeSet<String>>,
}

impl Analysis {
    /// Analyzes the stored code of a schema: which columns it writes, where the values come from,
    /// and which routines cannot be understood.
    pub(super) fn new(schema: &Schema) -> Self {
        let graph = Graph::new(&schema.routines);
        let triggers = schema.routines.iter().enumerate();
        let triggers = triggers.filter(|(_, routine)| routine.trigger_name().is_some());
        let triggered = graph.reachable(triggers.map(|(index, _)| index), Follow::Strings);

        // The application's routines are analyzed, and so is the extension code that they refer to.
        // A view only links routines to tables, and a compiled extension has no SQL to read.
        let mut active = graph.called_from(|routine| routine.kind != RoutineKind::Extension);
        active.retain(|index| {
            let routine = &schema.routines[*index];
            routine.kind != RoutineKind::View && !routine.is_compiled_extension()
        });
        // A routine can hold values of the sequences that it uses itself, and of those that its
        // callers pass to it as arguments.
        let used: BTreeMap<_, _> =
            active.iter().map(|index| (*index, used_sequences(schema, &graph, *index))).collect();
        let mut passed = passed_sequences(&graph, &used);

        let mut analysis = Self::default();
        let mut obstacles = BTreeMap::new();
        for (index, used) in used {
            let routine = &schema.routines[index];
            let sequences = &used | &passed.remove(&index).unwrap_or_default();
            let is_triggered = triggered.contains(&index);

            // A routine is resolved once for each trigger, whose table gives `NEW` and `OLD` their
            // meaning. One without triggers is resolved once, with `None` for a direct call.
            let direct_call = routine.triggers.is_empty().then_some(None);
            for trigger in routine.triggers.iter().map(Some).chain(direct_call) {
                let mut resolved = Resolver::run(schema, &graph, index, trigger);
                if let Some(obstacle) = resolved.opaque.take() {
                    obstacles.entry(index).or_insert(obstacle);
                }
                analysis.add_writes(routine, trigger, resolved, &sequences, is_triggered);
            }
            analysis.sequences.entry(routine.path[1].to_lowercase()).or_default().extend(used);
        }

        analysis.opaque = opaque::describe(schema, &graph, &active, &obstacles);
        analysis.add_cascades(&schema.cascades);
        analysis.tables.clone_from(&schema.tables);
        analysis.error_handlers = handlers::exposed_tables(schema, &graph);
        analysis
    }

    /// Records what a routine writes when `trigger` runs it, or when it is called directly.
    ///
    /// `sequences` are those whose values it may hold, and `is_triggered` is whether any trigger,
    /// rule or event can reach it.
    fn add_writes(
        &mut self,
        routine: &Routine,
        trigger: Option<&Trigger>,
        resolved: Resolver<'_>,
        sequences: &BTreeSet<CounterPath>,
        is_triggered: bool,
    ) {
        let name = trigger.map_or(&routine.path[1], |trigger| &trigger.name);
        for column in resolved.changed_fields {
            self.row_triggers.entry(column).or_default().insert(name.clone());
        }

        // Each write is paired with whether it is a side effect of another statement, which would
        // fail if the written table were closed. A trigger that only fills in the row being
        // inserted is part of that insert, so it does not count.
        let fills_own_insert = trigger.is_some_and(|trigger| trigger.is_insert_only);
        let writes = resolved.writes.into_iter().zip(repeat(is_triggered));
        let row_writes = resolved.row_writes.into_iter().zip(repeat(!fills_own_insert));

        for ((column, origin), is_side_effect) in writes.chain(row_writes) {
            // A value that cannot be traced may come from any sequence that the routine holds.
            let sequences = match &origin {
                Origin::Sequence(sequence) => BTreeSet::from([sequence.clone()]),
                Origin::Unknown | Origin::Computed => sequences.clone(),
                _ => BTreeSet::new(),
            };
            let label =
                if trigger.is_some() { format!("trigger {name}") } else { routine.label.clone() };
            let trigger = is_side_effect.then(|| name.clone());
            self.add(column, Writer { label, origin, trigger, sequences });
        }
    }

    fn add_cascades(&mut self, cascades: &[Cascade]) {
        for Cascade { name, column, references } in cascades {
            let label = format!("foreign key {name}");
            let origin = Origin::Copied(lowercase(references));
            self.add(
                lowercase(column),
                Writer { label, origin, trigger: None, sequences: BTreeSet::new() },
            );
        }
    }

    fn add(&mut self, column: ColumnPath, writer: Writer) {
        let writers = self.writers.entry(column).or_default();
        let is_equivalent = |known: &Writer| {
            known.origin == writer.origin
                && known.sequences == writer.sequences
                && known.trigger.is_some() == writer.trigger.is_some()
        };
        if !writers.iter().any(is_equivalent) {
            writers.push(writer);
        }
    }

    pub(super) fn writers(&self, column: &ColumnPath) -> &[Writer] {
        self.writers.get(&lowercase(column)).map_or(&[], Vec::as_slice)
    }

    /// Returns the most dangerous writer of `column` that bypasses the counter of `supply`.
    pub(crate) fn bypass(&self, column: &ColumnPath, supply: &Supply) -> Option<&Writer> {
        let writers = self.writers(column).iter().filter(|writer| !writer.stays_within(supply));
        writers.max_by_key(|writer| &writer.origin)
    }

    /// Returns the column whose IDs `column` merely repeats, in which case it needs no sequence.
    ///
    /// A column with its own counter qualifies only as an archive that is never copied back.
    pub(super) fn copied_from(
        &self,
        column: &ColumnPath,
        supply: &Supply,
        has_counter: bool,
    ) -> Option<&ColumnPath> {
        let is_copy =
            |writer: &Writer| matches!(writer.origin, Origin::Archived(_) | Origin::Copied(_));

        match &self.bypass(column, supply)?.origin {
            Origin::Archived(from) | Origin::Copied(from) if !has_counter => Some(from),
            Origin::Archived(from)
                if self.writers(column).iter().all(is_copy)
                    && !self.writers(from).iter().any(is_copy) =>
            {
                Some(from)
            }
            _ => None,
        }
    }

    /// Returns the sequences used by the functions that a PostgreSQL expression calls.
    pub(super) fn sequences_behind(&self, expression: &str) -> BTreeSet<CounterPath> {
        let effects = Effects::parse(&format!("SELECT {expression}"), Dialect::default(), &[]);
        effects
            .identifiers
            .iter()
            .filter_map(|name| self.sequences.get(name))
            .flatten()
            .cloned()
            .collect()
    }
}

/// Returns the sequences that a routine or its callees may advance.
fn used_sequences(schema: &Schema, graph: &Graph<'_>, index: usize) -> BTreeSet<CounterPath> {
    let mut used = BTreeSet::new();
    for callee in graph.reachable([index], Follow::Strings) {
        let routine = &schema.routines[callee];
        let effects = graph.effects(callee);
        for reference in &effects.sequences {
            match reference {
                Some(reference) => used.extend(schema.sequences(routine, reference)),
                None => used.extend(&schema.sequences),
            }
        }

        let is_quoted = |[_, name]: &&CounterPath| effects.quoted.contains(&name.to_lowercase());
        if !effects.quoted.is_empty() {
            used.extend(schema.sequences.iter().filter(is_quoted));
        }
    }
    used.into_iter().cloned().collect()
}

/// Returns the sequences whose values each routine may receive as an argument.
fn passed_sequences(
    graph: &Graph<'_>,
    used: &BTreeMap<usize, BTreeSet<CounterPath>>,
) -> BTreeMap<usize, BTreeSet<CounterPath>> {
    let mut passed: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (caller, sequences) in used.iter().filter(|(_, sequences)| !sequences.is_empty()) {
        let calls = graph.effects(*caller).calls.iter().filter(|call| !call.arguments.is_empty());
        let callees = calls.filter_map(|call| call.name.last()).flat_map(|name| graph.named(name));
        for callee in graph.reachable(callees, Follow::Strings) {
            passed.entry(callee).or_default().extend(sequences.iter().cloned());
        }
    }
    passed
}

/// Returns a schema in which `text` is a `BEFORE` trigger on `shop.orders (x, id)`.
#[cfg(any(test, fuzzing))]
fn sample_schema(text: &str, dialect: Dialect) -> Schema {
    let path = |name: &str| ["shop", name].map(str::to_owned);
    let mut schema = Schema::default();
    for table in ["orders", "log"] {
        let columns = vec!["x".to_owned(), "id".to_owned()];
        schema.add_relation(Relation {
            path: path(table),
            columns,
            rowid: Some("id".to_owned()),
            ..Relation::default()
        });
    }

    schema.sequences = vec![path("orders_id_seq"), path("other")];
    schema.serials = vec![(["shop", "orders", "id"].map(str::to_owned), path("orders_id_seq"))];
    schema.builtins.extend(["now", "nextval", "pg_get_serial_sequence"].map(str::to_owned));

    let triggers = vec![Trigger {
        name: "t".to_owned(),
        table: path("orders"),
        can_modify_row: true,
        ..Trigger::default()
    }];
    schema.routines.push(Routine {
        path: path("t"),
        text: text.to_owned(),
        dialect,
        triggers,
        ..Routine::default()
    });
    schema
}

#[cfg(fuzzing)]
pub(crate) fn count_findings(text: &str) -> usize {
    let engines = [Engine::Postgres, Engine::MySql, Engine::Sqlite];
    let analyses =
        engines.map(|engine| Analysis::new(&sample_schema(text, Dialect::new(engine, ""))));
    analyses.iter().map(|analysis| analysis.writers.len() + analysis.opaque.len()).sum()
}
