//! Checks each statement of a routine against the allow-list and collects its effects.
//!
//! Control flow is ignored: every statement is assumed to run. The `sqlparser` parser does not
//! support procedural SQL, so statements are matched on the token tree.
//!
//! The allow-list consists of the statements that this file recognizes. Any other statement makes
//! its routine opaque.

use std::collections::BTreeSet;

use super::dml::{self, Write};
use super::handlers;
use super::lexer::{
    Dialect, Engine, Node, is_row, items, keyword, skip, skip_any, split_before, starts_with_block,
    tokenize,
};
use super::opaque::{Obstacle, Reason};
use super::temporary::{self, Ddl};
use super::value::{Name, SequenceRef, Value};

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

/// The kind of text that is being parsed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Section {
    #[default]
    Statements,
    /// The `DECLARE` section of a PL/pgSQL block.
    Declarations,
    /// The string of an `EXECUTE`.
    Quoted,
}

/// Whether an expression may contain the clauses of an upsert or `MERGE` that write rows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Actions {
    /// It may, because [`dml::parse`] has recorded their writes.
    Recorded,
    Rejected,
}

/// The writes, calls and assignments of a routine that can affect IDs. Names are not yet resolved.
#[derive(Debug, Default)]
pub(super) struct Effects {
    pub(super) engine: Engine,
    section: Section,
    /// The number of blocks that have begun so far.
    pub(super) blocks: usize,
    pub(super) writes: Vec<Write>,
    /// Assignments to variables, including `NEW` and its fields.
    pub(super) assignments: Vec<(Name, Value)>,
    /// The name and type of each PL/pgSQL variable.
    pub(super) variables: Vec<(String, Name)>,
    /// The variables of the outermost block. Their names cannot refer to a parameter.
    pub(super) locals: BTreeSet<String>,
    pub(super) calls: Vec<Call>,
    /// The sequences that the routine advances. `None` is one that is chosen at run time.
    pub(super) sequences: Vec<Option<SequenceRef>>,
    /// The temporary tables that the routine creates.
    pub(super) temporary_tables: BTreeSet<String>,
    /// The tables that the routine drops or indexes.
    pub(super) changed_tables: Vec<Name>,
    /// Every identifier in the body, in any position.
    pub(super) identifiers: BTreeSet<String>,
    /// The identifiers in SQL that the routine may run from a string.
    pub(super) quoted: BTreeSet<String>,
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
                if dialect.engine == Engine::MySql && !starts_with_block(body) {
                    effects.blocks = 1;
                }
                effects.block(body);
            }
            Err(problem) => effects.opaque = Some(Reason::Syntax.at(problem.0)),
        }
        effects
    }

    /// Returns every name that the routine may refer to.
    pub(super) fn names(&self) -> impl Iterator<Item = &String> {
        self.identifiers.union(&self.quoted)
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
    ///
    /// Returns the nodes after the construct, or `None` if `nodes` do not start with one.
    fn control_prefix<'n>(&mut self, nodes: &'n [Node]) -> Option<&'n [Node]> {
        // The string of an `EXECUTE` is plain SQL, which has no control flow.
        if self.section == Section::Quoted {
            return None;
        }

        let rest = nodes.get(1..)?;
        let is_mysql = self.engine == Engine::MySql;
        let end_of_loop_header = if is_mysql { "do" } else { "loop" };

        // A construct with a condition yields the keyword that ends it. All others return here.
        let terminator = match (keyword(nodes, 0), keyword(nodes, 1)) {
            // This is an assignment, even if its variable is named like a keyword.
            (_, ":=" | "=") => return None,
            // A PL/pgSQL label or option.
            ("<<", _) | ("#", "variable_conflict") => return nodes.get(3..),
            // A MySQL label.
            (_, ":") => return nodes.get(2..),
            ("begin", _) => {
                self.section = Section::Statements;
                self.blocks += 1;
                return Some(skip_any(rest, &["not", "atomic"]));
            }
            ("declare", _) if !is_mysql => {
                self.section = Section::Declarations;
                return Some(rest);
            }
            _ if self.section == Section::Declarations => return None,
            ("declare", "continue" | "exit") => {
                // Skip `DECLARE CONTINUE HANDLER FOR`. A `NOT FOUND` handler catches no error.
                let (conditions, action) = handlers::conditions(skip(nodes, 4))?;
                self.catches_errors |= conditions.iter().any(|last| last.keyword() != "found");
                return Some(action);
            }
            ("exception", "when") => {
                self.catches_errors = true;
                return Some(rest);
            }
            ("else" | "loop" | "repeat", _) => return Some(rest),
            // The action of a PostgreSQL rule. In `DO $$...$$`, the string is then rejected.
            ("do", _) if !is_mysql => return Some(skip_any(rest, &["instead"])),
            // The condition of a SQLite trigger is followed directly by its body.
            ("when", _) if self.engine == Engine::Sqlite => "begin",
            ("if" | "elsif" | "elseif" | "case" | "when", _) => "then",
            ("while", _) => end_of_loop_header,
            ("for" | "foreach", _) => {
                self.assign_targets(rest);
                end_of_loop_header
            }
            _ => return None,
        };

        let (condition, body) = split_before(rest, &[terminator]);
        self.expression(condition);
        body.get(1..)
    }

    /// Records the effects of one statement, or returns `None` if it is not on the allow-list.
    fn statement(&mut self, nodes: &[Node]) -> Option<()> {
        if self.section == Section::Declarations {
            return self.declaration(nodes);
        }
        if self.assignment(nodes).is_some() || self.select_next_value(nodes).is_some() {
            return Some(());
        }

        // Each arm that does not return leaves the expressions to be checked in `rest`.
        let (first, mut rest) = nodes.split_first()?;
        match (first.keyword(), self.engine) {
            ("with" | "insert" | "replace" | "update" | "merge", _) => return self.query(nodes),
            ("set", Engine::MySql) => {
                return items(rest).try_for_each(|item| self.assignment(item));
            }
            // `GET DIAGNOSTICS a = ..., b = ...` assigns to the name before each equals sign.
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
            ("return", Engine::Postgres)
                if keyword(rest, 0) == "query" && may_write(skip(rest, 1)) =>
            {
                return self.query(skip(rest, 1));
            }
            ("return", _) => self.returns_other_row |= !is_same_row(rest),
            // Inside a trigger, MySQL's DO discards errors from the functions it calls.
            ("do", Engine::MySql) => self.catches_errors = true,
            ("declare", Engine::MySql) => self.mysql_declaration(rest)?,
            // `expression` handles `EXECUTE` wherever it occurs, so it must see the keyword too.
            ("execute", _) => rest = nodes,
            // DDL is allowed only on temporary tables. The resolver checks the changed tables
            // later.
            ("create" | "drop", _) => match temporary::parse(nodes)? {
                Ddl::Create { name, definition } => {
                    self.temporary_tables.insert(name.clone());
                    rest = definition;
                }
                Ddl::Change(tables) => {
                    self.changed_tables.extend(tables);
                    rest = &[];
                }
            },
            // These write nothing themselves, so only their expressions are checked.
            ("declare" | "open" | "set", _) => {}
            (word, _) if HARMLESS.contains(&word) => {}
            _ if matches!(first, Node::Parens(_)) => self.block(first.children()),
            _ => return None,
        }

        self.expression(rest);
        Some(())
    }

    /// Records the SQL after a PL/pgSQL `EXECUTE`, or returns `None` if it is not a constant.
    fn execute(&mut self, nodes: &[Node]) -> Option<()> {
        if self.engine != Engine::Postgres || self.section != Section::Statements {
            return None;
        }

        let (command, _) = split_before(nodes, &["into", "using"]);
        let parts = command.split(|node| node.keyword() == "||").map(|part| match part {
            // The meaning of a backslash depends on `standard_conforming_strings`.
            [Node::String(text)] if !text.contains('\\') => Some(text.as_str()),
            _ => None,
        });
        let sql = tokenize(&parts.collect::<Option<String>>()?, Dialect::default()).ok()?;
        self.quoted.extend(names_in(&sql).into_iter().flatten());

        let earlier_writes = self.writes.len();
        self.section = Section::Quoted;
        self.block(&sql);
        self.section = Section::Statements;

        // The routine's variables are not visible in the string.
        let writes = self.writes.iter_mut().skip(earlier_writes);
        writes.flat_map(|write| &mut write.values).for_each(Value::distrust_variables);
        Some(())
    }

    /// Records a statement that may modify rows, including its common table expressions.
    fn query(&mut self, nodes: &[Node]) -> Option<()> {
        let verbs = ["select", "values", "delete", "insert", "replace", "update", "merge"];
        let (with, statement) = split_before(nodes, &verbs);
        self.expression(with);

        if matches!(statement.first()?.keyword(), "select" | "values" | "delete") {
            self.expression(statement);
        } else {
            let (writes, rest) = dml::parse(statement, self.engine)?;
            self.writes.extend(writes);
            let is_update = keyword(statement, 0) == "update";
            self.scan(rest, if is_update { Actions::Rejected } else { Actions::Recorded });
        }
        Some(())
    }

    /// Records calls, `INTO` targets and subqueries, and rejects any other embedded statement.
    pub(super) fn expression(&mut self, nodes: &[Node]) {
        self.scan(nodes, Actions::Rejected);
    }

    /// Records the calls, sequences and `INTO` targets in `nodes`, at any depth. An embedded
    /// statement whose writes cannot be recorded makes the routine opaque.
    ///
    /// `actions` says whether the caller has already recorded the writes of an upsert or `MERGE`.
    fn scan(&mut self, nodes: &[Node], actions: Actions) {
        let has_actions = actions == Actions::Recorded;

        for (index, node) in nodes.iter().enumerate() {
            let before = &nodes[..index];
            let rest = skip(nodes, index + 1);
            let previous = before.last().map_or("", Node::keyword);
            let is_call = matches!(rest.first(), Some(Node::Parens(_)));

            match (previous, node.keyword()) {
                // `DO UPDATE`, `ON DUPLICATE KEY UPDATE`, and the `THEN` clauses of a `MERGE`.
                ("do" | "key" | "then", "update") | ("then", "insert") if has_actions => {}
                // Row locks, and MySQL's INSERT() string function.
                ("for" | "key", "update") if split_before(rest, &["set"]).1.is_empty() => {}
                (_, "insert") if is_call && self.engine == Engine::MySql => {}
                (_, "execute") => {
                    let is_recorded = self.execute(rest).is_some();
                    if !is_recorded {
                        self.reject(&nodes[index..]);
                    }
                }
                (_, "next") if !is_call => {
                    // `NEXT VALUE FOR` names its sequence. `None` would mean one chosen at run
                    // time.
                    self.sequences.extend(SequenceRef::next_value_for(&nodes[index..]).map(Some));
                }
                // Any other write or statement inside an expression would go unrecorded.
                (_, "insert" | "update" | ";") | ("merge" | "replace", "into") => {
                    self.reject(&nodes[index..]);
                }
                (_, "into") => self.assign_targets(skip_any(rest, &["strict"])),
                _ if is_call => self.call(before, node.path(), rest),
                _ => {}
            }

            // Only PostgreSQL allows a write inside parentheses, as in `WITH x AS (INSERT ...)`.
            let inner = node.children();
            if !may_write(inner) || self.engine != Engine::Postgres {
                self.expression(inner);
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
        let Some(function) = name.last() else { return };
        if function == "*" || is_alias || is_cte {
            return;
        }

        let arguments = rest[0].children();
        if matches!(function.as_str(), "nextval" | "setval") && !is_own_serial(arguments) {
            self.sequences.push(SequenceRef::parse(arguments, self.engine));
        }
        self.calls.push(Call {
            name: name.to_vec(),
            arguments: names_in(arguments),
            is_procedure: false,
        });
    }
}

/// Returns whether a PostgreSQL query may modify rows.
fn may_write(query: &[Node]) -> bool {
    matches!(keyword(query, 0), "with" | "insert" | "update" | "merge")
}

/// Returns whether the arguments of `nextval` name a serial column of the trigger's table, whose
/// sequence is already known from the catalog.
fn is_own_serial(arguments: &[Node]) -> bool {
    let is_own_table = |name: &String| matches!(name.as_str(), "tg_table_name" | "tg_relid");
    keyword(arguments, 0) == "pg_get_serial_sequence"
        && names_in(arguments).iter().flatten().any(is_own_table)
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
