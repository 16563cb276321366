//! Validated sequence names.

use std::convert::Infallible;
use std::fmt;
use std::str::FromStr;

use unicode_normalization::is_nfc;

use crate::text;

/// The name of a sequence: 1 to 255 bytes of NFC UTF-8 without control characters.
///
/// To prevent look-alikes, a new sequence's name must not have invisible characters or leading or
/// trailing spaces. Existing sequences with such names remain usable.
///
/// Names are compared bytewise, so `Orders` and `orders` are different sequences. They are always
/// sent as bound parameters, so quotes and spaces are safe.
///
/// ```
/// use lamport_seq::SequenceName;
///
/// assert_eq!(SequenceName::new("o'brien")?.as_str(), "o'brien");
/// assert!(SequenceName::new("").is_err());
/// assert!(SequenceName::new("cafe\u{301}").is_err(), "decomposed: not NFC");
/// # Ok::<(), lamport_seq::InvalidName>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct SequenceName(Box<str>);

/// The reason a [`SequenceName`] is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidName {
    /// The name is empty.
    #[error("name is empty (must be 1 to 255 bytes)")]
    Empty,
    /// The name has this many bytes, which is more than 255.
    #[error("name is {0} bytes long (must be 1 to 255 bytes)")]
    TooLong(usize),
    /// The name contains the control character with this code point.
    #[error("name contains the control character U+{0:04X}")]
    ControlCharacter(u32),
    /// The name is not in Unicode Normalization Form C, so a different name could look identical.
    #[error("name {0:?} is not in Unicode form NFC, so it could be confused with another name")]
    NotNfc(String),
    /// The name of a new sequence has an invisible character, or a leading or trailing space.
    #[error(
        "name has a leading or trailing space or an invisible character: `{}`",
        text::visible_name(.0)
    )]
    Deceptive(String),
}

impl From<Infallible> for InvalidName {
    /// Lets functions that take `impl TryInto<SequenceName>` accept a `SequenceName` itself.
    fn from(never: Infallible) -> Self {
        match never {}
    }
}

impl SequenceName {
    /// The maximum length of a name, in UTF-8 bytes.
    pub const MAX_BYTES: usize = 255;

    /// Validates `name`.
    pub fn new(name: impl Into<Box<str>>) -> Result<Self, InvalidName> {
        let name = name.into();
        if name.is_empty() {
            return Err(InvalidName::Empty);
        }
        if name.len() > Self::MAX_BYTES {
            return Err(InvalidName::TooLong(name.len()));
        }
        if let Some(control) = name.chars().find(|c| c.is_control()) {
            return Err(InvalidName::ControlCharacter(control.into()));
        }
        if !is_nfc(&name) {
            return Err(InvalidName::NotNfc(name.into()));
        }
        Ok(Self(name))
    }

    /// Applies the stricter rules for naming a new sequence.
    pub(crate) fn check_new(&self) -> Result<(), InvalidName> {
        if text::is_deceptive(&self.0) {
            return Err(InvalidName::Deceptive(self.0.to_string()));
        }
        Ok(())
    }

    /// Returns the name as a string slice.
    #[inline]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Formats the name as the last argument of a shell command, quoted if needed and preceded by
    /// `--` if it looks like an option.
    ///
    /// ```
    /// # use lamport_seq::SequenceName;
    /// let argument = |name| SequenceName::new(name).map(|name| name.shell_argument());
    /// assert_eq!(argument("orders")?, "orders");
    /// assert_eq!(argument("o'brien")?, r"'o'\''brien'");
    /// assert_eq!(argument("-x y")?, "-- '-x y'");
    /// # Ok::<(), lamport_seq::InvalidName>(())
    /// ```
    pub fn shell_argument(&self) -> String {
        text::shell_argument(&self.0)
    }
}

impl fmt::Display for SequenceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for SequenceName {
    type Err = InvalidName;
    fn from_str(name: &str) -> Result<Self, InvalidName> {
        Self::new(name)
    }
}

impl TryFrom<&str> for SequenceName {
    type Error = InvalidName;
    fn try_from(name: &str) -> Result<Self, InvalidName> {
        Self::new(name)
    }
}

impl TryFrom<String> for SequenceName {
    type Error = InvalidName;
    fn try_from(name: String) -> Result<Self, InvalidName> {
        Self::new(name)
    }
}

impl TryFrom<&SequenceName> for SequenceName {
    type Error = InvalidName;
    fn try_from(name: &SequenceName) -> Result<Self, InvalidName> {
        Ok(name.clone())
    }
}
