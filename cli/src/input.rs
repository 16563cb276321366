//! Reads environment variables, configuration files and password files.

use std::env::{self, VarError};
use std::path::{Path, PathBuf};
use std::time::Duration;

use lamport_seq::__private::text;

use crate::config::Config;
use crate::failure::Failure;

/// The size limit for configuration and password files, in bytes.
const MAX_FILE_SIZE: u64 = 64 * 1024;

const VARIABLES: [&str; 15] = [
    "LSEQ_CONFIG",
    "LSEQ_PASSWORD",
    "LSEQ_PASSWORD_FILE",
    "LSEQ_SERVE_PASSWORD",
    "LSEQ_SERVE_PASSWORD_FILE",
    "LSEQ_SOURCE",
    "LSEQ_SOURCE_PASSWORD_FILE",
    "LSEQ_STORE",
    "LSEQ_TARGET_PASSWORD",
    "LSEQ_TARGET_PASSWORD_FILE",
    "LSEQ_WATERMARK_DIR",
    "LSEQ_WATERMARK_PASSWORD",
    "LSEQ_WATERMARK_PASSWORD_FILE",
    "LSEQ_WATERMARK_SCOPE",
    "LSEQ_WATERMARK_STORE",
];

/// Returns each variable that is set and almost has a known name, together with that name. Other
/// names with our prefix are no mistake, because Kubernetes and Spring applications set some.
pub(crate) fn misspelled_variables() -> impl Iterator<Item = (String, &'static str)> {
    env::vars_os().filter_map(|(name, _)| {
        let given = name.into_string().ok().filter(|name| name.starts_with("LSEQ"))?;
        let distances = VARIABLES.map(|known| (strsim::osa_distance(&given, known), known));
        let (distance, known) = distances.into_iter().min()?;
        (1..=2).contains(&distance).then_some((given, known))
    })
}

/// Reads an environment variable. An empty value is an error, since it is usually a mistake.
pub(crate) fn variable(name: &str) -> Result<Option<String>, Failure> {
    match env::var(name) {
        Ok(value) if value.is_empty() => {
            let hint = format!("give it a value, or `unset {name}`");
            Err(Failure::usage(format!("{name} is set but empty")).hint(hint))
        }
        Ok(value) => Ok(Some(value)),
        Err(VarError::NotPresent) => Ok(None),
        Err(VarError::NotUnicode(_)) => Err(Failure::usage(format!("{name} is not UTF-8"))),
    }
}

/// Reads a path from an environment variable.
pub(crate) fn path_variable(name: &str) -> Result<Option<PathBuf>, Failure> {
    let Some(value) = variable(name)? else { return Ok(None) };
    text::path(&value).map(Some).map_err(|why| Failure::usage(format!("{name} {why}")))
}

/// Reads a password from an environment variable.
pub(crate) fn password_variable(name: &str) -> Result<Option<String>, Failure> {
    let Some(value) = variable(name)? else { return Ok(None) };
    match text::password(&value) {
        Ok(password) => Ok(Some(password.to_owned())),
        Err(why) => Err(Failure::usage(format!("{name} {why}"))),
    }
}

/// Reads a password from the variable `name`, or from the file named by `{name}_FILE`.
pub(crate) fn environment_password(
    name: &str,
    timeout: Duration,
) -> Result<Option<String>, Failure> {
    let in_file = format!("{name}_FILE");
    match (password_variable(name)?, path_variable(&in_file)?) {
        (Some(_), Some(_)) => {
            Err(Failure::usage(format!("both {name} and {in_file} are set"))
                .hint("unset one of them"))
        }
        (Some(password), None) => Ok(Some(password)),
        (None, Some(file)) => read_password(&file, timeout).map(Some),
        (None, None) => Ok(None),
    }
}

/// Reads the configuration file.
pub(crate) fn configuration(path: &Path, timeout: Duration) -> Result<Config, Failure> {
    let text = text::read(path, MAX_FILE_SIZE, timeout).map_err(|error| {
        Failure::usage(format!("cannot read the configuration file {}", path.display()))
            .source(error)
            .hint("set --config or LSEQ_CONFIG to a TOML file, or omit both")
    })?;
    let config = Config::parse(&text).map_err(|(at, problem)| {
        let line = text::line_at(&text, at);
        Failure::usage(format!("{}, {line}: {problem}", path.display()))
            .hint("`lseq --help` lists the valid entries")
    })?;
    Ok(Config { path: Some(path.to_owned()), ..config })
}

/// Reads a password from a file that contains a single line.
pub(crate) fn read_password(file: &Path, timeout: Duration) -> Result<String, Failure> {
    let invalid = |problem: &str| {
        Failure::usage(format!("the password file {} {problem}", file.display()))
            .hint("the file must contain only the password")
    };
    let text = text::read(file, MAX_FILE_SIZE, timeout)
        .map_err(|error| invalid("cannot be read").source(error))?;
    match text::password(&text) {
        Ok(password) => Ok(password.to_owned()),
        Err(why) => Err(invalid(&why.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Regression: a byte order mark was sent as part of the password.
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
