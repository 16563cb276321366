//! A command's connection to a store.

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::settings::{self, Settings};
use lamport_seq::__private::{StoreHandleExt as _, admin, without_background_work};
use lamport_seq::recovery::Declaration;
use lamport_seq::store::cql::{CqlOptions, CqlStore};
use lamport_seq::{Catalog, Client, Error, StoreHandle};

use crate::exit::Exit;
use crate::failure::Failure;
use crate::lookup::Lookup;
use crate::runner::Runner;

/// The range of connect timeouts that the driver accepts.
const MIN_CONNECT_TIMEOUT: Duration = Duration::from_millis(100);
const MAX_CONNECT_TIMEOUT: Duration = Duration::from_secs(300);

const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// What to do if the file of a SQLite store does not exist.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum IfMissing {
    Create,
    Fail,
}

impl IfMissing {
    pub(crate) fn create_if(may_create: bool) -> Self {
        if may_create { Self::Create } else { Self::Fail }
    }
}

/// A store connection and its runtime.
pub(crate) struct Connection {
    pub(crate) store: StoreHandle,
    settings: Settings,
    runner: Arc<Runner>,
}

impl Connection {
    /// Connects on `runner`.
    pub(crate) fn on(
        runner: Runner,
        mut settings: Settings,
        if_missing: IfMissing,
    ) -> anyhow::Result<Self> {
        settings.creates |= if_missing == IfMissing::Create;
        let store = store(&runner, &settings)?;
        Ok(Self { store, settings, runner: runner.into() })
    }

    /// Waits until the store's sequences have skipped ahead, if a crash has made that necessary.
    pub(crate) fn after_skip(self) -> Result<Self, Error> {
        self.wait(admin::await_skip(&self.catalog())).map(|_| self)
    }

    /// Returns what is needed to explain an error after this connection has been dropped.
    pub(crate) fn lookup(&self) -> Lookup {
        Lookup { store: self.store.clone(), runner: self.runner.clone() }
    }

    /// Returns the timeout for one operation.
    pub(crate) fn timeout(&self) -> Duration {
        self.settings.timeout()
    }

    /// Returns the time left for the first request after connecting.
    pub(crate) fn remaining(&self) -> Duration {
        // Waiting for a skip or for the cluster's disks must not use up the timeout.
        let skips = matches!(self.store.declaration(), Declaration::Skip { .. });
        if skips { self.timeout() } else { self.runner.remaining() }
    }

    pub(crate) fn wait<F: IntoFuture>(&self, future: F) -> F::Output {
        self.runner.wait(future)
    }

    /// Opens a separate CQL connection. Fails if the store is not a cluster.
    #[cfg(any(feature = "bench", feature = "migrate"))]
    pub(crate) fn cluster(&self) -> anyhow::Result<CqlStore> {
        cluster(&self.runner, &self.settings)
    }

    /// Returns a client without background work. Each of its calls has the whole timeout.
    pub(crate) fn client(&self) -> Client {
        without_background_work(self.store.clone(), self.timeout())
    }

    /// Returns a catalog for the first request, which shares its timeout with connecting.
    pub(crate) fn catalog(&self) -> Catalog {
        self.client().catalog().timeout(self.remaining())
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        // The process is about to exit, possibly because it has found lost writes. Its pending
        // watermarks may be the only evidence of them (S18, S19).
        self.wait(self.store.flush_watermarks(FLUSH_TIMEOUT));
    }
}

/// Connects to the configured store and its watermark locations.
pub(crate) fn store(runner: &Runner, settings: &Settings) -> anyhow::Result<StoreHandle> {
    runner.wait(settings.connect(runner.timeout)).map_err(connect_error)
}

/// Connects to a cluster for CQL-specific operations.
pub(crate) fn cluster(runner: &Runner, settings: &Settings) -> anyhow::Result<CqlStore> {
    let mut options = CqlOptions::from_url(&settings.url).map_err(connect_error)?;
    options =
        options.connect_timeout(runner.timeout.clamp(MIN_CONNECT_TIMEOUT, MAX_CONNECT_TIMEOUT));
    if let Some(password) = &settings.password.text {
        options = options.password(password);
    }
    if let Some(file) = &settings.password.file {
        options = options.password_file(file);
    }

    runner.wait(CqlStore::connect(options)).map_err(connect_error)
}

/// Describes an error as a failure to connect, or says where an invalid URL is configured.
fn connect_error(error: Error) -> anyhow::Error {
    match error {
        Error::InvalidOption(message) => {
            Failure::usage(message).hint(settings::URL_SOURCE_HINT).into()
        }
        Error::Unavailable { location, source: Some(source), .. } => {
            let hint = source.hint().unwrap_or("check the store's address and health").to_owned();
            let message = format!("cannot connect to {location}");
            Failure::new(Exit::Unavailable, message).source(source).hint(hint).into()
        }
        error => error.into(),
    }
}
