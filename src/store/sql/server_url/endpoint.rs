//! The server, user and database that a URL selects, and the identity that follows from them (S35).

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use super::syntax::SEVERAL_HOSTS;
use super::{Dialect, Environment, InvalidUrl, Parameters, invalid};
use crate::store::sql::relay::Server;
use crate::text::is_loopback;

/// PostgreSQL poolers find the tenant beside one of these in the user's name, as in `lseq.project`.
const TENANT_SEPARATORS: [char; 4] = ['.', '@', '|', '#'];
/// The settings in PostgreSQL's `options` that select a table, or a server behind a proxy.
const ROUTING_OPTIONS: [&str; 5] = ["search_path", "cluster", "endpoint", "project", "reference"];

#[derive(Clone)]
pub(super) struct Endpoint {
    dialect: Dialect,
    /// A name, an IP address or the path for a socket. Empty for PostgreSQL's default socket.
    pub(super) host: String,
    /// The IP address to use instead of resolving `host`.
    host_address: Option<IpAddr>,
    pub(super) port: u16,
    pub(super) user: String,
    /// Empty if a MySQL URL names none.
    pub(super) database: String,
    pub(super) routing_options: Vec<String>,
}

impl Endpoint {
    /// Determines the server, the user and the database. Each comes from the URL's `parameters`, or
    /// else from the `environment`, or else from the dialect's default.
    pub(super) fn new(
        dialect: Dialect,
        parameters: &Parameters,
        environment: Environment<'_>,
    ) -> Result<Self, InvalidUrl> {
        check_is_complete(parameters, environment)?;
        let setting = |name, variable| {
            parameters.get(name).map(str::to_owned).or_else(|| environment(variable))
        };

        let host_address = setting("hostaddr", "PGHOSTADDR").map(|text| text.parse::<IpAddr>());
        let host_address =
            host_address.transpose().map_err(|_| invalid("`hostaddr` must be one IP address"))?;
        let host = match parameters.get("socket") {
            Some(socket) => std::path::absolute(socket).map_err(invalid)?.display().to_string(),
            None => choose_host(dialect, setting("host", "PGHOST"), host_address),
        };
        check_host(&host)?;

        let port = match setting("port", "PGPORT") {
            Some(port) => port.parse().map_err(|_| invalid("invalid port number"))?,
            None => default_port(dialect),
        };
        let user = setting("user", "PGUSER").unwrap_or_else(|| default_user(dialect));
        let database = setting("dbname", "PGDATABASE").unwrap_or_else(|| match dialect {
            Dialect::Postgres => user.clone(),
            Dialect::MySql => String::new(),
        });

        let routing_options = routing_options(parameters, environment);
        Ok(Self { dialect, host, host_address, port, user, database, routing_options })
    }

    pub(super) fn socket(&self) -> Option<String> {
        if !self.host.starts_with('/') {
            return None;
        }

        // Symbolic links are kept: like a DNS name, one may lead to a new primary tomorrow.
        let mut path: PathBuf = Path::new(&self.host).components().collect();
        if self.dialect == Dialect::Postgres {
            path.push(format!(".s.PGSQL.{}", self.port));
        }
        Some(path.display().to_string())
    }

    /// Returns whether a connection stays on this host.
    pub(super) fn is_local(&self) -> bool {
        match self.host_address {
            Some(address) => address.to_canonical().is_loopback(),
            None => self.host.is_empty() || self.host.starts_with('/') || is_loopback(&self.host),
        }
    }

    /// Returns the server, unless it is reached through a socket. Its certificate is for `name`, or
    /// else for the host.
    pub(super) fn tcp_server(&self, name: Option<&str>) -> Option<Server> {
        let host = self.host.trim_matches(['[', ']']);
        (!host.is_empty() && !host.starts_with('/')).then(|| Server {
            dialect: self.dialect,
            host: self.host_address.map_or_else(|| host.to_owned(), |it| it.to_string()),
            port: self.port,
            name: name.unwrap_or(host).to_owned(),
        })
    }

    /// Returns a text that is equal for all spellings of this address. See `docs/formats.md`.
    pub(super) fn identity(&self) -> String {
        let [scheme, _] = self.schemes();
        let server =
            self.socket().unwrap_or_else(|| format!("{}:{}", self.normal_host(), self.port));
        let host_address = match self.host_address {
            Some(address) if Some(address) != ip_address(&self.host) => address.to_string(),
            _ => String::new(),
        };

        // MySQL's proxies can route by any user's name.
        let is_routed = self.dialect == Dialect::MySql || self.user.contains(TENANT_SEPARATORS);
        let user = if is_routed { self.user.as_str() } else { "" };

        let options = self.routing_options.join(" ");
        [scheme, &server, &host_address, &self.database, user, &options].join("\0")
    }

    /// Returns the usual ways to write this address without its user and its parameters.
    pub(super) fn spellings(&self, as_written: &str) -> Vec<String> {
        let Self { port, database, .. } = self;
        let mut forms = vec![as_written.to_owned()];
        if self.socket().is_none() {
            let host = self.normal_host();
            forms.push(format!("{host}:{port}/{database}"));
            if *port == default_port(self.dialect) {
                forms.push(format!("{host}/{database}"));
            }
        }
        forms.sort();
        forms.dedup();

        let mut spellings = Vec::new();
        for form in forms {
            spellings.extend(self.schemes().map(|scheme| format!("{scheme}://{form}")));
        }
        spellings
    }

    fn schemes(&self) -> [&'static str; 2] {
        match self.dialect {
            Dialect::Postgres => ["postgres", "postgresql"],
            Dialect::MySql => ["mysql", "mariadb"],
        }
    }

    fn normal_host(&self) -> String {
        match ip_address(&self.host) {
            Some(IpAddr::V6(address)) => format!("[{address}]"),
            _ => self.host.to_ascii_lowercase(),
        }
    }
}

/// Fails where a default would silently take the place of the intended server.
fn check_is_complete(
    parameters: &Parameters,
    environment: Environment<'_>,
) -> Result<(), InvalidUrl> {
    for name in ["host", "hostaddr", "port", "user", "dbname"] {
        if parameters.values(name).any(str::is_empty) {
            return Err(invalid(format!("the parameter `{name}` is empty; give it a value")));
        }
    }

    let has_defaults = parameters.get("host").is_none() || parameters.get("dbname").is_none();
    if has_defaults && environment("PGSERVICE").is_some() {
        return Err(invalid(
            "PGSERVICE is not supported; name the host and the database in the URL",
        ));
    }
    Ok(())
}

/// Chooses between the settings `host` and `hostaddr`. An address replaces the path of a socket,
/// but not a name.
fn choose_host(dialect: Dialect, host: Option<String>, address: Option<IpAddr>) -> String {
    match (host, address) {
        (Some(host), None) => host,
        (Some(name), Some(_)) if !name.starts_with('/') => name,
        (_, Some(address)) => address.to_string(),
        (None, None) if dialect == Dialect::MySql => "localhost".to_owned(),
        (None, None) => String::new(),
    }
}

fn check_host(host: &str) -> Result<(), InvalidUrl> {
    let is_name = host.chars().all(|c| c.is_alphanumeric() || "-._".contains(c));
    if host.contains(',') {
        Err(invalid(SEVERAL_HOSTS))
    } else if is_name || host.starts_with('/') || ip_address(host).is_some() {
        Ok(())
    } else {
        Err(invalid("its host must be a name, an IP address or the absolute path of a socket"))
    }
}

fn ip_address(host: &str) -> Option<IpAddr> {
    let in_brackets = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
    in_brackets.unwrap_or(host).parse().ok()
}

fn default_port(dialect: Dialect) -> u16 {
    match dialect {
        Dialect::Postgres => 5432,
        Dialect::MySql => 3306,
    }
}

fn default_user(dialect: Dialect) -> String {
    match dialect {
        // The driver asks the operating system.
        #[cfg(feature = "postgres")]
        Dialect::Postgres => {
            sqlx::postgres::PgConnectOptions::new_without_pgpass().get_username().to_owned()
        }
        #[cfg(not(feature = "postgres"))]
        Dialect::Postgres => String::new(),
        Dialect::MySql => "root".to_owned(),
    }
}

/// Returns the [`ROUTING_OPTIONS`] that the driver sends, each as `name=value`.
fn routing_options(parameters: &Parameters, environment: Environment<'_>) -> Vec<String> {
    // A URL can have both `options=-c name=value` and `options[name]=value`.
    let in_url = parameters.for_driver().filter_map(|(name, value)| {
        match name.strip_prefix("options")?.trim_matches(['[', ']']) {
            "" => Some(value.clone()),
            setting => Some(format!("{setting}={}", value.replace(' ', ""))),
        }
    });
    let all: Vec<String> = environment("PGOPTIONS").into_iter().chain(in_url).collect();
    // An escaped space does not end a setting.
    let all = all.join(" ").replace("\\ ", "");

    let mut routing = Vec::new();
    for word in all.split_whitespace() {
        let setting = word.trim_start_matches("-c").trim_start_matches('-');
        let Some((name, value)) = setting.split_once('=') else { continue };

        let name = name.replace('-', "_").to_ascii_lowercase();
        if ROUTING_OPTIONS.contains(&name.as_str()) {
            routing.push(format!("{name}={value}"));
        }
    }
    routing
}
