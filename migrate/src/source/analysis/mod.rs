//! Finds the columns that a source's triggers, rules, events and routines can write.
//!
//! The analysis fails closed. A routine is understood only if every statement is on the allow-list
//! and every name resolves; any other routine is [`Opaque`] and may write any column. All
//! application routines are analyzed, so it does not matter whether a trigger, a default, an
//! operator or a client calls them. See `docs/migration-analysis.md`.
//!
//! Text passes through [`lexer`], then [`body`] and [`dml`], then [`resolve`]. Names are compared
//! in lowercase, and an ambiguous name stands for all of its candidates.

mod body;
mod dml;
mod graph;
mod lexer;
mod opaque;
mod resolve;
mod schema;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use self::body::Effects;
use self::graph::Graph;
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
    pub(super) origin: Origin,
    /// The name of the trigger or routine, if the write can happen as a result of a trigger.
    trigger: Option<String>,
    /// The sequences that the value may be derived from.
    pub(super) sequences: BTreeSet<CounterPath>,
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
            Origin::Unknown | Origin::Computed => false,
        }
    }

    /// Returns whether the writer evidently generates IDs, as opposed to possibly copying them.
    pub(super) fn generates_ids(&self) -> bool {
        matches!(self.origin, Origin::Sequence(_) | Origin::Computed)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Analysis {
    writers: BTreeMap<ColumnPath, Vec<Writer>>,
    /// The sequences that each routine or its callees may use, by unqualified routine name.
    sequences: BTreeMap<String, BTreeSet<CounterPath>>,
    pub(crate) opaque: Vec<Opaque>,
    /// Lowercase table names, each with a MySQL routine that may catch errors from writing to it.
    pub(super) error_handlers: BTreeMap<String, String>,
}

impl Analysis {
    pub(super) fn new(schema: &Schema) -> Self {
        let (mut analysis, graph) = (Self::default(), Graph::new(&schema.routines));
        let triggered = graph.called_from(|routine| !routine.triggers.is_empty());
        let active = graph.called_from(|routine| routine.kind != RoutineKind::Extension);
        let active = active.into_iter().filter(|index| {
            let routine = &schema.routines[*index];
            routine.kind != RoutineKind::View && !routine.is_compiled_extension()
        });
        let callees: BTreeMap<_, _> =
            active.map(|index| (index, graph.reachable([index], false))).collect();
        for (&index, reached) in &callees {
            let routine = &schema.routines[index];
            let names = reached.iter().flat_map(|callee| &graph.effects(*callee).sequences);
            let sequences: BTreeSet<_> =
                names.flat_map(|name| schema.sequences(name)).cloned().collect();
            let direct_call = routine.triggers.is_empty().then_some(None);
            let mut opaque = None;
            for trigger in routine.triggers.iter().map(Some).chain(direct_call) {
                let resolved = Resolver::run(schema, &graph, index, trigger);
                opaque = opaque.or(resolved.opaque);
                let name = trigger.map_or(&routine.path[1], |trigger| &trigger.name);
                for (column, origin) in resolved.writes {
                    let sequences = match &origin {
                        Origin::Sequence(sequence) => BTreeSet::from([sequence.clone()]),
                        Origin::Unknown | Origin::Computed => sequences.clone(),
                        _ => BTreeSet::new(),
                    };
                    let label = trigger
                        .map_or_else(|| routine.label.clone(), |_| format!("trigger {name}"));
                    let trigger = triggered.contains(&index).then(|| name.clone());
                    analysis.add(column, Writer { label, origin, trigger, sequences });
                }
            }
            analysis.sequences.entry(routine.path[1].to_lowercase()).or_default().extend(sequences);
            if let Some(obstacle) = opaque {
                // Callers and callees can supply the SQL that an opaque routine runs.
                let related = callees
                    .iter()
                    .filter(|(other, called)| called.contains(&index) || reached.contains(other));
                let definitions = related.map(|(other, _)| {
                    let Routine { label, text, settings, .. } = &schema.routines[*other];
                    format!("{label}\0{settings}\0{text}")
                });
                let Routine { label, text, .. } = routine;
                analysis.opaque.push(obstacle.into_opaque(label, text, definitions.collect()));
            }
        }
        for Cascade { name, column, references } in &schema.cascades {
            let (label, origin) =
                (format!("foreign key {name}"), Origin::Copied(lowercase(references)));
            analysis.add(
                lowercase(column),
                Writer { label, origin, trigger: None, sequences: BTreeSet::new() },
            );
        }
        analysis.error_handlers = error_handlers(schema, &graph);
        analysis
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

    /// Returns a trigger that relies on the counter of `supply` to fill `column`.
    pub(super) fn filling_trigger(&self, column: &ColumnPath, supply: &Supply) -> Option<String> {
        let mut writers = self.writers(column).iter().filter(|writer| {
            matches!(writer.origin, Origin::Default | Origin::Sequence(_))
                && writer.stays_within(supply)
        });
        writers.find_map(|writer| writer.trigger.clone())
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

/// Finds the tables that a MySQL trigger or function may write while catching errors. A procedure
/// that only clients call is harmless, because the server rolls back its failed statements.
fn error_handlers(schema: &Schema, graph: &Graph<'_>) -> BTreeMap<String, String> {
    let mut handlers = BTreeMap::new();
    let nested = graph.called_from(|routine| {
        routine.dialect.engine == Engine::MySql && routine.kind != RoutineKind::Procedure
    });
    for index in nested.into_iter().filter(|index| graph.effects(*index).catches_errors) {
        for reached in graph.reachable([index], true) {
            for name in &graph.effects(reached).identifiers {
                handlers.insert(name.clone(), schema.routines[index].label.clone());
            }
        }
    }
    handlers
}

/// Analyzes `text` as a `BEFORE` trigger on `shop.orders (x, id)`.
#[cfg(any(test, fuzzing))]
fn analyze_sample(text: &str, dialect: Dialect) -> Analysis {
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
    schema.builtins.extend(["now", "nextval"].map(str::to_owned));
    let triggers =
        vec![Trigger { name: "t".to_owned(), table: path("orders"), can_modify_row: true }];
    schema.routines.push(Routine {
        path: path("t"),
        text: text.to_owned(),
        dialect,
        triggers,
        ..Routine::default()
    });
    Analysis::new(&schema)
}

#[cfg(fuzzing)]
pub(crate) fn count_findings(text: &str) -> usize {
    let engines = [Engine::Postgres, Engine::MySql, Engine::Sqlite];
    let analyses = engines.map(|engine| analyze_sample(text, Dialect::new(engine, "")));
    analyses.iter().map(|analysis| analysis.writers.len() + analysis.opaque.len()).sum()
}
