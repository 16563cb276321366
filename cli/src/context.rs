//! Passes the global options to the library's settings, and connects with them.

use std::cell::OnceCell;
#[cfg(feature = "bench")]
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use lamport_seq::__private::settings::{Config, Settings, URL_HINT, Watermarks};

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
}

impl Context {
    /// Connects to the store. Creates the default store if needed, but no other.
    pub(crate) fn connect(&self) -> anyhow::Result<Connection> {
        self.connect_or(IfMissing::Fail)
    }

    /// Like [`connect`](Self::connect), but can also create a configured SQLite file.
    pub(crate) fn connect_or(&self, if_missing: IfMissing) -> anyhow::Result<Connection> {
        let connection = self.connect_with(self.settings()?, if_missing)?;
        self.lookup.get_or_init(|| connection.lookup());
        Ok(connection)
    }

    /// Connects without creating anything, not even the default store. Otherwise a health check run
    /// from cron without `LSEQ_STORE` would pass against a new, empty file.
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
        logging::start(filter, self.printer, Countdown::new(self.printer))?;
        Runner::new(timeout, threads)
    }

    /// Resolves the connection settings, and prints a note if they select the default store.
    pub(crate) fn settings(&self) -> Result<Settings, Failure> {
        self.with_watermarks(self.store_settings(IfMissing::Create)?)
    }

    /// Resolves connection settings that never create the default store.
    pub(crate) fn existing_settings(&self) -> Result<Settings, Failure> {
        if let Some(settings) = self.configured_settings()? {
            return self.with_watermarks(settings);
        }

        let settings = self.with_watermarks(self.default_settings(IfMissing::Fail)?)?;
        default_store::require_file(&settings)?;
        Ok(settings)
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
        // Printed even with `--quiet`: using the wrong store by accident issues duplicates.
        self.printer.important_note(&format!(
            "no store is configured, so using the file {}; \
             for a cluster, set LSEQ_STORE=cassandra://HOST/KEYSPACE",
            settings.file().unwrap_or_default()
        ));
        if creates {
            default_store::create_directory(&settings)?;
        }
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

        let tables = Tables::parse(config.file.as_ref().map_or("", |(_, text)| text));
        let tables = tables.map_err(|(at, problem)| config.problem_at(at, &problem))?;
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
