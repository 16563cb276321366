//! Timeouts, size limits and connection limits.

use std::sync::Arc;
use std::time::Duration;

use super::slots::Slots;

/// How long a client has to complete the TLS handshake and authenticate.
pub(crate) const LOGIN_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a client may take to read a response.
pub(crate) const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// The input limit before authentication, the same as PostgreSQL's.
pub(crate) const MAX_LOGIN_BYTES: usize = 10_000;
/// The amount of buffered output that must be flushed before more requests are processed.
pub(crate) const FLUSH_THRESHOLD: usize = 64 * 1024;

const LISTENERS: usize = 3;
const MAX_OVERFLOW: usize = 32;
/// The most descriptors set aside for new store connections and for reading files.
const MAX_SPARE_DESCRIPTORS: usize = 128;

/// Connection limits that fit the process's file descriptor limit.
#[derive(Clone)]
pub(crate) struct ConnectionLimits {
    /// The slots for regular connections, shared by all listeners.
    pub(super) slots: Arc<Slots>,
    /// How many more connections each listener may hold, to send an error or respond to a probe.
    pub(super) overflow: usize,
}

impl ConnectionLimits {
    /// Allows `requested` connections, or logs a warning and allows as many as fit.
    pub(crate) fn new(requested: usize) -> Self {
        let free = free_descriptors().unwrap_or(usize::MAX);
        let overflow = (free / 16).clamp(2, MAX_OVERFLOW);
        // A listener accepts one more connection before it evicts an overflow connection.
        let reserved = LISTENERS * (overflow + 1) + (free / 8).clamp(2, MAX_SPARE_DESCRIPTORS);
        let allowed = free.saturating_sub(reserved).clamp(1, requested);
        if allowed < requested {
            tracing::warn!(
                requested,
                allowed,
                "too few file descriptors: lowered the connection limit; raise `ulimit -n`"
            );
        }
        metrics::gauge!("lamport_seq_server_max_connections")
            .set(u32::try_from(allowed).unwrap_or(u32::MAX));
        Self { slots: Arc::new(Slots::new(allowed)), overflow }
    }
}

/// Returns how many more files the process can open, or `None` if there is no limit.
#[cfg(unix)]
fn free_descriptors() -> Option<usize> {
    use rustix::process::{Resource, getrlimit};

    /// An estimate for systems that cannot list their open descriptors.
    const TYPICALLY_OPEN: usize = 64;

    let limit = usize::try_from(getrlimit(Resource::Nofile).current?).ok()?;
    let open = std::fs::read_dir("/dev/fd").map_or(TYPICALLY_OPEN, Iterator::count);
    Some(limit.saturating_sub(open))
}

#[cfg(not(unix))]
fn free_descriptors() -> Option<usize> {
    None
}
