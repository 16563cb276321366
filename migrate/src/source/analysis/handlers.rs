//! Finds the MySQL and MariaDB code that can defeat a fence by catching its error.
//!
//! Inside a trigger or function, the server keeps the row that the fence rejected. In a procedure
//! or event it removes the row, but `LAST_INSERT_ID()` still returns the rejected ID.

use std::collections::BTreeMap;

use super::graph::{Follow, Graph};
use super::lexer::{Engine, Node, keyword, skip, skip_any, starts_with_block, tokenize};
use super::schema::{Routine, RoutineKind, Schema};

const KEEPS_ROWS: &str = "the server keeps rows that the fence rejects: remove its handler";
const RETURNS_IDS: &str =
    "LAST_INSERT_ID() returns IDs that the fence rejects: end its handler with RESIGNAL";

/// Finds the tables whose fence an error handler can defeat. Returns their lowercase names, each
/// with a description of the problem and its solution.
pub(super) fn exposed_tables(schema: &Schema, graph: &Graph<'_>) -> BTreeMap<String, String> {
    let is_mysql = |routine: &Routine| routine.dialect.engine == Engine::MySql;
    // Triggers, functions and all that they call run inside another statement. If they catch the
    // fence's error, the rejected row is kept. Other routines can only leak the row's ID.
    let nested = graph.called_from(|routine| {
        is_mysql(routine) && !matches!(routine.kind, RoutineKind::Procedure | RoutineKind::Event)
    });

    let mut tables = BTreeMap::new();
    for (index, routine) in schema.routines.iter().enumerate() {
        if !is_mysql(routine) || !graph.effects(index).catches_errors {
            continue;
        }
        let (names, outcome): (Vec<_>, _) = if nested.contains(&index) {
            let reached = graph.reachable([index], Follow::Triggers);
            let names = reached.into_iter().flat_map(|other| graph.effects(other).names());
            (names.collect(), KEEPS_ROWS)
        } else if leaks_ids(schema, graph, index) {
            let reached = graph.reachable([index], Follow::Strings);
            let names = reached.into_iter().flat_map(|other| inserted_tables(schema, graph, other));
            (names.collect(), RETURNS_IDS)
        } else {
            continue;
        };

        for table in names {
            let problem = format!(
                "{} catches errors and may write to {table}, in which case {outcome}",
                routine.label
            );
            tables.insert(table.clone(), problem);
        }
    }
    tables
}

/// Returns the tables that a routine may insert into, or that a view may pass an insert on to.
fn inserted_tables<'g>(schema: &Schema, graph: &'g Graph<'_>, index: usize) -> Vec<&'g String> {
    let effects = graph.effects(index);
    if effects.opaque.is_some() || schema.routines[index].kind == RoutineKind::View {
        return effects.names().collect();
    }
    let inserts = effects.writes.iter().filter(|write| write.is_insert);
    inserts.flat_map(|write| &write.tables).filter_map(|table| table.last()).collect()
}

/// Returns whether `LAST_INSERT_ID()` may be used after a fence has rejected a procedure's row.
fn leaks_ids(schema: &Schema, graph: &Graph<'_>, index: usize) -> bool {
    let Routine { text, dialect, unsupported, .. } = &schema.routines[index];
    // MariaDB's `ORACLE` mode has its own syntax for handlers.
    let nodes = tokenize(text, *dialect).ok().filter(|_| unsupported.is_none());
    let is_caller_that_reads = |other: usize| {
        other != index
            && graph.effects(other).identifiers.iter().any(|name| reads_last_id(name))
            && graph.reachable([other], Follow::Strings).contains(&index)
    };

    match nodes.map_or(Recovery::Continues, |nodes| recovery(&nodes)) {
        Recovery::Fails => false,
        Recovery::RollsBack => (0..schema.routines.len()).any(is_caller_that_reads),
        Recovery::Continues => true,
    }
}

fn reads_last_id(name: &str) -> bool {
    name.ends_with("last_insert_id") || name.ends_with("@identity")
}

/// What a procedure does after a fence error, ordered from least to most dangerous.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Recovery {
    /// The caller gets an error.
    Fails,
    /// The procedure rolls back the transaction and returns.
    RollsBack,
    /// The procedure or its caller may go on as if the insert had succeeded.
    Continues,
}

/// Returns the most dangerous recovery among the handlers of a procedure.
fn recovery(mut nodes: &[Node]) -> Recovery {
    let mut worst = Recovery::Fails;
    let mut blocks = usize::from(!starts_with_block(nodes));

    while let [first, rest @ ..] = nodes {
        nodes = rest;
        blocks += usize::from(first.keyword() == "begin");
        if (keyword(rest, 0), keyword(rest, 1)) != ("handler", "for") {
            continue;
        }

        let Some((conditions, rest)) = conditions(skip(rest, 2)) else {
            return Recovery::Continues;
        };
        let (action, rest) = split_statement(rest);
        if conditions.into_iter().any(may_match_fence) || has_keyword(action, "handler") {
            let ends_procedure = first.keyword() == "exit" && blocks == 1;
            worst = worst.max(classify(action, ends_procedure));
        }
        nodes = rest;
    }
    worst
}

/// Splits the text after `HANDLER FOR` into the last token of each condition, and the remainder.
pub(super) fn conditions(mut nodes: &[Node]) -> Option<(Vec<&Node>, &[Node])> {
    let mut conditions = Vec::new();
    loop {
        let (condition, rest) = skip_any(nodes, &["not", "sqlstate", "value"]).split_first()?;
        conditions.push(condition);
        if keyword(rest, 0) != "," {
            return Some((conditions, rest));
        }
        nodes = skip(rest, 1);
    }
}

/// A fence raises SQLSTATE 45000 with error number 1644. A named condition may stand for either.
fn may_match_fence(condition: &Node) -> bool {
    match condition {
        Node::String(state) => state == "45000",
        Node::Symbol(number) => number.parse().ok().is_none_or(|number: u32| number == 1644),
        _ => !matches!(condition.keyword(), "found" | "sqlwarning"),
    }
}

/// Splits after the first statement, which may be a block.
fn split_statement(nodes: &[Node]) -> (&[Node], &[Node]) {
    let mut depth = 0_usize;
    let mut previous = "";
    for (index, node) in nodes.iter().enumerate() {
        match (node.keyword(), keyword(nodes, index + 1)) {
            (";", _) if depth == 0 => return nodes.split_at(index),
            ("begin" | "case", _) if previous != "end" => depth += 1,
            ("end", "if" | "loop" | "while" | "repeat" | "for") => {}
            ("end", _) => depth = depth.saturating_sub(1),
            _ => {}
        }
        previous = node.keyword();
    }
    (nodes, &[])
}

/// Classifies the statement of a handler. `returns` is whether the procedure ends after it.
fn classify(action: &[Node], returns: bool) -> Recovery {
    let body = match action {
        [begin, body @ .., _, _] if begin.keyword() == "begin" => body,
        _ => action,
    };
    let last = body.rsplit(|node| node.keyword() == ";").next().unwrap_or_default();
    if has_keyword(action, "handler") || has_keyword(action, "leave") || reads_id(action) {
        Recovery::Continues
    } else if matches!(keyword(last, 0), "resignal" | "signal") {
        Recovery::Fails
    } else if returns && has_keyword(action, "rollback") {
        Recovery::RollsBack
    } else {
        Recovery::Continues
    }
}

fn has_keyword(nodes: &[Node], word: &str) -> bool {
    nodes.iter().any(|node| node.keyword() == word)
}

fn reads_id(nodes: &[Node]) -> bool {
    let reads = |node: &Node| node.path().iter().any(|name| reads_last_id(name));
    nodes.iter().any(|node| reads(node) || reads_id(node.children()))
}
