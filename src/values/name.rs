//! What a sequence is called, valid by construction.

use std::convert::Infallible;
use std::fmt;
use std::str::FromStr;

use unicode_normalization::is_nfc;

use crate::text;

/// The name of a sequence: 1 to 255 bytes of NFC UTF-8 without control characters.
///
/// A sequence is only created under a name that can be told from others by eye: with no blank at an end, and no character
/// that can't be seen. One that is there under such a name can be used.
///
/// Names are compared byte by byte: `Orders` and `orders` are two sequences. They are always bound as
/// parameters, so quotes and spaces are as good as letters.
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

/// Text that cannot name a sequence, and why. Nothing was changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidName {
    /// The empty string.
    #[error("name is empty (must be 1 to 255 bytes)")]
    Empty,
    /// More than 255 bytes.
    #[error("name is {0} bytes long (must be 1 to 255 bytes)")]
    TooLong(usize),
    /// A control character; this is its code point.
    #[error("name contains the control character U+{0:04X}")]
    ControlCharacter(u32),
    /// Unicode that is not in Normalization Form C, so that another spelling of it looks the same.
    #[error("name {0:?} is not in Unicode form NFC, so it could be confused with another name")]
    NotNfc(String),
    /// A name for a new sequence that looks like another: by a character that can't be seen, or a blank at an end.
    #[error(
        "name has a leading or trailing space or an invisible character: `{}`",
        text::visible_name(.0)
    )]
    Deceptive(String),
}

impl From<Infallible> for InvalidName {
    /// For the sake of functions that take anything that can be a name: a name can.
    fn from(never: Infallible) -> Self {
        match never {}
    }
}

impl SequenceName {
    /// The longest name, in bytes of UTF-8.
    pub const MAX_BYTES: usize = 255;

    /// A name, if `name` can be one.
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

    /// Fails for a name that no new sequence gets.
    pub(crate) fn check_new(&self) -> Result<(), InvalidName> {
        if text::is_deceptive(&self.0) {
            return Err(InvalidName::Deceptive(self.0.to_string()));
        }
        Ok(())
    }

    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The name as the last argument of a command in a POSIX shell, for hints that can be pasted: quoted where it
    /// must be, and behind `--` where it would pass for an option.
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
        let word = text::shell_word(&self.0);
        if self.0.starts_with('-') { format!("-- {word}") } else { word }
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
