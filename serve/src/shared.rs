//! State shared by all protocol handlers.

use std::io;
use std::sync::Arc;

use tokio::time::timeout;
use tokio_io_timeout::TimeoutReader;

use crate::config::Config;
use crate::credentials::Credentials;
use crate::ids::Ids;
use crate::net::{LOGIN_TIMEOUT, Stream};

#[derive(Clone)]
pub(crate) struct Shared {
    pub(crate) ids: Arc<Ids>,
    pub(crate) credentials: Arc<Credentials>,
    pub(crate) config: Arc<Config>,
}

impl Shared {
    /// Performs the TLS handshake if TLS is enabled.
    pub(crate) async fn accept_tls(&self, stream: Stream) -> io::Result<Stream> {
        match self.credentials.tls.load_full() {
            Some(tls) => timeout(LOGIN_TIMEOUT, tls.accept(stream)).await?,
            None => Ok(stream),
        }
    }

    /// Applies the idle timeout, if one is configured.
    pub(crate) fn with_idle_timeout(&self, stream: Stream) -> Stream {
        if self.config.idle_timeout.is_none() {
            return stream;
        }
        let mut stream = TimeoutReader::new(stream);
        stream.set_timeout(self.config.idle_timeout);
        Box::new(Box::pin(stream))
    }
}
