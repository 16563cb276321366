//! Consistent handling of user-supplied text: file encodings, option values and invisible
//! characters.
//!
//! Shared with the other crates of this workspace through `__private`. Not a public API.

#[cfg(feature = "__atomic-write")]
pub mod atomic_write;
mod connection_string;
mod duration;
mod edits;
mod encoding;
mod file;
mod quoted;
pub mod table;
mod value;
mod visible;

#[cfg(any(feature = "cassandra", feature = "mysql", feature = "postgres"))]
pub(crate) use self::connection_string::is_loopback;
pub use self::connection_string::{SqlUrl, credentials, has_password, password_parameter};
pub use self::duration::{InvalidDuration, duration};
pub(crate) use self::edits::is_within;
pub use self::encoding::{NotText, saved, saved_like};
pub use self::file::{path, read, read_pem};
pub use self::quoted::split_quoted;
pub use self::value::{NotAValue, password, value};
pub use self::visible::{
    is_deceptive, is_hidden, line_at, one_line, shell_argument, shell_word, visible, visible_name,
};
