//! Which store, with which password and timeout: option over environment over file.

use std::env;
use std::fs::DirBuilder;
use std::path::{Path, PathBuf};
use std::time::Duration;

use lamport_seq::store::address;
use lamport_seq::text;

use crate::config::Config;
use crate::failure::Failure;
use crate::input::{environment_password, path_variable, read_password, variable};
use crate::secret;

/// How long a step may take, unless the user says otherwise.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);

/// What it takes to connect.
pub(crate) struct Settings {
    pub(crate) url: String,
    pub(crate) password: Option<String>,
    /// The file that `password` came from. The store reads it again for every new connection.
    pub(crate) password_file: Option<PathBuf>,
    /// `None`: the user has no wish.
    pub(crate) timeout: Option<Duration>,
    /// Where the embedded file is, if no store was named.
    pub(crate) default_dir: Option<PathBuf>,
}

impl Settings {
    /// Validates `url` and loads the password. Without a URL, selects the default store.
    pub(crate) fn new(
        url: Option<String>,
        config: &Config,
        timeout: Option<Duration>,
    ) -> Result<Self, Failure> {
        let Some(url) = url else {
            nothing_means_a_store(config)?;
            return embedded(timeout);
        };
        if secret::credentials(&url).is_some() {
            return Err(Failure::usage(
                "the store's URL holds a password, which process lists and shell histories would show",
            )
            .hint(PASSWORDS));
        }
        let url = address(&url).map_err(|why| Failure::usage(why.to_string()).hint(ORIGIN))?;
        // A file has no password, and one that is meant for a cluster does no harm.
        let (password, password_file) = if url.starts_with("sqlite:") {
            (None, None)
        } else {
            password(config, timeout.unwrap_or(TIMEOUT))?
        };
        Ok(Self { url, password, password_file, timeout, default_dir: None })
    }

    /// How long a step may take.
    pub(crate) fn timeout(&self) -> Duration {
        self.timeout.unwrap_or(TIMEOUT)
    }
}

/// Fails if somebody has configured a store and has not named it: ids of a file that he knows nothing of would come again.
fn nothing_means_a_store(config: &Config) -> Result<(), Failure> {
    if let Some(file) = &config.path {
        let message = format!("the configuration file {} names no store", file.display());
        return Err(
            Failure::usage(message).hint(format!("write `store = \"URL\"` into it: {URL_HINT}"))
        );
    }
    for name in ["LSEQ_PASSWORD", "LSEQ_PASSWORD_FILE"] {
        if env::var_os(name).is_some() {
            let message = format!("{name} is set, and no store is given");
            return Err(Failure::usage(message).hint(format!("set LSEQ_STORE: {URL_HINT}")));
        }
    }
    Ok(())
}

pub(crate) const URL_HINT: &str =
    "a store is sqlite:FILE, cassandra://HOST/KEYSPACE or scylla://HOST/KEYSPACE";
/// An error about a URL says by itself what to write, but not where.
pub(crate) const ORIGIN: &str =
    "it comes from --store, LSEQ_STORE or the configuration file; --help shows how it is written";
const PASSWORDS: &str = "set LSEQ_PASSWORD, LSEQ_PASSWORD_FILE or `password` in the file named by --config, \
    and write cassandra://USER@HOST/KEYSPACE (any other @ is written %40)";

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

const ELSEWHERE: &str = "--store sqlite:FILE puts the file elsewhere";

/// A folder that an environment variable names. The XDG base directory specification has relative paths ignored.
fn folder_variable(name: &str) -> Result<Option<PathBuf>, Failure> {
    let path = match env::var_os(name) {
        // A path that is no Unicode is a path.
        Some(value) if value.is_empty() || value.to_str().is_none() => Some(value.into()),
        _ => path_variable(name)?,
    };
    Ok(path.filter(|path| path.is_absolute()))
}

/// The file in the user's data folder, for whoever names no store.
fn embedded(timeout: Option<Duration>) -> Result<Settings, Failure> {
    let data = match folder_variable("XDG_DATA_HOME")? {
        Some(data) => Some(data),
        None => folder_variable("HOME")?.map(|home| home.join(".local/share")),
    };
    let Some(folder) = data.map(|data| data.join("lseq")) else {
        let message =
            "no store is given, and neither XDG_DATA_HOME nor HOME says where to keep a file";
        return Err(Failure::usage(message).hint(URL_HINT));
    };
    let file = folder.join("lseq.db");
    let Some(path) = file.to_str() else {
        let message = format!("the path {} is not UTF-8", file.display());
        return Err(Failure::usage(message).hint(ELSEWHERE));
    };
    let url = format!("sqlite:{path}");
    Ok(Settings { url, password: None, password_file: None, timeout, default_dir: Some(folder) })
}

/// For this user alone, as the XDG base directory specification says.
pub(crate) fn create_folder(folder: &Path) -> Result<(), Failure> {
    let mut builder = DirBuilder::new();
    builder.recursive(true);
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.create(folder).map_err(|error| {
        Failure::refused(format!("can't create the folder {}", folder.display()))
            .source(error)
            .hint(ELSEWHERE)
    })
}
