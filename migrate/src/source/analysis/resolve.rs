//! Resolves a routine's effects against the schema to find the columns it writes.
//!
//! If an effect cannot be followed, the routine is opaque.

use sqlparser::keywords::ALL_KEYWORDS;

use super::body::{Call, Effects};
use super::dml::Write;
use super::graph::Graph;
use super::lexer::{Engine, is_row};
use super::opaque::{Obstacle, Reason};
use super::schema::{Relation, RelationKind, Routine, Schema, Trigger, lowercase, may_refer_to};
use super::value::{Name, Value};
use crate::supply::{ColumnPath, CounterPath, dotted};

/// Where a value stored in a column comes from, ordered from least to most dangerous.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Origin {
    /// The column's default.
    Default,
    /// The same column of the `OLD` row in another table, as when archiving deleted rows.
    Archived(ColumnPath),
    /// A column of the row that fired a trigger or a cascade.
    Copied(ColumnPath),
    /// A variable or query, which may hold an existing ID or a new one.
    Unknown,
    /// The next value of a sequence, unchanged.
    Sequence(CounterPath),
    /// A literal, which owes nothing to the sequences that the routine uses.
    Constant,
    Computed,
}

/// Resolves one routine, as run by one of its triggers or by a direct call.
pub(super) struct Resolver<'a> {
    schema: &'a Schema,
    graph: &'a Graph<'a>,
    routine: &'a Routine,
    effects: &'a Effects,
    /// The table that `NEW` and `OLD` belong to.
    table: Option<&'a Relation>,
    client_columns: &'a [String],
    assignments: Vec<(Name, Value)>,
    pub(super) writes: Vec<(ColumnPath, Origin)>,
    /// The values that a `BEFORE` trigger stores in its own row.
    pub(super) row_writes: Vec<(ColumnPath, Origin)>,
    /// The columns that a `BEFORE` trigger may change in its own row, if only to `NULL`.
    pub(super) changed_fields: Vec<ColumnPath>,
    /// The first reason why `writes` may be incomplete.
    pub(super) opaque: Option<Obstacle>,
}

impl<'a> Resolver<'a> {
    /// Finds the columns that the routine at `index` writes when `trigger` runs it, or when it is
    /// called directly. The results are in the fields of the returned resolver.
    pub(super) fn run(
        schema: &'a Schema,
        graph: &'a Graph<'a>,
        index: usize,
        trigger: Option<&'a Trigger>,
    ) -> Self {
        let routine = &schema.routines[index];
        let effects = graph.effects(index);
        let tables = trigger.map_or_default(|trigger| schema.relations(&lowercase(&trigger.table)));
        let mut resolver = Self {
            schema,
            graph,
            routine,
            effects,
            table: only(&tables),
            assignments: effects.assignments.clone(),
            client_columns: trigger.map_or(&[], |trigger| &trigger.client_columns),
            writes: Vec::new(),
            row_writes: Vec::new(),
            changed_fields: Vec::new(),
            opaque: routine.unsupported.clone().or_else(|| effects.opaque.clone()),
        };

        for call in &effects.calls {
            resolver.call(call);
        }
        for write in &effects.writes {
            resolver.write(write);
        }

        if !effects.changed_tables.iter().all(|table| resolver.is_temporary(table)) {
            resolver.opaque.get_or_insert_with(|| Reason::Statement.at("DDL on a permanent table"));
        }
        // The server keeps a read-only routine from writing rows, so the parts that were not
        // understood do not matter.
        if routine.is_read_only {
            resolver.opaque = None;
        }

        // A compiled extension function has no SQL to review, so its caller is reported instead.
        // That also takes only one decision for all overloads of the function.
        let callees = effects.identifiers.iter().flat_map(|name| graph.named(name));
        let mut callees = callees.map(|index| &schema.routines[index]);
        if let Some(callee) = callees.find(|callee| callee.is_compiled_extension()) {
            resolver.reject(Reason::Extension, &callee.path[1..]);
        }

        // A `BEFORE` trigger also writes to its own table by assigning to `NEW`.
        if trigger.is_some_and(|trigger| trigger.can_modify_row) {
            for table in tables {
                resolver.row_changes(table);
            }
        }
        resolver
    }

    fn reject(&mut self, reason: Reason, name: &[String]) {
        self.opaque.get_or_insert_with(|| reason.at(dotted(name)));
    }

    /// Checks that a callee exists. Its own writes are found when it is resolved in turn.
    fn call(&mut self, call: &Call) {
        let name = self.routine.qualify(&call.name);
        let function = call.name.last().map_or("", String::as_str);
        let callees = self.graph.named(function).map(|index| &self.schema.routines[index]);
        let callees: Vec<_> = callees.filter(|callee| may_refer_to(&name, &callee.path)).collect();
        if callees.iter().any(|callee| callee.has_out_parameters) {
            self.assignments
                .extend(call.arguments.iter().map(|name| (name.clone(), Value::Computed)));
        }

        // MySQL does not list its built-in functions, but it does list all stored ones.
        let is_syntax = call.name.len() == 1
            && (self.routine.dialect.engine == Engine::MySql
                || ALL_KEYWORDS.contains(&function.to_uppercase().as_str())
                || self.effects.variables.iter().any(|(cursor, _)| cursor == function));
        let is_builtin =
            !call.is_procedure && (is_syntax || self.schema.builtins.contains(function));
        if callees.is_empty() && !is_builtin {
            self.reject(Reason::UnknownRoutine, &call.name);
        }
    }

    /// Returns whether `name` can only refer to a temporary table that a routine creates.
    fn is_temporary(&self, name: &[String]) -> bool {
        let is_created = match name {
            [table] => {
                self.effects.temporary_tables.contains(table)
                    || self.graph.creates_temporary_table(table)
            }
            [schema, _] => schema == "pg_temp" && self.routine.dialect.engine == Engine::Postgres,
            _ => false,
        };
        is_created && self.schema.relations(&self.routine.qualify(name)).is_empty()
    }

    /// Returns the tables that a write may refer to. Rejects unknown tables and columns.
    fn target_tables(&mut self, write: &Write) -> Vec<&'a Relation> {
        let mut tables = Vec::new();
        for name in &write.tables {
            let candidates = self.schema.relations(&self.routine.qualify(name));
            if candidates.is_empty() && !self.is_temporary(name) {
                self.reject(Reason::UnknownTarget, name);
            } else if candidates.iter().any(|table| table.kind == RelationKind::Proxy) {
                self.reject(Reason::Proxy, name);
            }
            tables.extend(candidates.into_iter().filter(|table| table.kind == RelationKind::Table));
        }

        for column in &write.columns {
            let exists = tables.iter().any(|table| table.columns.contains(column));
            if !exists && !tables.is_empty() && !self.is_rowid(column) {
                self.reject(Reason::UnknownTarget, std::slice::from_ref(column));
            }
        }
        tables
    }

    /// Records the origin of the value that a write stores in each column.
    fn write(&mut self, write: &Write) {
        let tables = self.target_tables(write);
        for table in &tables {
            let targets = if write.columns.is_empty() { &table.columns } else { &write.columns };
            let origins = self.expand(&write.values, targets.len());

            for column in &table.columns {
                let is_target = |name: &String| {
                    name == column || (table.rowid.as_ref() == Some(column) && self.is_rowid(name))
                };
                let stored = targets.iter().zip(&origins).filter(|(name, _)| is_target(name));
                let origin = match merge(stored.map(|(_, origin)| origin.clone())) {
                    Origin::Default if !write.is_insert => continue,
                    // A key that is a copy of another needs no sequence. If the name matches
                    // several tables, we cannot tell which one receives the copy.
                    Origin::Archived(_) | Origin::Copied(_) if tables.len() > 1 => Origin::Unknown,
                    Origin::Archived(from) if !write.is_insert || from[2] != *column => {
                        Origin::Copied(from)
                    }
                    origin => origin,
                };
                self.writes.extend(stored_in(table, column, &origin));
            }
        }
    }

    fn is_rowid(&self, column: &str) -> bool {
        self.routine.dialect.engine == Engine::Sqlite
            && matches!(column, "rowid" | "oid" | "_rowid_")
    }

    /// Records the changes that a `BEFORE` trigger makes to the row being stored.
    fn row_changes(&mut self, table: &Relation) {
        for (position, column) in table.columns.iter().enumerate() {
            // A trigger may return OLD in place of NEW.
            let values = ["new", "old"].map(|row| self.assigned(row, position, column)).concat();
            if !values.is_empty() || self.opaque.is_some() {
                let [schema, name] = table.path.clone();
                self.changed_fields.push([schema, name, column.clone()]);
            }

            let origin = match merge(values.iter().map(|value| self.origin(value))) {
                _ if self.effects.returns_other_row => Origin::Computed,
                Origin::Default => continue,
                origin @ (Origin::Sequence(_) | Origin::Constant) => origin,
                _ => Origin::Computed,
            };
            self.row_writes.extend(stored_in(table, column, &origin));
        }
    }

    /// Returns every value assigned to one field of a row variable, or to the variable as a whole.
    fn assigned(&self, variable: &str, position: usize, field: &str) -> Vec<Value> {
        let is_star = |value: &Value| matches!(value, Value::Star(_));
        let values = self.assignments.iter().filter_map(|(target, value)| {
            // Match from the end, because a block label may qualify the variable.
            match (&target[..], value) {
                // `NEW.id := OLD.id` keeps an existing ID.
                ([row, name], Value::Field { column, .. }) if row == "new" && name == column => {
                    None
                }
                ([.., row, name], _) if row == variable && name == field => Some(value.clone()),
                // Assigning ROW(...) to NEW or OLD would also rename their fields.
                ([row], Value::Row(values))
                    if row == variable
                        && !is_row(target)
                        && !values.iter().take(position + 1).any(is_star) =>
                {
                    values.get(position).cloned()
                }
                ([.., row], _) if row == variable => Some(Value::Computed),
                _ => None,
            }
        });
        values.collect()
    }

    /// Returns the origin of each of up to `width` columns, expanding `name.*`.
    fn expand(&self, values: &[Value], width: usize) -> Vec<Origin> {
        let mut origins = Vec::new();
        for value in values {
            match value {
                Value::Star(row) => {
                    origins
                        .extend(self.fields(row).unwrap_or_else(|| vec![Origin::Unknown; width]));
                }
                _ => origins.push(self.origin(value)),
            }
        }
        origins
    }

    /// Returns the origin of each field of a row variable in a trigger, if its type is known.
    fn fields(&self, row: &str) -> Option<Vec<Origin>> {
        let table = self.table?;
        if matches!(row, "new" | "old") {
            return table.columns.iter().map(|column| self.field(row, column)).collect();
        }

        let declarations: Vec<_> =
            self.effects.variables.iter().filter(|(name, _)| name == row).collect();
        let row_type = only(&self.schema.relations(&only(&declarations)?.1))?;
        let fields = row_type.columns.iter().enumerate().map(|(position, column)| {
            merge(self.assigned(row, position, column).iter().map(|value| self.origin(value)))
        });
        Some(fields.collect())
    }

    fn field(&self, row: &str, column: &str) -> Option<Origin> {
        let Relation { path: [schema, table], columns, .. } = self.table?;
        let positions: Vec<_> =
            (0..columns.len()).filter(|index| columns[*index] == column).collect();
        let position = only(&positions)?;
        if ["new", "old"].iter().any(|row| !self.assigned(row, position, column).is_empty()) {
            return Some(Origin::Unknown);
        }
        let path = [schema.clone(), table.clone(), column.to_owned()];
        Some(if row == "old" { Origin::Archived(path) } else { Origin::Copied(path) })
    }

    /// Returns the origin of a local variable, if it only ever holds the values of one sequence.
    fn variable(&self, name: &String) -> Option<Origin> {
        let assignments = self.assignments.iter().filter(|(target, _)| target.contains(name));
        let values = assignments.map(|(_, value)| value);
        let values = values.filter(|value| !matches!(value, Value::Variable(own) if own == name));
        let is_direct = |value: &Value| matches!(value, Value::Default | Value::NextVal(_));
        if !self.effects.locals.contains(name) || !values.clone().all(is_direct) {
            return None;
        }
        self.single_sequence(values)
    }

    /// Returns the origin of `values` if all of them, apart from `NULL`, come from one sequence.
    fn single_sequence<'v>(&self, values: impl Iterator<Item = &'v Value>) -> Option<Origin> {
        Some(merge(values.map(|value| self.origin(value))))
            .filter(|origin| matches!(origin, Origin::Sequence(_)))
    }

    /// Returns whether `value` is an explicit ID that a client has inserted into a view.
    fn is_from_client(&self, value: &Value) -> bool {
        matches!(value, Value::Field { column, .. } if self.client_columns.contains(column))
            && matches!(self.origin(value), Origin::Copied(_))
    }

    fn origin(&self, value: &Value) -> Origin {
        match value {
            Value::Default => Origin::Default,
            Value::NextVal(reference) => only(&self.schema.sequences(self.routine, reference))
                .cloned()
                .map_or(Origin::Computed, Origin::Sequence),
            Value::Variable(name) => self.variable(name).unwrap_or(Origin::Unknown),
            Value::OneOf(values) => {
                let generated = values.iter().filter(|value| !self.is_from_client(value));
                self.single_sequence(generated).unwrap_or(Origin::Computed)
            }
            Value::Field { row, column } => self.field(row, column).unwrap_or(Origin::Unknown),
            Value::Unknown | Value::Star(_) => Origin::Unknown,
            Value::Constant => Origin::Constant,
            Value::Computed | Value::Row(_) => Origin::Computed,
        }
    }
}

/// Returns a write to `column` in `table` and in each table that shares its rows.
fn stored_in(table: &Relation, column: &str, origin: &Origin) -> Vec<(ColumnPath, Origin)> {
    let tables = table.relatives.iter().chain([&table.path]).cloned();
    tables.map(|[schema, name]| ([schema, name, column.to_owned()], origin.clone())).collect()
}

/// Combines the possible origins of one value. Origins that disagree count as computed.
fn merge(origins: impl Iterator<Item = Origin>) -> Origin {
    let explicit = origins.filter(|origin| *origin != Origin::Default);
    explicit.reduce(|a, b| if a == b { a } else { Origin::Computed }).unwrap_or(Origin::Default)
}

fn only<T: Copy>(candidates: &[T]) -> Option<T> {
    candidates.first().copied().filter(|_| candidates.len() == 1)
}
