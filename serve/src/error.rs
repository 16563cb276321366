//! Startup errors.

use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

/// An error that prevents the server from starting. No port is left open and no ID was issued.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// An option is invalid.
    #[error("{0}")]
    Option(String),
    /// A non-loopback address has no password, and authentication was not explicitly disabled.
    #[error("{0} is not a loopback address, and no password is set")]
    NoPassword(SocketAddr),
    /// A non-loopback address has a password but no certificate, and TLS was not explicitly
    /// disabled.
    #[error("{0} is not a loopback address, and no TLS certificate is set to protect the password")]
    NoTls(SocketAddr),
    /// Binding a listening socket failed.
    #[error("cannot listen on {address}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The operating system error.
        source: io::Error,
    },
    /// Spawning a worker thread failed.
    #[error("cannot start a worker thread")]
    Threads(#[source] io::Error),
    /// The certificate or key file is unreadable or invalid.
    #[error("{}: {problem}", file.display())]
    Tls {
        /// The file.
        file: PathBuf,
        /// A description of the problem.
        problem: String,
    },
}
