//! Looks settings up: in flags or code, then in the environment, then in the configuration file.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use toml::de::{DeTable, DeValue};

use super::variables::{password_variable, path_variable, read_file, read_password, variable};
use crate::error::{Error, invalid_setting};
use crate::runtime::TIMEOUT;
use crate::text;

/// The keys of the configuration file. The variable of each is `LSEQ_` and the key in uppercase.
pub const KEYS: [&str; 14] = [
    "store",
    "password",
    "password_file",
    "timeout",
    "watermark_dir",
    "watermark_store",
    "watermark_scope",
    "watermark_password",
    "watermark_password_file",
    "target_password",
    "target_password_file",
    "source",
    "source_password",
    "source_password_file",
];

/// The tables of the configuration file. The library reads only `[columns]`.
const TABLES: [&str; 3] = ["serve", "doctor", "columns"];

const TIMEOUTS: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::from_secs(3600);

/// The sources of a program's settings. It has no `Debug`, because it may contain passwords.
#[derive(Clone, Default)]
pub struct Config {
    /// The values from flags or code, by key.
    pub given: BTreeMap<&'static str, String>,
    /// The timeout from a flag or code.
    pub given_timeout: Option<Duration>,
    /// The configuration file and its text, if there is one.
    pub file: Option<(PathBuf, String)>,
    in_file: BTreeMap<&'static str, String>,
}

/// A password, if there is one.
#[derive(Clone, Default)]
pub struct Password {
    /// The password.
    pub text: Option<String>,
    /// The file that it came from, which is read again for every new connection.
    pub file: Option<PathBuf>,
}

impl Config {
    /// Reads the configuration file at `path`, or else the one that `LSEQ_CONFIG` names, if any.
    pub fn load(&mut self, path: Option<&Path>) -> Result<(), Error> {
        let path = match path {
            Some(path) => path.to_owned(),
            None => match path_variable("LSEQ_CONFIG")? {
                Some(path) => path,
                None => return Ok(()),
            },
        };

        let message = format!("cannot read the configuration file {}", path.display());
        let hint = "set --config or LSEQ_CONFIG to a TOML file, or omit both";
        let text = read_file(&path, self.given_timeout.unwrap_or(TIMEOUT), message, hint)?;

        let parsed = parse(&text);
        self.file = Some((path, text));
        self.in_file = parsed.map_err(|(at, problem)| self.problem_at(at, &problem))?;
        Ok(())
    }

    /// Returns the error for a problem at a byte offset of the configuration file.
    pub fn problem_at(&self, at: usize, problem: &str) -> Error {
        let place = self
            .file
            .as_ref()
            .map(|(path, text)| format!("{}, {}: ", path.display(), text::line_at(text, at)));
        let hint = "`lseq --help` lists the valid entries";
        invalid_setting(place.unwrap_or_default() + problem, Some(hint))
    }

    /// Returns the value of one of the [`KEYS`].
    pub fn get(&self, key: &str) -> Result<Option<String>, Error> {
        match self.given.get(key) {
            Some(value) => Ok(Some(value.clone())),
            None => Ok(variable(&variable_of(key))?.or_else(|| self.in_file.get(key).cloned())),
        }
    }

    /// Returns a warning if the environment gives `key` another value than the configuration file
    /// does. It quotes neither value, because a URL may contain a password.
    pub fn override_warning(&self, key: &str) -> Option<String> {
        let (file, _) = self.file.as_ref().filter(|_| !self.given.contains_key(key))?;
        let in_file = self.in_file.get(key)?;
        let name = variable_of(key);
        let in_environment = variable(&name).ok()??;

        (text::value(in_file).ok() != text::value(&in_environment).ok()).then(|| {
            format!(
                "{name} overrides `{key}` in {}; to use the file's value, run `unset {name}`",
                file.display()
            )
        })
    }

    /// Returns the timeout for one operation, if one is set.
    pub fn timeout(&self) -> Result<Option<Duration>, Error> {
        if self.given_timeout.is_some() {
            return Ok(self.given_timeout);
        }
        let parse = |value: String| parse_timeout(text::value(&value).unwrap_or_default());
        let timeout = self.get("timeout")?.map(parse).transpose();
        timeout.map_err(|why| invalid_setting(format!("LSEQ_TIMEOUT: {why}"), None))
    }

    /// Returns the password under `key`, or else the contents of the file under `{key}_file`.
    pub fn password(&self, key: &str) -> Result<Password, Error> {
        if let Some(text) = self.given.get(key) {
            return Ok(Password { text: Some(text.clone()), file: None });
        }

        let mut password = self.find_password(key)?;
        if let Some(file) = &password.file {
            password.text = Some(read_password(file, self.timeout()?.unwrap_or(TIMEOUT))?);
        }
        Ok(password)
    }

    /// Looks for a password or the path of its file in the environment, and then in the
    /// configuration file.
    fn find_password(&self, key: &str) -> Result<Password, Error> {
        let name = variable_of(key);
        let file_key = format!("{key}_file");

        let text = password_variable(&name)?;
        let file = path_variable(&variable_of(&file_key))?;
        if text.is_some() && file.is_some() {
            let message = format!("both {name} and {name}_FILE are set");
            return Err(invalid_setting(message, Some("unset one of them")));
        }
        if text.is_some() || file.is_some() {
            return Ok(Password { text, file });
        }

        let file = self.in_file.get(&*file_key).map(|file| text::path(file)).transpose();
        let file = file.map_err(|why| invalid_setting(format!("`{file_key}` {why}"), None))?;
        Ok(Password { text: self.in_file.get(key).cloned(), file })
    }
}

pub(super) fn variable_of(key: &str) -> String {
    format!("LSEQ_{}", key.to_ascii_uppercase())
}

/// Parses a timeout between 1 ms and 1 h.
pub fn parse_timeout(text: &str) -> Result<Duration, String> {
    let duration = text::duration(text).map_err(|error| error.to_string())?;
    if !TIMEOUTS.contains(&duration) {
        return Err("duration must be between 1ms and 1h".to_owned());
    }
    Ok(duration)
}

/// Parses the keys of a configuration file. An error is a byte offset and a message, which never
/// quotes a value because it might be a password.
pub fn parse(text: &str) -> Result<BTreeMap<&'static str, String>, (usize, String)> {
    let table = DeTable::parse(text).map_err(|error| {
        let at = error.span().map_or(0, |span| span.start);
        (at, format!("invalid TOML: {}", error.message()))
    })?;

    let mut values = BTreeMap::new();
    for (key, value) in table.get_ref() {
        let at = key.span().start;
        let given = key.get_ref().as_ref();
        let is_given = |name: &&str| name.eq_ignore_ascii_case(given);

        // The contents of tables such as `[serve]` are parsed by the code that uses them.
        if let Some(name) = TABLES.into_iter().find(is_given) {
            if matches!(value.get_ref(), DeValue::Table(_)) {
                continue;
            }
            return Err((at, format!("`{name}` must be a table: [{name}]")));
        }

        let Some(name) = KEYS.into_iter().find(is_given) else {
            return Err((at, format!("unknown key `{given}`")));
        };
        let DeValue::String(value) = value.get_ref() else {
            return Err((at, format!("`{name}` must be a quoted string")));
        };
        if value.is_empty() {
            return Err((at, format!("`{name}` is empty")));
        }
        if name == "timeout" {
            parse_timeout(value).map_err(|why| (at, format!("`{name}`: {why}")))?;
        }

        if values.insert(name, value.to_string()).is_some() {
            return Err((at, format!("`{name}` is set twice")));
        }
    }

    for key in values.keys().filter_map(|key| key.strip_suffix("_file")) {
        if values.contains_key(key) {
            return Err((0, format!("both `{key}` and `{key}_file` are set")));
        }
    }
    Ok(values)
}
