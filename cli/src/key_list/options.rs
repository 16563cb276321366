//! The options that settle what an ambiguous list means.

use clap::ValueEnum;

/// How to read a list of keys.
#[derive(Debug, Default, clap::Args)]
#[command(next_help_heading = "Key list options")]
pub(crate) struct KeyListArgs {
    /// Columns that form the key, by heading or by number from 1; several are joined with colons
    #[arg(long, value_name = "COLUMN,...", value_delimiter = ',')]
    pub(super) key_column: Vec<String>,
    /// Column that holds the IDs, by heading or by number from 1
    #[arg(long, value_name = "COLUMN")]
    pub(super) value_column: Option<String>,
    /// Whether a value is the last ID issued or the next one to issue [default: last]
    #[arg(long, value_name = "WHICH", hide_possible_values = true)]
    pub(super) value_is: Option<ValueIs>,
    /// Remove this text from the start of each key that has it
    #[arg(long, value_name = "TEXT")]
    pub(super) strip_prefix: Option<String>,
    /// Undo what the exporter did to the keys
    #[arg(long, value_name = "FORMAT,...", value_delimiter = ',')]
    pub(super) decode: Vec<Decode>,
    /// Accept keys as written even though they fail these checks
    #[arg(long, value_name = "CHECK,...", value_delimiter = ',')]
    pub(super) allow: Vec<Check>,
}

impl KeyListArgs {
    /// Returns whether `--decode` has removed what `check` looks for, so that any more of it
    /// belongs to the key.
    pub(super) fn decodes(&self, check: Check) -> bool {
        self.decode.iter().any(|format| match format {
            Decode::Backslashes | Decode::CqlshCopy => check == Check::Backslashes,
            Decode::Wrappers => check == Check::Wrappers,
            Decode::Uuids => false,
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum ValueIs {
    Last,
    Next,
}

/// A change that an exporter makes to keys. See docs/guides/import.md.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Decode {
    Backslashes,
    CqlshCopy,
    Wrappers,
    Uuids,
}

/// A reason to doubt that a key is the one that clients use. See docs/guides/import.md.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Check {
    Prefix,
    Backslashes,
    Wrappers,
    Uuids,
    Numbers,
    Dates,
    Encoding,
    Placeholders,
    MergedRows,
}

impl Check {
    /// Returns the option that disables this check.
    pub(super) fn option(self) -> String {
        let name = self.to_possible_value().map(|value| value.get_name().to_owned());
        format!("--allow {}", name.unwrap_or_default())
    }
}
