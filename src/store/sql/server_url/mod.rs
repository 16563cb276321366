//! Parses the URL of a PostgreSQL, MySQL or MariaDB server, for sources and watermark stores.
//!
//! The driver's own parser rejects forms that `psql` accepts, and ignores the parameters that it
//! does not know, even if they select another server. It is therefore given only checked settings.
//!
//! No message quotes a value that could be part of a misplaced password.

mod endpoint;
mod parameters;
mod syntax;
#[cfg(all(test, feature = "sql"))]
mod tests;
mod tls;

use std::collections::BTreeSet;
use std::sync::Mutex;

use sqlx::ConnectOptions as _;
#[cfg(feature = "mysql")]
use sqlx::mysql::{MySqlConnectOptions, MySqlSslMode};
#[cfg(feature = "postgres")]
use sqlx::postgres::{PgConnectOptions, PgSslMode};
use url::Url;

use self::endpoint::Endpoint;
use self::parameters::Parameters;
use self::tls::{Mode, Tls};
use super::dialect::Dialect;
use super::relay::{Connector, Relay};
use crate::runtime::lock;
use crate::text::SqlUrl;

/// Returns the value of an environment variable, unless it is unset or empty.
type Environment<'a> = &'a dyn Fn(&str) -> Option<String>;

/// The reason why a URL cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct InvalidUrl(String);

/// The checked settings of a URL, completed from the environment.
#[derive(Clone)]
pub struct ServerUrl {
    pub(super) dialect: Dialect,
    /// The URL without its user and its parameters.
    pub(super) location: String,
    pub(super) other_spellings: Vec<String>,
    /// See [`Endpoint::identity`].
    pub(super) address: String,
    endpoint: Endpoint,
    parameters: Parameters,
    tls: Tls,
    /// Replaces `tls` for a connection that has a password.
    tls_with_password: Tls,
}

impl ServerUrl {
    /// Parses `url` without connecting or reading a file.
    pub fn parse(url: &str) -> Result<Self, InvalidUrl> {
        Self::parse_in(url, &|name| std::env::var(name).ok().filter(|value| !value.is_empty()))
    }

    fn parse_in(url: &str, environment: Environment<'_>) -> Result<Self, InvalidUrl> {
        let url = SqlUrl::split(url).ok_or_else(|| invalid("the scheme is not supported"))?;
        let dialect = if url.is_mysql() { Dialect::MySql } else { Dialect::Postgres };
        // The variables are those of libpq.
        let environment = &|name: &str| environment(name).filter(|_| !url.is_mysql());

        let parts = syntax::split(url.rest)?;
        let parameters = Parameters::sort(dialect, parts.parameters)?;
        let endpoint = Endpoint::new(dialect, &parameters, environment)?;
        let tls = Tls::new(url, &parameters, environment, Mode::Preferred)?;
        let safe_mode = if endpoint.is_local() { Mode::Preferred } else { Mode::VerifyFull };
        let tls_with_password = Tls::new(url, &parameters, environment, safe_mode)?;

        let location = format!("{}://{}", url.scheme, parts.host_and_path);
        let mut other_spellings = endpoint.spellings(parts.host_and_path);
        other_spellings.retain(|spelling| *spelling != location);
        let address = endpoint.identity();

        Ok(Self {
            dialect,
            location,
            other_spellings,
            address,
            endpoint,
            parameters,
            tls,
            tls_with_password,
        })
    }

    /// Returns whether the URL selects a database. Only PostgreSQL has a default.
    pub fn has_database(&self) -> bool {
        !self.endpoint.database.is_empty()
    }

    /// Returns whether the schema is left to the search path of the PostgreSQL role.
    pub(super) fn leaves_schema_to_role(&self) -> bool {
        let mut options = self.endpoint.routing_options.iter();
        self.dialect == Dialect::Postgres && !options.any(|it| it.starts_with("search_path="))
    }

    /// Returns this PostgreSQL URL with `schema`, a SQL identifier, as its search path.
    pub(super) fn in_schema(&self, schema: &str) -> Self {
        let setting = format!("search_path={}", schema.replace('\\', r"\\").replace(' ', r"\ "));

        let mut url = self.clone();
        url.parameters.add("options", format!("-c{setting}"));
        url.endpoint.routing_options.push(setting.replace(r"\ ", ""));
        url.address = url.endpoint.identity();
        url
    }

    /// Returns the path of the server's Unix socket, if the URL selects one.
    pub(super) fn socket(&self) -> Option<String> {
        self.endpoint.socket()
    }

    /// Prepares one connection to PostgreSQL, with the current certificates. Without a `password`,
    /// the driver looks for one as libpq does.
    #[cfg(feature = "postgres")]
    pub fn postgres(
        &self,
        password: Option<&str>,
    ) -> Result<Connector<PgConnectOptions>, InvalidUrl> {
        let Endpoint { host, port, user, database, .. } = &self.endpoint;
        let mut url = self.driver_url();

        // The driver looks these up in the password file, so they cannot be set afterward.
        if !host.is_empty() {
            url.query_pairs_mut().append_pair("host", host);
        }
        url.query_pairs_mut()
            .append_pair("port", &port.to_string())
            .append_pair("user", user)
            .append_pair("dbname", database);

        let mut options = PgConnectOptions::from_url(&url).map_err(invalid)?;
        if let Some(password) = password {
            options = options.password(password);
        }

        let tls = self.prepare_tls(has_password(&options))?;
        options = options.ssl_mode(tls.mode.parse().map_err(invalid)?);
        if tls.trusts_only_system {
            options = options.ssl_root_cert_from_pem(Vec::new());
        }

        let relay = self.relay(tls)?;
        if let Some(Relay { address, identity, .. }) = &relay {
            options = options
                .hostaddr(address.ip())
                .port(address.port())
                .ssl_mode(PgSslMode::Require)
                .ssl_client_cert_from_pem(&identity.certificate)
                .ssl_client_key_from_pem(&identity.key);
        }
        // PgBouncer rejects the `extra_float_digits` startup parameter, and no query reads floats.
        Ok(Connector { options: options.extra_float_digits(None), relay })
    }

    /// Prepares one connection to MySQL or MariaDB, with the current certificates.
    #[cfg(feature = "mysql")]
    pub fn mysql(
        &self,
        password: Option<&str>,
    ) -> Result<Connector<MySqlConnectOptions>, InvalidUrl> {
        let Endpoint { host, port, user, database, .. } = &self.endpoint;
        let options = MySqlConnectOptions::from_url(&self.driver_url());
        let mut options = options.map_err(invalid)?.port(*port).username(user).database(database);

        // Even on a socket, the certificate must be that of the named host.
        if let Some(name) = self.parameters.get("host").filter(|name| !name.starts_with('/')) {
            options = options.host(name);
        }
        if self.socket().is_some() {
            options = options.socket(host);
        }

        let password = password.or(self.parameters.get("password"));
        if let Some(password) = password {
            options = options.password(password);
        }
        let tls = self.prepare_tls(password.is_some())?;
        options = options.ssl_mode(tls.mode.parse().map_err(invalid)?);

        let relay = self.relay(tls)?;
        if let Some(Relay { address, identity, .. }) = &relay {
            options = options
                .host(&address.ip().to_string())
                .port(address.port())
                .ssl_mode(MySqlSslMode::Required)
                .ssl_client_cert_from_pem(&identity.certificate)
                .ssl_client_key_from_pem(&identity.key);
        }
        Ok(Connector { options, relay })
    }

    /// Returns the parameters in the form that the driver takes, and reports those that it ignores.
    fn driver_url(&self) -> Url {
        self.warn_about_ignored_parameters();

        let mut url = Url::parse("sql:///").expect("the URL is valid");
        url.query_pairs_mut().extend_pairs(self.parameters.for_driver());
        url
    }

    /// Returns the TLS settings of one connection, after checking their files.
    fn prepare_tls(&self, has_password: bool) -> Result<&Tls, InvalidUrl> {
        let tls = if has_password { &self.tls_with_password } else { &self.tls };
        tls.check_files()?;
        Ok(tls)
    }

    /// Starts a relay if a TCP connection may trust only the CA in `tls`.
    fn relay(&self, tls: &Tls) -> Result<Option<Relay>, InvalidUrl> {
        let name = self.parameters.get("tls-sni-servername");
        let Some(server) = self.endpoint.tcp_server(name) else { return Ok(None) };
        let Some(trust) = tls.private_trust()? else { return Ok(None) };
        let relay = Relay::bind(server, &trust);
        relay.map(Some).map_err(|error| invalid(format!("cannot set up TLS: {error}")))
    }

    fn warn_about_ignored_parameters(&self) {
        for (name, _) in &self.parameters.unknown {
            if is_first_warning(name) {
                tracing::warn!(
                    target: "lamport_seq::compatibility",
                    "the parameter `{name}` of the SQL URL has no effect, and can be removed"
                );
            }
        }
    }
}

/// Returns whether `options` have a password, which the driver may have found by itself.
#[cfg(feature = "postgres")]
fn has_password(options: &PgConnectOptions) -> bool {
    // The driver shows the password only in a URL, and panics on a name that a URL cannot hold.
    options.clone().username("user").host("host").to_url_lossy().password().is_some()
}

/// Allows one warning about `subject` in each process, however many connections it opens.
fn is_first_warning(subject: &str) -> bool {
    static REPORTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    lock(&REPORTED).insert(subject.to_owned())
}

fn invalid(why: impl std::fmt::Display) -> InvalidUrl {
    InvalidUrl(why.to_string())
}
