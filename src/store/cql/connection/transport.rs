//! The choice between plaintext and TLS, which is an optional feature.

use std::io;

use scylla::client::session_builder::SessionBuilder;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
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
    pub(super) async fn ping(&self, stream: TcpStream) -> io::Result<()> {
        match self {
            Self::Plaintext => request_options(stream).await,
            #[cfg(feature = "tls")]
            Self::Tls(connector) => request_options(connector.handshake(stream).await?).await,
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

/// Sends a request, waits for the response, and closes the connection.
async fn request_options(mut stream: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
    // The write fails if the node has closed the connection, but the read may still return why.
    let _ = stream.write_all(&OPTIONS_FRAME).await;
    let _ = stream.flush().await;

    // Leave room for the whole response, since unread data turns a close into a reset.
    if stream.read_buf(&mut Vec::with_capacity(4096)).await? == 0 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }

    // The node has responded, even if it has already closed the connection.
    let _ = stream.shutdown().await;
    Ok(())
}
