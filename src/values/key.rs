//! Validated keys of per-key sequences.

use std::fmt;
use std::str::FromStr;

use unicode_normalization::is_nfc;

use super::{InvalidName, SequenceName};
use crate::text;

const SEPARATOR: char = ':';

/// A key of a [`PerKeySequence`](crate::PerKeySequence): 1 to 190 bytes of NFC UTF-8, without
/// control or invisible characters and without leading or trailing spaces.
///
/// Keys are compared bytewise, so `Acme` and `acme` have separate counters. They are stored
/// permanently, so they should not contain personal data.
///
/// ```
/// use lamport_seq::Key;
///
/// assert_eq!(Key::new("acme:2027")?.as_str(), "acme:2027");
/// assert!(Key::new("").is_err());
/// assert!(Key::new("acme ").is_err());
/// # Ok::<(), lamport_seq::InvalidKey>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Key(Box<str>);

/// The reason a [`Key`] is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidKey {
    /// The key is empty.
    #[error("key is empty (must be 1 to {} bytes)", Key::MAX_BYTES)]
    Empty,
    /// The key has this many bytes, which is more than [`Key::MAX_BYTES`].
    #[error("key is {0} bytes long (must be 1 to {max} bytes)", max = Key::MAX_BYTES)]
    TooLong(usize),
    /// The key contains the control character with this code point.
    #[error("key contains the control character U+{0:04X}")]
    ControlCharacter(u32),
    /// The key is not in Unicode Normalization Form C, so a different key could look identical.
    #[error("key {0:?} is not in Unicode form NFC, so it could be confused with another key")]
    NotNfc(String),
    /// The key has an invisible character, or a leading or trailing space.
    #[error(
        "key has a leading or trailing space or an invisible character: `{}`",
        text::visible_name(.0)
    )]
    Deceptive(String),
}

impl Key {
    /// The maximum length of a key, in UTF-8 bytes.
    pub const MAX_BYTES: usize = 190;

    /// The maximum length of a per-key sequence's name, so that `NAME:KEY` is a valid name.
    pub(crate) const MAX_PARENT_BYTES: usize = SequenceName::MAX_BYTES - Self::MAX_BYTES - 1;

    /// Validates `key`.
    pub fn new(key: &str) -> Result<Self, InvalidKey> {
        if key.is_empty() {
            Err(InvalidKey::Empty)
        } else if key.len() > Self::MAX_BYTES {
            Err(InvalidKey::TooLong(key.len()))
        } else if let Some(control) = key.chars().find(|c| c.is_control()) {
            Err(InvalidKey::ControlCharacter(control.into()))
        } else if !is_nfc(key) {
            Err(InvalidKey::NotNfc(key.into()))
        } else if text::is_deceptive(key) {
            Err(InvalidKey::Deceptive(key.into()))
        } else {
            Ok(Self(key.into()))
        }
    }

    /// Splits `NAME:KEY` at its first colon. Neither part is validated.
    ///
    /// ```
    /// # use lamport_seq::Key;
    /// assert_eq!(Key::split("invoices:acme:2027"), Some(("invoices", "acme:2027")));
    /// assert_eq!(Key::split("orders"), None);
    /// ```
    pub fn split(name: &str) -> Option<(&str, &str)> {
        name.split_once(SEPARATOR)
    }

    /// Returns the key as a string slice.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the name of this key's row in the per-key sequence `parent`.
    pub(crate) fn row_name(&self, parent: &SequenceName) -> Result<SequenceName, InvalidName> {
        SequenceName::new(format!("{parent}{SEPARATOR}{self}"))
    }
}

impl SequenceName {
    /// Returns the rest of this name if it starts with `parent` and a colon.
    pub(crate) fn key_of(&self, parent: &Self) -> Option<&str> {
        self.as_str().strip_prefix(parent.as_str())?.strip_prefix(SEPARATOR)
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for Key {
    type Err = InvalidKey;
    fn from_str(key: &str) -> Result<Self, InvalidKey> {
        Self::new(key)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn every_valid_key_round_trips_through_its_row_name(
            text in "\\PC{1,8}|[a:\u{301}\u{338} ]{0,4}|[a:]{189,191}"
        ) {
            let parent = SequenceName::new("p".repeat(Key::MAX_PARENT_BYTES)).unwrap();
            if let Ok(key) = Key::new(&text) {
                let name = key.row_name(&parent).unwrap();
                prop_assert_eq!(Key::split(name.as_str()), Some((parent.as_str(), &*text)));
            }
        }
    }
}
