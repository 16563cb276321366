//! Connections: how many there may be, how long they may take, and how they end. Knows nothing of
//! ids.

mod stage;
mod threads;
mod tls;
mod wire;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

pub(crate) use self::stage::{Stage, Stages};
pub(crate) use self::threads::Threads;
pub(crate) use self::tls::Tls;
pub(crate) use self::wire::Wire;

/// How long a client has to log in, TLS included.
pub(crate) const LOGIN_TIMEOUT: Duration = Duration::from_secs(5);
/// How many bytes are read from a client before it has logged in, at most; as in PostgreSQL.
pub(crate) const MAX_LOGIN_BYTES: usize = 10_000;
/// So many bytes of answers are sent before more of them are made.
pub(crate) const FLUSH_THRESHOLD: usize = 64 * 1024;
/// How long a client may take to read an answer.
pub(crate) const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// After how long the operating system begins to ask whether a silent client is still there.
const SILENCE: Duration = Duration::from_secs(60);
/// How long connections have to end after no more are taken.
const END: Duration = Duration::from_secs(10);
/// How long to wait when the operating system has no connection to give, such as for want of file
/// handles.
const PAUSE: Duration = Duration::from_millis(100);

/// What bytes come in and go out by.
pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Sync + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Sync + Unpin> Duplex for T {}

/// A client's bytes, encrypted or not.
pub(crate) type Stream = Box<dyn Duplex>;

/// How one protocol speaks with a client.
pub(crate) trait Protocol: Send + Sync + 'static {
    /// Its name, for logs.
    const NAME: &'static str;

    /// Speaks with one client until it goes, or the server [ends](Stage::Closing). An error is the
    /// connection's, and no news.
    fn serve_connection(
        &self,
        stream: Stream,
        stages: Stages,
    ) -> impl Future<Output = io::Result<()>> + Send;

    /// Tells a client that there are too many.
    fn reject(&self, stream: Stream) -> impl Future<Output = io::Result<()>> + Send;
}

/// Answers the clients that come to `socket`, until the server ends.
pub(crate) async fn listen<P: Protocol>(
    socket: TcpListener,
    protocol: P,
    threads: Arc<Threads>,
    places: Arc<Semaphore>,
    mut stages: Stages,
) {
    let protocol = Arc::new(protocol);
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            client = socket.accept() => match client {
                Ok((client, _)) => {
                    let (protocol, places, stages) = (protocol.clone(), places.clone(), stages.clone());
                    // The event loop that has taken it is not the one that it is answered by.
                    let client = client.into_std();
                    connections.spawn_on(answer(protocol, client, places, stages), &threads.next());
                }
                Err(error) => {
                    tracing::warn!(protocol = P::NAME, %error, "a client can't be taken");
                    tokio::time::sleep(PAUSE).await;
                }
            },
            Some(_) = connections.join_next() => {}
            () = stages.reached(Stage::Closing) => break,
        }
    }
    drop(socket);
    let all = async { while connections.join_next().await.is_some() {} };
    if tokio::time::timeout(END, all).await.is_err() {
        tracing::info!(protocol = P::NAME, count = connections.len(), "connections were cut off");
    }
}

/// A connection in the metrics, as long as it is there.
struct Counted(metrics::Gauge);

impl Counted {
    fn new(protocol: &'static str) -> Self {
        let gauge = metrics::gauge!("lamport_seq_server_connections", "protocol" => protocol);
        gauge.increment(1);
        Self(gauge)
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.decrement(1);
    }
}

async fn answer<P: Protocol>(
    protocol: Arc<P>,
    client: io::Result<std::net::TcpStream>,
    places: Arc<Semaphore>,
    stages: Stages,
) {
    let _counted = Counted::new(P::NAME);
    let done = async {
        let client = TcpStream::from_std(client?)?;
        // An answer is one write, and waits for no other.
        client.set_nodelay(true)?;
        SockRef::from(&client).set_tcp_keepalive(&TcpKeepalive::new().with_time(SILENCE))?;
        let client = Box::new(client);
        match places.try_acquire() {
            Ok(_place) => protocol.serve_connection(client, stages).await,
            Err(_) => tokio::time::timeout(LOGIN_TIMEOUT, protocol.reject(client)).await?,
        }
    };
    // Probes of a balancer open a connection and go: that is no news.
    if let Err(error) = done.await {
        tracing::debug!(protocol = P::NAME, %error, "a connection has ended");
    }
}
