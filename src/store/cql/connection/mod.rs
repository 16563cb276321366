//! Builds a driver session from [`CqlOptions`].

mod auth;
mod contact_points;
pub(super) mod datacenters;
pub(super) mod first_attempt;
pub(super) mod host;
pub(super) mod options;
mod peers;
mod probe;
pub(super) mod reason;
mod reload;
mod server_name;
#[cfg(feature = "tls")]
mod tls;
mod translator;
mod transport;
mod url;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use scylla::client::SelfIdentity;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use tokio::time::Instant;

use self::contact_points::ContactPoints;
use self::datacenters::{DatacenterFilter, WaitFor};
use self::options::CqlOptions;
use self::probe::{Prober, TCP_HANDSHAKE};
use self::reason::Reason;
use self::translator::{AddressMap, Translator};
use self::transport::Transport;
use crate::error::{Error, invalid};
use crate::store::{StoreError, StoreErrorKind};

/// The interval between schema agreement checks.
pub(super) const AGREEMENT_INTERVAL: Duration = Duration::from_millis(50);

/// Keepalives are the driver's only way to detect that a connected node has stopped responding.
/// Each one is a request to every node. Until one fails, routing avoids a node that has timed out.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);

/// The keepalive timeout is the request timeout, clamped to these bounds.
const MIN_KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(3);
const MAX_KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(10);

/// A node that freezes after its probe stalls the driver. Only new probes can leave it out.
const SECOND_ATTEMPT_DELAY: Duration = Duration::from_secs(3);

/// Connects to every datacenter.
pub(super) async fn session(options: &CqlOptions) -> Result<Session, Error> {
    open(options, WaitFor::All).await
}

/// Connects without waiting for the datacenters that hold no replicas.
pub(super) async fn session_for_keyspace(options: &CqlOptions) -> Result<Arc<Session>, Error> {
    let session = Arc::new(open(options, WaitFor::Replicas).await?);
    datacenters::connect_remaining_later(&session);
    Ok(session)
}

/// Connects within the configured connect timeout.
async fn open(options: &CqlOptions, wait_for: WaitFor) -> Result<Session, Error> {
    options.check()?;
    let started = Instant::now();
    let transport = Transport::new(options)?;
    let builder = auth::configure(builder(options), options).await?;

    let attempt = || Box::pin(connect(builder.clone(), options, transport.clone(), wait_for));
    let second_attempt = async {
        tokio::time::sleep(SECOND_ATTEMPT_DELAY).await;
        attempt().await
    };
    // The first attempt may only be slow, so it continues, and its failure is the one to report.
    let connecting = async {
        tokio::select! {
            first = attempt() => first,
            Ok(session) = second_attempt => Ok(session),
        }
    };
    let built = tokio::time::timeout_at(started + options.connect_timeout, connecting).await;
    let failure = match built {
        Ok(Ok(session)) => return Ok(session),
        // TLS is already on, so a hint to turn it on would mislead.
        Ok(Err(reason)) if options.tls.is_some() => {
            reason.without_tls_hint().into_error("cannot connect")
        }
        Ok(Err(reason)) => reason.into_error("cannot connect"),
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
pub(super) fn check_datacenter(options: &CqlOptions, session: &Session) -> Result<(), Error> {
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

/// Builds the session without waiting for nodes that stall.
async fn connect(
    builder: SessionBuilder,
    options: &CqlOptions,
    transport: Transport,
    wait_for: WaitFor,
) -> Result<Session, Reason> {
    // The driver tries one contact point after the other, and then waits for every node. Each phase
    // gets only a share of the timeout, so that one stalled node cannot use all of it.
    let phases = u32::try_from(options.hosts.len() + 2).unwrap_or(u32::MAX);
    let phase_timeout = options.connect_timeout / phases;

    let prober = Prober::new(transport.clone(), options.connect_timeout);
    let contacts = ContactPoints::select(&options.hosts, &prober, phase_timeout).await?;
    // The driver will try an unreachable address too, and must give up on it quickly.
    let tcp_timeout = if contacts.includes_unreachable {
        2 * prober.grace(TCP_HANDSHAKE)
    } else {
        TCP_HANDSHAKE.max
    };

    // With several hosts, it is unknown which of them the driver has read its metadata from.
    let contact_point = prober.first_responder().filter(|_| options.hosts.len() == 1);
    let tls_failure = prober.tls_failure();
    let usable = contacts.probes.iter().filter(|(_, probe)| probe.is_ok());
    let usable = usable.map(|(address, _)| *address).collect();
    let filter = Arc::new(DatacenterFilter::new(wait_for, AddressMap::of(options), usable));
    let translator = Arc::new(Translator::new(options, prober, contacts.probes, filter.clone()));
    let builder = transport
        .configure(builder)
        .known_nodes(contacts.selected)
        .hostname_resolution_timeout(Some(phase_timeout))
        .connection_timeout(tcp_timeout.min(phase_timeout))
        .host_filter(filter.clone())
        .address_translator(translator.clone());
    let mut session = builder.build().await;

    // A single node behind a published port advertises an address inside its container. Only a new
    // session waits for the connections to the right address.
    if let (Ok(first), Some(contact_point)) = (&session, contact_point)
        && translator.redirect_only_node(&first.get_cluster_state(), contact_point)
    {
        session = builder.build().await;
    }
    // If the replicas cannot be added, start over with all datacenters.
    if let Ok(first) = &session
        && !filter.add_replicas(first, &options.keyspace).await
    {
        session = builder.build().await;
    }
    if let Ok(session) = &session {
        translator.check_nodes(&session.get_cluster_state())?;
    }
    translator.log_stalls();
    let session = session.map_err(|error| reason::session(&error).explained_by(tls_failure));

    // The driver reports only the last contact point's error, which may hide another node's bad
    // certificate. So log rejected certificates, unless the caller gets a definite refusal anyway.
    let is_refused = session.as_ref().is_err_and(|reason| reason.kind == StoreErrorKind::Refused);
    if !is_refused {
        transport.log_rejections();
    }
    session
}

/// Returns the driver's settings, except for the login, TLS and the contact points.
fn builder(options: &CqlOptions) -> SessionBuilder {
    let identity = SelfIdentity::new()
        .with_application_name(env!("CARGO_PKG_NAME"))
        .with_application_version(env!("CARGO_PKG_VERSION"));
    let keepalive_timeout =
        options.request_timeout.clamp(MIN_KEEPALIVE_TIMEOUT, MAX_KEEPALIVE_TIMEOUT);

    let mut builder = SessionBuilder::new()
        .keepalive_interval(KEEPALIVE_INTERVAL)
        .keepalive_timeout(keepalive_timeout)
        .metadata_request_clientside_timeout(options.connect_timeout)
        .metadata_request_serverside_timeout(options.connect_timeout)
        // Routing needs the metadata of this keyspace only.
        .keyspaces_to_fetch([options.keyspace.clone()])
        .fetch_schema_metadata(true)
        // One column type that the driver cannot parse would leave it without any metadata.
        .fetch_full_schema_metadata(false)
        // Poll often, since `lseq init` waits for agreement after each of six schema changes.
        .schema_agreement_interval(AGREEMENT_INTERVAL)
        .compression(None)
        .custom_identity(identity)
        .driver_config_reporting(false);

    if let Some(datacenter) = &options.datacenter {
        builder = builder.prefer_datacenter(datacenter.clone());
    }
    builder
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpSocket, TcpStream};

    const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);
    /// For the tests that wait until the timeout.
    const SHORT_TIMEOUT: Duration = Duration::from_secs(2);
    /// DNS cannot express an empty label, so the resolver rejects this name without a query.
    const UNKNOWN_HOST: &str = "no-such-host..invalid";

    /// Asserts that connecting fails, and returns the error with its causes and hint.
    async fn failure(hosts: &str) -> String {
        failure_within(hosts, CONNECT_TIMEOUT).await
    }

    async fn failure_within(hosts: &str, timeout: Duration) -> String {
        let options = CqlOptions::new(hosts, "shop").unwrap().user("app").no_tls();
        let options = options.password("s3cret").connect_timeout(timeout);
        let error = session(&options).await.unwrap_err();
        assert!(error.is_retryable() || matches!(error, Error::Refused { .. }));
        let message = format!("{:#} ({:?})", anyhow::Error::from(error.clone()), error.hint());
        assert!(!format!("{message}{error:?}").contains("s3cret"), "{message}");
        assert!(!message.contains('\n'), "{message}");
        message
    }

    /// Returns a socket that refuses connections, and keeps its port from other tests.
    fn closed_port() -> TcpSocket {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        socket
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
    #[cfg_attr(not(target_os = "linux"), ignore = "needs a bound port to refuse connections")]
    async fn reports_a_refused_connection() {
        let closed = closed_port();
        let message = failure(&closed.local_addr().unwrap().to_string()).await;
        assert!(message.contains("cannot connect: connection refused"), "{message}");
    }

    #[tokio::test]
    async fn reports_an_unknown_host() {
        let message = failure(&format!("{UNKNOWN_HOST}:9142")).await;
        assert!(message.contains(&format!("unknown host: {UNKNOWN_HOST}")), "{message}");
    }

    #[tokio::test]
    #[ignore = "real-time: depends on a short timeout"]
    async fn real_time_reports_an_unresponsive_node() {
        let address = peer(async |stream| {
            tokio::time::sleep(Duration::from_secs(60)).await;
            drop(stream);
        });
        let message = failure_within(&address.await, SHORT_TIMEOUT).await;
        assert!(message.contains("no response within 2s"), "{message}");
    }

    #[tokio::test(start_paused = true)]
    async fn s13_connecting_ends_at_the_timeout() {
        let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let started = Instant::now();
        failure_within(&silent.local_addr().unwrap().to_string(), SHORT_TIMEOUT).await;
        assert!(started.elapsed() < SHORT_TIMEOUT + Duration::from_millis(500));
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

    #[cfg(feature = "tls")]
    #[tokio::test]
    async fn closed_tls_connection_gets_no_advice_to_enable_tls() {
        let address = peer(async |mut stream: TcpStream| {
            let _ = stream.read(&mut [0; 4096]).await;
        });
        let ca = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/live/cql/ca.pem");
        let options = CqlOptions::new(&address.await, "shop").unwrap().tls(ca);
        let error = session(&options.connect_timeout(CONNECT_TIMEOUT)).await.unwrap_err();
        assert!(!error.hint().unwrap().contains("add `tls=true"), "{error:?}");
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
    #[cfg_attr(not(target_os = "linux"), ignore = "needs a bound port to refuse connections")]
    async fn tries_the_next_contact_point_after_an_unknown_host() {
        let closed = closed_port();
        let hosts = format!("{UNKNOWN_HOST},{}", closed.local_addr().unwrap());
        let message = failure(&hosts).await;
        assert!(message.contains("connection refused"), "{message}");
    }
}
