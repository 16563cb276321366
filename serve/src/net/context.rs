//! A connection's access to the server lifecycle, the memory budget and metrics.

use std::future::ready;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use metrics::{
    Counter, counter, describe_counter, describe_gauge, describe_histogram, gauge, histogram,
};
use tokio::time::Instant;

use super::stage::Stages;
use super::throttle::Throttle;
use crate::memory::Budget;

const CONNECTIONS: &str = "lamport_seq_server_connections";
const REQUESTS: &str = "lamport_seq_server_requests_total";
const ERRORS: &str = "lamport_seq_server_errors_total";
const AUTH_FAILURES: &str = "lamport_seq_server_auth_failures_total";
const REJECTED: &str = "lamport_seq_server_rejected_connections_total";
const WAIT: &str = "lamport_seq_server_wait_seconds";

/// Registers the help text of the per-protocol metrics.
pub(crate) fn describe_metrics() {
    describe_gauge!(CONNECTIONS, "Open client connections.");
    describe_counter!(REQUESTS, "Requests received.");
    describe_counter!(ERRORS, "Error responses.");
    describe_counter!(AUTH_FAILURES, "Authentication attempts with a wrong password.");
    describe_counter!(REJECTED, "Connections rejected at the connection limit.");
    describe_histogram!(WAIT, "Latency of the requests that had to wait for the store.");
}

/// Publishes a protocol's counters at zero, so that `rate()` sees their first increment.
pub(super) fn register_counters(protocol: &'static str) {
    for name in [REQUESTS, AUTH_FAILURES, REJECTED] {
        counter!(name, "protocol" => protocol).increment(0);
    }
}

/// The context of one connection, which counts as open until this is dropped.
pub(crate) struct Context {
    pub(crate) stages: Stages,
    pub(crate) budget: Budget,
    pub(crate) requests: Counter,
    /// Applies to Redis and PostgreSQL.
    pub(super) idle_timeout: Option<Duration>,
    protocol: &'static str,
    peer: SocketAddr,
    auth_log: Arc<Throttle>,
    open: metrics::Gauge,
    is_authenticated: AtomicBool,
}

impl Context {
    pub(super) fn new(
        protocol: &'static str,
        peer: SocketAddr,
        stages: Stages,
        budget: Budget,
        idle_timeout: Option<Duration>,
        auth_log: Arc<Throttle>,
    ) -> Self {
        let open = gauge!(CONNECTIONS, "protocol" => protocol);
        open.increment(1);
        let requests = counter!(REQUESTS, "protocol" => protocol);
        Self {
            stages,
            budget,
            requests,
            idle_timeout,
            protocol,
            peer,
            auth_log,
            open,
            is_authenticated: AtomicBool::default(),
        }
    }

    /// Lets the connection keep its slot, because its client has sent the password or needs none.
    pub(crate) fn set_authenticated(&self) {
        self.is_authenticated.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_authenticated(&self) -> bool {
        self.is_authenticated.load(Ordering::Relaxed)
    }

    /// Counts an error by its protocol-specific code, which must not come from client input.
    pub(crate) fn count_error(&self, status: &str) {
        counter!(ERRORS, "protocol" => self.protocol, "status" => status.to_owned()).increment(1);
    }

    pub(crate) fn count_rejection(&self) {
        counter!(REJECTED, "protocol" => self.protocol).increment(1);
    }

    pub(crate) fn count_auth_failure(&self) {
        counter!(AUTH_FAILURES, "protocol" => self.protocol).increment(1);
        if self.auth_log.allow() {
            tracing::warn!(protocol = self.protocol, peer = %self.peer, "authentication failed");
        }
    }

    /// Awaits a response. Reads the clock and records the wait only if it is not ready immediately.
    pub(crate) async fn timed<T>(&self, response: impl Future<Output = T>) -> T {
        let mut response = pin!(response);
        tokio::select! {
            biased;
            response = &mut response => return response,
            () = ready(()) => {}
        }
        let started = Instant::now();
        let response = response.await;
        histogram!(WAIT, "protocol" => self.protocol).record(started.elapsed());
        response
    }
}

impl Drop for Context {
    fn drop(&mut self) {
        self.open.decrement(1);
    }
}
