//! Operating system integration.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::failure::Failure;

/// Makes signals end the process with exit code 0, until it is dropped. The first process of a
/// container would otherwise ignore them.
pub(super) struct ExitOnSignal(Arc<AtomicBool>);

impl ExitOnSignal {
    pub(super) fn new(signals: &[i32]) -> Result<Self, Failure> {
        let is_active = Arc::new(AtomicBool::new(true));
        for &signal in signals {
            signal_hook::flag::register_conditional_shutdown(signal, 0, is_active.clone())
                .map_err(|error| {
                    Failure::refused("cannot install signal handlers").source(error)
                })?;
        }
        Ok(Self(is_active))
    }
}

impl Drop for ExitOnSignal {
    fn drop(&mut self) {
        self.0.store(false, Ordering::SeqCst);
    }
}

/// Raises the soft limit on open files to fit `connections`, as far as the hard limit allows.
pub(super) fn raise_descriptor_limit(connections: usize) {
    /// Room for store connections, event loops and overflow connections.
    const HEADROOM: u64 = 4096;

    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = (connections as u64 + HEADROOM).min(maximum.unwrap_or(u64::MAX));
    if current.is_some_and(|current| current < wanted) {
        // If this fails, the server lowers its connection limit and logs a warning.
        let _ = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum });
    }
}

/// Reports the service state to systemd when running under `Type=notify`.
#[cfg(target_os = "linux")]
pub(super) fn notify(state: &str) {
    use std::env;
    use std::os::linux::net::SocketAddrExt as _;
    use std::os::unix::ffi::OsStrExt as _;
    use std::os::unix::net::{SocketAddr, UnixDatagram};

    let Some(socket) = env::var_os("NOTIFY_SOCKET") else { return };
    let address = match socket.as_bytes() {
        [b'@', name @ ..] => SocketAddr::from_abstract_name(name),
        _ => SocketAddr::from_pathname(&socket),
    };
    let sent = address
        .and_then(|address| UnixDatagram::unbound()?.send_to_addr(state.as_bytes(), &address));
    if let Err(error) = sent {
        tracing::warn!(%error, state, "cannot notify systemd");
    }
}

#[cfg(not(target_os = "linux"))]
pub(super) fn notify(_state: &str) {}
