//! Detects nodes that would stall connecting (S13).
//!
//! The driver tries contact points one at a time and then waits for every node, with no timeout on
//! the TLS handshake. Shortening its TCP timeout would shut out slow links for the life of the
//! session. Instead, nodes are probed concurrently, and one that lags far behind the first to
//! respond is left for the driver to connect to in the background.

use std::net::SocketAddr;
use std::sync::OnceLock;
use std::time::Duration;

use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

use super::reason::{self, Reason};
use super::transport::Transport;
use crate::runtime::boxed;

/// The time allowed for one step of a probe.
#[derive(Clone, Copy)]
pub(super) struct Limit {
    /// The time allowed once another node has responded, in addition to two round trips.
    grace: Duration,
    pub(super) max: Duration,
}

/// The kernel completes a TCP handshake even if the server is busy, so the grace period is short.
pub(super) const TCP_HANDSHAKE: Limit =
    Limit { grace: Duration::from_millis(500), max: Duration::from_secs(5) };

/// A response can be delayed by load or garbage collection.
const FIRST_RESPONSE: Limit = Limit { grace: Duration::from_secs(3), max: Duration::from_secs(8) };

/// The step at which a probe timed out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Stall {
    #[error("the TCP connection timed out")]
    Unreachable,
    #[error("the node accepts connections but does not respond")]
    Unresponsive,
}

/// Probes the nodes of one session.
pub(super) struct Prober {
    transport: Transport,
    max_grace: Duration,
    /// The duration of the TCP handshake with the first node that responded.
    round_trip: watch::Sender<Option<Duration>>,
    /// The address of that node.
    first_responder: OnceLock<SocketAddr>,
    /// The first TLS error of any node.
    tls_failure: OnceLock<Reason>,
}

impl Prober {
    pub(super) fn new(transport: Transport, connect_timeout: Duration) -> Self {
        // Contact points and discovered nodes may each use up one grace period.
        Self {
            transport,
            max_grace: connect_timeout / 3,
            round_trip: watch::Sender::new(None),
            first_responder: OnceLock::new(),
            tls_failure: OnceLock::new(),
        }
    }

    pub(super) fn first_responder(&self) -> Option<SocketAddr> {
        self.first_responder.get().copied()
    }

    pub(super) fn tls_failure(&self) -> Option<Reason> {
        self.tls_failure.get().cloned()
    }

    /// Fails only if `address` stalls. Other failures are left for the driver to report.
    #[boxed]
    pub(super) async fn probe(&self, address: SocketAddr) -> Result<(), Stall> {
        let started = Instant::now();
        let connected = self.within(TCP_HANDSHAKE, TcpStream::connect(address)).await;
        let Ok(stream) = connected.ok_or(Stall::Unreachable)? else { return Ok(()) };
        let round_trip = started.elapsed();

        let response = self.within(FIRST_RESPONSE, self.transport.ping(stream)).await;
        if let Err(error) = response.ok_or(Stall::Unresponsive)? {
            // A TLS error is a response. A closed connection may come from a port forwarder.
            let Some(failure) = reason::tls(&error) else { return Ok(()) };
            self.tls_failure.get_or_init(|| failure);
        }

        self.first_responder.get_or_init(|| address);
        self.round_trip.send_modify(|first| *first = first.or(Some(round_trip)));
        Ok(())
    }

    /// Returns the grace period of `limit`, adjusted to the latency of the link.
    pub(super) fn grace(&self, limit: Limit) -> Duration {
        limit.grace.min(self.max_grace) + 2 * self.round_trip.borrow().unwrap_or_default()
    }

    /// Runs `step`. Returns `None` after the maximum time, or after a grace period that begins once
    /// any node has responded.
    async fn within<T>(&self, limit: Limit, step: impl Future<Output = T>) -> Option<T> {
        let grace_period = async {
            // This cannot fail, because `self` holds the sender.
            drop(self.round_trip.subscribe().wait_for(Option::is_some).await);
            sleep(self.grace(limit)).await;
        };

        tokio::select! {
            biased;
            output = timeout(limit.max, step) => output.ok(),
            () = grace_period => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn s13_wait_depends_on_the_first_response_and_not_on_a_long_timeout() {
        let ms = Duration::from_millis;
        for (limit, connect_timeout, round_trip, expected) in [
            (TCP_HANDSHAKE, 10_000, 0, 500),
            (TCP_HANDSHAKE, 120_000, 0, 500),
            (TCP_HANDSHAKE, 300, 0, 100),
            (TCP_HANDSHAKE, 120_000, 800, 2900),
            (TCP_HANDSHAKE, 120_000, 60_000, 5000),
            (FIRST_RESPONSE, 120_000, 0, 3000),
            (FIRST_RESPONSE, 120_000, 60_000, 8000),
        ] {
            let prober = Prober::new(Transport::Plaintext, ms(connect_timeout));
            let started = Instant::now();
            let stalled_step = async {
                sleep(ms(round_trip)).await;
                // Another node responds.
                prober.round_trip.send_replace(Some(ms(round_trip)));
                std::future::pending::<()>().await;
            };
            assert_eq!(prober.within(limit, stalled_step).await, None);
            assert_eq!(started.elapsed(), ms(expected));
        }
    }
}
