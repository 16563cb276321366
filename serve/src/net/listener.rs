//! The accept loop.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::BoxFuture;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpStream};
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
}

impl Listener {
    /// Accepts clients until the server is closing, then waits for them to finish.
    pub(crate) async fn run(mut self, socket: TcpListener, protocol: Arc<dyn Protocol>) {
        let name = protocol.name();
        register_counters(name);
        let (limit_log, auth_log) = (Throttle::default(), Arc::<Throttle>::default());
        let (mut connections, mut overflow) = (JoinSet::new(), Overflow::default());
        loop {
            let accepted = tokio::select! {
                accepted = socket.accept() => accepted,
                Some(_) = connections.join_next() => continue,
                () = self.stages.reached(Stage::Closing) => break,
            };
            // Deregister the socket so that it can move to a worker's event loop.
            let (client, peer) = match accepted.and_then(|(tcp, peer)| Ok((tcp.into_std()?, peer)))
            {
                Ok(accepted) => accepted,
                Err(error) => {
                    if limit_log.allow() {
                        tracing::warn!(protocol = name, %error, "cannot accept a connection");
                    }
                    sleep(ACCEPT_RETRY_DELAY).await;
                    continue;
                }
            };
            let (stages, budget) = (self.stages.clone(), self.budget.clone());
            let context =
                Context::new(name, peer, stages, budget, self.idle_timeout, auth_log.clone());
            let slot = self.limits.slots.acquire().await;
            let is_admitted = slot.is_some();
            let task = handle(protocol.clone(), client, Arc::new(context), slot);
            if is_admitted {
                connections.spawn_on(task, &self.threads.next());
                continue;
            }
            if limit_log.allow() {
                tracing::warn!(
                    protocol = name,
                    "connection limit reached; raise `--connections` or set `--idle-timeout`"
                );
            }
            overflow.push(self.threads.next().spawn(task), self.limits.overflow).await;
        }
        drop(socket);
        let drained = async { while connections.join_next().await.is_some() {} };
        tokio::select! {
            () = drained => {}
            () = self.stages.reached(Stage::Aborting) => {
                let count = connections.len();
                tracing::info!(protocol = name, count, "aborted connections");
            }
        }
    }
}

/// The connections over the limit, oldest first. Evicting the oldest keeps silent clients from
/// using up the file descriptors or locking out probes.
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
