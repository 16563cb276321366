//! Configuration file parser.

use std::borrow::Cow;
use std::path::PathBuf;
use std::time::Duration;

use lamport_seq::__private::text::line_at;
use lamport_seq::SequenceName;
use lamport_seq::store::cql::scan::Column;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::duration;

const KEYS: [&str; 7] = [
    "store",
    "password",
    "password_file",
    "timeout",
    "watermark_dir",
    "watermark_store",
    "watermark_scope",
];
const TABLES: [&str; 3] = ["serve", "doctor", "columns"];

/// One entry of a table such as `[serve]`. The subcommand validates it.
pub(crate) struct Setting {
    /// The location for error messages, such as `line 3`.
    pub(crate) line: String,
    pub(crate) name: String,
    /// The value in command-line syntax. An array yields one value per element.
    pub(crate) values: Vec<String>,
}

/// A parsed configuration file.
#[derive(Default)]
pub(crate) struct Config {
    /// `None` if no file was specified.
    pub(crate) path: Option<PathBuf>,
    pub(crate) store: Option<String>,
    pub(crate) password: Option<String>,
    pub(crate) password_file: Option<String>,
    pub(crate) timeout: Option<Duration>,
    pub(crate) watermark_dir: Option<String>,
    pub(crate) watermark_store: Option<String>,
    pub(crate) watermark_scope: Option<String>,
    pub(crate) serve: Vec<Setting>,
    pub(crate) doctor: Vec<Setting>,
    /// The application columns that store the IDs of each sequence.
    pub(crate) columns: Vec<(SequenceName, Column)>,
}

impl Config {
    /// Parses a configuration file. An error is a byte offset and a message, which never quotes a
    /// value because it might be a password.
    pub(crate) fn parse(text: &str) -> Result<Self, (usize, String)> {
        let table = DeTable::parse(text).map_err(|error| {
            let at = error.span().map_or(0, |span| span.start);
            (at, format!("invalid TOML: {}", error.message()))
        })?;
        let mut config = Self::default();
        for (key, value) in table.get_ref() {
            let (at, given) = (key.span().start, key.get_ref().as_ref());
            if let Some(name) = TABLES.into_iter().find(|name| name.eq_ignore_ascii_case(given)) {
                let DeValue::Table(table) = value.get_ref() else {
                    return Err((at, format!("`{name}` must be a table: [{name}]")));
                };
                match name {
                    "serve" => config.serve = settings(text, table)?,
                    "doctor" => config.doctor = settings(text, table)?,
                    _ => config.columns.extend(columns(table)?),
                }
                continue;
            }
            let Some(name) = KEYS.into_iter().find(|known| known.eq_ignore_ascii_case(given))
            else {
                return Err((at, format!("unknown key `{given}`")));
            };
            let DeValue::String(value) = value.get_ref() else {
                return Err((at, format!("`{name}` must be a quoted string")));
            };
            if value.is_empty() {
                return Err((at, format!("`{name}` is empty")));
            }
            let value = value.to_string();
            let is_duplicate = match name {
                "store" => config.store.replace(value).is_some(),
                "watermark_dir" => config.watermark_dir.replace(value).is_some(),
                "watermark_store" => config.watermark_store.replace(value).is_some(),
                "watermark_scope" => config.watermark_scope.replace(value).is_some(),
                "password" => config.password.replace(value).is_some(),
                "password_file" => config.password_file.replace(value).is_some(),
                _ => {
                    let timeout =
                        duration::parse(&value).map_err(|why| (at, format!("`{name}`: {why}")))?;
                    config.timeout.replace(timeout).is_some()
                }
            };
            if is_duplicate {
                return Err((at, format!("`{name}` is set twice")));
            }
        }
        if config.password.is_some() && config.password_file.is_some() {
            return Err((0, "both `password` and `password_file` are set".to_owned()));
        }
        Ok(config)
    }

    /// Returns whether `[serve]` turns automatic recovery on.
    pub(crate) fn auto_recover(&self) -> bool {
        let settings = self.serve.iter().filter(|setting| setting.name == "auto_recover");
        settings.flat_map(|setting| &setting.values).last().is_some_and(|value| value == "true")
    }
}

fn settings(text: &str, table: &DeTable<'_>) -> Result<Vec<Setting>, (usize, String)> {
    let setting = |(key, value): (&Spanned<_>, &Spanned<DeValue<'_>>)| {
        let (at, name): (usize, &Cow<'_, str>) = (key.span().start, key.get_ref());
        let values = match value.get_ref() {
            DeValue::Array(list) => list.iter().map(|one| scalar(one.get_ref())).collect(),
            one => scalar(one).map(|value| vec![value]),
        };
        let values = values.ok_or_else(|| {
            (at, format!("`{name}` must be a string, integer or boolean, or an array of those"))
        })?;
        Ok(Setting { line: line_at(text, at), name: name.to_ascii_lowercase(), values })
    };
    table.iter().map(setting).collect()
}

/// Parses `[columns]`. Its keys are sequence names, so they are case-sensitive.
fn columns(table: &DeTable<'_>) -> Result<Vec<(SequenceName, Column)>, (usize, String)> {
    let mut columns = Vec::new();
    for (key, value) in table {
        let at = key.span().start;
        let name =
            SequenceName::new(key.get_ref().as_ref()).map_err(|error| (at, error.to_string()))?;
        let invalid = |problem: &str| (at, format!("`{name}` in [columns]: {problem}"));
        let values = match value.get_ref() {
            DeValue::Table(_) => return Err(invalid("a name that contains a dot must be quoted")),
            DeValue::Array(list) if !list.is_empty() => &list[..],
            _ => std::slice::from_ref(value),
        };
        for value in values {
            let column = value.get_ref().as_str().unwrap_or_default().parse::<Column>();
            columns.push((name.clone(), column.map_err(|error| invalid(&error.to_string()))?));
        }
    }
    Ok(columns)
}

/// Converts a string, decimal integer or boolean to command-line syntax.
fn scalar(value: &DeValue<'_>) -> Option<String> {
    match value {
        DeValue::String(text) => Some(text.to_string()),
        DeValue::Integer(number) if number.radix() == 10 => Some(number.as_str().to_owned()),
        DeValue::Boolean(flag) => Some(flag.to_string()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(text: &str) -> (usize, String) {
        Config::parse(text).err().unwrap()
    }

    #[test]
    fn all_keys_are_read() {
        let text = "store = \"sqlite:ids.db\"\npassword = 'p'\ntimeout = \"1m30s\" # long\n";
        let config = Config::parse(text).unwrap();
        assert_eq!(config.store.as_deref(), Some("sqlite:ids.db"));
        assert_eq!(config.password.as_deref(), Some("p"));
        assert_eq!(config.timeout, Some(Duration::from_secs(90)));
        assert_eq!(config.password_file, None);
    }

    #[test]
    fn serve_table_accepts_scalars_and_arrays() {
        let text = "[Serve]\nonly = ['a', 'b']\nConnections = 10\nno_password = true\n";
        let read = Config::parse(text).unwrap().serve.into_iter();
        let mut read: Vec<_> = read.map(|set| (set.line, set.name, set.values.join(" "))).collect();
        read.sort();
        let expected = [
            ("line 2", "only", "a b"),
            ("line 3", "connections", "10"),
            ("line 4", "no_password", "true"),
        ];
        assert!(read.iter().map(|(l, n, v)| (&**l, &**n, &**v)).eq(expected), "{read:?}");
        assert_eq!(problem("serve = 'x'"), (0, "`serve` must be a table: [serve]".to_owned()));
        assert!(problem("[serve]\nwait = 1.5").1.contains("`wait` must be a string"));
    }

    #[test]
    fn errors_have_a_location_and_never_quote_values() {
        assert_eq!(problem("\nstor = \"x\""), (1, "unknown key `stor`".to_owned()));
        for text in [
            "password = 5150515",
            "password = 5150515x",
            "password = \"5150515",
            "password = [\"5150515\"]",
            "password = \"5150515\"\npassword_file = \"f\"",
            "timeout = \"5150515\"",
            "[password]\nx = 5150515",
            "password = \"\"",
            "password = \"5150515\"\npassword = \"5150515\"",
            "[serve]\npassword = [[\"5150515\"]]",
        ] {
            let (_, problem) = problem(text);
            assert!(!problem.contains("5150515"), "{text}: {problem}");
        }
    }

    proptest::proptest! {
        #![proptest_config(proptest::test_runner::Config {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..Default::default()
        })]

        #[test]
        fn mutated_files_never_leak_the_password(at in 0..60usize, with in "(?s).{0,3}") {
            let text = "store = 'sqlite:ids.db'\npassword = \"5150515\"\ntimeout = '5s'\n";
            let changed = [&text[..at], &with, &text[at..]].concat();
            if let Err((at, problem)) = Config::parse(&changed) {
                proptest::prop_assert!(at <= changed.len());
                proptest::prop_assert!(!problem.contains("5150515"), "{problem}");
            }
        }
    }
}
