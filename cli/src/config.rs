//! The tables of the configuration file. The library reads its other keys.

use lamport_seq::__private::cql::scan::Column;
use lamport_seq::__private::settings::{Config, parse_columns};
use lamport_seq::__private::text::line_at;
use lamport_seq::{Error, SequenceName};
use toml::de::{DeTable, DeValue};

/// One entry of a table such as `[serve]`. The subcommand validates it.
pub(crate) struct Setting {
    /// The location for error messages, such as `line 3`.
    pub(crate) line: String,
    pub(crate) name: String,
    /// The value in command-line syntax. An array yields one value per element.
    pub(crate) values: Vec<String>,
}

/// The tables of a configuration file.
#[derive(Default)]
pub(crate) struct Tables {
    pub(crate) serve: Vec<Setting>,
    pub(crate) doctor: Vec<Setting>,
    /// The application columns that store the IDs of each sequence.
    pub(crate) columns: Vec<(SequenceName, Column)>,
}

impl Tables {
    /// Returns the tables of the file that `config` has read, if any.
    pub(crate) fn of(config: &Config) -> Result<Self, Error> {
        let tables = Self::parse(config.file.as_ref().map_or("", |(_, text)| text));
        tables.map_err(|(at, problem)| config.problem_at(at, &problem))
    }

    /// Parses a file that the library has accepted. An error is a byte offset and a message, which
    /// never quotes a value because it might be a password.
    pub(crate) fn parse(text: &str) -> Result<Self, (usize, String)> {
        let mut tables = Self::default();
        for (key, value) in DeTable::parse_recoverable(text).0.get_ref() {
            let DeValue::Table(table) = value.get_ref() else { continue };
            match key.get_ref().to_ascii_lowercase().as_str() {
                "serve" => tables.serve = settings(text, table)?,
                "doctor" => tables.doctor = settings(text, table)?,
                _ => tables.columns.extend(parse_columns::<Column>(table)?),
            }
        }
        Ok(tables)
    }
}

fn settings(text: &str, table: &DeTable<'_>) -> Result<Vec<Setting>, (usize, String)> {
    let mut settings = Vec::new();
    for (key, value) in table {
        let at = key.span().start;
        let name = key.get_ref();

        let values = match value.get_ref() {
            DeValue::Array(list) => list.iter().map(|one| scalar(one.get_ref())).collect(),
            one => scalar(one).map(|value| vec![value]),
        };
        let values = values.ok_or_else(|| {
            (at, format!("`{name}` must be a string, integer or boolean, or an array of those"))
        })?;
        settings.push(Setting { line: line_at(text, at), name: name.to_ascii_lowercase(), values });
    }
    Ok(settings)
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
    use lamport_seq::__private::settings;

    use super::*;

    fn parse(text: &str) -> Result<Tables, (usize, String)> {
        settings::parse(text).and_then(|_| Tables::parse(text))
    }

    fn problem(text: &str) -> (usize, String) {
        parse(text).err().unwrap()
    }

    #[test]
    fn serve_table_accepts_scalars_and_arrays() {
        let text = "[Serve]\nonly = ['a', 'b']\nConnections = 10\nno_password = true\n";
        let read = parse(text).unwrap().serve.into_iter();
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
            if let Err((at, problem)) = parse(&changed) {
                proptest::prop_assert!(at <= changed.len());
                proptest::prop_assert!(!problem.contains("5150515"), "{problem}");
            }
        }
    }
}
