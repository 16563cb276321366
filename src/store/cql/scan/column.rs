//! Fully qualified column names.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use scylla::client::session::Session;

use super::{Reader, ScanOptions};
use crate::store::StoreFuture;
use crate::store::cql::tables::quoted;

/// A column of an application table, written as `KEYSPACE.TABLE.COLUMN`.
///
/// As in CQL, a name is converted to lowercase unless it is in double quotes. For a per-key
/// sequence, the key columns follow after colons, as in `shop.invoices.number:tenant:year`.
///
/// ```
/// use lamport_seq::__private::cql::scan::Column;
///
/// assert_eq!(r#"Shop."Orders".id"#.parse(), Ok(Column::new("shop", "Orders", "id")));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Column {
    pub(super) keyspace: String,
    pub(super) table: String,
    pub(super) name: String,
    pub(super) keys: Vec<String>,
}

/// The error returned when parsing a [`Column`] fails.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected KEYSPACE.TABLE.COLUMN, such as shop.orders.id or shop.\"Orders\".\"Order ID\"")]
#[non_exhaustive]
pub struct InvalidColumn;

impl Column {
    /// Creates a column from unquoted, case-sensitive names.
    pub fn new(
        keyspace: impl Into<String>,
        table: impl Into<String>,
        name: impl Into<String>,
    ) -> Self {
        Self { keyspace: keyspace.into(), table: table.into(), name: name.into(), keys: Vec::new() }
    }

    /// Sets the columns whose values, joined with colons, form the key of each row.
    #[must_use]
    pub fn keyed_by(mut self, columns: impl IntoIterator<Item: Into<String>>) -> Self {
        self.keys = columns.into_iter().map(Into::into).collect();
        self
    }

    /// Returns whether the column has key columns.
    pub fn has_keys(&self) -> bool {
        !self.keys.is_empty()
    }

    /// Returns the keyspace-qualified table name for use in CQL.
    pub fn table(&self) -> String {
        format!("{}.{}", quoted(&self.keyspace), quoted(&self.table))
    }

    /// Fails if the cluster's schema would make a scan fail. Reads no row of the table.
    pub fn check(&self, session: &Arc<Session>, options: ScanOptions) -> StoreFuture<'_, ()> {
        let reader = Reader::new(session.clone(), self, options);
        Box::pin(async move { reader.await.map(drop) })
    }
}

impl fmt::Display for Column {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.table(), quoted(&self.name))?;
        self.keys.iter().try_for_each(|key| write!(f, ":{}", quoted(key)))
    }
}

impl FromStr for Column {
    type Err = InvalidColumn;

    fn from_str(text: &str) -> Result<Self, InvalidColumn> {
        let mut parts = split(text.trim(), ':');
        let path = split(parts.next().unwrap_or_default(), '.');
        let names: Option<Vec<_>> = path.map(identifier).collect();
        let keys: Option<Vec<_>> = parts.map(identifier).collect();

        match (names.as_deref(), keys) {
            (Some([keyspace, table, name]), Some(keys)) => {
                Ok(Self::new(keyspace, table, name).keyed_by(keys))
            }
            _ => Err(InvalidColumn),
        }
    }
}

/// Splits `text` at each `separator` outside quotes.
fn split(text: &str, separator: char) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    text.split(move |c| {
        if c == '"' {
            is_quoted = !is_quoted;
        }
        c == separator && !is_quoted
    })
}

/// Parses one identifier. Within quotes, `""` stands for a quote character.
fn identifier(text: &str) -> Option<String> {
    let name = match text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(inner) if !inner.replace("\"\"", "").contains('"') => inner.replace("\"\"", "\""),
        None if text.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') => {
            text.to_ascii_lowercase()
        }
        _ => return None,
    };

    let is_valid = !name.is_empty() && !name.contains(char::is_control);
    is_valid.then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_preserve_case_dots_and_quotes() {
        assert_eq!(r#"SHOP."Orders"."a.""b""#.parse(), Ok(Column::new("shop", "Orders", "a.\"b")));
    }

    #[test]
    fn malformed_names_are_rejected() {
        let unquoted = [
            "",
            "a.b",
            "a.b.c.d",
            "a..c",
            "a.b.",
            "a.b.c d",
            "a.b.c;",
            "a.b.c:",
            "a.b:c",
            "a.b.c:d.e",
        ];
        let quoted = ["a.b.\"", "a.b.\"\"", "a.b.\"c", "a.b.\"c\"d\"", "a.b.\"\n\""];
        for text in unquoted.into_iter().chain(quoted) {
            assert_eq!(text.parse::<Column>(), Err(InvalidColumn), "{text}");
        }
    }

    proptest::proptest! {
        #![proptest_config(proptest::test_runner::Config {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..Default::default()
        })]

        #[test]
        fn names_round_trip(names in proptest::collection::vec("[aB1_é .:\"=;']{1,5}", 3..6)) {
            let column = Column::new(&names[0], &names[1], &names[2]).keyed_by(&names[3..]);
            proptest::prop_assert_eq!(column.to_string().parse(), Ok(column));
        }
    }
}
