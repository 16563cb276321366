//! Resolves `NAME`, `NAME --key KEY` and `NAME:KEY` to a sequence or one of its keys.

use std::fmt;

use lamport_seq::{Catalog, Error, Key, KeyCatalog, SequenceInfo, SequenceName};
use serde_json::{Value, json};

use crate::connection::Connection;

#[derive(Debug, clap::Args)]
pub(crate) struct TargetArgs {
    /// Sequence name, or NAME:KEY for a key of a per-key sequence
    name: String,
    /// Key of a per-key sequence
    #[arg(long, allow_negative_numbers = true)]
    key: Option<String>,
}

impl TargetArgs {
    pub(crate) fn has_key(&self) -> bool {
        self.key.is_some()
    }

    /// Validates the name and the key without connecting.
    pub(crate) fn parse(&self) -> Result<Target, Error> {
        Target::parse(&self.name, self.key.as_deref())
    }
}

/// A sequence, or one key of a per-key sequence.
pub(crate) struct Target {
    pub(crate) name: SequenceName,
    pub(crate) key: Option<Key>,
}

impl Target {
    pub(crate) fn parse(name: &str, key: Option<&str>) -> Result<Self, Error> {
        Ok(Self { name: SequenceName::new(name)?, key: key.map(Key::new).transpose()? })
    }

    /// Splits a combined name. An existing ordinary sequence with that name takes precedence.
    pub(crate) async fn resolve(self, catalog: &Catalog) -> Result<Self, Error> {
        if self.key.is_some() {
            return Ok(self);
        }
        let Some((prefix, key)) = Key::split(self.name.as_str()) else { return Ok(self) };
        let Ok(name) = SequenceName::new(prefix) else { return Ok(self) };

        let is_key = match catalog.get(&self.name).await {
            Err(Error::IsKey { .. }) => true,
            // Unlike `get`, this also recognizes a per-key sequence that has lost its row.
            Err(Error::NotFound { .. }) => catalog.is_per_key(&name).await?,
            Err(error) if error.is_retryable() => return Err(error),
            _ => false,
        };
        Ok(if is_key { Self { name, key: Some(Key::new(key)?) } } else { self })
    }

    /// Returns the JSON members that identify the target.
    pub(crate) fn object(&self) -> Value {
        match &self.key {
            Some(key) => json!({ "sequence": self.name.as_str(), "key": key.as_str() }),
            None => json!({ "sequence": self.name.as_str() }),
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.name.fmt(f)?;
        self.key.as_ref().map_or(Ok(()), |key| write!(f, ":{key}"))
    }
}

/// Opens the keys of `parent` for reading, even if it was dropped.
pub(crate) fn read_keys(
    connection: &Connection,
    parent: &SequenceInfo,
) -> Result<KeyCatalog, Error> {
    if !parent.per_key {
        return Err(Error::NotPerKey { sequence: parent.name.clone() });
    }
    let catalog = connection.client().catalog();
    connection.wait(catalog.keys_unchecked(&parent.name, parent.definition))
}
