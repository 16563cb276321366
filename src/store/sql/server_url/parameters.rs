//! Decides which parameters of a URL are applied, rejected or ignored.

use super::{Dialect, InvalidUrl, invalid, tls};

/// The parameters with which any driver selects a server, a database or a user, in [`folded`] form.
const SELECTORS: &[&str] = &[
    "addr",
    "address",
    "cloudsqlinstance",
    "database",
    "databasename",
    "db",
    "dbname",
    "defaultsextrafile",
    "defaultsfile",
    "dnssrv",
    "dsn",
    "host",
    "hostaddr",
    "hostname",
    "localsocket",
    "loginpath",
    "optionfiles",
    "pgdbname",
    "pghost",
    "pgport",
    "pipe",
    "port",
    "portnumber",
    "protocol",
    "readdefaultfile",
    "readdefaultgroup",
    "server",
    "servername",
    "service",
    "servicefile",
    "socket",
    "socketdir",
    "socketfactory",
    "socketpath",
    "socksproxyhost",
    "uid",
    "unixsock",
    "unixsocket",
    "unixsocketpath",
    "user",
    "username",
];

/// The security checks that the driver lacks and that no TLS mode replaces, in the same form.
const RESTRICTIONS: &[&str] = &[
    "requireauth",
    "requirepeer",
    "serverpublickeypath",
    "serverrsapublickeyfile",
    "sslcipher",
    "sslcrl",
    "sslcrldir",
    "sslcrlpath",
    "sslfp",
    "tlsciphersuites",
];
const CANNOT_ENFORCE: &str = "remove it, or connect through a proxy that enforces it";

/// The parameters of a URL, in their order.
#[derive(Clone, Default)]
pub(super) struct Parameters {
    /// Those that take effect, under their [standard names](standard_name).
    applied: Vec<(String, String)>,
    /// Those that have no effect. `tls.rs` rejects the ones that ask for a stricter mode.
    pub(super) unknown: Vec<(String, String)>,
}

impl Parameters {
    pub(super) fn sort(dialect: Dialect, all: Vec<(String, String)>) -> Result<Self, InvalidUrl> {
        let mut sorted = Self::default();
        for (name, value) in all {
            if let Some(standard) = standard_name(dialect, &name) {
                sorted.applied.push((standard.to_owned(), value));
            } else if let Some(advice) = unsupported(&name, &value) {
                return Err(invalid(format!("the parameter `{name}` is not supported; {advice}")));
            } else {
                sorted.unknown.push((name, value));
            }
        }
        Ok(sorted)
    }

    pub(super) fn add(&mut self, name: &'static str, value: String) {
        self.applied.push((name.to_owned(), value));
    }

    /// Returns the last value of a parameter, unless that is empty.
    pub(super) fn get(&self, name: &'static str) -> Option<&str> {
        self.values(name).last().filter(|value| !value.is_empty())
    }

    /// Returns the TLS file that a parameter names. An empty value does not cancel an earlier one,
    /// because that could allow a connection without TLS.
    pub(super) fn tls_file(&self, name: &'static str) -> Option<&str> {
        self.values(name).filter(|value| !value.is_empty()).last()
    }

    pub(super) fn values(&self, name: &'static str) -> impl Iterator<Item = &str> {
        self.applied.iter().filter(move |(key, _)| key == name).map(|(_, value)| value.as_str())
    }

    /// Returns the parameters that the driver can take as they are.
    pub(super) fn for_driver(&self) -> impl Iterator<Item = &(String, String)> {
        self.applied.iter().filter(|(name, value)| match name.as_str() {
            "port" | "socket" | "ssl" | "sslmode" => false,
            // No later host would replace a socket, but the password file may list a replaced host.
            "host" => !value.starts_with('/'),
            _ => !value.is_empty(),
        })
    }
}

/// Returns one name for all spellings of a parameter, or `None` if it cannot be applied.
fn standard_name(dialect: Dialect, name: &str) -> Option<&str> {
    use Dialect::{MySql, Postgres};

    match (dialect, name) {
        (_, "host" | "port" | "dbname" | "user" | "password" | "statement-cache-capacity")
        | (Postgres, "hostaddr" | "options" | "application_name" | "ssl")
        | (MySql, "charset" | "collation" | "timezone" | "time-zone" | "tls-sni-servername") => {
            Some(name)
        }
        (Postgres, _) if name.starts_with("options[") => Some(name),
        (MySql, "database") => Some("dbname"),
        (MySql, "socket" | "unix_socket" | "socketPath") => Some("socket"),
        (_, "sslmode" | "ssl-mode") => Some("sslmode"),
        (_, "sslcert" | "ssl-cert") => Some("sslcert"),
        (_, "sslkey" | "ssl-key") => Some("sslkey"),
        (_, "ssl-ca") | (Postgres, "sslrootcert" | "ssl-root-cert") | (MySql, "sslca") => {
            Some("ssl-ca")
        }
        _ => None,
    }
}

/// Returns what to do about a parameter that can be neither applied nor ignored.
fn unsupported(name: &str, value: &str) -> Option<&'static str> {
    let value = value.to_ascii_lowercase();
    match (folded(name).as_str(), value.as_str()) {
        (_, "") | ("protocol", "tcp") | ("dnssrv", "false") => None,
        (name, _) if SELECTORS.contains(&name) => Some(
            "write the address as USER@HOST:PORT/DATABASE, or as USER@/DATABASE?host=PATH for a \
             Unix socket",
        ),
        ("targetsessionattrs", "standby" | "read-only")
        | ("targetservertype", "secondary" | "slave") => {
            Some("remove it, and name the host of the server that you want")
        }
        ("passfile", _) => Some("set PGPASSFILE instead"),
        (name, _) if RESTRICTIONS.contains(&name) => Some(CANNOT_ENFORCE),
        ("gssencmode" | "sslcertmode", "require")
        | ("sslminprotocolversion" | "tlsversion" | "tlsversions", "tlsv1.3") => {
            Some(CANNOT_ENFORCE)
        }
        _ => None,
    }
}

/// Returns whether a parameter selects the server or its security.
pub(super) fn is_essential(name: &str, value: &str) -> bool {
    unsupported(name, value).is_some() || tls::is_mentioned(name) || tls::is_mentioned(value)
}

/// Removes the case and the punctuation in which the names of different drivers differ.
fn folded(name: &str) -> String {
    name.replace(['_', '-'], "").to_ascii_lowercase()
}
