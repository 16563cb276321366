//! Text from outside, read by one rule wherever it comes in: files that people saved, values that they typed, and
//! characters that nobody sees.
//!
//! For the library, for `lseq` and for the packages beside them. It is no part of the public API.

#[cfg(feature = "__atomic-write")]
pub mod atomic_write;
mod duration;
mod file;
mod saved;
mod value;
mod visible;

pub use self::duration::{InvalidDuration, duration};
pub use self::file::{path, read};
pub use self::saved::{NotText, saved, saved_like};
pub use self::value::{NotAValue, password, value};
pub use self::visible::{
    is_deceptive, is_hidden, line_at, one_line, shell_word, visible, visible_name,
};
