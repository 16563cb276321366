//! Parses `INSERT`, `UPDATE` and `MERGE` into the columns they write and the values they store.
//!
//! Each function returns `None` for syntax that it does not know.

use super::lexer::{Engine, Node, items, keyword, skip, skip_any, split_before};
use super::value::{Name, Value};

/// Keywords that may precede the table name.
const MODIFIERS: [&str; 11] = [
    "or",
    "replace",
    "ignore",
    "abort",
    "fail",
    "rollback",
    "delayed",
    "low_priority",
    "high_priority",
    "into",
    "only",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum WriteKind {
    Insert,
    Update,
}

/// One inserted row, or one `SET` list.
#[derive(Debug)]
pub(super) struct Write {
    /// More than one only in MySQL's multi-table `UPDATE`.
    pub(super) tables: Vec<Name>,
    /// Empty if the values are in table order.
    pub(super) columns: Vec<String>,
    pub(super) values: Vec<Value>,
    pub(super) is_insert: bool,
}

/// Parses a statement that starts with `INSERT`, `REPLACE`, `UPDATE` or `MERGE`. Also returns the
/// nodes after the table name, whose expressions the caller must check.
pub(super) fn parse(nodes: &[Node], engine: Engine) -> Option<(Vec<Write>, &[Node])> {
    let (table, rest) = skip_any(skip(nodes, 1), &MODIFIERS).split_first()?;
    let mut parser = Parser { engine, tables: vec![name(table)?], writes: Vec::new() };

    // An alias or a second table brings names into scope that can shadow the routine's variables,
    // including `NEW` and `OLD`.
    let has_aliases = match keyword(nodes, 0) {
        "update" => {
            parser.update(rest)?;
            keyword(rest, 0) != "set" || has_clause(rest, &["from"])
        }
        "merge" => {
            parser.actions(rest)?;
            true
        }
        _ => {
            parser.insert(rest)?;
            parser.actions(rest)?;
            has_clause(rest, &["from"])
        }
    };

    for write in &mut parser.writes {
        for value in &mut write.values {
            // A name that may be shadowed counts as an unknown value. Even without aliases, a bare
            // name in the `SET` list of an update may be one of the table's own columns.
            if has_aliases || !(write.is_insert || matches!(value, Value::Field { .. })) {
                value.distrust_variables();
            }
        }
    }
    Some((parser.writes, rest))
}

fn name(node: &Node) -> Option<Name> {
    match node {
        // SQLite accepts a string in place of an identifier.
        Node::String(name) => Some(vec![name.to_lowercase()]),
        _ => Some(node.path().to_vec()).filter(|path| !path.is_empty()),
    }
}

/// Returns whether `nodes` have a clause that starts with one of `keywords`.
fn has_clause(nodes: &[Node], keywords: &[&str]) -> bool {
    let (_, clause) = split_before(nodes, keywords);
    !clause.is_empty()
}

fn is_query(nodes: &[Node]) -> bool {
    matches!(keyword(nodes, 0), "select" | "with" | "values" | "table")
}

struct Parser {
    engine: Engine,
    tables: Vec<Name>,
    writes: Vec<Write>,
}

impl Parser {
    fn push(&mut self, columns: Vec<String>, values: Vec<Value>, kind: WriteKind) {
        let is_insert = kind == WriteKind::Insert;
        self.writes.push(Write { tables: self.tables.clone(), columns, values, is_insert });
    }

    /// Parses a target column, which is `table.column` in MySQL but `column.field` in PostgreSQL.
    fn column(&self, nodes: &[Node]) -> Option<String> {
        let ([column] | [column, Node::Brackets(_), ..]) = nodes else { return None };
        let mut parts = name(column)?.into_iter();
        if self.engine == Engine::MySql { parts.next_back() } else { parts.next() }
    }

    fn columns(&self, list: &[Node]) -> Option<Vec<String>> {
        items(list).map(|item| self.column(item)).collect()
    }

    fn values(&self, list: &[Node]) -> Vec<Value> {
        let parse = |item: &[Node]| match item {
            // MySQL generates an ID for 0 as it does for NULL.
            [zero] if zero.keyword() == "0" && self.engine == Engine::MySql => Value::Default,
            _ => Value::parse(item, self.engine),
        };
        items(list).map(parse).collect()
    }

    /// Parses what follows the table name of an `INSERT`.
    fn insert(&mut self, mut nodes: &[Node]) -> Option<()> {
        // Skip `AS alias`.
        if keyword(nodes, 0) == "as" {
            nodes = skip(nodes, 2);
        }

        let mut columns = Vec::new();
        if let [Node::Parens(list), rest @ ..] = nodes
            && !is_query(list)
        {
            columns = self.columns(list)?;
            nodes = rest;
        }
        // Skip `OVERRIDING SYSTEM VALUE` or `OVERRIDING USER VALUE`.
        if keyword(nodes, 0) == "overriding" {
            nodes = skip(nodes, 3);
        }

        let is_compound = has_clause(nodes, &["union", "except", "intersect"]);
        let rest = skip(nodes, 1);
        match keyword(nodes, 0) {
            // `DEFAULT VALUES` stores no explicit value.
            "default" => self.push(columns, Vec::new(), WriteKind::Insert),
            "set" => self.assignments(rest, WriteKind::Insert)?,
            "values" | "value" if !is_compound => {
                for row in items(split_before(rest, &["on", "returning", "as", "when"]).0) {
                    let [Node::Parens(row)] = skip_any(row, &["row"]) else { return None };
                    self.push(columns.clone(), self.values(row), WriteKind::Insert);
                }
            }
            "select" if !is_compound => {
                let (list, _) = split_before(rest, &["from", "where"]);
                self.push(columns, self.values(list), WriteKind::Insert);
            }
            // Any other query is treated like `SELECT *`, which gives every column an unknown
            // value.
            _ if is_query(nodes) || is_query(nodes.first()?.children()) => {
                self.push(columns, vec![Value::Star(String::new())], WriteKind::Insert);
            }
            _ => return None,
        }
        Some(())
    }

    fn update(&mut self, nodes: &[Node]) -> Option<()> {
        let (joins, assignments) = split_before(nodes, &["set"]);
        for pair in joins.windows(2) {
            if matches!(pair[0].keyword(), "," | "join" | "straight_join")
                && !is_query(pair[1].children())
            {
                self.tables.push(name(&pair[1])?);
            }
        }
        self.assignments(assignments.get(1..)?, WriteKind::Update)
    }

    /// Parses the `UPDATE` clauses of an upsert and the `THEN` clauses of a `MERGE`.
    fn actions(&mut self, nodes: &[Node]) -> Option<()> {
        for (index, pair) in nodes.windows(2).enumerate() {
            let rest = skip(nodes, index + 2);
            match (pair[0].keyword(), pair[1].keyword()) {
                ("do" | "key" | "then", "update") => {
                    self.assignments(skip_any(rest, &["set"]), WriteKind::Update)?;
                }
                ("then", "insert") if self.engine == Engine::Postgres => self.insert(rest)?,
                _ => {}
            }
        }
        Some(())
    }

    /// Parses the `column = value` pairs of a `SET` list, and records them as one write.
    fn assignments(&mut self, nodes: &[Node], kind: WriteKind) -> Option<()> {
        // The list ends at the next clause, which only a reserved word can identify. MySQL allows a
        // column named `returning`. Both it and SQLite allow one named `end`, which would seem to
        // close a `CASE` early, so that its next `WHEN` would cut the list short.
        let terminators: &[&str] = match self.engine {
            Engine::Postgres => &["where", "from", "returning", "when"],
            Engine::MySql => &["where", "order", "on"],
            Engine::Sqlite => &["where", "from", "on"],
        };
        let (list, _) = split_before(nodes, terminators);

        let mut columns = Vec::new();
        let mut values = Vec::new();
        for item in items(list) {
            let (target, value) = split_before(item, &["=", ":="]);
            let value = value.get(1..)?;
            // In `(a, b) = ...`, the values are not matched to their columns, and all count as
            // computed.
            if let [Node::Parens(list)] = target {
                columns.extend(self.columns(list)?);
                values.resize(columns.len(), Value::Computed);
            } else {
                columns.push(self.column(target)?);
                values.push(Value::parse(value, self.engine));
            }
        }

        self.push(columns, values, kind);
        Some(())
    }
}
