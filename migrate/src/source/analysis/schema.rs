//! The input of the analysis: the relations and stored code that a source's catalog lists.

use std::collections::{BTreeMap, BTreeSet};

use super::lexer::{Dialect, Engine};
use super::opaque::Obstacle;
use super::value::SequenceRef;
use crate::supply::{ColumnPath, CounterPath};

/// The schema and name of a table or view.
pub(crate) type TablePath = [String; 2];

#[derive(Debug, Default)]
pub(crate) struct Schema {
    /// Indexed by unqualified name.
    relations: BTreeMap<String, Vec<Relation>>,
    /// The columns of each table, as the catalog spells them.
    pub(super) tables: BTreeMap<TablePath, Vec<String>>,
    pub(crate) routines: Vec<Routine>,
    pub(crate) sequences: Vec<CounterPath>,
    /// PostgreSQL's serial and identity columns, each with the sequence that it owns.
    pub(crate) serials: Vec<(ColumnPath, CounterPath)>,
    /// The lowercase names of built-in and trusted functions, and of types.
    pub(crate) builtins: BTreeSet<String>,
    pub(crate) cascades: Vec<Cascade>,
}

impl Schema {
    pub(crate) fn add_relation(&mut self, mut relation: Relation) {
        if relation.kind == RelationKind::Table {
            self.tables.insert(relation.path.clone(), relation.columns.clone());
        }
        let relatives = relation.relatives.iter_mut().flatten();
        let columns = relation.columns.iter_mut().chain(&mut relation.rowid);
        for name in relation.path.iter_mut().chain(relatives).chain(columns) {
            *name = name.to_lowercase();
        }
        self.relations.entry(relation.path[1].clone()).or_default().push(relation);
    }

    /// Returns every relation that `name` can refer to under any search path.
    pub(super) fn relations(&self, name: &[String]) -> Vec<&Relation> {
        let candidates = name.last().and_then(|last| self.relations.get(last));
        candidates
            .into_iter()
            .flatten()
            .filter(|relation| may_refer_to(name, &relation.path))
            .collect()
    }

    /// Returns every sequence that `reference` can refer to in `routine`, under any search path.
    pub(super) fn sequences(
        &self,
        routine: &Routine,
        reference: &SequenceRef,
    ) -> Vec<&CounterPath> {
        match reference {
            SequenceRef::Named(name) => {
                let name = routine.qualify(name);
                self.sequences.iter().filter(|path| may_refer_to(&name, path)).collect()
            }
            SequenceRef::OwnedBy { table, column } => {
                let owned = self.serials.iter().filter(|([owner @ .., name], _)| {
                    may_refer_to(table, owner) && name.to_lowercase() == *column
                });
                owned.map(|(_, sequence)| sequence).collect()
            }
        }
    }
}

/// Returns whether a lowercase, possibly unqualified name matches `path`.
pub(super) fn may_refer_to(name: &[String], path: &[String; 2]) -> bool {
    name.iter().rev().zip(path.iter().rev()).all(|(part, actual)| *part == actual.to_lowercase())
}

pub(super) fn lowercase<const N: usize>(path: &[String; N]) -> [String; N] {
    path.each_ref().map(|part| part.to_lowercase())
}

#[derive(Debug, Default)]
pub(crate) struct Relation {
    pub(crate) path: TablePath,
    pub(crate) kind: RelationKind,
    /// In the order used by an `INSERT` without a column list.
    pub(crate) columns: Vec<String>,
    /// The column that SQLite's `rowid` is an alias for.
    pub(crate) rowid: Option<String>,
    /// Ancestors and descendants by partitioning or inheritance, which share rows with this table.
    pub(crate) relatives: Vec<TablePath>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum RelationKind {
    #[default]
    Table,
    /// A view or foreign table, which forwards writes to a table that the analysis cannot name.
    Proxy,
    /// A SQLite view or virtual table. Writes reach other tables only through triggers.
    Virtual,
}

/// A trigger, rule, event, function or procedure.
#[derive(Debug, Default)]
pub(crate) struct Routine {
    /// The unique name used in messages and plans, such as `function public.audit()`.
    pub(crate) label: String,
    pub(crate) path: [String; 2],
    pub(crate) kind: RoutineKind,
    pub(crate) text: String,
    pub(crate) dialect: Dialect,
    /// If `text` is a whole `CREATE` statement, the keywords that can start its body.
    pub(crate) starts_at: &'static [&'static str],
    /// Settings that affect what the text does, included in the digest.
    pub(crate) settings: String,
    /// Why the text cannot be analyzed, if the catalog already shows that.
    pub(crate) unsupported: Option<Obstacle>,
    /// Whether the server keeps the routine from writing rows, except through its callees.
    pub(crate) is_read_only: bool,
    /// Whether a call can assign to its arguments.
    pub(crate) has_out_parameters: bool,
    pub(crate) triggers: Vec<Trigger>,
}

impl Routine {
    /// Adds the routine's own database to a name. PostgreSQL names depend on the caller instead.
    pub(super) fn qualify(&self, name: &[String]) -> Vec<String> {
        match name {
            [name] if self.dialect.engine != Engine::Postgres => {
                vec![self.path[0].to_lowercase(), name.clone()]
            }
            _ => name.to_vec(),
        }
    }

    /// Returns the name of a trigger, rule or event that runs the routine without a call.
    pub(super) fn trigger_name(&self) -> Option<&String> {
        let event = (self.kind == RoutineKind::Event).then_some(&self.path[1]);
        self.triggers.first().map(|trigger| &trigger.name).or(event)
    }

    pub(super) fn is_compiled_extension(&self) -> bool {
        self.kind == RoutineKind::Extension && self.unsupported.is_some()
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum RoutineKind {
    /// A trigger or function, which runs as part of another statement.
    #[default]
    Function,
    /// A MySQL procedure, whose statements run on their own.
    Procedure,
    /// A MySQL event or the function of a PostgreSQL event trigger, which the server calls.
    Event,
    /// Part of a PostgreSQL extension. Analyzed only if application code refers to it.
    Extension,
    /// A MySQL view. Used only to follow references from error handlers.
    View,
}

/// An attachment of a routine to a table.
#[derive(Debug, Default)]
pub(crate) struct Trigger {
    pub(crate) name: String,
    pub(crate) table: TablePath,
    /// Whether the routine can change a row before it is stored.
    pub(crate) can_modify_row: bool,
    /// Whether the trigger fires on `INSERT` and on nothing else.
    pub(crate) is_insert_only: bool,
    /// The lowercase fields of `NEW` that hold only what a client has inserted into a view.
    pub(crate) client_columns: Vec<String>,
}

/// One column of a foreign key with `ON UPDATE CASCADE`.
#[derive(Debug)]
pub(crate) struct Cascade {
    pub(crate) name: String,
    pub(crate) column: ColumnPath,
    pub(crate) references: ColumnPath,
}
