//! The choice between plaintext and TLS, which is an optional feature.

use std::io;

use scylla::client::session_builder::SessionBuilder;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::options::CqlOptions;
use crate::error::Error;

/// A CQL v4 OPTIONS request, which needs no login.
const OPTIONS_FRAME: [u8; 9] = [0x04, 0, 0, 0, 0x05, 0, 0, 0, 0];

#[derive(Clone)]
pub(super) enum Transport {
    Plaintext,
    #[cfg(feature = "tls")]
    Tls(super::tls::Connector),
}

impl Transport {
    pub(super) fn new(options: &CqlOptions) -> Result<Self, Error> {
        match &options.tls {
            None => Ok(Self::Plaintext),
            #[cfg(feature = "tls")]
            Some(tls) => super::tls::Connector::new(tls, &options.hosts).map(Self::Tls),
            #[cfg(not(feature = "tls"))]
            Some(_) => {
                Err(crate::error::invalid("this build has no TLS: build it with the feature `tls`"))
            }
        }
    }

    pub(super) fn configure(&self, builder: SessionBuilder) -> SessionBuilder {
        match self {
            Self::Plaintext => builder,
            #[cfg(feature = "tls")]
            Self::Tls(connector) => builder.tls_context(Some(connector.config.clone())),
        }
    }

    /// Waits for the server's first response on a new connection, and closes it.
    pub(super) async fn ping(&self, mut stream: TcpStream) -> io::Result<()> {
        match self {
            Self::Plaintext => {
                stream.write_all(&OPTIONS_FRAME).await?;
                // Leave room for the whole response, since unread data turns a close into a reset.
                match stream.read_buf(&mut Vec::with_capacity(4096)).await? {
                    0 => Err(io::ErrorKind::UnexpectedEof.into()),
                    _ => Ok(()),
                }
            }
            #[cfg(feature = "tls")]
            Self::Tls(connector) => connector.ping(stream).await,
        }
    }

    /// Starts warning about nodes whose certificates are rejected.
    pub(super) fn log_rejections(&self) {
        match self {
            Self::Plaintext => {}
            #[cfg(feature = "tls")]
            Self::Tls(connector) => connector.log_rejections(),
        }
    }
}
