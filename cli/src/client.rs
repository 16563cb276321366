//! A connection to the store, and the runtime that it needs.

use std::future::IntoFuture;
use std::pin::Pin;
use std::time::{Duration, Instant};

use lamport_seq::store::cql::{CqlOptions, CqlStore};
use lamport_seq::{Catalog, Definition, Error, SequenceName, StoreHandle};
use tokio::runtime::{Builder, Runtime};

use crate::failure::Failure;
use crate::settings::{self, Settings};

/// What the driver takes as time to connect.
const CONNECT: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(300));

/// How long a store may take to close.
const CLOSING: Duration = Duration::from_secs(1);

/// What runs futures, within the time that the user grants. Made only by commands that need a store.
pub(crate) struct Runner {
    /// How long a step may take.
    pub(crate) timeout: Duration,
    deadline: Instant,
    /// `None` only while it is dropped.
    runtime: Option<Runtime>,
}

impl Runner {
    pub(crate) fn new(timeout: Duration, threads: usize) -> Result<Self, Failure> {
        let runtime = Builder::new_multi_thread().worker_threads(threads).enable_all().build();
        let runtime = runtime.map_err(|error| {
            Failure::refused("can't start a thread")
                .source(error)
                .hint("is the limit of processes reached? `ulimit -u` shows it")
        })?;
        let deadline = Instant::now() + timeout;
        Ok(Self { timeout, deadline, runtime: Some(runtime) })
    }

    /// Waits for `future`. The library bounds each of its calls.
    pub(crate) fn wait<F: IntoFuture>(&self, future: F) -> F::Output {
        let mut output = None;
        self.run(Box::pin(async { output = Some(future.into_future().await) }));
        output.unwrap_or_else(|| unreachable!("it has ended"))
    }

    /// One type for all futures: the runtime's part takes long to compile for each.
    fn run(&self, future: Pin<Box<dyn Future<Output = ()> + '_>>) {
        match &self.runtime {
            Some(runtime) => runtime.block_on(future),
            None => unreachable!("the runtime goes with the runner"),
        }
    }

    /// What is left of the time until the first answer.
    pub(crate) fn remaining(&self) -> Duration {
        let left = self.deadline.saturating_duration_since(Instant::now());
        left.max(Duration::from_millis(1))
    }
}

impl Drop for Runner {
    fn drop(&mut self) {
        // The command has its answer, or its error: all that is left is to close the store.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_timeout(CLOSING);
        }
    }
}

/// A runner with a connection.
pub(crate) struct Client {
    pub(crate) store: StoreHandle,
    settings: Settings,
    runner: Runner,
}

impl Client {
    /// Connects on `runner`. With `create`, a missing SQLite file is created.
    pub(crate) fn on(runner: Runner, settings: Settings, create: bool) -> anyhow::Result<Self> {
        Ok(Self { store: store(&runner, &settings, create)?, settings, runner })
    }

    /// How long a step may take.
    pub(crate) fn timeout(&self) -> Duration {
        self.settings.timeout()
    }

    /// What connecting has left of the time for the first answer.
    pub(crate) fn remaining(&self) -> Duration {
        self.runner.remaining()
    }

    pub(crate) fn wait<F: IntoFuture>(&self, future: F) -> F::Output {
        self.runner.wait(future)
    }

    /// A connection of its own to the store, if that is a cluster.
    #[cfg(any(feature = "bench", feature = "migrate"))]
    pub(crate) fn cluster(&self) -> anyhow::Result<CqlStore> {
        cluster(&self.runner, &self.settings)
    }

    pub(crate) fn catalog(&self) -> Catalog {
        Catalog::new(&self.store).timeout(self.remaining())
    }

    /// Creates a sequence that an option asks for, unless it is there, with whatever definition.
    pub(crate) fn create_if_missing(&self, name: &SequenceName) -> Result<(), Error> {
        match self.wait(self.catalog().create(name, Definition::default())) {
            Ok(_) | Err(Error::AlreadyExists { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

/// Connects to whatever the settings name. `create`: an embedded file is made if there is none.
pub(crate) fn store(
    runner: &Runner,
    settings: &Settings,
    create: bool,
) -> anyhow::Result<StoreHandle> {
    if let Some(folder) = &settings.default_dir {
        settings::create_folder(folder)?;
    }
    // The file in the user's data folder has a name that nobody can have mistyped.
    let create = create || settings.default_dir.is_some();
    let mut connect = StoreHandle::connect(&settings.url).timeout(runner.timeout).create(create);
    if let Some(password) = &settings.password {
        connect = connect.password(password);
    }
    if let Some(file) = &settings.password_file {
        connect = connect.password_file(file);
    }
    runner.wait(connect).map_err(explain)
}

/// Connects to a cluster, for what only a cluster has.
pub(crate) fn cluster(runner: &Runner, settings: &Settings) -> anyhow::Result<CqlStore> {
    let mut options = CqlOptions::from_url(&settings.url).map_err(explain)?;
    options = options.connect_timeout(runner.timeout.clamp(CONNECT.0, CONNECT.1));
    if let Some(password) = &settings.password {
        options = options.password(password);
    }
    if let Some(file) = &settings.password_file {
        options = options.password_file(file);
    }
    runner.wait(CqlStore::connect(options)).map_err(explain)
}

/// An error of connecting.
fn explain(error: Error) -> anyhow::Error {
    match error {
        Error::InvalidOption(message) => Failure::usage(message).hint(settings::ORIGIN).into(),
        error => error.into(),
    }
}
