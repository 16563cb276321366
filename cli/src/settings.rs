//! Connection settings: store URL, password and timeout.

use std::env;
use std::fs::DirBuilder;
use std::path::{Path, PathBuf};
use std::time::Duration;

use lamport_seq::__private::address;
use lamport_seq::__private::text;
use lamport_seq::store::WatermarkOptions;

use crate::config::Config;
use crate::failure::Failure;
use crate::input::{environment_password, path_variable, read_password};
use crate::secret;

/// The default timeout for one operation.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);

/// Validated connection settings.
#[derive(Clone, Default)]
pub(crate) struct Settings {
    pub(crate) url: String,
    pub(crate) password: Option<String>,
    /// The file that `password` came from. The store reads it again for every new connection.
    pub(crate) password_file: Option<PathBuf>,
    /// `None` if the user did not set a timeout.
    pub(crate) timeout: Option<Duration>,
    /// The directory to create for the default store. `None` if a store was configured.
    pub(crate) default_dir: Option<PathBuf>,
    pub(crate) watermarks: WatermarkSettings,
}

/// The watermark locations outside the store.
#[derive(Clone, Default)]
pub(crate) struct WatermarkSettings {
    /// The host location and the scope.
    pub(crate) options: WatermarkOptions,
    pub(crate) independent: Option<Independent>,
    /// Whether `lseq init` was told that the store needs no independent store.
    pub(crate) is_independent_off: bool,
    /// The independent store that the environment or the configuration file still names in that case.
    pub(crate) former: Option<Independent>,
    /// Whether the default host location applies, but the user has no state directory.
    pub(crate) lacks_state_dir: bool,
}

/// The store that `--watermark-store` selects.
#[derive(Clone)]
pub(crate) enum Independent {
    /// A cluster or a SQLite file.
    Store(Box<Settings>),
    /// PostgreSQL, MySQL or MariaDB.
    #[cfg(feature = "migrate")]
    Sql(std::sync::Arc<lamport_seq::store::sql::SqlWatermarks>),
}

impl Settings {
    /// Validates `url` and loads the password. Without a URL, selects the default store.
    pub(crate) fn new(
        url: Option<String>,
        config: &Config,
        timeout: Option<Duration>,
    ) -> Result<Self, Failure> {
        let Some(url) = url else {
            reject_partial_config(config)?;
            return default_store(timeout);
        };
        if secret::credentials(&url).is_some() {
            return Err(Failure::usage(
                "the store URL contains a password, which would be visible in process lists and \
                 shell history",
            )
            .hint(PASSWORD_HINT));
        }
        let url =
            address(&url).map_err(|why| Failure::usage(why.to_string()).hint(URL_SOURCE_HINT))?;
        // SQLite needs no password, so ignore one that is set for a cluster.
        let (password, password_file) = if url.starts_with("sqlite:") {
            (None, None)
        } else {
            password(config, timeout.unwrap_or(TIMEOUT))?
        };
        Ok(Self { url, password, password_file, timeout, ..Self::default() })
    }

    /// Returns the settings of the `watermark` or `target` store, which has a password of its own.
    pub(crate) fn other(url: &str, role: &str, timeout: Option<Duration>) -> Result<Self, Failure> {
        let variable = format!("LSEQ_{}_PASSWORD", role.to_ascii_uppercase());
        if secret::credentials(url).is_some() {
            return Err(Failure::usage(format!("the {role} store URL contains a password"))
                .hint(format!("set {variable} or {variable}_FILE instead")));
        }
        let invalid = |why| Failure::usage(format!("invalid {role} store: {why}")).hint(URL_HINT);
        Ok(Self {
            url: address(url).map_err(invalid)?,
            password: environment_password(&variable, timeout.unwrap_or(TIMEOUT))?,
            password_file: path_variable(&format!("{variable}_FILE"))?,
            timeout,
            ..Self::default()
        })
    }

    /// Returns the timeout for one operation.
    pub(crate) fn timeout(&self) -> Duration {
        self.timeout.unwrap_or(TIMEOUT)
    }
}

/// Fails if there is a configuration file or a password but no store URL. The user evidently meant
/// a specific store, and falling back to the default one would issue duplicates.
fn reject_partial_config(config: &Config) -> Result<(), Failure> {
    if let Some(file) = &config.path {
        let message = format!("the configuration file {} does not set `store`", file.display());
        return Err(Failure::usage(message).hint(format!("add `store = \"URL\"`; {URL_HINT}")));
    }
    for name in ["LSEQ_PASSWORD", "LSEQ_PASSWORD_FILE"] {
        if env::var_os(name).is_some() {
            let message = format!("{name} is set, but no store is configured");
            return Err(Failure::usage(message).hint(format!("set LSEQ_STORE; {URL_HINT}")));
        }
    }
    Ok(())
}

pub(crate) const URL_HINT: &str =
    "use sqlite:FILE, cassandra://HOST/KEYSPACE or scylla://HOST/KEYSPACE";
/// URL errors explain the syntax, but not where the URL is configured.
pub(crate) const URL_SOURCE_HINT: &str =
    "check the URL in --store, LSEQ_STORE or the configuration file; see --help for the syntax";
const PASSWORD_HINT: &str = "set LSEQ_PASSWORD, LSEQ_PASSWORD_FILE or `password` in the file \
    named by --config, and use cassandra://USER@HOST/KEYSPACE (encode any other @ as %40)";

/// Returns the store password, and its file if it came from one.
fn password(
    config: &Config,
    timeout: Duration,
) -> Result<(Option<String>, Option<PathBuf>), Failure> {
    if let Some(password) = environment_password("LSEQ_PASSWORD", timeout)? {
        return Ok((Some(password), path_variable("LSEQ_PASSWORD_FILE")?));
    }
    match &config.password_file {
        Some(file) => {
            let file =
                text::path(file).map_err(|why| Failure::usage(format!("`password_file` {why}")))?;
            Ok((Some(read_password(&file, timeout)?), Some(file)))
        }
        None => Ok((config.password.clone(), None)),
    }
}

const LOCATION_HINT: &str = "choose another location with --store sqlite:FILE";

/// Reads a directory from an environment variable. Ignores relative paths, as the XDG Base
/// Directory Specification requires.
pub(crate) fn dir_variable(name: &str) -> Result<Option<PathBuf>, Failure> {
    let path = match env::var_os(name) {
        // Paths need not be valid UTF-8.
        Some(value) if value.is_empty() || value.to_str().is_none() => Some(value.into()),
        _ => path_variable(name)?,
    };
    Ok(path.filter(|path| path.is_absolute()))
}

/// Returns the settings for the default store, a SQLite file in the user's data directory.
fn default_store(timeout: Option<Duration>) -> Result<Settings, Failure> {
    let data = match dir_variable("XDG_DATA_HOME")? {
        Some(data) => Some(data),
        None => dir_variable("HOME")?.map(|home| home.join(".local/share")),
    };
    let Some(dir) = data.map(|data| data.join("lseq")) else {
        let message =
            "no store is configured, and neither XDG_DATA_HOME nor HOME is an absolute path";
        return Err(Failure::usage(message).hint(URL_HINT));
    };
    let file = dir.join("lseq.db");
    let Some(path) = file.to_str() else {
        let message = format!("the path {} is not UTF-8", file.display());
        return Err(Failure::usage(message).hint(LOCATION_HINT));
    };
    let url = format!("sqlite:{path}");
    Ok(Settings { url, timeout, default_dir: Some(dir), ..Settings::default() })
}

/// Creates a directory with mode 0700, as the XDG Base Directory Specification requires.
pub(crate) fn create_private_dir(dir: &Path) -> Result<(), Failure> {
    let mut builder = DirBuilder::new();
    builder.recursive(true);
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.create(dir).map_err(|error| {
        Failure::refused(format!("cannot create the directory {}", dir.display()))
            .source(error)
            .hint(LOCATION_HINT)
    })
}
