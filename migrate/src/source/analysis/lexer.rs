//! Turns SQL text into a tree of tokens, using the `sqlparser` tokenizer.
//!
//! Text that the server might tokenize differently is an error, because a misplaced string or
//! comment could hide a statement.

use std::mem;

use sqlparser::tokenizer::{Token, Tokenizer, Whitespace, Word};

use crate::error::ParseError;

/// Limits bracket nesting, and thereby all recursion in the analysis.
const MAX_DEPTH: usize = 64;
/// PostgreSQL truncates longer identifiers.
const MAX_POSTGRES_NAME_BYTES: usize = 63;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Engine {
    #[default]
    Postgres,
    /// MySQL or MariaDB.
    MySql,
    Sqlite,
}

/// The lexical rules of a routine. The dialects in `sqlparser` do not model MySQL's `sql_mode`.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Dialect {
    pub(super) engine: Engine,
    backslash_escapes: bool,
    double_quoted_strings: bool,
}

impl Dialect {
    pub(crate) fn new(engine: Engine, sql_mode: &str) -> Self {
        let mysql_without = |mode| engine == Engine::MySql && !sql_mode.contains(mode);
        Self {
            engine,
            backslash_escapes: mysql_without("NO_BACKSLASH_ESCAPES"),
            double_quoted_strings: mysql_without("ANSI_QUOTES"),
        }
    }

    /// Returns whether `text` ends outside any string, block comment or bracket.
    pub(crate) fn is_balanced(self, text: &str) -> bool {
        build_tree(text, self).is_ok()
    }
}

impl sqlparser::dialect::Dialect for Dialect {
    fn is_identifier_start(&self, c: char) -> bool {
        let is_mysql_prefix = self.engine == Engine::MySql && matches!(c, '@' | '$');
        c.is_ascii_alphabetic() || c == '_' || !c.is_ascii() || is_mysql_prefix
    }

    fn is_identifier_part(&self, c: char) -> bool {
        c.is_ascii_alphanumeric() || matches!(c, '_' | '$') || !c.is_ascii()
    }

    fn is_delimited_identifier_start(&self, c: char) -> bool {
        match c {
            '"' => !self.double_quoted_strings,
            '`' => self.engine != Engine::Postgres,
            _ => c == '[' && self.engine == Engine::Sqlite,
        }
    }

    fn supports_string_literal_backslash_escape(&self) -> bool {
        self.backslash_escapes
    }

    fn supports_string_escape_constant(&self) -> bool {
        self.engine == Engine::Postgres
    }

    fn supports_nested_comments(&self) -> bool {
        self.engine == Engine::Postgres
    }

    fn supports_hash_comment(&self) -> bool {
        self.engine == Engine::MySql
    }

    fn requires_single_line_comment_whitespace(&self) -> bool {
        self.engine == Engine::MySql
    }

    fn supports_numeric_prefix(&self) -> bool {
        self.engine == Engine::MySql
    }
}

/// A token or a bracketed group. All text is lowercase, except that of strings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Node {
    /// A keyword or a bare identifier.
    Word(String),
    /// An identifier that cannot be a keyword: quoted, dotted or after `AS`. May end in `*`.
    Name(Vec<String>),
    String(String),
    /// Punctuation, an operator or any other literal.
    Symbol(String),
    Parens(Vec<Node>),
    Brackets(Vec<Node>),
}

impl Node {
    /// Returns the text of a keyword or symbol, and an empty string for other nodes.
    pub(super) fn keyword(&self) -> &str {
        match self {
            Self::Word(text) | Self::Symbol(text) => text,
            _ => "",
        }
    }

    /// Returns the parts of an identifier, and an empty slice for other nodes.
    pub(super) fn path(&self) -> &[String] {
        match self {
            Self::Word(word) => std::slice::from_ref(word),
            Self::Name(path) => path,
            _ => &[],
        }
    }

    pub(super) fn children(&self) -> &[Self] {
        match self {
            Self::Parens(nodes) | Self::Brackets(nodes) => nodes,
            _ => &[],
        }
    }
}

pub(super) fn tokenize(text: &str, dialect: Dialect) -> Result<Vec<Node>, ParseError> {
    if dialect.engine != Engine::Postgres {
        return build_tree(text, dialect);
    }
    // In PostgreSQL, a carriage return also ends a line comment.
    let text = text.replace('\r', "\n");
    // Any session can turn `standard_conforming_strings` off, so consider both readings.
    let escaping = Dialect { backslash_escapes: true, ..dialect };
    match (build_tree(&text, dialect), build_tree(&text, escaping)) {
        (Ok(standard), Ok(escaped)) if standard != escaped => {
            Err("depends on standard_conforming_strings".into())
        }
        (standard, escaped) => standard.or(escaped),
    }
}

/// Tokenizes `text`, and nests the contents of each pair of brackets in one node. Fails if the
/// brackets are unbalanced or too deep, or if the server might read the text differently.
fn build_tree(text: &str, dialect: Dialect) -> Result<Vec<Node>, ParseError> {
    const UNBALANCED: &str = "unbalanced brackets";
    let tokens = Tokenizer::new(&dialect, text).with_unescape(false).tokenize();
    let tokens = tokens.map_err(|error| error.to_string())?;

    // `nodes` is the innermost open group, and `enclosing` has the groups around it.
    let mut nodes = Vec::<Node>::new();
    let mut enclosing = Vec::new();
    for (index, token) in tokens.iter().enumerate() {
        if is_ambiguous(&tokens[index..], dialect.engine) {
            return Err(ParseError(format!("ambiguous syntax near `{token}`")));
        }

        let node = match token {
            Token::Whitespace(_) => continue,
            Token::LParen | Token::LBracket if enclosing.len() == MAX_DEPTH => {
                return Err(ParseError(format!("more than {MAX_DEPTH} nested brackets")));
            }
            Token::LParen | Token::LBracket => {
                enclosing.push(mem::take(&mut nodes));
                continue;
            }
            Token::RParen | Token::RBracket => {
                let inner = mem::replace(&mut nodes, enclosing.pop().ok_or(UNBALANCED)?);
                if *token == Token::RParen { Node::Parens(inner) } else { Node::Brackets(inner) }
            }
            Token::Word(word) => word_node(word, &mut nodes, dialect),
            // `*` is treated as a name, so that `t.*` becomes one path, like `t.id`.
            Token::Mul => Node::Name(qualify(&mut nodes, "*".to_owned())),
            Token::SingleQuotedString(text) => Node::String(text.replace("''", "'")),
            Token::DollarQuotedString(string) => Node::String(string.value.clone()),
            other => Node::Symbol(other.to_string()),
        };
        nodes.push(node);
    }

    if enclosing.is_empty() { Ok(nodes) } else { Err(UNBALANCED.into()) }
}

/// Converts a word to a keyword or a name. A name takes its qualifier off the end of `nodes`.
fn word_node(word: &Word, nodes: &mut Vec<Node>, dialect: Dialect) -> Node {
    let mut name = match word.quote_style {
        Some('"') => word.value.replace("\"\"", "\""),
        Some('`') => word.value.replace("``", "`"),
        _ => word.value.clone(),
    };
    if dialect.engine == Engine::Postgres {
        name.truncate(name.floor_char_boundary(MAX_POSTGRES_NAME_BYTES));
    }

    let is_name = nodes.last().is_some_and(|last| matches!(last.keyword(), "as" | "."));
    if is_name || word.quote_style.is_some() {
        Node::Name(qualify(nodes, name.to_lowercase()))
    } else {
        Node::Word(name.to_lowercase())
    }
}

/// Returns the path that ends in `name`, taking a qualifier such as `a.` or `(a).` off `nodes`.
fn qualify(nodes: &mut Vec<Node>, name: String) -> Vec<String> {
    let mut path = match &nodes[..] {
        [.., qualifier, dot] if dot.keyword() == "." => match qualifier {
            Node::Parens(inner) if inner.len() == 1 && is_row(inner[0].path()) => {
                // In `f(NEW).id`, the parentheses are an argument list.
                let before = nodes.len().checked_sub(3).map(|index| nodes[index].keyword());
                if matches!(before, None | Some("select" | ",")) {
                    inner[0].path().to_vec()
                } else {
                    Vec::new()
                }
            }
            _ => qualifier.path().to_vec(),
        },
        _ => Vec::new(),
    };

    if !path.is_empty() {
        nodes.truncate(nodes.len() - 2);
    }
    path.push(name);
    path
}

/// Returns whether `path` is one of a trigger's row variables, `NEW` and `OLD`.
pub(super) fn is_row(path: &[String]) -> bool {
    matches!(path, [name] if name == "new" || name == "old")
}

/// Returns whether `nodes` start with `BEGIN`, which may have a MySQL label.
pub(super) fn starts_with_block(nodes: &[Node]) -> bool {
    keyword(nodes, if keyword(nodes, 1) == ":" { 2 } else { 0 }) == "begin"
}

/// Returns the lowercase words of text in any language, including its strings and comments.
pub(super) fn words(text: &str) -> impl Iterator<Item = String> {
    let words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
    words.filter(|word| !word.is_empty()).map(str::to_lowercase)
}

/// Returns whether the server may read the start of `tokens` differently from the tokenizer.
fn is_ambiguous(tokens: &[Token], engine: Engine) -> bool {
    match tokens {
        // Whether an executable comment runs depends on the server version.
        [Token::Whitespace(Whitespace::MultiLineComment(text)), ..] => {
            engine == Engine::MySql && (text.starts_with('!') || text.starts_with("M!"))
        }
        // An operator has consumed the start of a comment, or a string has ended too early.
        [Token::PGSquareRoot | Token::PGCubeRoot, Token::Mul, ..]
        | [Token::HashMinus, Token::Minus | Token::Arrow | Token::LongArrow, ..]
        | [Token::Backslash, ..] => true,
        // `U&"..."` can spell an identifier with escapes.
        [Token::Word(prefix), Token::Ampersand, Token::Word(name), ..] => {
            prefix.value.eq_ignore_ascii_case("u") && name.quote_style == Some('"')
        }
        _ => false,
    }
}

/// Returns the keyword or symbol at `index`, or an empty string.
pub(super) fn keyword(nodes: &[Node], index: usize) -> &str {
    nodes.get(index).map_or("", Node::keyword)
}

/// Drops the first `count` nodes.
pub(super) fn skip(nodes: &[Node], count: usize) -> &[Node] {
    nodes.get(count..).unwrap_or_default()
}

/// Drops all leading nodes that are among `keywords`.
pub(super) fn skip_any<'n>(nodes: &'n [Node], keywords: &[&str]) -> &'n [Node] {
    skip(nodes, nodes.iter().take_while(|node| keywords.contains(&node.keyword())).count())
}

/// Splits before the first of `keywords` that is not part of `CASE ... END` or `DISTINCT FROM`.
pub(super) fn split_before<'n>(nodes: &'n [Node], keywords: &[&str]) -> (&'n [Node], &'n [Node]) {
    let mut open_cases = 0_usize;
    let mut previous = "";
    for (index, node) in nodes.iter().enumerate() {
        match node.keyword() {
            "case" => open_cases += 1,
            "end" => open_cases = open_cases.saturating_sub(1),
            "from" if previous == "distinct" => {}
            word if open_cases == 0 && keywords.contains(&word) => return nodes.split_at(index),
            _ => {}
        }
        previous = node.keyword();
    }
    (nodes, &[])
}

/// Returns the items of a comma-separated list.
pub(super) fn items(nodes: &[Node]) -> impl Iterator<Item = &[Node]> {
    nodes.split(|node| node.keyword() == ",").filter(|item| !item.is_empty())
}
