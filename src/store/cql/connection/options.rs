//! Connection options for a cluster.

use std::collections::HashMap;
use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use super::host::{self, Host};
use super::server_name::NamePattern;
use crate::error::{Error, invalid};

/// Exceeds the server's lightweight transaction timeouts (1.8 s for contention, 2 s for a write),
/// so that the server usually responds first (S8).
pub(crate) const DEFAULT_REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

const DEFAULT_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) const PLAINTEXT_PASSWORD_HINT: &str =
    "add `tls=true&ca=FILE` to the store URL, or `tls=false` if you trust the network";

const MAX_IDENTIFIER_LENGTH: usize = 48;
const MAX_PREFIX_LENGTH: usize = 32;

const TIMEOUT_RANGE: std::ops::RangeInclusive<Duration> =
    Duration::from_millis(100)..=Duration::from_secs(300);

/// Connection options for a Cassandra or ScyllaDB cluster.
///
/// # Example
///
/// ```
/// use lamport_seq::store::cql::CqlOptions;
///
/// let options = CqlOptions::from_url("cassandra://app@db1,db2:9142/shop?dc=berlin")?
///     .tls("/etc/lseq/ca.pem")
///     .password("s3cret");
/// assert_eq!(options.location(), "cassandra://db1,db2:9142/shop");
/// # Ok::<(), lamport_seq::Error>(())
/// ```
#[derive(Clone)]
#[must_use]
pub struct CqlOptions {
    pub(crate) scheme: &'static str,
    pub(crate) hosts: Vec<Host>,
    pub(crate) keyspace: String,
    pub(crate) prefix: String,
    pub(crate) user: Option<String>,
    pub(crate) password: Option<String>,
    pub(crate) password_file: Option<PathBuf>,
    pub(crate) datacenter: Option<String>,
    pub(crate) tls: Option<TlsOptions>,
    /// Whether the user has chosen to send the password without TLS.
    pub(crate) no_tls: bool,
    pub(crate) addresses: HashMap<SocketAddr, SocketAddr>,
    pub(crate) request_timeout: Duration,
    pub(crate) connect_timeout: Duration,
}

/// The PEM files used for TLS, and how node certificates are verified.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TlsOptions {
    pub(crate) ca: PathBuf,
    /// The client's certificate and its key.
    pub(crate) identity: Option<(PathBuf, PathBuf)>,
    pub(crate) server_names: Vec<NamePattern>,
    /// Whether a node's certificate is accepted regardless of its names.
    pub(crate) chain_only: bool,
}

impl CqlOptions {
    /// Creates options for `keyspace` in the cluster at `hosts`, written as
    /// `host[:port][,host...]`.
    ///
    /// The default port is 9042, and IPv6 addresses need brackets. The keyspace name is
    /// case-sensitive, unlike an unquoted CQL name. It must start with a letter and have at most 48
    /// ASCII letters, digits or underscores.
    ///
    /// # Errors
    ///
    /// Returns [`Error::InvalidOption`] if a host or the keyspace name is invalid.
    pub fn new(hosts: &str, keyspace: &str) -> Result<Self, Error> {
        Ok(Self {
            scheme: "cassandra",
            hosts: host::parse(hosts)?,
            keyspace: identifier("keyspace", keyspace)?,
            prefix: String::new(),
            user: None,
            password: None,
            password_file: None,
            datacenter: None,
            tls: None,
            no_tls: false,
            addresses: HashMap::new(),
            request_timeout: DEFAULT_REQUEST_TIMEOUT,
            connect_timeout: DEFAULT_CONNECT_TIMEOUT,
        })
    }

    /// Sets the user to log in as. By default, the client does not authenticate.
    pub fn user(mut self, user: impl Into<String>) -> Self {
        self.user = Some(user.into());
        self
    }

    /// Sets the password. It never appears in errors, logs or [`Debug`] output, and is ignored
    /// without a user. Unless every node has a loopback address, connecting then requires
    /// [`tls`](Self::tls) or [`no_tls`](Self::no_tls).
    pub fn password(mut self, password: impl Into<String>) -> Self {
        self.password = Some(password.into());
        self
    }

    /// Reads the password from `file` for every new connection, so it can be rotated without a
    /// restart. The file must contain exactly one non-blank line. A pipe is never read twice.
    ///
    /// If the file is unreadable or invalid, the last good password is used and the reason is
    /// logged once. [`password`](Self::password), if also set, is the initial last good password;
    /// otherwise the file must be valid when connecting.
    pub fn password_file(mut self, file: impl Into<PathBuf>) -> Self {
        self.password_file = Some(file.into());
        self
    }

    /// Sets the preferred datacenter. By default there is none.
    ///
    /// This affects only the choice of coordinator. Reads and writes remain serial across all
    /// datacenters that replicate the keyspace.
    pub fn datacenter(mut self, datacenter: impl Into<String>) -> Self {
        self.datacenter = Some(datacenter.into());
        self
    }

    /// Sets a prefix for all table names. By default there is none.
    ///
    /// # Errors
    ///
    /// Returns [`Error::InvalidOption`] unless `prefix` starts with a letter and has at most 32
    /// ASCII letters, digits or underscores.
    pub fn prefix(mut self, prefix: &str) -> Result<Self, Error> {
        self.prefix = table_prefix(prefix)?;
        Ok(self)
    }

    /// Enables TLS, trusting only the certificate authorities in the PEM file `ca`. The default is
    /// plaintext.
    ///
    /// Each node's certificate must have a subject alternative name that matches the node's IP
    /// address or the DNS name of any contact point. To accept other names, use
    /// [`tls_server_name`](Self::tls_server_name). A node whose certificate is rejected is not
    /// used, and a warning is logged. Requires the `tls` feature.
    pub fn tls(mut self, ca: impl Into<PathBuf>) -> Self {
        let tls = self.tls.get_or_insert_default();
        tls.ca = ca.into();
        tls.chain_only = false;
        self
    }

    /// Enables TLS like [`tls`](Self::tls), but does not check the names in node certificates,
    /// like PostgreSQL's `sslmode=verify-ca`. The chain and validity period are still checked.
    ///
    /// This is for certificates that have only a common name. Anyone with a server certificate from
    /// `ca` can impersonate a node, so connecting fails if `ca` contains a public authority.
    pub fn tls_verify_ca(mut self, ca: impl Into<PathBuf>) -> Self {
        let tls = self.tls.get_or_insert_default();
        tls.ca = ca.into();
        tls.chain_only = true;
        self
    }

    /// Allows sending the password in plaintext to other hosts, for a network that you trust. This
    /// has no effect if TLS is enabled.
    pub fn no_tls(mut self) -> Self {
        self.no_tls = true;
        self
    }

    /// Adds a name that node certificates may be issued for. Requires [`tls`](Self::tls).
    ///
    /// These names replace the default ones: every node must match at least one of them.
    /// `*.DOMAIN` matches any name exactly one label below the domain.
    ///
    /// ```
    /// # use lamport_seq::store::cql::CqlOptions;
    /// let options = CqlOptions::new("node1.db.example.com", "shop")?
    ///     .tls("/etc/lseq/ca.pem")
    ///     .tls_server_name("*.db.example.com")?;
    /// # Ok::<(), lamport_seq::Error>(())
    /// ```
    ///
    /// # Errors
    ///
    /// Returns [`Error::InvalidOption`] unless `name` is a DNS name, an IP address, or `*.`
    /// followed by a domain of at least two labels.
    pub fn tls_server_name(mut self, name: &str) -> Result<Self, Error> {
        self.tls.get_or_insert_default().server_names.push(name.parse()?);
        Ok(self)
    }

    /// Sets the PEM certificate and key for clusters with `require_client_auth`. Requires
    /// [`tls`](Self::tls).
    ///
    /// Both files are read again for every full handshake. If they are invalid or do not match, the
    /// last good pair is used and the reason is logged once.
    pub fn client_certificate(
        mut self,
        certificate: impl Into<PathBuf>,
        key: impl Into<PathBuf>,
    ) -> Self {
        self.tls.get_or_insert_default().identity = Some((certificate.into(), key.into()));
        self
    }

    /// Connects to `public` for the node that advertises `private`, for clusters behind port
    /// forwarding.
    ///
    /// Unmapped nodes are reached at their advertised address. Contact points are never mapped.
    pub fn map_address(mut self, private: SocketAddr, public: SocketAddr) -> Self {
        self.addresses.insert(private, public);
        self
    }

    /// Sets the timeout for one statement, from 100 ms to 5 min. The default is 3 s.
    ///
    /// It should exceed the server's `cas_contention_timeout` (1.8 s) and `write_request_timeout`
    /// (2 s), since a late response leaves an unknown outcome and a gap. An earlier caller deadline
    /// takes precedence.
    pub fn request_timeout(mut self, timeout: Duration) -> Self {
        self.request_timeout = timeout;
        self
    }

    /// Sets the total timeout for connecting, from 100 ms to 5 min. The default is 10 s.
    ///
    /// Once one node has responded, connecting waits only briefly for the others, and keeps trying
    /// them in the background.
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.connect_timeout = timeout;
        self
    }

    /// Returns the URL without credentials, and without parameters other than `prefix`.
    pub fn location(&self) -> String {
        let hosts: Vec<_> = self.hosts.iter().map(ToString::to_string).collect();
        location(self.scheme, &hosts.join(","), &self.keyspace, &self.prefix)
    }

    /// Returns whether only loopback addresses may be used, because nothing protects the password.
    pub(super) fn must_use_loopback(&self) -> bool {
        let has_password = self.password.is_some() || self.password_file.is_some();
        self.user.is_some() && has_password && self.tls.is_none() && !self.no_tls
    }

    /// Validates the options whose setters are infallible.
    pub(crate) fn check(&self) -> Result<(), Error> {
        check_timeout("request_timeout", self.request_timeout)?;
        check_timeout("connect_timeout", self.connect_timeout)?;

        if self.must_use_loopback()
            && let Some(host) = self.hosts.iter().find(|host| !host.is_loopback())
        {
            return Err(invalid(format!(
                "the password was not sent, because the connection to {host} would not be \
                 encrypted; {PLAINTEXT_PASSWORD_HINT}"
            )));
        }

        let Some(tls) = &self.tls else { return Ok(()) };
        let has_names = !tls.server_names.is_empty();
        if tls.ca.as_os_str().is_empty() {
            let option = if has_names { "`server_name`" } else { "a client certificate" };
            return Err(invalid(format!(
                "{option} needs TLS; set `tls=true` and `ca=FILE`, the cluster's CA certificate"
            )));
        }
        if tls.chain_only && has_names {
            return Err(invalid(
                "`tls=verify-ca` does not check names; use `tls=true`, or remove `server_name`",
            ));
        }
        Ok(())
    }
}

pub(crate) fn check_timeout(name: &str, timeout: Duration) -> Result<(), Error> {
    if TIMEOUT_RANGE.contains(&timeout) {
        return Ok(());
    }
    Err(invalid(format!("{name} is {timeout:?}; it must be between 100 ms and 5 min")))
}

pub(crate) fn location(scheme: &str, hosts: &str, keyspace: &str, prefix: &str) -> String {
    let query = if prefix.is_empty() { "" } else { "?prefix=" };
    format!("{scheme}://{hosts}/{keyspace}{query}{prefix}")
}

/// Validates a CQL identifier. Reserved words are allowed, since statements quote them.
pub(crate) fn identifier(what: &str, name: &str) -> Result<String, Error> {
    checked_identifier(what, name, MAX_IDENTIFIER_LENGTH)
}

/// Validates a table prefix, leaving room within Cassandra's 48-character limit for table names.
pub(crate) fn table_prefix(prefix: &str) -> Result<String, Error> {
    checked_identifier("prefix", prefix, MAX_PREFIX_LENGTH)
}

fn checked_identifier(what: &str, name: &str, max: usize) -> Result<String, Error> {
    let is_valid = name.len() <= max
        && name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if !is_valid {
        return Err(invalid(format!(
            "invalid {what} name: it must start with a letter and have at most {max} ASCII \
             letters, digits or underscores"
        )));
    }
    Ok(name.to_owned())
}

impl fmt::Debug for CqlOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CqlOptions")
            .field("location", &self.location())
            .field("user", &self.user)
            .field("password", &self.password.as_ref().map(|_| "***"))
            .field("password_file", &self.password_file)
            .field("datacenter", &self.datacenter)
            .field("tls", &self.tls)
            .field("no_tls", &self.no_tls)
            .field("addresses", &self.addresses)
            .field("request_timeout", &self.request_timeout)
            .field("connect_timeout", &self.connect_timeout)
            .finish_non_exhaustive()
    }
}
