//! Where a cluster is and how to talk to it.

use std::collections::HashMap;
use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use super::host::{self, Host};
use crate::error::{Error, invalid};

/// Longer than the server's own timeouts for a lightweight transaction (1.8 s of contention, 2 s for a write), so
/// that its verdict usually comes first (S8).
pub(crate) const DEFAULT_REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

const DEFAULT_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// What bounds a timeout of these options.
const TIMEOUTS: std::ops::RangeInclusive<Duration> =
    Duration::from_millis(100)..=Duration::from_secs(300);

/// How to reach the tables in a Cassandra or ScyllaDB cluster.
///
/// # Example
///
/// ```
/// use lamport_seq::store::cql::CqlOptions;
///
/// let options = CqlOptions::from_url("cassandra://app@db1,db2:9142/shop?dc=berlin")?
///     .password("not in the URL, where it would end in logs");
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
    pub(crate) tls: Option<TlsFiles>,
    pub(crate) addresses: HashMap<SocketAddr, SocketAddr>,
    pub(crate) request_timeout: Duration,
    pub(crate) connect_timeout: Duration,
}

/// The files of an encrypted connection, all PEM.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TlsFiles {
    pub(crate) ca: PathBuf,
    pub(crate) identity: Option<(PathBuf, PathBuf)>,
}

impl CqlOptions {
    /// The cluster at `hosts`, written `host[:port][,host...]`, and a keyspace in it.
    ///
    /// The port is 9042 unless given; an IPv6 address is written in brackets. The name of the keyspace is compared
    /// letter by letter, unlike in CQL without quotes: 1 to 48 of `a-z A-Z 0-9 _`, a letter first.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidOption`] says what is wrong. Nothing is sent.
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
            addresses: HashMap::new(),
            request_timeout: DEFAULT_REQUEST_TIMEOUT,
            connect_timeout: DEFAULT_CONNECT_TIMEOUT,
        })
    }

    /// The user to log in as. The default is none, for a cluster that asks for none.
    pub fn user(mut self, user: impl Into<String>) -> Self {
        self.user = Some(user.into());
        self
    }

    /// The user's password. It appears in no error, log or [`Debug`] output. Without a user it is not used.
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

    /// The datacenter whose nodes are asked first. The default is none.
    ///
    /// It changes which node coordinates, not what is asked of the others: reads and writes are serial over all
    /// datacenters that the keyspace is replicated to (S8).
    pub fn datacenter(mut self, datacenter: impl Into<String>) -> Self {
        self.datacenter = Some(datacenter.into());
        self
    }

    /// What the names of the tables begin with. The default is nothing: `counters`, `sequences`, `lseq_meta`.
    ///
    /// # Errors
    ///
    /// [`Error::InvalidOption`] if it is not 1 to 32 of `a-z A-Z 0-9 _`, a letter first.
    pub fn prefix(mut self, prefix: &str) -> Result<Self, Error> {
        self.prefix = table_prefix(prefix)?;
        Ok(self)
    }

    /// Encrypts the connections, and trusts the authorities in the PEM file `ca` alone. The default is plain text.
    ///
    /// The certificates of the nodes must name their addresses. Needs the feature `tls`.
    pub fn tls(mut self, ca: impl Into<PathBuf>) -> Self {
        self.tls.get_or_insert_default().ca = ca.into();
        self
    }

    /// Shows the nodes a certificate, for clusters with `require_client_auth`. Use it together with
    /// [`tls`](Self::tls). Both files are PEM.
    pub fn client_certificate(
        mut self,
        certificate: impl Into<PathBuf>,
        key: impl Into<PathBuf>,
    ) -> Self {
        self.tls.get_or_insert_default().identity = Some((certificate.into(), key.into()));
        self
    }

    /// Reaches the node that calls itself `private` at `public`, for clusters behind forwarded ports.
    ///
    /// Nodes that are not mapped are reached as they call themselves. Contact points are never mapped.
    pub fn map_address(mut self, private: SocketAddr, public: SocketAddr) -> Self {
        self.addresses.insert(private, public);
        self
    }

    /// How long to wait for the answer to one statement, 100 ms to 5 min. The default is 3 s.
    ///
    /// It should be longer than the server's own timeouts (`cas_contention_timeout`, 1.8 s, and
    /// `write_request_timeout`, 2 s): an answer that comes too late leaves an unknown outcome, and a gap. A caller's
    /// deadline that comes first always wins.
    pub fn request_timeout(mut self, timeout: Duration) -> Self {
        self.request_timeout = timeout;
        self
    }

    /// How long connecting may take in all, 100 ms to 5 min. The default is 10 s.
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.connect_timeout = timeout;
        self
    }

    /// Where this is: the URL without user, password and parameters, but for a prefix.
    pub fn location(&self) -> String {
        let hosts: Vec<_> = self.hosts.iter().map(ToString::to_string).collect();
        location(self.scheme, &hosts.join(","), &self.keyspace, &self.prefix)
    }

    /// What no setter can refuse.
    pub(crate) fn check(&self) -> Result<(), Error> {
        check_timeout("request_timeout", self.request_timeout)?;
        check_timeout("connect_timeout", self.connect_timeout)?;
        if self.tls.as_ref().is_some_and(|tls| tls.ca.as_os_str().is_empty()) {
            return Err(invalid(
                "a client certificate needs TLS: say `tls=true` and `ca=FILE`, the authority of the cluster",
            ));
        }
        Ok(())
    }
}

pub(crate) fn check_timeout(name: &str, timeout: Duration) -> Result<(), Error> {
    if TIMEOUTS.contains(&timeout) {
        return Ok(());
    }
    Err(invalid(format!("{name} is {timeout:?}; it must be between 100 ms and 5 min")))
}

pub(crate) fn location(scheme: &str, hosts: &str, keyspace: &str, prefix: &str) -> String {
    let query = if prefix.is_empty() { "" } else { "?prefix=" };
    format!("{scheme}://{hosts}/{keyspace}{query}{prefix}")
}

/// A name that can stand in CQL. It is quoted there all the same: `order` is a word of CQL.
pub(crate) fn identifier(what: &str, name: &str) -> Result<String, Error> {
    name_of_length(what, name, 48)
}

/// As [`identifier`], shorter: Cassandra's limit is 48 characters for the whole name of a table.
pub(crate) fn table_prefix(prefix: &str) -> Result<String, Error> {
    name_of_length("prefix", prefix, 32)
}

fn name_of_length(what: &str, name: &str, max: usize) -> Result<String, Error> {
    let fits = name.len() <= max
        && name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    if !fits {
        return Err(invalid(format!(
            "the name of the {what} is not 1 to {max} of a-z A-Z 0-9 _, a letter first"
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
            .field("addresses", &self.addresses)
            .field("request_timeout", &self.request_timeout)
            .field("connect_timeout", &self.connect_timeout)
            .finish_non_exhaustive()
    }
}
