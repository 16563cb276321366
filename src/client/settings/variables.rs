//! Reads environment variables and password files.

use std::env::{self, VarError};
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::error::{Error, invalid_setting};
use crate::text;

/// The size limit for configuration and password files, in bytes.
const MAX_FILE_SIZE: u64 = 64 * 1024;

/// The largest number of typing errors in a name that counts as a misspelling. Other names with our
/// prefix are no mistake, because Kubernetes and Spring applications set some.
const MAX_EDITS: usize = 2;

/// Fails if a variable is set whose name is almost one of `known`, unless that setting `is_given`
/// anyway. Without it, a default could take the place of the store that the user meant.
pub(super) fn reject_misspellings(
    known: &[String],
    is_given: impl Fn(&str) -> bool,
) -> Result<(), Error> {
    let chars = |name: &str| name.chars().collect::<Vec<_>>();
    let names = env::vars_os().filter_map(|(name, _)| name.into_string().ok());

    for given in names.filter(|name| name.starts_with("LSEQ") && !known.contains(name)) {
        let within =
            |edits| known.iter().find(|name| text::is_within(&chars(&given), &chars(name), edits));
        let is_missing = |meant: &&String| env::var_os(meant).is_none() && !is_given(meant);
        if let Some(meant) = (1..=MAX_EDITS).find_map(within).filter(is_missing) {
            let message = format!("the variable {given} is unknown; did you mean {meant}?");
            let hint = format!("nothing was changed; correct its name, or run `unset {given}`");
            return Err(invalid_setting(message, Some(&hint)));
        }
    }
    Ok(())
}

/// Reads an environment variable. An empty value is an error, since it is usually a mistake.
pub(super) fn variable(name: &str) -> Result<Option<String>, Error> {
    match env::var(name) {
        Ok(value) if value.is_empty() => {
            let hint = format!("give it a value, or `unset {name}`");
            Err(invalid_setting(format!("{name} is set but empty"), Some(&hint)))
        }
        Ok(value) => Ok(Some(value)),
        Err(VarError::NotPresent) => Ok(None),
        Err(VarError::NotUnicode(_)) => Err(invalid_setting(format!("{name} is not UTF-8"), None)),
    }
}

/// Reads a path from an environment variable.
pub(super) fn path_variable(name: &str) -> Result<Option<PathBuf>, Error> {
    let Some(value) = variable(name)? else { return Ok(None) };
    text::path(&value).map(Some).map_err(|why| invalid_setting(format!("{name} {why}"), None))
}

/// Reads a password from an environment variable.
pub fn password_variable(name: &str) -> Result<Option<String>, Error> {
    let Some(value) = variable(name)? else { return Ok(None) };
    let password = text::password(&value).map(str::to_owned);
    password.map(Some).map_err(|why| invalid_setting(format!("{name} {why}"), None))
}

/// Returns the directory that the variable `name` gives, or else `default` in the user's home.
/// Ignores relative paths, as the XDG Base Directory Specification requires.
pub fn user_directory(name: &str, default: &str) -> Result<Option<PathBuf>, Error> {
    let directory = |name| {
        let path = match env::var_os(name) {
            // Paths need not be valid UTF-8.
            Some(value) if value.is_empty() || value.to_str().is_none() => Some(value.into()),
            _ => path_variable(name)?,
        };
        Ok::<_, Error>(path.filter(|path| path.is_absolute()))
    };
    match directory(name)? {
        Some(directory) => Ok(Some(directory)),
        None => Ok(directory("HOME")?.map(|home| home.join(default))),
    }
}

/// Reads a password from a file that contains a single line.
pub fn read_password(file: &Path, timeout: Duration) -> Result<String, Error> {
    let hint = "the file must contain only the password";
    let name = format!("the password file {}", file.display());
    let text = read_file(file, timeout, format!("{name} cannot be read"), hint)?;
    let password = text::password(&text).map(str::to_owned);
    password.map_err(|why| invalid_setting(format!("{name} {why}"), Some(hint)))
}

/// Reads a small file or pipe, or fails with `message` and `hint`.
pub(super) fn read_file(
    file: &Path,
    timeout: Duration,
    message: String,
    hint: &str,
) -> Result<String, Error> {
    text::read(file, MAX_FILE_SIZE, timeout).map_err(|error| Error::InvalidSetting {
        message,
        hint: Some(hint.to_owned()),
        source: Some(error.into()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A byte order mark is not part of the password.
    #[test]
    fn password_file_accepts_bom_crlf_and_utf16() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("password");
        let wide: Vec<u8> =
            "\u{feff}s3 \u{e9} \r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for saved in ["s3 \u{e9} ", "\u{feff}s3 \u{e9} ", "s3 \u{e9} \r\n", "\ns3 \u{e9} \n\n"] {
            std::fs::write(&path, saved).unwrap();
            assert_eq!(
                read_password(&path, Duration::from_secs(9)).unwrap(),
                "s3 \u{e9} ",
                "{saved:?}"
            );
        }
        std::fs::write(&path, wide).unwrap();
        assert_eq!(read_password(&path, Duration::from_secs(9)).unwrap(), "s3 \u{e9} ");
    }
}
