//! The settings that [`Client`](crate::Client) and the `lseq` command share, and their defaults.
//!
//! `config.rs` finds each value. This file validates those of a store and connects to it, and
//! `watermarks.rs` does the same for the watermark locations.

mod columns;
mod config;
mod paths;
mod same_database;
mod variables;
mod watermarks;

use std::time::Duration;

pub use self::columns::parse_columns;
pub use self::config::{Config, KEYS, Password, parse, parse_timeout};
pub use self::variables::{password_variable, read_password, user_directory};
pub use self::watermarks::{Independent, Watermarks};
use super::connect::connect_store;
use crate::error::{Error, invalid_setting};
use crate::protocol::handle::{IdColumns, StoreHandle};
use crate::runtime::{TIMEOUT, boxed};
use crate::store::address;
use crate::text::credentials;

/// The forms of a store URL.
pub const URL_HINT: &str = "use sqlite:FILE, cassandra://HOST/KEYSPACE or scylla://HOST/KEYSPACE";
/// URL errors explain the syntax, but not where the URL is configured.
pub const URL_SOURCE_HINT: &str =
    "check the URL in --store, LSEQ_STORE or the configuration file; see --help for the syntax";
const PASSWORD_HINT: &str = "set LSEQ_PASSWORD, LSEQ_PASSWORD_FILE or `password` in the file \
    named by --config, and use cassandra://USER@HOST/KEYSPACE (encode any other @ as %40)";

/// The validated settings of one store.
#[derive(Clone, Default)]
pub struct Settings {
    /// The normalized URL.
    pub url: String,
    /// The password for the user in the URL.
    pub password: Password,
    /// `None` if the user did not set a timeout.
    pub timeout: Option<Duration>,
    /// Whether connecting creates a missing SQLite file.
    pub creates: bool,
    /// The watermark locations outside the store.
    pub watermarks: Watermarks,
    /// The application columns to read before a sequence is created.
    pub columns: IdColumns,
}

impl Settings {
    /// Returns the settings of the configured store without its watermark locations, or `None` if
    /// no store is configured.
    pub fn of_store(config: &Config) -> Result<Option<Self>, Error> {
        let Some(url) = config.get("store")? else { return Ok(None) };
        if credentials(&url).is_some() {
            let message = "the store URL contains a password, which would be visible in process \
                           lists and shell history";
            return Err(invalid_setting(message, Some(PASSWORD_HINT)));
        }
        let url =
            address(&url).map_err(|why| invalid_setting(why.to_string(), Some(URL_SOURCE_HINT)))?;
        Ok(Some(Self { columns: config.id_columns()?, ..Self::new(url, "password", config)? }))
    }

    /// Returns the settings of the `watermark` or `target` store, which has a password of its own.
    pub fn of_other(url: &str, role: &str, config: &Config) -> Result<Self, Error> {
        if credentials(url).is_some() {
            return Err(password_in_url(role));
        }
        let invalid = |why| invalid_setting(format!("invalid {role} store: {why}"), Some(URL_HINT));
        Self::new(address(url).map_err(invalid)?, &format!("{role}_password"), config)
    }

    fn new(url: String, password_key: &str, config: &Config) -> Result<Self, Error> {
        let mut settings = Self { url, timeout: config.timeout()?, ..Self::default() };
        // SQLite needs no password, so ignore one that is set for a cluster.
        if settings.file().is_none() {
            settings.password = config.password(password_key)?;
        }
        Ok(settings)
    }

    /// Returns the path of a SQLite store.
    pub fn file(&self) -> Option<&str> {
        self.url.strip_prefix("sqlite:")
    }

    /// Returns the timeout for one operation.
    pub fn timeout(&self) -> Duration {
        self.timeout.unwrap_or(TIMEOUT)
    }

    /// Connects to the store and its watermark locations, each within `timeout`.
    pub async fn connect(&self, timeout: Duration) -> Result<StoreHandle, Error> {
        self.apply_to(&self.connect_alone(timeout).await?, timeout).await
    }

    /// Adds the columns and the watermark locations to a store that is already connected.
    pub(crate) async fn apply_to(
        &self,
        store: &StoreHandle,
        timeout: Duration,
    ) -> Result<StoreHandle, Error> {
        self.watermarks.add_to(&store.with_id_columns(self.columns.clone()), timeout).await
    }

    #[boxed]
    async fn connect_alone(&self, timeout: Duration) -> Result<StoreHandle, Error> {
        let mut connect = connect_store(&self.url).timeout(timeout).create(self.creates);
        connect.password.clone_from(&self.password.text);
        connect.password_file.clone_from(&self.password.file);
        connect.await
    }
}

fn password_in_url(role: &str) -> Error {
    let variable = config::variable_of(&format!("{role}_password"));
    let hint = format!("set {variable} or {variable}_FILE instead");
    invalid_setting(format!("the {role} store URL contains a password"), Some(&hint))
}
