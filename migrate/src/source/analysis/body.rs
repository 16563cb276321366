//! Checks each statement of a routine against the allow-list and collects its effects.
//!
//! Control flow is ignored: every statement is assumed to run. The `sqlparser` parser does not
//! support procedural SQL, so statements are matched on the token tree.

use std::collections::BTreeSet;

use super::dml::{self, Name, Value, Write, sequence_name};
use super::lexer::{
    Dialect, Engine, Node, is_row, items, keyword, skip, skip_any, split_before, tokenize,
};
use super::opaque::{Obstacle, Reason};

/// Statements that cannot store an ID, except through `INTO`, a subquery or a function call.
const HARMLESS: [&str; 29] = [
    "analyze",
    "assert",
    "close",
    "commit",
    "continue",
    "delete",
    "end",
    "exit",
    "fetch",
    "iterate",
    "leave",
    "lock",
    "move",
    "nothing",
    "notify",
    "null",
    "perform",
    "raise",
    "refresh",
    "release",
    "resignal",
    "rollback",
    "savepoint",
    "select",
    "signal",
    "start",
    "truncate",
    "until",
    "values",
];

#[derive(Debug)]
pub(super) struct Call {
    pub(super) name: Name,
    /// The variables in the argument list, which the callee may assign through `OUT` parameters.
    pub(super) arguments: Vec<Name>,
    /// Whether this is a `CALL` statement.
    pub(super) is_procedure: bool,
}

/// Everything a routine does that can affect IDs. Names are not yet resolved.
#[derive(Debug, Default)]
pub(super) struct Effects {
    engine: Engine,
    in_declarations: bool,
    pub(super) writes: Vec<Write>,
    /// Assignments to variables, including `NEW` and its fields.
    pub(super) assignments: Vec<(Name, Value)>,
    /// The name and type of each PL/pgSQL variable.
    pub(super) variables: Vec<(String, Name)>,
    pub(super) calls: Vec<Call>,
    /// The sequences passed to `nextval`. An empty name is one computed at run time.
    pub(super) sequences: Vec<Name>,
    /// Every identifier in the body, in any position.
    pub(super) identifiers: BTreeSet<String>,
    /// Whether the routine may return something other than `NEW`, `OLD` or `NULL`.
    pub(super) returns_other_row: bool,
    pub(super) catches_errors: bool,
    /// The first reason why these effects may be incomplete.
    pub(super) opaque: Option<Obstacle>,
}

impl Effects {
    /// Parses `text` from the first of the keywords `starts_at`, or all of it if there are none.
    pub(super) fn parse(text: &str, dialect: Dialect, starts_at: &[&str]) -> Self {
        let mut effects = Self { engine: dialect.engine, ..Self::default() };
        match tokenize(text, dialect) {
            Ok(nodes) => {
                let (_, body) = split_before(&nodes, starts_at);
                let body = if body.is_empty() { &nodes } else { body };
                effects.identifiers = names_in(body).into_iter().flatten().collect();
                effects.block(body);
            }
            Err(problem) => effects.opaque = Some(Reason::Syntax.at(problem)),
        }
        effects
    }

    fn reject(&mut self, nodes: &[Node]) {
        self.opaque.get_or_insert_with(|| match keyword(nodes, 0) {
            "execute" | "prepare" => Reason::DynamicSql.at(""),
            word => Reason::Statement.at(word.to_uppercase()),
        });
    }

    fn block(&mut self, nodes: &[Node]) {
        for mut nodes in nodes.split(|node| node.keyword() == ";") {
            while let Some(rest) = self.control_prefix(nodes) {
                nodes = rest;
            }
            if !nodes.is_empty() && self.statement(nodes).is_none() {
                self.reject(nodes);
            }
        }
    }

    /// Consumes one construct that precedes a statement, such as `BEGIN` or `IF ... THEN`.
    fn control_prefix<'n>(&mut self, nodes: &'n [Node]) -> Option<&'n [Node]> {
        let rest = nodes.get(1..)?;
        let is_mysql = self.engine == Engine::MySql;
        let terminator = match (keyword(nodes, 0), keyword(nodes, 1)) {
            (_, ":=" | "=") => return None,
            ("<<", _) | ("#", "variable_conflict") => return nodes.get(3..),
            (_, ":") => return nodes.get(2..),
            ("begin", _) => {
                self.in_declarations = false;
                return Some(skip_any(rest, &["not", "atomic"]));
            }
            ("declare", _) if !is_mysql => {
                self.in_declarations = true;
                return Some(rest);
            }
            _ if self.in_declarations => return None,
            ("declare", "continue" | "exit") => return self.handler(skip(nodes, 4)),
            ("exception", "when") => {
                self.catches_errors = true;
                return Some(rest);
            }
            ("else" | "loop" | "repeat", _) => return Some(rest),
            // The action of a PostgreSQL rule. In `DO $$...$$`, the string is then rejected.
            ("do", _) if !is_mysql => return Some(skip_any(rest, &["instead"])),
            ("when", _) if self.engine == Engine::Sqlite => "begin",
            ("if" | "elsif" | "elseif" | "case" | "when", _) => "then",
            ("while" | "for", _) if is_mysql => "do",
            ("while", _) => "loop",
            ("for" | "foreach", _) => {
                self.assign_targets(rest);
                "loop"
            }
            _ => return None,
        };
        let (condition, body) = split_before(rest, &[terminator]);
        self.expression(condition, false);
        body.get(1..)
    }

    /// Consumes the conditions of a MySQL handler and returns its statement.
    fn handler<'n>(&mut self, mut nodes: &'n [Node]) -> Option<&'n [Node]> {
        loop {
            self.catches_errors |= keyword(nodes, 0) != "not";
            nodes = skip_any(nodes, &["not", "sqlstate", "value"]).get(1..)?;
            if keyword(nodes, 0) != "," {
                return Some(nodes);
            }
            nodes = skip(nodes, 1);
        }
    }

    /// Records the effects of one statement, or returns `None` if it is not on the allow-list.
    fn statement(&mut self, nodes: &[Node]) -> Option<()> {
        if self.in_declarations {
            return self.declaration(nodes);
        }
        if self.assignment(nodes).is_some() {
            return Some(());
        }
        let (first, mut rest) = nodes.split_first()?;
        match (first.keyword(), self.engine) {
            ("with" | "insert" | "replace" | "update" | "merge", _) => return self.query(nodes),
            ("set", Engine::MySql) => {
                return items(rest).try_for_each(|item| self.assignment(item));
            }
            ("get", _) => {
                let targets =
                    rest.windows(2).filter(|pair| matches!(pair[1].keyword(), "=" | ":="));
                targets.for_each(|pair| self.assign_targets(pair));
            }
            ("call", _) => {
                let name = rest.first()?.path().to_vec();
                rest = skip(rest, 1);
                self.calls.push(Call { name, arguments: names_in(rest), is_procedure: true });
            }
            ("return", _) => self.returns_other_row |= !is_same_row(rest),
            // Inside a trigger, MySQL's DO discards errors from the functions it calls.
            ("do", Engine::MySql) => self.catches_errors = true,
            ("declare" | "open" | "set", _) => {}
            (word, _) if HARMLESS.contains(&word) => {}
            _ if matches!(first, Node::Parens(_)) => self.block(first.children()),
            _ => return None,
        }
        self.expression(rest, false);
        Some(())
    }

    fn declaration(&mut self, nodes: &[Node]) -> Option<()> {
        let [name, kind, rest @ ..] = nodes else { return None };
        // An alias for anything but a parameter would hide assignments to the original.
        let is_alias = kind.keyword() == "alias" && !keyword(rest, 1).starts_with('$');
        if is_alias
            || is_row(name.path())
            || matches!(name.keyword(), "insert" | "update" | "merge")
        {
            return None;
        }
        self.variables.push((name.path().first()?.clone(), kind.path().to_vec()));
        if !skip_any(rest, &["%", "rowtype"]).is_empty() {
            self.assign_targets(nodes);
        }
        self.expression(rest, false);
        Some(())
    }

    fn assignment(&mut self, nodes: &[Node]) -> Option<()> {
        let (target, rest) = nodes.split_first()?;
        let subscripts = rest.iter().take_while(|node| matches!(node, Node::Brackets(_))).count();
        if target.path().is_empty() || !matches!(keyword(rest, subscripts), ":=" | "=") {
            return None;
        }
        self.assignments.push((target.path().to_vec(), Value::parse(skip(rest, 1))));
        self.expression(rest, false);
        Some(())
    }

    /// Records assignments to the comma-separated variables at the start of `nodes`.
    fn assign_targets(&mut self, nodes: &[Node]) {
        for pair in nodes.chunks(2) {
            self.assignments.push((pair[0].path().to_vec(), Value::Computed));
            if keyword(pair, 1) != "," {
                break;
            }
        }
    }

    /// Records a statement that may modify rows, including its common table expressions.
    fn query(&mut self, nodes: &[Node]) -> Option<()> {
        let verbs = ["select", "values", "delete", "insert", "replace", "update", "merge"];
        let (with, statement) = split_before(nodes, &verbs);
        self.expression(with, false);
        if matches!(statement.first()?.keyword(), "select" | "values" | "delete") {
            self.expression(statement, false);
        } else {
            let (writes, rest) = dml::parse(statement, self.engine)?;
            self.writes.extend(writes);
            self.expression(rest, keyword(statement, 0) != "update");
        }
        Some(())
    }

    /// Records calls, `INTO` targets and subqueries, and rejects any other embedded statement.
    ///
    /// `has_actions` allows the upsert and `MERGE` clauses that [`dml::parse`] has recorded.
    fn expression(&mut self, nodes: &[Node], has_actions: bool) {
        for (index, node) in nodes.iter().enumerate() {
            let (before, rest) = (&nodes[..index], skip(nodes, index + 1));
            let previous = before.last().map_or("", Node::keyword);
            let is_call = matches!(rest.first(), Some(Node::Parens(_)));
            match (previous, node.keyword()) {
                ("do" | "key" | "then", "update") | ("then", "insert") if has_actions => {}
                // Row locks, and MySQL's INSERT() string function.
                ("for" | "key", "update") if split_before(rest, &["set"]).1.is_empty() => {}
                (_, "insert") if is_call && self.engine == Engine::MySql => {}
                (_, "insert" | "update" | "execute" | ";") | ("merge" | "replace", "into") => {
                    self.reject(&nodes[index..]);
                }
                (_, "into") => self.assign_targets(skip_any(rest, &["strict"])),
                _ if is_call => self.call(before, node.path(), rest),
                _ => {}
            }
            let inner = node.children();
            let may_write = matches!(keyword(inner, 0), "with" | "insert" | "update" | "merge");
            if !may_write || self.engine != Engine::Postgres {
                self.expression(inner, false);
            } else if self.query(inner).is_none() {
                self.reject(inner);
            }
        }
    }

    /// Records `name(...)`, unless it is an alias or a common table expression with a column list.
    fn call(&mut self, before: &[Node], name: &[String], rest: &[Node]) {
        let is_alias = before.last().is_some_and(|node| {
            matches!(node, Node::Parens(_)) || matches!(node.keyword(), "as" | "ordinality")
        });
        let is_cte = keyword(rest, 1) == "as" && matches!(rest.get(2), Some(Node::Parens(_)));
        let Some(function) = name.last().filter(|last| *last != "*" && !is_alias && !is_cte) else {
            return;
        };
        let arguments = rest[0].children();
        // A serial column's own sequence is already known from the catalog.
        if function == "nextval" && keyword(arguments, 0) != "pg_get_serial_sequence" {
            self.sequences.push(sequence_name(arguments).unwrap_or_default());
        }
        self.calls.push(Call {
            name: name.to_vec(),
            arguments: names_in(arguments),
            is_procedure: false,
        });
    }
}

/// Returns whether an expression always evaluates to `NEW`, `OLD` or `NULL`.
fn is_same_row(nodes: &[Node]) -> bool {
    let is_plain = |node: &Node| is_row(node.path()) || node.keyword() == "null";
    match nodes {
        [Node::Parens(inner)] => is_same_row(inner),
        [node] => is_plain(node),
        [function, Node::Parens(rows)] if function.keyword() == "coalesce" => {
            items(rows).all(is_same_row)
        }
        [case, .., end] if case.keyword() == "case" && end.keyword() == "end" => {
            nodes.windows(3).all(|branch| match branch[0].keyword() {
                "then" | "else" => {
                    is_plain(&branch[1]) && matches!(branch[2].keyword(), "when" | "else" | "end")
                }
                word => word != "end",
            })
        }
        _ => false,
    }
}

fn names_in(nodes: &[Node]) -> Vec<Name> {
    let names = |node: &Node| match node.path() {
        [] => names_in(node.children()),
        path => vec![path.to_vec()],
    };
    nodes.iter().flat_map(names).collect()
}
