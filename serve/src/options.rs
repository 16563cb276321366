//! Server options and their validation.

use std::fmt;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use lamport_seq::__private::history::Recorder;
use lamport_seq::SequenceName;

use crate::error::Error;

const IDS: RangeInclusive<u64> = 1..=1_000_000;
const CONNECTIONS: RangeInclusive<usize> = 1..=100_000;
const THREADS: RangeInclusive<usize> = 0..=1024;
const AHEAD: RangeInclusive<Duration> = Duration::from_secs(3)..=Duration::from_hours(24);
const WAITS: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::from_secs(3600);

/// The addresses, authentication and limits of a server.
///
/// Adding a field here would break struct literals, so further settings are on
/// [`Config`](crate::Config).
#[derive(Clone)]
pub struct Options {
    /// The address for Redis clients. `None` disables the protocol.
    pub redis: Option<SocketAddr>,
    /// The address for PostgreSQL clients. `None` disables the protocol.
    pub postgres: Option<SocketAddr>,
    /// The address for HTTP clients. `None` disables the protocol.
    pub http: Option<SocketAddr>,
    /// The password for all protocols. `None` disables authentication.
    pub password: Option<String>,
    /// Allows listening on a non-loopback address without a password.
    pub no_password: bool,
    /// Enables TLS, which is then mandatory for all clients.
    pub tls: Option<TlsFiles>,
    /// The sequences to serve. The default, an empty list, serves all.
    pub only: Vec<SequenceName>,
    /// Block views for PostgreSQL clients.
    pub views: Vec<View>,
    /// The maximum number of IDs per request, 1 to 1,000,000. The default is 10,000.
    pub ids_per_call: u64,
    /// The connection limit across all protocols, 1 to 100,000. The default is 1,024.
    pub connections: usize,
    /// The number of worker threads, up to 1,024. The default, 0, uses the caller's runtime.
    pub threads: usize,
    /// How long a request waits for an ID, 1 ms to 1 h. The default is 5 seconds.
    pub wait: Duration,
    /// How long the buffered IDs should last during a store outage, 3 s to 24 h. The default is one
    /// minute. With more, the server opens every sequence and keeps a
    /// [buffer](lamport_seq::SequenceBuilder::ahead) for it. A restart burns the buffered IDs.
    pub ahead: Duration,
    /// How long to keep serving after shutdown is requested, so load balancers can react, up to 1
    /// h. The default is 5 seconds.
    pub linger: Duration,
    /// Records reservations and issued IDs for later checking.
    pub history: Option<Recorder>,
}

/// A certificate and its key, as PEM files.
#[derive(Clone, Debug)]
pub struct TlsFiles {
    /// The certificate chain, leaf first.
    pub certificate: PathBuf,
    /// The private key.
    pub key: PathBuf,
}

/// A block view: an alias for a sequence whose `nextval` allocates a block of IDs, for ORMs that
/// assign IDs from a block locally.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct View {
    /// The name that clients pass to `nextval`.
    pub name: SequenceName,
    /// The underlying sequence.
    pub sequence: SequenceName,
    /// The block size: 1 to [`Options::ids_per_call`], or half of that with [`Answers::Either`].
    pub block: u64,
    /// Which ID of the block `nextval` returns.
    pub answers: Answers,
}

/// Which ID of a block a [`View`] returns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Answers {
    /// The first ID, for Hibernate's `pooled-lo`, EF Core and Doctrine.
    First,
    /// The last ID, for Hibernate's `pooled` and `EclipseLink`.
    Last,
    /// An ID that is safe to treat as either the first or the last. Uses almost two blocks.
    #[default]
    Either,
}

impl View {
    /// Returns the number of IDs that one `nextval` allocates.
    pub(crate) fn ids_per_call(&self) -> u64 {
        match self.answers {
            Answers::First | Answers::Last => self.block,
            Answers::Either => self.block.saturating_mul(2).saturating_sub(1),
        }
    }
}

impl fmt::Debug for Options {
    /// Omits the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { redis, postgres, http, only, views, .. } = self;
        f.debug_struct("Options")
            .field("redis", redis)
            .field("postgres", postgres)
            .field("http", http)
            .field("only", only)
            .field("views", views)
            .finish_non_exhaustive()
    }
}

impl Default for Options {
    fn default() -> Self {
        Self {
            redis: None,
            postgres: None,
            http: None,
            password: None,
            no_password: false,
            tls: None,
            only: Vec::new(),
            views: Vec::new(),
            ids_per_call: 10_000,
            connections: 1024,
            threads: 0,
            wait: Duration::from_secs(5),
            ahead: Duration::from_secs(60),
            linger: Duration::from_secs(5),
            history: None,
        }
    }
}

impl Options {
    /// Validates the options. [`Server::bind`](crate::Server::bind) also calls this.
    ///
    /// # Errors
    ///
    /// Returns an error that names the first invalid option and its allowed range.
    pub fn check(&self) -> Result<(), Error> {
        if self.addresses().next().is_none() {
            return Err(invalid("no address to listen on"));
        }

        // A server without a password must not be reachable from other hosts, unless the operator
        // has allowed that with `no_password`.
        let must_use_loopback = self.password.is_none() && !self.no_password;
        if must_use_loopback && let Some(address) = self.remote_address() {
            return Err(Error::NoPassword(address));
        }
        if self.password.as_ref().is_some_and(|password| password.trim_ascii().is_empty()) {
            return Err(invalid("the password is empty"));
        }

        within("IDs per call", &self.ids_per_call, &IDS)?;
        within("connections", &self.connections, &CONNECTIONS)?;
        within("threads", &self.threads, &THREADS)?;
        if !WAITS.contains(&self.wait) {
            return Err(invalid("`wait` must be between 1ms and 1h"));
        }
        if !AHEAD.contains(&self.ahead) {
            return Err(invalid("`ahead` must be between 3s and 24h"));
        }
        if self.linger > *WAITS.end() {
            return Err(invalid("`linger` must be at most 1h"));
        }

        self.views.iter().try_for_each(|view| self.check_view(view))
    }

    fn addresses(&self) -> impl Iterator<Item = SocketAddr> {
        [self.redis, self.postgres, self.http].into_iter().flatten()
    }

    /// Returns the first address that other hosts may be able to reach.
    pub(crate) fn remote_address(&self) -> Option<SocketAddr> {
        self.addresses().find(|address| !address.ip().is_loopback())
    }

    fn check_view(&self, view: &View) -> Result<(), Error> {
        let View { name, sequence, .. } = view;
        if name == sequence {
            return Err(invalid(format!("the block view {name} has the name of its sequence")));
        }
        if self.views.iter().filter(|other| other.name == *name).count() > 1 {
            return Err(invalid(format!("two block views are named {name}")));
        }
        within(
            &format!("IDs per call of the block view {name}"),
            &view.ids_per_call(),
            &(1..=self.ids_per_call),
        )
    }
}

pub(crate) fn within<T: PartialOrd + fmt::Display>(
    what: &str,
    value: &T,
    bounds: &RangeInclusive<T>,
) -> Result<(), Error> {
    if bounds.contains(value) {
        return Ok(());
    }
    Err(invalid(format!("{what}: {value} is not between {} and {}", bounds.start(), bounds.end())))
}

pub(crate) fn invalid(message: impl Into<String>) -> Error {
    Error::Option(message.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(options: &Options) -> String {
        options.check().unwrap_err().to_string()
    }

    #[test]
    fn non_loopback_address_requires_a_password_or_an_opt_out() {
        let at = |address: &str| Options { redis: address.parse().ok(), ..Options::default() };
        at("127.0.0.1:0").check().unwrap();
        at("[::1]:0").check().unwrap();
        assert!(problem(&at("0.0.0.0:0")).contains("no password is set"));
        Options { no_password: true, ..at("0.0.0.0:0") }.check().unwrap();
        Options { password: Some("x".to_owned()), ..at("0.0.0.0:0") }.check().unwrap();
        for blank in ["", " "] {
            let empty = Options { password: Some(blank.to_owned()), ..at("127.0.0.1:0") };
            assert_eq!(problem(&empty), "the password is empty");
        }
        assert!(problem(&Options::default()).contains("no address"));
    }

    #[test]
    fn view_needs_a_unique_name_and_a_block_within_the_limit() {
        let view = |name: &str, block| View {
            name: name.parse().unwrap(),
            sequence: "orders".parse().unwrap(),
            block,
            answers: Answers::Last,
        };
        let with = |views| {
            problem(&Options { http: "127.0.0.1:0".parse().ok(), views, ..Options::default() })
        };
        assert!(with(vec![view("orders", 50)]).contains("the name of its sequence"));
        assert!(with(vec![view("a", 50), view("a", 10)]).contains("two block views"));
        assert!(with(vec![view("a", 10_001)]).contains("is not between 1 and 10000"));
    }
}
