//! Resolves the global options. Flags override the environment, which overrides the config file.

use std::cell::OnceCell;
#[cfg(feature = "bench")]
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use crate::client::{Client, Runner};
use crate::config::Config;
use crate::failure::Failure;
use crate::lookup::Connection;
use crate::printer::Printer;
use crate::settings::{self, Settings};
use crate::watermarks::WatermarkFlags;
use crate::{input, logging};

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
    pub(crate) file: OnceCell<Config>,
    /// The first connection to the configured store.
    pub(crate) connection: OnceCell<Connection>,
    /// The `--source` options of a migration step, which suggested steps repeat.
    pub(crate) source: OnceCell<Vec<String>>,
}

impl Context {
    /// Connects to the store. Creates the default store if needed, but no other.
    pub(crate) fn connect(&self) -> anyhow::Result<Client> {
        self.connect_and_retain(false)
    }

    /// Connects to the store, creating the SQLite file if it is missing.
    pub(crate) fn connect_or_create(&self) -> anyhow::Result<Client> {
        self.connect_and_retain(true)
    }

    fn connect_and_retain(&self, create: bool) -> anyhow::Result<Client> {
        let client = self.connect_with(self.settings()?, create)?;
        self.connection.get_or_init(|| client.connection());
        Ok(client)
    }

    /// Connects without creating anything, not even the default store. Otherwise a health check run
    /// from cron without `LSEQ_STORE` would pass against a new, empty file.
    pub(crate) fn connect_existing(&self) -> anyhow::Result<Client> {
        self.connect_with(self.existing_settings()?, false)
    }

    /// Connects using `settings`. With `create`, a missing SQLite file is created.
    pub(crate) fn connect_with(&self, settings: Settings, create: bool) -> anyhow::Result<Client> {
        Client::on(self.runner(settings.timeout())?, settings, create)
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
        logging::start(filter, self.printer)?;
        Runner::new(timeout, threads)
    }

    /// Resolves the connection settings, and prints a note if they select the default store.
    pub(crate) fn settings(&self) -> Result<Settings, Failure> {
        let settings = self.silent_settings()?;
        if settings.default_dir.is_some() {
            // Printed even with `--quiet`: using the wrong store by accident issues duplicates.
            self.printer.important_note(&format!(
                "no store is configured, so using the file {}; \
                 for a cluster, set LSEQ_STORE=cassandra://HOST/KEYSPACE",
                settings.url.trim_start_matches("sqlite:")
            ));
        }
        Ok(settings)
    }

    /// Resolves the connection settings without printing a note, for worker processes.
    pub(crate) fn silent_settings(&self) -> Result<Settings, Failure> {
        let config = self.file()?;
        self.with_watermarks(Settings::new(
            self.store_url()?,
            config,
            self.timeout.or(config.timeout),
        )?)
    }

    /// Resolves the connection settings for the target of a move.
    pub(crate) fn target_settings(&self, url: &str) -> Result<Settings, Failure> {
        self.with_watermarks(Settings::other(url, "target", self.timeout.or(self.file()?.timeout))?)
    }

    fn with_watermarks(&self, settings: Settings) -> Result<Settings, Failure> {
        match &self.watermarks {
            Some(flags) => flags.apply(self.file()?, settings),
            None => Ok(settings),
        }
    }

    /// Resolves connection settings that never create the default store.
    pub(crate) fn existing_settings(&self) -> Result<Settings, Failure> {
        Ok(Settings { default_dir: None, ..self.settings()? })
    }

    /// Returns the configured store URL, if any.
    pub(crate) fn store_url(&self) -> Result<Option<String>, Failure> {
        match self.store.as_deref() {
            Some("") => Err(Failure::usage("--store is empty").hint(settings::URL_HINT)),
            Some(url) => Ok(Some(url.to_owned())),
            None => Ok(input::variable("LSEQ_STORE")?.or(self.file()?.store.clone())),
        }
    }

    /// Returns the configuration file's contents, reading it on first use.
    pub(crate) fn file(&self) -> Result<&Config, Failure> {
        if let Some(config) = self.file.get() {
            return Ok(config);
        }
        let path = match &self.config {
            Some(path) => Some(path.clone()),
            None => input::path_variable("LSEQ_CONFIG")?,
        };
        let config = match path {
            Some(path) => input::configuration(&path, self.timeout.unwrap_or(settings::TIMEOUT))?,
            None => Config::default(),
        };
        Ok(self.file.get_or_init(|| config))
    }

    /// Returns the timeout for one operation.
    pub(crate) fn timeout(&self) -> Result<Duration, Failure> {
        Ok(self.timeout.or(self.file()?.timeout).unwrap_or(settings::TIMEOUT))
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
