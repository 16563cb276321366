//! Records the variables that a routine declares, and every value that it assigns to them.

use super::body::Effects;
use super::lexer::{Engine, Node, is_row, keyword, skip, skip_any, split_before};
use super::value::Value;

impl Effects {
    /// Records a PL/pgSQL declaration.
    pub(super) fn declaration(&mut self, nodes: &[Node]) -> Option<()> {
        let [name, kind, rest @ ..] = nodes else { return None };
        if is_row(name.path()) || matches!(name.keyword(), "insert" | "update" | "merge") {
            return None;
        }

        let (modifiers, initializer) = split_before(rest, &[":=", "=", "default"]);
        if kind.keyword() == "alias" {
            // Assignments to an alias change the original, so neither has a known value.
            let original = rest.get(1)?.path();
            if original.chunks(1).any(is_row) {
                return None;
            }
            self.assign(original, Value::Computed);
        }

        if !skip_any(modifiers, &["%", "rowtype", "type"]).is_empty() && initializer.is_empty() {
            self.assign(name.path(), Value::Computed);
        }
        self.variables.push((name.path().first()?.clone(), kind.path().to_vec()));
        self.declare(name, initializer.get(1..))?;
        self.expression(rest);
        Some(())
    }

    /// Records the text after MySQL's `DECLARE`, which can name several variables.
    pub(super) fn mysql_declaration(&mut self, nodes: &[Node]) -> Option<()> {
        let commas = nodes.chunks(2).take_while(|pair| keyword(pair, 1) == ",").count();
        let initializer = split_before(nodes, &["default"]).1.get(1..);
        let mut names = nodes.iter().step_by(2).take(commas + 1);
        names.try_for_each(|name| self.declare(name, initializer))
    }

    fn declare(&mut self, name: &Node, initializer: Option<&[Node]>) -> Option<()> {
        // PL/pgSQL declares variables before `BEGIN`, and MySQL after it.
        if self.blocks == usize::from(self.engine == Engine::MySql) {
            self.locals.insert(name.path().first()?.clone());
        }
        if let Some(initializer) = initializer {
            self.assign(name.path(), Value::parse(initializer, self.engine));
        }
        Some(())
    }

    fn assign(&mut self, target: &[String], value: Value) {
        let values = value.into_alternatives().into_iter();
        self.assignments.extend(values.map(|value| (target.to_vec(), value)));
    }

    /// Records `SELECT nextval(...) INTO target`, in which PL/pgSQL also allows `INTO` first.
    pub(super) fn select_next_value(&mut self, nodes: &[Node]) -> Option<()> {
        let list = nodes.get(1..).filter(|_| keyword(nodes, 0) == "select")?;
        let (before, into) = split_before(list, &["into"]);
        let (target, after) = skip_any(into.get(1..)?, &["strict"]).split_first()?;
        if !before.is_empty() && !after.is_empty() {
            return None;
        }
        let list = if before.is_empty() { after } else { before };

        let value = Value::parse(list, self.engine);
        if !matches!(value.clone().into_alternatives()[..], [Value::NextVal(_)]) {
            return None;
        }
        self.assign(target.path(), value);
        self.expression(list);
        Some(())
    }

    /// Records `target := value`, or returns `None` for any other statement.
    pub(super) fn assignment(&mut self, nodes: &[Node]) -> Option<()> {
        let (target, rest) = nodes.split_first()?;
        let subscripts = rest.iter().take_while(|node| matches!(node, Node::Brackets(_))).count();
        if target.path().is_empty() || !matches!(keyword(rest, subscripts), ":=" | "=") {
            return None;
        }
        self.assign(target.path(), Value::parse(skip(rest, 1), self.engine));
        self.expression(rest);
        Some(())
    }

    /// Records assignments to the comma-separated variables at the start of `nodes`.
    pub(super) fn assign_targets(&mut self, nodes: &[Node]) {
        for pair in nodes.chunks(2) {
            self.assign(pair[0].path(), Value::Computed);
            if keyword(pair, 1) != "," {
                break;
            }
        }
    }
}
