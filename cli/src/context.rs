//! Passes the global options to the library's settings, and connects with them.

use std::cell::OnceCell;
#[cfg(feature = "bench")]
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use lamport_seq::__private::settings::{Config, Settings, URL_HINT, Watermarks};
use tempfile::TempDir;

use crate::config::Tables;
use crate::connection::{Connection, IfMissing};
use crate::countdown::Countdown;
use crate::failure::Failure;
use crate::lookup::Lookup;
use crate::printer::Printer;
use crate::runner::Runner;
use crate::watermarks::WatermarkFlags;
use crate::{default_store, logging};

/// The default timeout for one operation.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);

/// The global options, passed to every subcommand.
pub(crate) struct Context {
    pub(crate) printer: Printer,
    pub(crate) store: Option<String>,
    pub(crate) config: Option<PathBuf>,
    pub(crate) timeout: Option<Duration>,
    /// `None` if the command does not use watermarks.
    pub(crate) watermarks: Option<WatermarkFlags>,
    pub(crate) verbose: u8,
    /// The parsed configuration file. Cached because a pipe can be read only once.
    pub(crate) file: OnceCell<(Config, Tables)>,
    /// The first connection to the configured store.
    pub(crate) lookup: OnceCell<Lookup>,
    /// The `--source` options of a migration step, which suggested steps repeat.
    pub(crate) source: OnceCell<Vec<String>>,
    /// The directory of the empty store that takes the place of a missing default store.
    pub(crate) temporary: OnceCell<TempDir>,
}

impl Context {
    /// Connects to the store, which must exist.
    pub(crate) fn connect(&self) -> anyhow::Result<Connection> {
        self.connect_or(IfMissing::Fail)
    }

    /// Like [`connect`](Self::connect), but can also create a SQLite file.
    pub(crate) fn connect_or(&self, if_missing: IfMissing) -> anyhow::Result<Connection> {
        let connection = self.connect_with(self.settings_or(if_missing)?, if_missing)?;
        self.lookup.get_or_init(|| connection.lookup());
        Ok(connection)
    }

    /// Connects for a listing or a dry run, to which a missing default store appears empty.
    pub(crate) fn connect_to_read(&self) -> anyhow::Result<Connection> {
        self.connect_with(self.settings_to_read()?, IfMissing::Fail)
    }

    /// Like [`connect`](Self::connect), but an error's hint is not improved by reading the store.
    pub(crate) fn connect_existing(&self) -> anyhow::Result<Connection> {
        self.connect_with(self.existing_settings()?, IfMissing::Fail)
    }

    /// Connects using `settings`.
    pub(crate) fn connect_with(
        &self,
        settings: Settings,
        if_missing: IfMissing,
    ) -> anyhow::Result<Connection> {
        Connection::on(self.runner(settings.timeout())?, settings, if_missing)
    }

    /// Starts logging and a runtime with one worker thread, which keeps the driver running while
    /// the main thread prints.
    pub(crate) fn runner(&self, timeout: Duration) -> Result<Runner, Failure> {
        self.threaded_runner(timeout, 1)
    }

    pub(crate) fn threaded_runner(
        &self,
        timeout: Duration,
        threads: usize,
    ) -> Result<Runner, Failure> {
        let filter =
            if self.printer.is_quiet() { "off" } else { logging::directives(self.verbose) };
        let process = logging::Process::Command(Countdown::new(self.printer));
        logging::start(filter, self.printer, process)?;
        Runner::new(timeout, threads)
    }

    /// Resolves the connection settings of a command that may create the default store.
    pub(crate) fn settings(&self) -> Result<Settings, Failure> {
        self.with_watermarks(self.store_settings(IfMissing::Create)?)
    }

    /// Resolves the connection settings. `if_missing` applies to the default store.
    pub(crate) fn settings_or(&self, if_missing: IfMissing) -> Result<Settings, Failure> {
        match if_missing {
            IfMissing::Create => self.settings(),
            IfMissing::Fail => self.existing_settings(),
        }
    }

    /// Resolves connection settings that never create the default store. Otherwise a health check
    /// run from cron without `LSEQ_STORE` would pass against a new, empty file.
    pub(crate) fn existing_settings(&self) -> Result<Settings, Failure> {
        if let Some(settings) = self.configured_settings()? {
            return self.with_watermarks(settings);
        }

        let settings = self.with_watermarks(self.default_settings(IfMissing::Fail)?)?;
        default_store::require_file(&settings)?;
        Ok(settings)
    }

    /// Resolves the settings for [`connect_to_read`](Self::connect_to_read).
    pub(crate) fn settings_to_read(&self) -> Result<Settings, Failure> {
        // With watermarks, a missing file may be a loss, which an empty store would hide.
        let config = self.config()?;
        let has_watermarks = |key| config.get(key).is_ok_and(|value| value.is_some());
        if !["watermark_dir", "watermark_store"].into_iter().any(has_watermarks)
            && let Some(settings) = self.temporary_settings()?
        {
            default_store::announce(&default_store::settings(config)?, self.printer);
            return Ok(settings);
        }
        self.existing_settings()
    }

    /// Returns the settings of an empty, temporary store, if no store is configured and the default
    /// one does not exist. It must never issue IDs.
    fn temporary_settings(&self) -> Result<Option<Settings>, Failure> {
        let Some(default) = self.selected_default()?.filter(default_store::is_missing) else {
            return Ok(None);
        };
        // Without a temporary directory, the caller continues with the default store itself.
        let Ok(directory) = tempfile::tempdir() else { return Ok(None) };

        let file = self.temporary.get_or_init(|| directory).path().join("empty.db");
        Ok(Some(Settings { url: format!("sqlite:{}", file.display()), creates: true, ..default }))
    }

    /// Fails if the default store would be used although `lseq.toml` names another.
    pub(crate) fn reject_forgotten_config(&self) -> Result<(), Failure> {
        self.selected_default()?.as_ref().map_or(Ok(()), default_store::reject_forgotten_config)
    }

    /// Fails if no store is configured. This is for commands that supply an application with IDs,
    /// which must not come from the default file because a variable was forgotten.
    #[cfg(any(feature = "migrate", feature = "serve"))]
    pub(crate) fn require_named_store(&self) -> Result<(), Failure> {
        let Some(default) = self.selected_default()? else { return Ok(()) };
        default_store::reject_forgotten_config(&default)?;

        let message = "no store is configured, and this command does not use the default file";
        let hint = format!(
            "nothing was changed; name the store with --store, LSEQ_STORE or LSEQ_CONFIG. The URL \
             of a cluster is cassandra://HOST/KEYSPACE, and that of the default file is {}",
            default.url
        );
        Err(Failure::usage(message).hint(hint))
    }

    /// Returns the settings of the default store, unless a store is configured.
    fn selected_default(&self) -> Result<Option<Settings>, Failure> {
        let config = self.config()?;
        config.get("store")?.is_none().then(|| default_store::settings(config)).transpose()
    }

    /// Resolves the connection settings without printing a note, for worker processes.
    #[cfg(feature = "bench")]
    pub(crate) fn silent_settings(&self) -> Result<Settings, Failure> {
        let config = self.config()?;
        let configured = Settings::of_store(config)?;
        self.with_watermarks(configured.map_or_else(|| default_store::settings(config), Ok)?)
    }

    /// Resolves the connection settings for the target of a move.
    pub(crate) fn target_settings(&self, url: &str) -> Result<Settings, Failure> {
        self.with_watermarks(Settings::of_other(url, "target", self.config()?)?)
    }

    /// Like [`settings`](Self::settings), but without watermark locations. `if_missing` applies
    /// only to the default store, which is safe to create because its path cannot be a typo.
    pub(crate) fn store_settings(&self, if_missing: IfMissing) -> Result<Settings, Failure> {
        self.configured_settings()?.map_or_else(|| self.default_settings(if_missing), Ok)
    }

    /// Returns the settings of the store that the user has named, if any.
    fn configured_settings(&self) -> Result<Option<Settings>, Failure> {
        let config = self.config()?;
        if self.store.as_deref() == Some("") {
            return Err(Failure::usage("--store is empty").hint(URL_HINT));
        }
        Ok(Settings::of_store(config)?)
    }

    /// Returns the settings of the default store, and prints a note that names it.
    fn default_settings(&self, if_missing: IfMissing) -> Result<Settings, Failure> {
        let creates = if_missing == IfMissing::Create;
        let settings = Settings { creates, ..default_store::settings(self.config()?)? };
        if creates {
            default_store::reject_forgotten_config(&settings)?;
            default_store::create_directory(&settings)?;
        }
        default_store::announce(&settings, self.printer);
        Ok(settings)
    }

    fn with_watermarks(&self, mut settings: Settings) -> Result<Settings, Failure> {
        if self.watermarks.is_some() {
            settings.watermarks = Watermarks::new(self.config()?, settings.file().is_some())?;
        }
        Ok(settings)
    }

    /// Returns the flags, the environment and the configuration file.
    pub(crate) fn config(&self) -> Result<&Config, Failure> {
        Ok(&self.load()?.0)
    }

    /// Returns the tables of the configuration file.
    pub(crate) fn tables(&self) -> Result<&Tables, Failure> {
        Ok(&self.load()?.1)
    }

    fn load(&self) -> Result<&(Config, Tables), Failure> {
        if let Some(loaded) = self.file.get() {
            return Ok(loaded);
        }

        let mut config = Config::default();
        config.given_timeout = self.timeout;
        config.given.extend(self.store.clone().map(|url| ("store", url)));
        config.given.extend(self.watermarks.iter().flat_map(WatermarkFlags::values));
        config.load(self.config.as_deref())?;

        let mut tables = Tables::of(&config)?;
        if let Some(unnamed) = default_store::unnamed_config(&config) {
            tables.columns = Tables::of(&unnamed)?.columns;
            config.default_columns = unnamed.id_columns()?;
        }
        Ok(self.file.get_or_init(|| (config, tables)))
    }

    /// Returns the timeout for one operation.
    pub(crate) fn timeout(&self) -> Result<Duration, Failure> {
        Ok(self.config()?.timeout()?.unwrap_or(TIMEOUT))
    }

    /// Returns the global options as arguments for a worker process.
    #[cfg(feature = "bench")]
    pub(crate) fn arguments(&self) -> Vec<OsString> {
        let mut arguments = Vec::new();
        if let Some(store) = &self.store {
            arguments.extend(["--store".into(), store.into()]);
        }
        if let Some(config) = &self.config {
            arguments.extend(["--config".into(), config.into()]);
        }
        arguments
            .extend(self.watermarks.iter().flat_map(WatermarkFlags::arguments).map(Into::into));

        if self.printer.is_json() {
            arguments.push("--json".into());
        }
        match self.verbose {
            0 => arguments.push("--quiet".into()),
            level => arguments.extend(std::iter::repeat_n("-v".into(), level.into())),
        }
        arguments
    }
}
