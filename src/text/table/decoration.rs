//! Recognizes table borders and the messages that database clients print around a table.
//!
//! No pattern matches a line that ends with a number, so none can hide a line of `lseq keys`.

/// The start and the end of each message that has no row count.
const MESSAGES: [(&str, &str); 5] = [
    ("Timing is on.", "."),
    ("Time: ", " ms"),
    ("Time: ", ")"),
    ("Empty set (", " sec)"),
    ("WARNING: cqlsh was built against ", "!"),
];

/// The position in a client's output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Decorations {
    #[default]
    Table,
    AfterRowCount,
    /// Within the server's warnings, which `cqlsh` prints between the row count and an empty line.
    Warnings,
}

impl Decorations {
    /// Returns whether the next line is a border or a message. An empty row is neither.
    pub(super) fn matches(&mut self, line: &str, separator: char) -> bool {
        // A spreadsheet adds quotation marks and empty cells.
        let content = line.trim_matches(|c: char| c == separator || c == '"' || c.is_whitespace());
        let (next, is_match) = match *self {
            Self::Warnings if content.is_empty() => (Self::Table, false),
            _ if content.is_empty() => (*self, false),
            Self::Warnings if content.contains(' ') && !content.ends_with(char::is_numeric) => {
                (Self::Warnings, true)
            }
            Self::AfterRowCount if content == "Warnings :" => (Self::Warnings, true),
            _ if is_row_count(content) => (Self::AfterRowCount, true),
            _ => (Self::Table, is_border(line, separator) || is_message(content, separator)),
        };
        *self = next;
        is_match
    }
}

/// Matches horizontal rules made of ASCII or box-drawing characters. A lone `-` is a missing value.
fn is_border(line: &str, separator: char) -> bool {
    let is_rule = |c| matches!(c, '-' | '=' | '+' | ':' | '|' | '─'..='╿');
    line.chars().all(|c| is_rule(c) || c == separator || c.is_whitespace())
        && line.chars().zip(line.chars().skip(1)).any(|(a, b)| is_rule(a) && is_rule(b))
}

/// Matches `(2 rows)`, `(2 rows affected)`, `2 rows selected.` and `2 rows in set (0.00 sec)`.
fn is_row_count(line: &str) -> bool {
    line.trim_start_matches('(').split_once(" row").is_some_and(|(count, rest)| {
        let rest = rest.strip_prefix('s').unwrap_or(rest);
        let is_mysql = rest.starts_with(" in set") && rest.ends_with(" sec)");
        count.parse::<u64>().is_ok()
            && (is_mysql || matches!(rest, "" | ")" | " affected)" | " selected." | " in set"))
    })
}

fn is_message(line: &str, separator: char) -> bool {
    // A message can contain a comma, as in `Time: 0,895 ms`.
    (separator == ',' || !line.contains(separator))
        && MESSAGES.iter().any(|(start, end)| line.starts_with(start) && line.ends_with(end))
}
