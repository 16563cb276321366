//! Builds a driver session from [`CqlOptions`].

mod auth;
pub(super) mod host;
pub(super) mod options;
pub(super) mod reason;
mod reload;
#[cfg(feature = "tls")]
mod tls;
mod url;

use std::collections::{BTreeSet, HashMap};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use scylla::client::SelfIdentity;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::errors::TranslationError;
use scylla::policies::address_translator::{AddressTranslator, UntranslatedPeer};
use tokio::time::Instant;

use self::host::{DEFAULT_PORT, Host};
use self::options::CqlOptions;
use crate::error::{Error, invalid};
use crate::store::{StoreError, StoreErrorKind};

/// The interval between schema agreement checks.
pub(super) const AGREEMENT_INTERVAL: Duration = Duration::from_millis(50);

/// Keepalives are the driver's only way to detect a node that accepts connections but never
/// responds. This interval plus the keepalive timeout bounds how long such a node delays
/// connecting.
const KEEPALIVE_INTERVAL: Duration = Duration::from_millis(1500);

/// The keepalive timeout is the request timeout, clamped to these bounds.
const KEEPALIVE_TIMEOUT_BOUNDS: (Duration, Duration) =
    (Duration::from_secs(3), Duration::from_secs(10));

/// Connects within the configured connect timeout.
pub(super) async fn session(options: &CqlOptions) -> Result<Session, Error> {
    options.check()?;
    let started = Instant::now();
    let builder = auth::configure(builder(options)?, options).await?;
    let built = tokio::time::timeout_at(started + options.connect_timeout, builder.build()).await;
    let failure = match built {
        Ok(Ok(session)) => {
            check_datacenter(options, &session)?;
            return Ok(session);
        }
        Ok(Err(error)) => reason::session(&error).into_error("cannot connect"),
        Err(_) => {
            let message = format!("no response within {:?}", options.connect_timeout);
            StoreError::new(StoreErrorKind::NotApplied, message)
        }
    };
    let failure = match failure.hint() {
        Some(_) => failure,
        None => failure
            .with_hint("check that the cluster is running and that the host and port are correct"),
    };
    Err(Error::from_read_error(options.location().into(), started.elapsed(), failure))
}

/// Fails if the preferred datacenter does not exist, which the driver would silently ignore.
fn check_datacenter(options: &CqlOptions, session: &Session) -> Result<(), Error> {
    let Some(wanted) = &options.datacenter else {
        return Ok(());
    };
    let cluster = session.get_cluster_state();
    let nodes = cluster.get_nodes_info().iter();
    let known: BTreeSet<_> = nodes.filter_map(|node| node.datacenter.as_deref()).collect();
    // The driver starts without metadata if it cannot read it.
    if known.is_empty() || known.contains(wanted.as_str()) {
        return Ok(());
    }
    let known = known.into_iter().collect::<Vec<_>>().join(", ");
    Err(invalid(format!(
        "there is no datacenter `{}`: the cluster has {known}",
        wanted.escape_debug()
    )))
}

fn builder(options: &CqlOptions) -> Result<SessionBuilder, Error> {
    // The driver tries one contact point after the other, and then waits for every node.
    let steps = u32::try_from(options.hosts.len() + 2).unwrap_or(u32::MAX);
    let step = options.connect_timeout / steps;
    let hosts = options.hosts.iter().map(contact_point);
    let identity = SelfIdentity::new()
        .with_application_name(env!("CARGO_PKG_NAME"))
        .with_application_version(env!("CARGO_PKG_VERSION"));
    let (min_keepalive, max_keepalive) = KEEPALIVE_TIMEOUT_BOUNDS;
    let mut builder = SessionBuilder::new()
        .known_nodes(hosts)
        .connection_timeout(step)
        .hostname_resolution_timeout(Some(step))
        .keepalive_interval(KEEPALIVE_INTERVAL)
        .keepalive_timeout(options.request_timeout.clamp(min_keepalive, max_keepalive))
        .metadata_request_clientside_timeout(options.connect_timeout)
        .metadata_request_serverside_timeout(options.connect_timeout)
        // Routing needs the metadata of this keyspace only.
        .keyspaces_to_fetch([options.keyspace.clone()])
        .fetch_schema_metadata(true)
        // Poll often, since `lseq init` waits for agreement after each of six schema changes.
        .schema_agreement_interval(AGREEMENT_INTERVAL)
        .compression(None)
        .custom_identity(identity)
        .driver_config_reporting(false);
    if let Some(datacenter) = &options.datacenter {
        builder = builder.prefer_datacenter(datacenter.clone());
    }
    if !options.addresses.is_empty() {
        builder = builder.address_translator(Arc::new(AddressMap(options.addresses.clone())));
    }
    with_tls(builder, options)
}

/// Formats a host with an explicit port, as the resolver requires.
fn contact_point(host: &Host) -> String {
    match host.port {
        DEFAULT_PORT => format!("{host}:{DEFAULT_PORT}"),
        _ => host.to_string(),
    }
}

#[cfg(feature = "tls")]
fn with_tls(builder: SessionBuilder, options: &CqlOptions) -> Result<SessionBuilder, Error> {
    Ok(match &options.tls {
        Some(files) => builder.tls_context(Some(tls::config(files)?)),
        None => builder,
    })
}

#[cfg(not(feature = "tls"))]
fn with_tls(builder: SessionBuilder, options: &CqlOptions) -> Result<SessionBuilder, Error> {
    match &options.tls {
        Some(_) => Err(invalid("this build has no TLS: build it with the feature `tls`")),
        None => Ok(builder),
    }
}

/// Addresses of nodes behind forwarded ports. Other nodes are reached at their own address.
struct AddressMap(HashMap<SocketAddr, SocketAddr>);

#[async_trait]
impl AddressTranslator for AddressMap {
    async fn translate_address(
        &self,
        peer: &UntranslatedPeer,
    ) -> Result<SocketAddr, TranslationError> {
        Ok(self.public(peer.untranslated_address()))
    }
}

impl AddressMap {
    /// The driver assumes that every node uses the contact point's port, which is wrong with port
    /// forwarding. A node whose IP address has exactly one entry is therefore matched regardless of
    /// port.
    fn public(&self, private: SocketAddr) -> SocketAddr {
        let by_ip = || {
            let mut same = self.0.iter().filter(|(key, _)| key.ip() == private.ip());
            same.next().filter(|_| same.next().is_none())
        };
        let exact = self.0.get_key_value(&private);
        exact.or_else(by_ip).map_or(private, |(_, public)| *public)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

    #[test]
    fn unique_ip_is_mapped_regardless_of_port() {
        let at = |text: &str| text.parse::<SocketAddr>().unwrap();
        let map = AddressMap(HashMap::from([
            (at("10.0.0.1:9042"), at("127.0.0.1:9141")),
            (at("10.0.0.2:9042"), at("127.0.0.1:9142")),
            (at("10.0.0.2:9043"), at("127.0.0.1:9143")),
        ]));
        assert_eq!(map.public(at("10.0.0.1:9042")), at("127.0.0.1:9141"));
        assert_eq!(map.public(at("10.0.0.1:9141")), at("127.0.0.1:9141"));
        assert_eq!(map.public(at("10.0.0.2:9043")), at("127.0.0.1:9143"));
        assert_eq!(map.public(at("10.0.0.2:1")), at("10.0.0.2:1"), "the IP address is ambiguous");
        assert_eq!(map.public(at("10.0.0.3:9042")), at("10.0.0.3:9042"));
    }

    /// Asserts that connecting fails in time, and returns the error with its causes and hint.
    async fn failure(hosts: &str) -> String {
        let options = CqlOptions::new(hosts, "shop").unwrap().user("app");
        let options = options.password("s3cret").connect_timeout(CONNECT_TIMEOUT);
        let started = Instant::now();
        let error = session(&options).await.unwrap_err();
        assert!(started.elapsed() < CONNECT_TIMEOUT + Duration::from_millis(500));
        assert!(error.is_retryable() || matches!(error, Error::Refused { .. }));
        let message = format!("{:#} ({:?})", anyhow::Error::from(error.clone()), error.hint());
        assert!(!format!("{message}{error:?}").contains("s3cret"), "{message}");
        assert!(!message.contains('\n'), "{message}");
        message
    }

    /// Starts a server that passes each connection to `handle`, and returns its address.
    async fn peer<F, D>(handle: F) -> String
    where
        F: Fn(TcpStream) -> D + Send + 'static,
        D: Future<Output = ()> + Send + 'static,
    {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                tokio::spawn(handle(stream));
            }
        });
        address
    }

    #[tokio::test]
    async fn reports_a_refused_connection() {
        let free = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr();
        let message = failure(&free.unwrap().to_string()).await;
        assert!(message.contains("cannot connect: connection refused"), "{message}");
    }

    #[tokio::test]
    async fn reports_an_unknown_host() {
        let message = failure("no-such-host.invalid:9142").await;
        assert!(message.contains("unknown host: no-such-host.invalid"), "{message}");
    }

    #[tokio::test]
    async fn reports_an_unresponsive_node() {
        let address = peer(async |stream| {
            tokio::time::sleep(Duration::from_secs(60)).await;
            drop(stream);
        });
        let message = failure(&address.await).await;
        assert!(message.contains("no response within 2s"), "{message}");
    }

    #[tokio::test]
    async fn reports_a_closed_connection() {
        let address = peer(async |mut stream: TcpStream| {
            let mut header = [0; 9];
            let _ = stream.read_exact(&mut header).await;
        });
        let message = failure(&address.await).await;
        assert!(message.contains("closed before any response"), "{message}");
        assert!(message.contains("tls=true"), "{message}");
    }

    #[tokio::test]
    async fn reports_a_non_cql_server() {
        let address = peer(async |mut stream: TcpStream| {
            let _ = stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await;
            tokio::time::sleep(Duration::from_secs(60)).await;
        });
        let message = failure(&address.await).await;
        assert!(message.contains("did not respond with CQL"), "{message}");
    }

    #[tokio::test]
    async fn tries_the_next_contact_point_after_an_unknown_host() {
        let free = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr();
        let hosts = format!("no-such-host.invalid,{}", free.unwrap());
        let message = failure(&hosts).await;
        assert!(message.contains("connection refused"), "{message}");
    }
}
