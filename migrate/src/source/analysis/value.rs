//! Classifies an expression by where its value comes from.

use super::lexer::{Engine, Node, is_row, items, keyword};

/// A possibly qualified name.
pub(super) type Name = Vec<String>;

/// Casts to these types either preserve an ID or fail.
const INTEGER_TYPES: [&str; 6] = ["bigint", "integer", "int", "int8", "int4", "numeric"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Value {
    /// `DEFAULT` or `NULL`, which leave the ID to the column's counter.
    Default,
    /// The next value of a sequence, unchanged.
    NextVal(SequenceRef),
    /// A field of `NEW` or `OLD`.
    Field { row: String, column: String },
    /// `name.*`, which fills several columns. The name is empty unless it is a row variable.
    Star(String),
    /// `ROW(...)`.
    Row(Vec<Value>),
    /// One of these values, unchanged, as in `coalesce(...)`. Never nested.
    OneOf(Vec<Value>),
    /// An unqualified name, which may be a local variable.
    Variable(String),
    /// A parameter or a query result, which may be an existing ID or a new one.
    Unknown,
    /// A number or a string.
    Constant,
    /// Any other expression.
    Computed,
}

impl Value {
    /// Classifies an expression by its shape. Anything that is not recognized counts as computed.
    pub(super) fn parse(nodes: &[Node], engine: Engine) -> Self {
        let parse = |nodes: &[Node]| Self::parse(nodes, engine);
        let uncast = without_casts(nodes, &INTEGER_TYPES);

        match nodes {
            [Node::Parens(inner)] if keyword(inner, 0) != "select" => parse(inner),
            [word] if matches!(word.keyword(), "null" | "default") => Self::Default,
            [Node::Name(path)] if path.len() == 2 && path[1] == "*" => Self::Star(path[0].clone()),
            _ if has_star(nodes) => Self::Star(String::new()),
            // `(t.*) alias` still expands to several columns.
            [value @ Node::Parens(_), Node::Word(_) | Node::Name(_)]
                if matches!(parse(std::slice::from_ref(value)), Self::Star(_)) =>
            {
                Self::Star(String::new())
            }

            [value, word, _] if word.keyword() == "as" => parse(std::slice::from_ref(value)),
            [Node::Name(path)] if path.len() == 2 && is_row(&path[..1]) => {
                Self::Field { row: path[0].clone(), column: path[1].clone() }
            }
            [name] if name.path().len() == 1 => Self::Variable(name.path()[0].clone()),
            // Any other qualified name, such as `t.id`, holds a value that is not traced.
            [Node::Name(_)] => Self::Unknown,
            [Node::String(_)] => Self::Constant,
            [Node::Symbol(number)] if number.parse::<u64>().is_ok() => Self::Constant,

            [function, Node::Parens(arguments)] => Self::call(function, arguments, engine),
            // A cast to an integer type passes its operand on unchanged.
            _ if uncast.len() < nodes.len() => Self::one_of([parse(uncast)]),
            // `NEXT VALUE FOR name`.
            [_, _, _, _] => {
                SequenceRef::next_value_for(nodes).map_or(Self::Computed, Self::NextVal)
            }
            _ => Self::Computed,
        }
    }

    fn call(function: &Node, arguments: &[Node], engine: Engine) -> Self {
        let values = items(arguments).map(|argument| Self::parse(argument, engine));
        let name = match function.path() {
            [schema, name] if schema == "pg_catalog" && engine == Engine::Postgres => name,
            _ => function.keyword(),
        };
        match (name, engine) {
            ("nextval", _) => {
                SequenceRef::parse(arguments, engine).map_or(Self::Computed, Self::NextVal)
            }
            ("row", _) => Self::Row(values.collect()),
            ("coalesce", _) | ("ifnull", Engine::MySql) => Self::one_of(values),
            ("nullif", _) => Self::one_of(values.take(1).chain([Self::Default])),
            ("if", Engine::MySql) => Self::one_of(values.skip(1)),
            _ => Self::Computed,
        }
    }

    fn one_of(values: impl IntoIterator<Item = Self>) -> Self {
        Self::OneOf(values.into_iter().flat_map(Self::into_alternatives).collect())
    }

    /// Returns the values that this one can evaluate to.
    pub(super) fn into_alternatives(self) -> Vec<Self> {
        match self {
            Self::OneOf(values) => values,
            value => vec![value],
        }
    }

    /// Distrusts variable names, for statements in which a table or its columns could shadow them.
    pub(super) fn distrust_variables(&mut self) {
        match self {
            Self::Field { .. } | Self::Variable(_) => *self = Self::Unknown,
            Self::Star(row) => row.clear(),
            Self::OneOf(values) => values.iter_mut().for_each(Self::distrust_variables),
            _ => {}
        }
    }
}

/// Returns whether an expression expands to several columns. `t.* AS alias` and `(t).*` do, unlike
/// the `*` in a product.
fn has_star(nodes: &[Node]) -> bool {
    nodes.iter().enumerate().any(|(index, node)| {
        let is_operator = node.path().len() == 1
            && index > 0
            && index + 1 < nodes.len()
            && keyword(nodes, index - 1) != ".";
        node.path().last().is_some_and(|last| last == "*") && !is_operator
    })
}

/// A constant reference to a sequence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum SequenceRef {
    Named(Name),
    /// `pg_get_serial_sequence('table', 'column')`.
    OwnedBy {
        table: Name,
        column: String,
    },
}

impl SequenceRef {
    /// Parses the first argument of a function such as `nextval`, unless it is computed.
    pub(super) fn parse(arguments: &[Node], engine: Engine) -> Option<Self> {
        let argument = items(arguments).next()?;
        match (engine, without_casts(argument, &["regclass"])) {
            (Engine::MySql, [name]) => Self::named(name),
            (Engine::Postgres, [function, Node::Parens(list)])
                if function.keyword() == "pg_get_serial_sequence" =>
            {
                let mut names = items(list).map(name_in_string);
                Some(Self::OwnedBy { table: names.next()??, column: names.next()??.join(".") })
            }
            (Engine::Postgres, name) => name_in_string(name).map(Self::Named),
            _ => None,
        }
    }

    /// Parses MariaDB's `NEXT VALUE FOR name` at the start of `nodes`.
    pub(super) fn next_value_for(nodes: &[Node]) -> Option<Self> {
        let is_match = [0, 1, 2].map(|index| keyword(nodes, index)) == ["next", "value", "for"];
        Self::named(nodes.get(3).filter(|_| is_match)?)
    }

    fn named(name: &Node) -> Option<Self> {
        (!name.path().is_empty()).then(|| Self::Named(name.path().to_vec()))
    }
}

/// Parses a string constant that holds a PostgreSQL name.
fn name_in_string(nodes: &[Node]) -> Option<Name> {
    match without_casts(nodes, &["text"]) {
        [Node::Parens(inner)] => name_in_string(inner),
        [Node::String(name)] => {
            Some(name.split('.').map(|part| part.trim_matches('"').to_lowercase()).collect())
        }
        _ => None,
    }
}

/// Drops all trailing casts to one of `types`.
fn without_casts<'n>(mut nodes: &'n [Node], types: &[&str]) -> &'n [Node] {
    while let [value @ .., operator, kind] = nodes
        && operator.keyword() == "::"
        && types.contains(&kind.keyword())
    {
        nodes = value;
    }
    nodes
}
