//! Parses `INSERT`, `UPDATE` and `MERGE` into the columns they write and the values they store.
//!
//! Each function returns `None` for syntax that it does not know.

use super::lexer::{Engine, Node, is_row, items, keyword, skip, skip_any, split_before};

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

/// A possibly qualified name.
pub(super) type Name = Vec<String>;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Value {
    /// `DEFAULT` or `NULL`, which leave the ID to the column's counter.
    Default,
    /// Exactly `nextval('name')`.
    NextVal(Name),
    /// A field of `NEW` or `OLD`.
    Field { row: String, column: String },
    /// `name.*`, which fills several columns. The name is empty unless it is a row variable.
    Star(String),
    /// `ROW(...)`.
    Row(Vec<Value>),
    /// A variable or a query result, which may be an existing ID or a new one.
    Unknown,
    /// Any other expression.
    Computed,
}

impl Value {
    pub(super) fn parse(nodes: &[Node]) -> Self {
        // `t.* AS alias` and `(t).*` expand too, unlike the `*` in a product.
        let is_star = |(index, node): (usize, &Node)| {
            let is_operator = node.path().len() == 1
                && index > 0
                && index + 1 < nodes.len()
                && keyword(nodes, index - 1) != ".";
            node.path().last().is_some_and(|last| last == "*") && !is_operator
        };
        match nodes {
            [Node::Parens(inner)] if keyword(inner, 0) != "select" => Self::parse(inner),
            [word] if matches!(word.keyword(), "null" | "default") => Self::Default,
            [Node::Name(path)] if path.len() == 2 && path[1] == "*" => Self::Star(path[0].clone()),
            _ if nodes.iter().enumerate().any(is_star) => Self::Star(String::new()),
            [value @ Node::Parens(_), Node::Word(_) | Node::Name(_)]
                if matches!(Self::parse(std::slice::from_ref(value)), Self::Star(_)) =>
            {
                Self::Star(String::new())
            }
            [value, word, _] if word.keyword() == "as" => Self::parse(std::slice::from_ref(value)),
            [Node::Name(path)] if path.len() == 2 && is_row(&path[..1]) => {
                Self::Field { row: path[0].clone(), column: path[1].clone() }
            }
            [Node::Word(_) | Node::Name(_)] => Self::Unknown,
            [function, Node::Parens(arguments)] => match function.keyword() {
                "nextval" => sequence_name(arguments).map_or(Self::Computed, Self::NextVal),
                "row" => Self::Row(items(arguments).map(Self::parse).collect()),
                _ => Self::Computed,
            },
            _ => Self::Computed,
        }
    }

    /// Distrusts variable names, for statements in which a table alias could shadow them.
    fn without_variables(self) -> Self {
        match self {
            Self::Field { .. } => Self::Unknown,
            Self::Star(_) => Self::Star(String::new()),
            other => other,
        }
    }
}

/// Returns the sequence that the arguments of `nextval` name, if it is a constant.
pub(super) fn sequence_name(arguments: &[Node]) -> Option<Name> {
    let [Node::String(name), cast @ ..] = arguments else { return None };
    let parts = name.split('.').map(|part| part.trim_matches('"').to_owned());
    skip_any(cast, &["::", "regclass"]).is_empty().then(|| parts.collect())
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
    if has_aliases {
        for write in &mut parser.writes {
            write.values = write.values.drain(..).map(Value::without_variables).collect();
        }
    }
    Some((parser.writes, rest))
}

fn name(node: &Node) -> Option<Name> {
    match node {
        // SQLite accepts a string in place of an identifier.
        Node::String(name) => Some(vec![name.clone()]),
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
            _ => Value::parse(item),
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
                values.push(Value::parse(value));
            }
        }
        self.push(columns, values, is_insert);
        Some(())
    }
}
