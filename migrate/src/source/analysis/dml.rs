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
    let has_aliases = match keyword(nodes, 0) {
        "update" => {
            parser.update(rest)?;
            keyword(rest, 0) != "set" || !split_before(rest, &["from"]).1.is_empty()
        }
        "merge" => {
            parser.actions(rest)?;
            true
        }
        _ => {
            parser.insert(rest)?;
            parser.actions(rest)?;
            !split_before(rest, &["from"]).1.is_empty()
        }
    };
    for write in &mut parser.writes {
        for value in &mut write.values {
            // In a `SET` list, a bare name may be one of the table's own columns.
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

fn is_query(nodes: &[Node]) -> bool {
    matches!(keyword(nodes, 0), "select" | "with" | "values" | "table")
}

struct Parser {
    engine: Engine,
    tables: Vec<Name>,
    writes: Vec<Write>,
}

impl Parser {
    fn push(&mut self, columns: Vec<String>, values: Vec<Value>, is_insert: bool) {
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

    fn insert(&mut self, mut nodes: &[Node]) -> Option<()> {
        if keyword(nodes, 0) == "as" {
            nodes = skip(nodes, 2);
        }
        let mut columns = Vec::new();
        if let [Node::Parens(list), rest @ ..] = nodes
            && !is_query(list)
        {
            (columns, nodes) = (self.columns(list)?, rest);
        }
        if keyword(nodes, 0) == "overriding" {
            nodes = skip(nodes, 3);
        }
        let is_compound = !split_before(nodes, &["union", "except", "intersect"]).1.is_empty();
        let rest = skip(nodes, 1);
        match keyword(nodes, 0) {
            "default" => self.push(columns, Vec::new(), true),
            "set" => self.assignments(rest, true)?,
            "values" | "value" if !is_compound => {
                for row in items(split_before(rest, &["on", "returning", "as", "when"]).0) {
                    let [Node::Parens(row)] = skip_any(row, &["row"]) else { return None };
                    self.push(columns.clone(), self.values(row), true);
                }
            }
            "select" if !is_compound => {
                let (list, _) = split_before(rest, &["from", "where"]);
                self.push(columns, self.values(list), true);
            }
            _ if is_query(nodes) || is_query(nodes.first()?.children()) => {
                self.push(columns, vec![Value::Star(String::new())], true);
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
        self.assignments(assignments.get(1..)?, false)
    }

    /// Parses the `UPDATE` clauses of an upsert and the `THEN` clauses of a `MERGE`.
    fn actions(&mut self, nodes: &[Node]) -> Option<()> {
        for (index, pair) in nodes.windows(2).enumerate() {
            let rest = skip(nodes, index + 2);
            match (pair[0].keyword(), pair[1].keyword()) {
                ("do" | "key" | "then", "update") => {
                    self.assignments(skip_any(rest, &["set"]), false)?;
                }
                ("then", "insert") if self.engine == Engine::Postgres => self.insert(rest)?,
                _ => {}
            }
        }
        Some(())
    }

    fn assignments(&mut self, nodes: &[Node], is_insert: bool) -> Option<()> {
        // Only reserved words can end the list. MySQL allows a column named `returning`, and both
        // it and SQLite allow one named `end`, which would expose the WHEN of a CASE.
        let terminators: &[&str] = match self.engine {
            Engine::Postgres => &["where", "from", "returning", "when"],
            Engine::MySql => &["where", "order", "on"],
            Engine::Sqlite => &["where", "from", "on"],
        };
        let (list, _) = split_before(nodes, terminators);
        let (mut columns, mut values) = (Vec::new(), Vec::new());
        for item in items(list) {
            let (target, value) = split_before(item, &["=", ":="]);
            let value = value.get(1..)?;
            if let [Node::Parens(list)] = target {
                columns.extend(self.columns(list)?);
                values.resize(columns.len(), Value::Computed);
            } else {
                columns.push(self.column(target)?);
                values.push(Value::parse(value, self.engine));
            }
        }
        self.push(columns, values, is_insert);
        Some(())
    }
}
