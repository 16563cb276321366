//! The ways to create a [`Client`], and its settings.

use std::fmt;
use std::future::IntoFuture;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::runtime::Handle;

use super::Client;
use super::settings::{Config, Settings, URL_HINT, Watermarks};
use crate::error::{Error, invalid_setting};
use crate::protocol::handle::StoreHandle;
use crate::runtime::concurrent::spawn_blocking;
use crate::runtime::{self, OsEntropy, TIMEOUT};
use crate::sequence::{MIN_LOOKAHEAD, check_ahead};

/// A builder that connects a [`Client`] when awaited.
///
/// A setting comes from the first of these that has it: a method of the builder, the environment,
/// and the file that `LSEQ_CONFIG` names. The variables and keys are those of the `lseq` command:
///
/// | Variable | Method | Default |
/// |---|---|---|
/// | `LSEQ_STORE` | [`Client::connect`] | Required |
/// | `LSEQ_PASSWORD` or `LSEQ_PASSWORD_FILE` | [`password`](Self::password) | None |
/// | `LSEQ_TIMEOUT` | [`timeout`](Self::timeout) | 10 seconds |
/// | `LSEQ_WATERMARK_STORE` | [`watermark_store`](Self::watermark_store) | None |
/// | `LSEQ_WATERMARK_PASSWORD` or `LSEQ_WATERMARK_PASSWORD_FILE` | [`watermark_password`](Self::watermark_password) | None |
/// | `LSEQ_WATERMARK_DIR` | [`watermark_dir`](Self::watermark_dir) | `~/.local/state/lseq/watermarks` for a cluster |
/// | `LSEQ_WATERMARK_SCOPE` | [`watermark_scope`](Self::watermark_scope) | The names of the cluster and the keyspace |
///
/// Connecting fails if a variable is misspelled, or names another store or watermark store than the
/// file does. Relative paths in the file start at its directory.
///
/// The client also reads `[columns]` from the file, and compares those columns with each sequence
/// that it [creates](crate::Catalog::create). If a column is the partition key of its table, the
/// client looks up the start of its first block there, and stops the sequence if an ID is in use.
#[derive(Clone)]
#[must_use = "nothing is connected until it is awaited"]
pub struct ClientBuilder {
    origin: Result<Origin, Error>,
    config: Config,
    creates: bool,
    ahead: Duration,
}

#[derive(Clone)]
enum Origin {
    /// The settings name the store.
    Settings,
    /// The application's session. The settings add the watermark locations.
    #[cfg(feature = "cassandra")]
    Session(StoreHandle),
    /// A handle that is used as it is.
    Handle(StoreHandle),
}

impl Client {
    /// Returns a builder that connects to the store that `LSEQ_STORE` or the configuration file
    /// names.
    ///
    /// Unlike the command, a client has no default store, because a local file would give every
    /// host the same IDs.
    pub fn from_env() -> ClientBuilder {
        ClientBuilder::new(Ok(Origin::Settings))
    }

    /// Like [`from_env`](Self::from_env), but connects to `url`, such as
    /// `cassandra://USER@HOST/KEYSPACE`.
    ///
    /// | URL | store | feature |
    /// |---|---|---|
    /// | `cassandra://[user@]host[:port][,host...]/keyspace[?...]` | Apache Cassandra | `cassandra` |
    /// | `scylla://...` (same syntax) | ScyllaDB | `cassandra` |
    /// | `sqlite:FILE` | an embedded file | `sqlite` |
    ///
    /// See `CqlOptions::from_url` and `SqliteStore` for the rest of the URL. Passwords are not
    /// allowed in URLs, which end up in logs, process lists and shell history; use
    /// [`password`](ClientBuilder::password).
    ///
    /// Surrounding whitespace and quotes, which environment files often leave, are removed. The
    /// name of a new SQLite file must not contain invisible characters.
    pub fn connect(url: impl Into<String>) -> ClientBuilder {
        Self::from_env().set("store", url.into())
    }

    /// Like [`from_env`](Self::from_env), but uses the application's session of the `scylla`
    /// driver, and the store in `keyspace`. The session is not reconfigured. Connecting fails if
    /// `LSEQ_STORE` or the configuration file names another keyspace.
    ///
    /// Call this on the runtime that created the session. IDs can be reserved only while that
    /// runtime is running and not blocked.
    ///
    /// ```no_run
    /// use std::sync::Arc;
    /// use lamport_seq::store::cql::scylla::client::session_builder::SessionBuilder;
    ///
    /// # async fn example() -> Result<(), Box<dyn std::error::Error>> {
    /// let session = Arc::new(SessionBuilder::new().known_node("db1").build().await?);
    /// let client = lamport_seq::Client::from_session(session.clone(), "lseq").await?;
    /// # Ok(())
    /// # }
    /// ```
    #[cfg(feature = "cassandra")]
    pub fn from_session(
        session: Arc<scylla::client::session::Session>,
        keyspace: &str,
    ) -> ClientBuilder {
        let store = crate::store::cql::CqlStore::from_session(session, keyspace);
        ClientBuilder::new(store.map(|store| Origin::Session(store.into())))
    }

    /// Returns a builder for a handle that you have configured yourself, such as one with a custom
    /// store.
    ///
    /// The client reads no variables, and only [`timeout`](ClientBuilder::timeout) and
    /// [`ahead`](ClientBuilder::ahead) can be set. Its background work runs on the runtime that
    /// awaits the builder. If that runtime ends, the client's sequences are
    /// [degraded](crate::State::Degraded).
    pub fn from_handle(store: StoreHandle) -> ClientBuilder {
        ClientBuilder::new(Ok(Origin::Handle(store)))
    }
}

impl ClientBuilder {
    fn new(origin: Result<Origin, Error>) -> Self {
        Self { origin, config: Config::default(), creates: false, ahead: MIN_LOOKAHEAD }
    }

    fn set(mut self, key: &'static str, value: String) -> Self {
        self.config.given.insert(key, value);
        self
    }

    /// Sets the password for the user in the store's URL.
    pub fn password(self, password: impl Into<String>) -> Self {
        self.set("password", password.into())
    }

    /// Sets the timeout for connecting, and the default for each call, from 1 ms to 1 hour.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.config.given_timeout = Some(timeout);
        self
    }

    /// Sets how long each open sequence keeps issuing IDs while a database is down, as
    /// `lseq serve --ahead` does. An hour suits production. This is the default for
    /// [`SequenceBuilder::ahead`](crate::SequenceBuilder::ahead), which describes the size of the
    /// buffer and its costs.
    pub fn ahead(self, time: Duration) -> Self {
        Self { ahead: time, ..self }
    }

    /// Sets the URL of the watermark store. `postgres://USER@HOST/DATABASE` requires the `postgres`
    /// feature, and `mysql://USER@HOST/DATABASE` the `mysql` feature.
    pub fn watermark_store(self, url: impl Into<String>) -> Self {
        self.set("watermark_store", url.into())
    }

    /// Sets the password of the watermark store.
    pub fn watermark_password(self, password: impl Into<String>) -> Self {
        self.set("watermark_password", password.into())
    }

    /// Sets the directory for this host's watermarks, or turns them off with `off`.
    pub fn watermark_dir(self, directory: impl AsRef<Path>) -> Self {
        let Some(directory) = directory.as_ref().to_str() else {
            let origin = Err(invalid_setting("the watermark directory is not UTF-8", None));
            return Self { origin, ..self };
        };
        self.set("watermark_dir", directory.to_owned())
    }

    /// Sets the store's name in the watermark store and the watermark directory. All clients of a
    /// store must use the same one.
    pub fn watermark_scope(self, scope: impl Into<String>) -> Self {
        self.set("watermark_scope", scope.into())
    }

    /// Sets whether a missing SQLite file is created. The default is `false`, because a wrong path
    /// would then start its sequences again.
    pub fn create(self, create: bool) -> Self {
        Self { creates: create, ..self }
    }

    /// Connects and blocks the current thread, for code without an async runtime.
    pub fn connect_blocking(self) -> Result<Client, Error> {
        runtime::block_on(self.into_future())
    }

    /// Reads the settings, connects to the store and its watermark locations, and starts the
    /// client. If the application has supplied a store handle, the client uses that as it is.
    async fn connect(self) -> Result<Client, Error> {
        let Self { origin, mut config, creates, ahead } = self;
        check_ahead(ahead)?;
        let origin = origin?;
        let entropy = Arc::new(OsEntropy);

        if let Origin::Handle(store) = origin {
            if let Some(key) = config.given.keys().next() {
                let message = format!("`{key}` cannot be set for an existing store handle");
                return Err(invalid_setting(message, Some("configure the handle instead")));
            }

            let timeout = config.given_timeout.unwrap_or(TIMEOUT);

            // The client gets no runtime of its own, so reservations run on their caller's.
            let client = Client::start(store, timeout, None, entropy).await?;
            return Ok(Client { ahead, ..client });
        }

        let connect = async move {
            // Files may be slow pipes, and must not hold up the connections of other clients.
            let read =
                spawn_blocking(move || config.load(None).and_then(|()| origin.read(&config)));
            let read =
                read.await.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()));
            let (session, settings) = read?;

            let timeout = settings.timeout();

            let store = match session {
                Some(store) => settings.apply_to(&store, timeout).await?,
                None => Settings { creates, ..settings }.connect(timeout).await?,
            };
            Client::start(store, timeout, Some(Handle::current()), entropy).await
        };

        // On the library's thread, the connections outlive the caller's runtime.
        let client = runtime::in_background(Box::pin(connect)).await?;
        Ok(Client { ahead, ..client })
    }
}

impl Origin {
    /// Returns the store if it is already connected, and the remaining settings.
    fn read(self, config: &Config) -> Result<(Option<StoreHandle>, Settings), Error> {
        let (store, settings) = match self {
            #[cfg(feature = "cassandra")]
            Self::Session(store) => {
                reject_other_store(&store, config)?;
                (Some(store), Settings { columns: config.id_columns()?, ..Settings::default() })
            }
            _ => {
                let hint =
                    format!("set LSEQ_STORE, or pass a URL to `Client::connect`; {URL_HINT}");
                let missing = || invalid_setting("no store is configured", Some(&hint));
                (None, Settings::of_store(config)?.ok_or_else(missing)?)
            }
        };

        let watermarks = Watermarks::new(config, settings.file().is_some())?;
        Ok((store, Settings { watermarks, timeout: config.timeout()?, ..settings }))
    }
}

/// Fails if the command would use another store than a session's client does.
#[cfg(feature = "cassandra")]
fn reject_other_store(store: &StoreHandle, config: &Config) -> Result<(), Error> {
    use crate::store::cql::{CqlOptions, CqlStore};

    let Some(url) = config.get("store")? else { return Ok(()) };
    let keyspace = store.downcast::<CqlStore>().map_or("", CqlStore::keyspace);
    if CqlOptions::from_url(&url).is_ok_and(|url| url.keyspace == keyspace && url.prefix.is_empty())
    {
        return Ok(());
    }

    let message = format!(
        "`Client::from_session` uses the keyspace {keyspace}, but LSEQ_STORE or the configuration \
         file names another store"
    );
    let hint = "nothing was changed; name the same store in both places, or remove the setting";
    Err(invalid_setting(message, Some(hint)))
}

impl IntoFuture for ClientBuilder {
    type Output = Result<Client, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    /// Connects, and checks the store's tables and its protection. The connections and the
    /// background work run on a thread of the library, so they do not depend on the caller's
    /// runtime.
    ///
    /// # Errors
    ///
    /// - [`Error::InvalidSetting`] or [`Error::InvalidOption`] if a setting is missing or invalid.
    /// - [`Error::Refused`] if the store is not initialized, rejects the login, or requires a
    ///   watermark store that this client lacks.
    /// - [`Error::Unavailable`] if a database does not respond.
    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.connect())
    }
}

impl fmt::Debug for ClientBuilder {
    /// Omits the settings, which may contain passwords.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientBuilder").finish_non_exhaustive()
    }
}
