//! Looks settings up: in flags or code, then in the environment, then in the configuration file.
//!
//! A variable can be left over from other work, so it never replaces the file's database with
//! another one.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use toml::de::{DeTable, DeValue};

use super::paths::{self, Directory};
use super::same_database::is_same_database;
use super::variables::{
    password_variable, path_variable, read_file, read_password, reject_misspellings, variable,
};
use crate::error::{Error, invalid_setting};
use crate::protocol::handle::IdColumns;
use crate::runtime::{TIMEOUT, lock};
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

/// The settings that have a variable, but no key at the top of the configuration file.
const OTHER_VARIABLES: [&str; 3] = ["config", "serve_password", "serve_password_file"];

/// The keys on which a variable and the configuration file must agree.
const DATABASES: [&str; 2] = ["store", "watermark_store"];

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
    /// The entries of `[columns]` that apply if there is no configuration file.
    pub default_columns: IdColumns,
    in_file: BTreeMap<&'static str, String>,
    directory: Directory,
    /// Whether a URL in the file and another one lead to the same database.
    compared: Arc<Mutex<BTreeMap<(String, String), bool>>>,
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
    /// Checks the names of the variables, and reads the configuration file at `path`, or else the
    /// one that `LSEQ_CONFIG` names, if any.
    pub fn load(&mut self, path: Option<&Path>) -> Result<(), Error> {
        match path {
            Some(path) => self.read(path.to_owned())?,
            None => path_variable("LSEQ_CONFIG")?.map_or(Ok(()), |path| self.read(path))?,
        }

        // A variable cannot override a flag, or a database in the file.
        let in_file = DATABASES.into_iter().filter(|key| self.in_file.contains_key(key));
        let fixed = self.given.keys().copied().chain(in_file).chain(path.map(|_| "config"));
        let fixed: Vec<_> = fixed.map(variable_of).collect();

        let known: Vec<_> =
            KEYS.iter().chain(&OTHER_VARIABLES).map(|key| variable_of(key)).collect();
        reject_misspellings(&known, |name| fixed.iter().any(|fixed| fixed == name))
    }

    fn read(&mut self, path: PathBuf) -> Result<(), Error> {
        let message = format!("cannot read the configuration file {}", path.display());
        let hint = "set --config or LSEQ_CONFIG to a TOML file, or omit both";
        let text = read_file(&path, self.given_timeout.unwrap_or(TIMEOUT), message, hint)?;

        let parsed = parse(&text);
        self.directory = Directory::of(&path)?;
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
        if let Some(value) = self.given.get(key) {
            return Ok(Some(value.clone()));
        }
        let name = variable_of(key);
        let Some(value) = variable(&name)? else { return self.get_from_file(key) };

        if let Some((file, _)) = &self.file
            && DATABASES.contains(&key)
            && !self.agrees_with(key, &value)?
        {
            // Quote neither value, because a URL may contain a password.
            let file = file.display();
            let message = format!("{name} and `{key}` in {file} name different databases");
            let hint = format!(
                "nothing was changed; to use the file's database, run `unset {name}`. To use the \
                 other one, remove the key from the file, or pass --{}",
                key.replace('_', "-")
            );
            return Err(invalid_setting(message, Some(&hint)));
        }
        Ok(Some(value))
    }

    /// Returns whether the configuration file lacks `key`, or names the database at `url` there.
    /// Fails if only a cluster can tell, and it cannot be reached.
    pub fn agrees_with(&self, key: &str, url: &str) -> Result<bool, Error> {
        let Some(in_file) = self.in_file.get(key) else { return Ok(true) };
        let pair = (self.directory.resolve_url(in_file), url.to_owned());
        if let Some(is_same) = lock(&self.compared).get(&pair) {
            return Ok(*is_same);
        }

        // A password must reach only the cluster that it was set together with.
        let password_key = if key == "store" { "password" } else { "watermark_password" };
        let is_in_file = self.password_outside_file(password_key)?.is_none()
            && self.password_in_file(password_key)?.is_some();
        let (asked, other) = if is_in_file { (&pair.0, &pair.1) } else { (&pair.1, &pair.0) };

        let timeout = self.timeout()?.unwrap_or(TIMEOUT);
        let is_same = is_same_database(asked, other, || self.password(password_key), timeout)?;
        lock(&self.compared).insert(pair, is_same);
        Ok(is_same)
    }

    /// Returns a value of the configuration file, with its paths resolved.
    fn get_from_file(&self, key: &str) -> Result<Option<String>, Error> {
        let Some(written) = self.in_file.get(key) else { return Ok(None) };
        let (value, file): (_, fn(&str) -> Option<&str>) = match key {
            "store" | "watermark_store" | "source" => {
                (self.directory.resolve_url(written), paths::file_of)
            }
            "watermark_dir"
                if !text::value(written).is_ok_and(|off| off.eq_ignore_ascii_case("off")) =>
            {
                (self.directory.resolve(written), |path| Some(path))
            }
            _ => return Ok(Some(written.clone())),
        };

        if let Some((written, resolved)) = file(written).zip(file(&value)) {
            paths::reject_ambiguous(key, written, resolved)?;
            if key != "source" {
                self.directory.check_link(key, written, resolved)?;
            }
        }
        Ok(Some(value))
    }

    /// Resolves the path of a password, a certificate or a log in the configuration file.
    pub fn path_in_file(&self, path: &str) -> String {
        self.directory.resolve_credential(path)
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
        let found = match self.password_outside_file(key)? {
            Some(password) => Some(password),
            None => self.password_in_file(key)?,
        };
        let mut password = found.unwrap_or_default();
        if let Some(file) = &password.file {
            password.text = Some(read_password(file, self.timeout()?.unwrap_or(TIMEOUT))?);
        }
        Ok(password)
    }

    /// Looks for a password or the path of its file in flags or code, and in the environment.
    fn password_outside_file(&self, key: &str) -> Result<Option<Password>, Error> {
        if let Some(text) = self.given.get(key) {
            return Ok(Some(Password { text: Some(text.clone()), file: None }));
        }

        let name = variable_of(key);
        let text = password_variable(&name)?;
        let file = path_variable(&format!("{name}_FILE"))?;
        if text.is_some() && file.is_some() {
            let message = format!("both {name} and {name}_FILE are set");
            return Err(invalid_setting(message, Some("unset one of them")));
        }
        Ok((text.is_some() || file.is_some()).then_some(Password { text, file }))
    }

    fn password_in_file(&self, key: &str) -> Result<Option<Password>, Error> {
        let file_key = format!("{key}_file");
        let file = self.in_file.get(&*file_key).map(|file| text::path(&self.path_in_file(file)));
        let file =
            file.transpose().map_err(|why| invalid_setting(format!("`{file_key}` {why}"), None))?;

        let text = self.in_file.get(key).cloned();
        Ok((text.is_some() || file.is_some()).then_some(Password { text, file }))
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
