//! A blocking interface to the store and the Tokio runtime behind it.

use std::future::IntoFuture;
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use lamport_seq::__private::Declaration;
use lamport_seq::__private::settings::{self, Settings};
use lamport_seq::store::cql::{CqlOptions, CqlStore};
use lamport_seq::{Catalog, Definition, Error, SequenceName, StoreHandle};
use tokio::runtime::{Builder, Runtime};

use crate::exit::Exit;
use crate::failure::Failure;
use crate::lookup::Connection;

/// The range of connect timeouts that the driver accepts.
const CONNECT_TIMEOUT_RANGE: (Duration, Duration) =
    (Duration::from_millis(100), Duration::from_secs(300));

const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);

/// A Tokio runtime with a deadline. Only commands that need a connection start one.
pub(crate) struct Runner {
    /// The timeout for one operation.
    pub(crate) timeout: Duration,
    deadline: Instant,
    /// `None` only during `drop`.
    runtime: Option<Runtime>,
}

impl Runner {
    pub(crate) fn new(timeout: Duration, threads: usize) -> Result<Self, Failure> {
        let runtime = Builder::new_multi_thread().worker_threads(threads).enable_all().build();
        let runtime = runtime.map_err(|error| {
            Failure::refused("cannot start a thread")
                .source(error)
                .hint("check the process limit with `ulimit -u`")
        })?;
        let deadline = Instant::now() + timeout;
        Ok(Self { timeout, deadline, runtime: Some(runtime) })
    }

    /// Blocks on `future`. Adds no timeout, because every library call has its own.
    pub(crate) fn wait<F: IntoFuture>(&self, future: F) -> F::Output {
        let mut output = None;
        self.run(Box::pin(async { output = Some(future.into_future().await) }));
        output.unwrap_or_else(|| unreachable!("the future has completed"))
    }

    /// Takes a boxed future so that `block_on`, which is slow to compile, is instantiated once.
    fn run(&self, future: Pin<Box<dyn Future<Output = ()> + '_>>) {
        match &self.runtime {
            Some(runtime) => runtime.block_on(future),
            None => unreachable!("the runtime is taken only on drop"),
        }
    }

    /// Returns the time left until the deadline, which connecting and the first request share.
    pub(crate) fn remaining(&self) -> Duration {
        let left = self.deadline.saturating_duration_since(Instant::now());
        left.max(Duration::from_millis(1))
    }
}

impl Drop for Runner {
    fn drop(&mut self) {
        // The command has finished. Background tasks only need to close the store.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
        }
    }
}

/// A store connection and its runtime.
pub(crate) struct Client {
    pub(crate) store: StoreHandle,
    settings: Settings,
    runner: Arc<Runner>,
}

impl Client {
    /// Connects on `runner`. With `create`, a missing SQLite file is created.
    pub(crate) fn on(runner: Runner, mut settings: Settings, create: bool) -> anyhow::Result<Self> {
        settings.creates |= create;
        let store = store(&runner, &settings)?;
        Ok(Self { store, settings, runner: runner.into() })
    }

    /// Waits until the store's sequences have skipped ahead, if a crash has made that necessary.
    pub(crate) fn after_skip(self) -> Result<Self, Error> {
        self.wait(self.catalog().await_skip()).map(|_| self)
    }

    /// Returns a connection that outlives this client.
    pub(crate) fn connection(&self) -> Connection {
        Connection { store: self.store.clone(), runner: self.runner.clone() }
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

    pub(crate) fn catalog(&self) -> Catalog {
        Catalog::new(&self.store).timeout(self.remaining())
    }

    /// Creates a sequence with the default definition, unless it exists with any definition.
    pub(crate) fn create_if_missing(&self, name: &SequenceName) -> Result<(), Error> {
        match self.wait(self.catalog().create(name, Definition::default())) {
            Ok(_) | Err(Error::AlreadyExists { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        // S18, S19: the process is about to exit, possibly because of a rollback.
        self.wait(self.store.flush_watermarks(SHUTDOWN_TIMEOUT));
    }
}

/// Connects to the configured store and its watermark locations.
pub(crate) fn store(runner: &Runner, settings: &Settings) -> anyhow::Result<StoreHandle> {
    runner.wait(settings.connect(runner.timeout)).map_err(connect_error)
}

/// Connects to a cluster for CQL-specific operations.
pub(crate) fn cluster(runner: &Runner, settings: &Settings) -> anyhow::Result<CqlStore> {
    let mut options = CqlOptions::from_url(&settings.url).map_err(connect_error)?;
    options = options
        .connect_timeout(runner.timeout.clamp(CONNECT_TIMEOUT_RANGE.0, CONNECT_TIMEOUT_RANGE.1));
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
