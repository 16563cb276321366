//! The accept loop.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::{BoxFuture, Tasks};
use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::context::{Context, register_counters};
use super::limits::{ConnectionLimits, LOGIN_TIMEOUT};
use super::slots::Slot;
use super::stage::{Stage, Stages};
use super::threads::Threads;
use super::throttle::Throttle;
use super::wire::Stream;
use crate::memory::Budget;

const TCP_KEEPALIVE: Duration = Duration::from_secs(60);
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);
/// How long an overflow connection is protected from eviction.
const OVERFLOW_GRACE: Duration = Duration::from_millis(100);

/// The future that serves one connection.
pub(crate) type Served<'a> = BoxFuture<'a, io::Result<()>>;

/// The server side of a wire protocol.
pub(crate) trait Protocol: Send + Sync + 'static {
    /// The protocol's name in logs and metrics.
    fn name(&self) -> &'static str;

    /// Serves a client until it disconnects or the server is [closing](Stage::Closing). The
    /// future is dropped unless it calls [`Context::set_authenticated`] in time.
    fn serve_connection(&self, stream: Stream, context: Arc<Context>) -> Served<'_>;

    /// Responds once to a client that is over the connection limit.
    fn serve_overflow(&self, stream: Stream, context: Arc<Context>) -> Served<'_>;
}

/// The resources for accepting connections. Clones share their limits.
#[derive(Clone)]
pub(crate) struct Listener {
    pub(crate) threads: Arc<Threads>,
    pub(crate) limits: ConnectionLimits,
    pub(crate) budget: Budget,
    pub(crate) stages: Stages,
    pub(crate) idle_timeout: Option<Duration>,
    pub(crate) tasks: Tasks,
}

/// The state of an accept loop. It outlasts a panic of the loop, so that no client is disconnected.
#[derive(Default)]
struct Clients {
    admitted: JoinSet<()>,
    overflow: Overflow,
    limit_log: Throttle,
    auth_log: Arc<Throttle>,
}

impl Listener {
    /// Accepts clients until the server is closing, then waits for them to finish.
    pub(crate) async fn run(mut self, socket: TcpListener, protocol: Arc<dyn Protocol>) {
        let name = protocol.name();
        let clients = Mutex::new(Clients::default());
        let accept =
            |_| async { self.accept(&socket, &protocol, &mut *clients.lock().await).await };
        self.tasks.supervise("listener", accept).await;
        drop(socket);

        let mut connections = clients.into_inner().admitted;
        let drained = async { while connections.join_next().await.is_some() {} };
        tokio::select! {
            () = drained => {}
            () = self.stages.reached(Stage::Aborting) => {
                let count = connections.len();
                tracing::info!(protocol = name, count, "aborted connections");
            }
        }
    }

    /// Accepts connections on `socket` until the server closes its listeners.
    async fn accept(
        &self,
        socket: &TcpListener,
        protocol: &Arc<dyn Protocol>,
        clients: &mut Clients,
    ) {
        let name = protocol.name();
        let mut stages = self.stages.clone();
        register_counters(name);

        loop {
            let accepted = tokio::select! {
                accepted = socket.accept() => accepted,
                // Remove the tasks of closed connections, which would otherwise accumulate.
                Some(_) = clients.admitted.join_next() => continue,
                () = stages.reached(Stage::Closing) => return,
            };

            // Deregister the socket so that it can move to a worker's event loop.
            match accepted.and_then(|(tcp, peer)| Ok((tcp.into_std()?, peer))) {
                Ok((client, peer)) => self.admit(client, peer, protocol, clients).await,
                Err(error) => {
                    if clients.limit_log.allow() {
                        tracing::warn!(protocol = name, %error, "cannot accept a connection");
                    }
                    sleep(ACCEPT_RETRY_DELAY).await;
                }
            }
        }
    }

    /// Starts a task that serves a client.
    ///
    /// Each regular connection holds one of a limited number of slots. A client that gets none
    /// becomes an overflow connection, which receives one response and is then closed.
    async fn admit(
        &self,
        client: std::net::TcpStream,
        peer: SocketAddr,
        protocol: &Arc<dyn Protocol>,
        clients: &mut Clients,
    ) {
        let name = protocol.name();
        let context = Context::new(
            name,
            peer,
            self.stages.clone(),
            self.budget.clone(),
            self.idle_timeout,
            clients.auth_log.clone(),
        );

        let slot = self.limits.slots.acquire().await;
        let is_admitted = slot.is_some();
        let task = handle(protocol.clone(), client, Arc::new(context), slot);
        if is_admitted {
            clients.admitted.spawn_on(task, &self.threads.next());
            return;
        }

        clients.overflow.push(self.threads.next().spawn(task), self.limits.overflow).await;
        if clients.limit_log.allow() {
            tracing::warn!(
                protocol = name,
                "connection limit reached; raise `--connections` or set `--idle-timeout`"
            );
        }
    }
}

/// The connections over the limit, oldest first. Each gets one response and is then closed.
/// Evicting the oldest keeps silent clients from using up the file descriptors or locking out
/// probes.
#[derive(Default)]
struct Overflow(VecDeque<(Instant, JoinHandle<()>)>);

impl Overflow {
    /// Adds a connection, and waits until at most `capacity` are open.
    async fn push(&mut self, task: JoinHandle<()>, capacity: usize) {
        self.0.push_back((Instant::now() + OVERFLOW_GRACE, task));
        self.0.retain(|(_, task)| !task.is_finished());
        if self.0.len() > capacity
            && let Some((deadline, mut oldest)) = self.0.pop_front()
            && timeout_at(deadline, &mut oldest).await.is_err()
        {
            oldest.abort();
            let _ = oldest.await;
        }
    }
}

/// Serves one connection until it closes. Without a `slot`, the client is over the connection
/// limit, and gets only one response within the login timeout.
async fn handle(
    protocol: Arc<dyn Protocol>,
    client: std::net::TcpStream,
    context: Arc<Context>,
    slot: Option<Slot>,
) {
    let served = async {
        let client = TcpStream::from_std(client)?;
        // Responses are already batched, so Nagle's algorithm would only add latency.
        client.set_nodelay(true)?;
        SockRef::from(&client).set_tcp_keepalive(&TcpKeepalive::new().with_time(TCP_KEEPALIVE))?;

        let client = Box::new(client);
        match slot {
            Some(slot) => {
                slot.serve(protocol.serve_connection(client, context.clone()), &context).await
            }
            None => timeout(LOGIN_TIMEOUT, protocol.serve_overflow(client, context)).await?,
        }
    };

    // Log at debug level, because TCP health checks disconnect abruptly all the time.
    if let Err(error) = served.await {
        tracing::debug!(protocol = protocol.name(), %error, "connection closed");
    }
}
