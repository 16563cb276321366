//! A command's connection to a store.

use std::error::Error as _;
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::settings::{self, Settings};
use lamport_seq::__private::{StoreHandleExt as _, admin, without_background_work};
use lamport_seq::recovery::Declaration;
use lamport_seq::store::cql::{CqlOptions, CqlStore};
use lamport_seq::{Catalog, Client, Error, StoreHandle};
use tokio::time::{Instant, sleep, timeout_at};

use crate::exit::Exit;
use crate::failure::Failure;
use crate::lookup::Lookup;
use crate::printer::Printer;
use crate::runner::Runner;

/// The range of connect timeouts that the driver accepts.
const MIN_CONNECT_TIMEOUT: Duration = Duration::from_millis(100);
const MAX_CONNECT_TIMEOUT: Duration = Duration::from_secs(300);

/// The pause between two attempts to connect to a cluster that may be starting.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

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

    /// Like [`on`](Self::on), but waits without a limit for a cluster that cannot be reached.
    #[cfg(feature = "serve")]
    pub(crate) fn when_up(
        runner: Runner,
        mut settings: Settings,
        if_missing: IfMissing,
    ) -> anyhow::Result<Self> {
        if settings.file().is_some() {
            return Self::on(runner, settings, if_missing);
        }

        settings.creates |= if_missing == IfMissing::Create;
        let log = |location: &str, cause: &str| {
            tracing::warn!(location, error = cause, "not ready until the store can be reached");
        };
        let connect = || settings.connect(runner.timeout);
        let store = runner.wait(retry(connect, None, log)).map_err(connect_error)?;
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
    runner.wait(CqlStore::connect(cluster_options(runner, settings)?)).map_err(connect_error)
}

/// Like [`cluster`], but waits up to the timeout for a cluster that cannot be reached. The runner's
/// timeout then starts again.
pub(crate) fn cluster_when_up(
    runner: &mut Runner,
    settings: &Settings,
    printer: Printer,
) -> anyhow::Result<CqlStore> {
    let options = cluster_options(runner, settings)?;
    let seconds = runner.timeout.as_secs_f64();
    let note = |location: &str, cause: &str| {
        printer
            .note(&format!("waiting up to {seconds} s until {location} can be reached: {cause}"));
    };

    let connect = || CqlStore::connect(options.clone());
    let store = runner.wait(retry(connect, Some(runner.timeout), note)).map_err(connect_error)?;
    runner.restart();
    Ok(store)
}

/// Repeats `connect` while the store is unavailable, for up to `limit`. Calls `report` with the
/// store's location and the cause whenever that changes.
async fn retry<T, F: Future<Output = Result<T, Error>>>(
    connect: impl Fn() -> F,
    limit: Option<Duration>,
    report: impl Fn(&str, &str),
) -> Result<T, Error> {
    let end = limit.map(|limit| Instant::now() + limit);
    let mut reported = String::new();
    let mut result = connect().await;

    while let Err(error @ Error::Unavailable { location, .. }) = &result
        && end.is_none_or(|end| Instant::now() < end)
    {
        let causes = std::iter::successors(error.source(), |&cause| cause.source());
        let cause = causes.last().map_or("it did not respond".to_owned(), ToString::to_string);
        if cause != reported {
            report(location, &cause);
            reported = cause;
        }

        let attempt = async {
            sleep(RETRY_INTERVAL).await;
            connect().await
        };
        result = match end {
            // An attempt that is cut short says less than the failure before it.
            Some(end) => timeout_at(end, attempt).await.unwrap_or(result),
            None => attempt.await,
        };
    }
    result
}

fn cluster_options(runner: &Runner, settings: &Settings) -> anyhow::Result<CqlOptions> {
    let mut options = CqlOptions::from_url(&settings.url).map_err(connect_error)?;
    options =
        options.connect_timeout(runner.timeout.clamp(MIN_CONNECT_TIMEOUT, MAX_CONNECT_TIMEOUT));
    if let Some(password) = &settings.password.text {
        options = options.password(password);
    }
    if let Some(file) = &settings.password.file {
        options = options.password_file(file);
    }
    Ok(options)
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
