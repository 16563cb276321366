//! Parses the DDL statements that only affect temporary tables, which hold no lasting IDs.

use super::lexer::{Node, items, keyword, skip, skip_any, split_before};
use super::value::Name;

/// Clauses that make a temporary table share rows with another, or fill it by a prepared statement.
const UNSUPPORTED: [&str; 5] = ["inherits", "partition", "connection", "insert_method", "execute"];

pub(super) enum Ddl<'n> {
    /// `CREATE TEMPORARY TABLE`. The caller must check the expressions in `definition`.
    Create { name: &'n String, definition: &'n [Node] },
    /// `DROP TABLE` or `CREATE INDEX`. The caller must check that these tables are temporary.
    Change(Vec<Name>),
}

/// Parses a statement that starts with `CREATE` or `DROP`, or returns `None` for any other object.
pub(super) fn parse(nodes: &[Node]) -> Option<Ddl<'_>> {
    let rest = skip_any(skip(nodes, 1), &["or", "replace", "global", "local", "unique"]);
    match (keyword(nodes, 0), keyword(rest, 0), keyword(rest, 1)) {
        ("create", "temp" | "temporary", "table") => {
            let (name, definition) =
                skip_any(skip(rest, 2), &["if", "not", "exists"]).split_first()?;
            let mut words = definition.iter().flat_map(Node::path);
            let is_supported = !words.any(|word| UNSUPPORTED.contains(&word.as_str()));
            is_supported.then_some(Ddl::Create { name: name.path().last()?, definition })
        }
        ("create", "index", _) => {
            let table = split_before(rest, &["on"]).1.get(1)?;
            Some(Ddl::Change(vec![table.path().to_vec()]))
        }
        ("drop", "temporary", "table") => Some(Ddl::Change(Vec::new())),
        ("drop", "table", _) => {
            let tables = items(skip_any(skip(rest, 1), &["if", "exists"]));
            Some(Ddl::Change(tables.map(|table| table[0].path().to_vec()).collect()))
        }
        _ => None,
    }
}
