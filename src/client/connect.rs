//! Creates store handles, from a store or from its URL. Register the scheme of a new store here.

use std::fmt;
use std::future::{Future, IntoFuture};
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use super::background::Declared;
use crate::error::{Error, invalid};
use crate::evidence::{Locations, WatermarkOptions};
use crate::protocol::handle::{IdColumns, StoreHandle};
use crate::runtime::{Clock, OsClock, TIMEOUT, deadline};
use crate::store::Store;

/// A connection builder, returned by [`connect_store`].
#[derive(Clone)]
#[must_use = "nothing is connected until it is awaited"]
pub struct Connect {
    url: String,
    pub(crate) password: Option<String>,
    pub(crate) password_file: Option<PathBuf>,
    timeout: Duration,
    create: bool,
}

impl StoreHandle {
    /// Wraps a store. Sends no request.
    ///
    /// To take IDs, pass the handle to [`Client::from_handle`](crate::Client::from_handle).
    pub fn new(store: impl Store) -> Self {
        Self::from_arc(Arc::new(store))
    }

    /// Wraps a shared store. Sends no request.
    pub fn from_arc(store: Arc<dyn Store>) -> Self {
        with_protections(store, Arc::new(OsClock))
    }

    /// Wraps a store and times its leases with `clock` instead of the system clock.
    #[cfg(feature = "__simulation")]
    pub fn with_clock(store: impl Store, clock: Arc<dyn Clock>) -> Self {
        with_protections(Arc::new(store), clock)
    }
}

/// Creates a handle that follows whichever protection its store declares.
fn with_protections(store: Arc<dyn Store>, clock: Arc<dyn Clock>) -> StoreHandle {
    let options = WatermarkOptions::default();
    StoreHandle::build(Locations::new(store, options), clock, IdColumns::default(), Declared::boxed)
}

/// Returns a builder that connects to the store at `url` when awaited. It reads no settings, so the
/// handle has no watermark store and no watermark directory.
pub fn connect_store(url: impl Into<String>) -> Connect {
    Connect { url: url.into(), password: None, password_file: None, timeout: TIMEOUT, create: true }
}

impl<S: Store> From<S> for StoreHandle {
    fn from(store: S) -> Self {
        Self::new(store)
    }
}

impl Connect {
    /// Sets the password for the user in the URL. Stores without authentication ignore it.
    pub fn password(mut self, password: impl Into<String>) -> Self {
        self.password = Some(password.into());
        self
    }

    /// Sets the connection timeout, from 1 ms to 1 h. The default is 10 seconds.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Sets whether a missing SQLite file is created. Its directory must exist. The default is
    /// `true`. Connecting never creates tables in a cluster.
    pub fn create(mut self, create: bool) -> Self {
        self.create = create;
        self
    }

    async fn connect(mut self) -> Result<StoreHandle, Error> {
        // Validates the timeout.
        deadline(self.timeout)?;
        self.url = self.address().await?;

        match self.url.split_once(':') {
            Some(("sqlite", _)) => self.sqlite().await,
            Some(("cassandra" | "scylla", _)) => self.cassandra().await,
            // Quote only a plausible scheme, since other text could be a secret.
            Some((scheme, _)) if is_scheme(scheme) => Err(invalid(format!(
                "unknown store URL scheme `{scheme}:`; {}",
                supported_schemes()
            ))),
            _ => Err(invalid(format!("the store URL has no scheme; {}", supported_schemes()))),
        }
    }

    /// Normalizes the URL on a blocking thread, since the file system may hang (S13).
    async fn address(&self) -> Result<String, Error> {
        let url = self.url.clone();
        let normalize = tokio::task::spawn_blocking(move || crate::store::address(&url));
        match tokio::time::timeout(self.timeout, normalize).await {
            Ok(Ok(address)) => address,
            _ => {
                let location = "the directory of the store file".into();
                Err(Error::Unavailable { location, waited: self.timeout, source: None })
            }
        }
    }

    #[cfg(feature = "sqlite")]
    async fn sqlite(self) -> Result<StoreHandle, Error> {
        use crate::store::sqlite::SqliteStore;

        let path = self.url.strip_prefix("sqlite:").unwrap_or_default();
        let started = tokio::time::Instant::now();
        let opening = SqliteStore::builder(path).timeout(self.timeout).create(self.create);
        // Opening only creates tables, which is idempotent, so a failure counts as a failed read.
        let failed = |source| Error::from_read_error(self.url.into(), started.elapsed(), source);
        Ok(StoreHandle::new(opening.open().await.map_err(failed)?))
    }

    #[cfg(not(feature = "sqlite"))]
    async fn sqlite(self) -> Result<StoreHandle, Error> {
        std::future::ready(Err(missing_feature("sqlite"))).await
    }

    #[cfg(feature = "cassandra")]
    async fn cassandra(self) -> Result<StoreHandle, Error> {
        use crate::store::cql::{CqlOptions, CqlStore};

        let timeout = cluster_timeout(self.timeout);
        let mut options = CqlOptions::from_url(&self.url)?.connect_timeout(timeout);
        options.password = self.password;
        options.password_file = self.password_file;
        Ok(StoreHandle::new(CqlStore::connect(options).await?))
    }

    #[cfg(not(feature = "cassandra"))]
    async fn cassandra(self) -> Result<StoreHandle, Error> {
        std::future::ready(Err(missing_feature("cassandra"))).await
    }
}

impl IntoFuture for Connect {
    type Output = Result<StoreHandle, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    /// Connects without reading or writing any sequence.
    ///
    /// Fails with [`Error::InvalidOption`] for an invalid URL, [`Error::Refused`] or
    /// [`Error::Unavailable`]. The only possible side effect is a new SQLite file.
    ///
    /// Dropping the future closes any open connections.
    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.connect())
    }
}

impl fmt::Debug for Connect {
    /// Omits the password and the URL, which may contain a misplaced secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connect").field("timeout", &self.timeout).finish_non_exhaustive()
    }
}

/// Returns the nearest connect timeout that the driver accepts.
#[cfg(feature = "cassandra")]
pub(super) fn cluster_timeout(timeout: Duration) -> Duration {
    timeout.clamp(Duration::from_millis(100), Duration::from_secs(300))
}

fn is_scheme(text: &str) -> bool {
    let mut bytes = text.bytes();
    text.len() <= 20
        && bytes.next().is_some_and(|first| first.is_ascii_lowercase())
        && bytes.all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
}

fn supported_schemes() -> String {
    let mut forms = Vec::new();
    if cfg!(feature = "sqlite") {
        forms.push("sqlite:FILE");
    }
    if cfg!(feature = "cassandra") {
        forms.extend(["cassandra://HOST/KEYSPACE", "scylla://HOST/KEYSPACE"]);
    }

    match forms.split_last() {
        None => "this build supports no store".to_owned(),
        Some((last, [])) => format!("this build supports {last}"),
        Some((last, forms)) => format!("this build supports {} and {last}", forms.join(", ")),
    }
}

#[cfg(not(all(feature = "sqlite", feature = "cassandra")))]
fn missing_feature(feature: &str) -> Error {
    invalid(format!(
        "this build lacks the feature `{feature}` of lamport-seq; {}",
        supported_schemes()
    ))
}
