//! The settings of the watermark locations outside the store.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rustix::fs::{Access, access};

use super::config::variable_of;
use super::{Config, Settings, password_in_url, user_directory};
use crate::error::{Error, StoreError, StoreErrorKind, invalid_setting};
use crate::evidence::WatermarkOptions;
use crate::protocol::handle::StoreHandle;
use crate::runtime::boxed;
#[cfg(any(feature = "mysql", feature = "postgres"))]
use crate::store::sql::SqlWatermarks;
#[cfg(all(feature = "cassandra", any(feature = "mysql", feature = "postgres")))]
use crate::store::sql::schemas::SqlWatermarksExt as _;
#[cfg(feature = "sqlite")]
use crate::store::sqlite::SqliteStore;
use crate::store::{WatermarkDirectory, WatermarkStore};
use crate::text::{self, SqlUrl};

/// The forms of the URL of a watermark store.
const URL_HINT: &str = "use postgres://USER@HOST/DATABASE, mysql://USER@HOST/DATABASE, sqlite:FILE \
                        or cassandra://HOST/KEYSPACE";

/// The watermark locations outside the store.
#[derive(Clone, Default)]
pub struct Watermarks {
    /// The host location and the scope.
    options: WatermarkOptions,
    /// The watermark store, if there is one.
    pub independent: Option<Independent>,
    /// Whether the default host location applies, but the user has no state directory.
    lacks_state_dir: bool,
    /// For a SQLite store, the default location, which has a subdirectory for each file.
    files_dir: Option<PathBuf>,
}

/// The store that `watermark_store` selects.
#[derive(Clone)]
pub enum Independent {
    /// A cluster or a SQLite file.
    Store(Box<Settings>),
    /// PostgreSQL, MySQL or MariaDB.
    #[cfg(any(feature = "mysql", feature = "postgres"))]
    Sql(Arc<SqlWatermarks>),
}

impl Watermarks {
    /// Returns the configured locations, for a store that is a SQLite file or not.
    pub fn new(config: &Config, is_file: bool) -> Result<Self, Error> {
        let mut locations = Self::scope_only(config)?;

        let directory = |path| Arc::new(WatermarkDirectory::new(path));
        match value(config, "watermark_dir")? {
            Some(off) if off.eq_ignore_ascii_case("off") => {}
            Some(path) => {
                let invalid = |why| invalid_setting(format!("the watermark directory {why}"), None);
                locations.options =
                    locations.options.host(directory(text::path(&path).map_err(invalid)?));
            }
            None => match user_directory("XDG_STATE_HOME", ".local/state")? {
                // A file loses no writes in a crash, so it can do without a directory.
                state if is_file => {
                    let path = state.map(|state| state.join("lseq/watermarks/files"));
                    locations.files_dir = path.filter(|path| is_writable(path));
                }
                Some(state) => {
                    locations.options =
                        locations.options.optional_host(directory(state.join("lseq/watermarks")));
                }
                None => locations.lacks_state_dir = true,
            },
        }

        locations.independent = Independent::new(config)?;
        Ok(locations)
    }

    /// Returns the configured scope without any location.
    pub fn scope_only(config: &Config) -> Result<Self, Error> {
        let scope = value(config, "watermark_scope")?.unwrap_or_default();
        Ok(Self { options: WatermarkOptions::default().scope(scope), ..Self::default() })
    }

    /// Returns a handle to `store` that uses these locations.
    #[boxed]
    pub(crate) async fn add_to(
        &self,
        store: &StoreHandle,
        timeout: Duration,
    ) -> Result<StoreHandle, Error> {
        if self.lacks_state_dir {
            tracing::warn!(
                target: "lamport_seq::watermarks",
                hint = "set LSEQ_WATERMARK_DIR to a directory, or to `off`",
                "neither XDG_STATE_HOME nor HOME is an absolute path, so this host keeps no \
                 watermarks and lost writes may go undetected"
            );
        }

        let mut options = self.options.clone();
        if let Some(directory) = self.directory_of_file(store, timeout).await? {
            options = options.optional_host(Arc::new(WatermarkDirectory::new(directory)));
        }
        if let Some(watermark_store) = &self.independent {
            options = options.independent(watermark_store.connect(store, timeout).await?);
        }
        Ok(store.with_watermarks(options))
    }

    /// Returns the default directory of a SQLite store. It is named after the file's ID, so that
    /// its evidence applies to a restored backup, but not to a new file at the same path.
    #[cfg_attr(not(feature = "sqlite"), expect(unused, clippy::unused_async, reason = "no files"))]
    async fn directory_of_file(
        &self,
        store: &StoreHandle,
        timeout: Duration,
    ) -> Result<Option<PathBuf>, Error> {
        #[cfg(feature = "sqlite")]
        if let (Some(parent), Some(file)) = (&self.files_dir, store.downcast::<SqliteStore>()) {
            let id = file.file_id(crate::runtime::deadline(timeout)?).await;
            let location = store.location_arc().clone();
            let id = id.map_err(|error| Error::from_read_error(location, timeout, error))?;
            return Ok(Some(parent.join(id.to_string())));
        }
        Ok(None)
    }
}

/// Returns whether this process can write to the directory `path`, or create it.
fn is_writable(path: &Path) -> bool {
    let existing = path.ancestors().find(|path| path.exists());
    existing.is_some_and(|path| path.is_dir() && access(path, Access::WRITE_OK).is_ok())
}

impl Independent {
    /// Returns the configured watermark store, without connecting.
    pub fn new(config: &Config) -> Result<Option<Self>, Error> {
        let Some(url) = value(config, "watermark_store")? else { return Ok(None) };
        let scheme = url.split_once(':').unwrap_or_default().0.to_ascii_lowercase();
        if matches!(scheme.as_str(), "sqlite" | "cassandra" | "scylla") {
            let settings = Settings::of_other(&url, "watermark", config)?;
            return Ok(Some(Self::Store(settings.into())));
        }

        if text::has_password(&url) {
            return Err(password_in_url("watermark"));
        }
        let Some(sql) = SqlUrl::split(&url) else {
            let message = "invalid watermark store: it is not a URL with a supported scheme";
            return Err(invalid_setting(message, Some(URL_HINT)));
        };
        // The PostgreSQL driver reads its own variables.
        let fallback = sql.is_mysql().then_some("MYSQL_PWD");
        Self::sql(&url, fallback, config).map(Some)
    }

    /// Returns whether clients can claim ranges in this database, which a second cluster cannot do.
    pub fn can_claim(&self) -> bool {
        !matches!(self, Self::Store(other) if other.file().is_none())
    }

    /// Creates the database's table or file, unless it exists.
    #[cfg(feature = "cassandra")]
    pub(crate) async fn create(&self, timeout: Duration) -> Result<(), Error> {
        match self {
            Self::Store(other) => {
                Settings { creates: true, ..*other.clone() }.connect_alone(timeout).await.map(drop)
            }
            #[cfg(any(feature = "mysql", feature = "postgres"))]
            Self::Sql(database) => {
                let deadline = crate::runtime::deadline(timeout)?;
                let create = async {
                    if !database.has_table(deadline).await? {
                        // Clients may be using a table in another schema, which `lseq init` finds.
                        database.other_schemas(deadline).await?.check_none()?;
                        database.create_table(deadline).await?;
                    }
                    Ok(())
                };
                let location = database.watermark_location().into();
                create.await.map_err(|error| Error::from_read_error(location, timeout, error))
            }
        }
    }

    /// Returns this database as a location for the watermarks of `store`.
    #[boxed]
    pub async fn connect(
        &self,
        store: &StoreHandle,
        timeout: Duration,
    ) -> Result<Arc<dyn WatermarkStore>, Error> {
        match self {
            Self::Store(other) => connect_beside(store, other, timeout).await,
            #[cfg(any(feature = "mysql", feature = "postgres"))]
            Self::Sql(database) => Ok(database.clone() as _),
        }
    }

    #[cfg(any(feature = "mysql", feature = "postgres"))]
    fn sql(url: &str, fallback: Option<&str>, config: &Config) -> Result<Self, Error> {
        let mut password = config.password("watermark_password")?;
        if let (None, Some(name)) = (&password.text, fallback) {
            password.text = super::password_variable(name)?;
        }

        let hint = "use postgres://USER@HOST/DATABASE or mysql://USER@HOST/DATABASE, with the \
                    parameters in docs/reference/configuration.md";
        let mut database = SqlWatermarks::new(url)
            .map_err(|why| invalid_setting(why.to_string(), why.hint().or(Some(hint))))?;
        if let Some(text) = password.text {
            database = database.password(text);
        }
        if let Some(file) = password.file {
            database = database.password_file(file);
        }
        Ok(Self::Sql(database.into()))
    }

    #[cfg(not(any(feature = "mysql", feature = "postgres")))]
    fn sql(_: &str, _: Option<&str>, _: &Config) -> Result<Self, Error> {
        let message = "this build cannot keep watermarks in PostgreSQL, MySQL or MariaDB";
        Err(invalid_setting(message, Some("enable the Cargo feature `postgres` or `mysql`")))
    }
}

/// Connects to `other`, a cluster or a SQLite file that is the watermark store of `store`. A
/// missing file is never created, because an empty one would hide the loss of evidence.
async fn connect_beside(
    store: &StoreHandle,
    other: &Settings,
    timeout: Duration,
) -> Result<Arc<dyn WatermarkStore>, Error> {
    let refused = |message: String, hint| {
        let source = StoreError::new(StoreErrorKind::Refused, message).with_hint(hint);
        Error::Refused {
            location: other.url.as_str().into(),
            source: source.in_independent_store(),
        }
    };

    // Attribute errors to the watermark store, or the user would look for the fault in `store`.
    let independent = other.connect_alone(timeout).await.map_err(|error| match error {
        Error::InvalidOption(why) => {
            invalid_setting(format!("invalid watermark store: {why}"), None)
        }
        _ if other.file().is_some_and(|path| !Path::new(path).exists()) => refused(
            format!("{} does not exist", other.file().unwrap_or_default()),
            "check the path and its volume. If another watermark store has replaced the file, \
             use that one, and if the store no longer has one, remove this setting. \
             If the file is new or permanently lost, create and fill it: run the \
             `init` command with these settings and `--protection independent`. If the store has \
             lost writes too, then follow docs/guides/recovery.md before clients reserve",
        ),
        Error::Refused { location, source } => {
            Error::Refused { location, source: source.in_independent_store() }
        }
        error => error,
    })?;

    if independent.location() == store.location() {
        let hint = "choose a store that is not restored together with the sequences";
        return Err(invalid_setting("the watermark store is the store itself", Some(hint)));
    }
    let unsuitable = || refused("that store cannot keep watermarks".to_owned(), "choose another");
    independent.store().watermarks().ok_or_else(unsuitable)
}

/// Returns a setting without the quotes and whitespace that environment files leave around it.
fn value(config: &Config, key: &str) -> Result<Option<String>, Error> {
    let Some(given) = config.get(key)? else { return Ok(None) };
    let value = text::value(&given).map_err(|why| {
        invalid_setting(format!("--{} or {} {why}", key.replace('_', "-"), variable_of(key)), None)
    })?;
    Ok(Some(value.to_owned()))
}
